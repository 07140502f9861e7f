//! Whenever a command exits with 0, its output and its effect agree with what the applications have written.

use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};

use super::stage::Stage;
use super::trials::TRIALS;

/// Runs each trial in a random order, first on a whole cluster and then with a node that is killed just before.
#[test]
fn random_commands_agree_with_the_model() {
    let seed = std::env::var("RAFTSMAN_CHAOS_SEED").map_or(125, |seed| seed.parse().expect("a seed is a number"));
    let (mut random, mut stage, mut findings) = (StdRng::seed_from_u64(seed), Stage::start(), Vec::new());
    for kills in [false, true] {
        let mut trials = TRIALS;
        trials.shuffle(&mut random);
        for (name, trial) in trials {
            let victim = (kills && random.random_bool(0.6)).then(|| random.random_range(1..4));
            let mut disturb = |stage: &mut Stage| victim.into_iter().for_each(|node| stage.cluster.node(node).kill());
            match trial(&mut stage, &mut random, &mut disturb) {
                Err(contradiction) => findings.push(format!("{name}: {contradiction}")),
                // A command that always failed would agree with any model.
                Ok(false) if victim.is_none() && !name.contains("without timestamps") => {
                    findings.push(format!("{name}: the command fails on a healthy cluster"));
                }
                Ok(_) => {}
            }
            victim.into_iter().for_each(|node| stage.restart(node));
        }
    }
    assert!(findings.is_empty(), "seed {seed}:\n{}", findings.join("\n"));
}
