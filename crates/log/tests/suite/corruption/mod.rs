//! Tests of opening a log directory with corrupt files. The directory must either open with valid data only, or fail
//! with an error that names the corrupt file, the position and a remedy. It must never panic, return data that was not
//! written, or lose flushed data silently.
//!
//! Every file of a few small directories is truncated, zeroed, swapped, duplicated, emptied, removed or replaced by an
//! older version, and has every bit flipped. Corruptions at a position are tried at each field boundary. By default the
//! test runs a sample of these cases. Set `RAFTSMAN_DAMAGE_STATES` to a sample size, or to `all`.

mod combinations;
mod files;
mod harm;
mod judge;
mod truth;
mod world;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use self::files::Files;
use self::harm::Harm;
use self::world::World;

/// The default number of corrupt states that the test tries.
const SAMPLE: usize = 2_000;
/// How many failures of a kind are printed in full.
const MAX_PRINTED: usize = 3;

#[derive(Debug, Default)]
struct Tally {
    states: usize,
    opened: usize,
    rejected: usize,
    failures: Vec<String>,
    kinds: BTreeMap<String, usize>,
}

impl Tally {
    fn try_state(&mut self, world: &World, harm: &Harm, corrupt: &Files) {
        self.states += 1;
        let outcome = catch_unwind(AssertUnwindSafe(|| judge::judge(world, corrupt)));
        let what = match outcome {
            Ok(Ok(judge::Verdict::Opened)) => {
                self.opened += 1;
                return;
            }
            Ok(Ok(judge::Verdict::Rejected)) => {
                self.rejected += 1;
                return;
            }
            Ok(Err(what)) => what,
            Err(panic) => format!("panic: {}", panic_text(&*panic)),
        };
        let kind: String =
            format!("{}: {what}", harm.suffix()).chars().filter(|c| !c.is_ascii_digit()).take(90).collect();
        let seen = self.kinds.entry(kind).or_default();
        *seen += 1;
        if *seen <= MAX_PRINTED {
            self.failures.push(format!("{}: {harm}: {what}", world.name));
        }
    }
}

fn panic_text(panic: &dyn std::any::Any) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned())).unwrap_or_default()
}

/// Pseudo-random numbers that are the same in each run (SplitMix64).
fn mix(seed: u64) -> u64 {
    let mut z = seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

#[test]
#[ignore = "slow"]
fn corrupt_directories_never_return_wrong_data() {
    let wanted = std::env::var("RAFTSMAN_DAMAGE_STATES").ok();
    let seed = std::env::var("RAFTSMAN_DAMAGE_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(1);
    let worlds = World::all();
    let all: Vec<(&World, Harm)> =
        worlds.iter().flat_map(|world| harm::every(world, seed).into_iter().map(move |harm| (world, harm))).collect();
    let sample = match wanted.as_deref() {
        Some("all") => all.len(),
        Some(number) => number.parse().expect("RAFTSMAN_DAMAGE_STATES is a number or \"all\""),
        None => SAMPLE,
    };
    let step = (all.len() / sample.max(1)).max(1);
    let mut tally = Tally::default();
    for (i, group) in all.chunks(step).enumerate() {
        let (world, harm) = &group[(mix(seed ^ i as u64) % group.len() as u64) as usize];
        let Some(corrupt) = harm.apply(&world.files, &world.older) else { continue };
        tally.try_state(world, harm, &corrupt);
    }
    println!(
        "{} states of {}: {} opened, {} refused, {} failed (seed {seed})",
        tally.states,
        all.len(),
        tally.opened,
        tally.rejected,
        tally.kinds.values().sum::<usize>()
    );
    assert!(
        tally.opened > tally.states / 10 && tally.rejected > tally.states / 50,
        "the damage is one-sided: {tally:?}"
    );
    let kinds: String = tally.kinds.iter().map(|(kind, count)| format!("\n{count} {kind}")).collect();
    let told: String = tally.failures.iter().map(|failure| format!("\n{failure}")).collect();
    assert!(tally.failures.is_empty(), "of {} states{kinds}\n{told}", tally.states);
}

/// Intact directories must pass the checks, or the checks would prove nothing.
#[test]
fn intact_directories_open_as_they_were() {
    for world in World::all() {
        let verdict = judge::judge(&world, &world.files);
        assert_eq!(verdict, Ok(judge::Verdict::Opened), "{}", world.name);
    }
}

/// Regression cases that `RAFTSMAN_DAMAGE_STATES=all` once found, and that the default sample rarely includes.
#[test]
fn earlier_failures_stay_fixed() {
    // The swap moves later batches to the place of earlier ones. A read used to mistake the resulting jump in offsets
    // for a gap left by compaction.
    let moved = Harm::SwapBlocks { path: "t-0/00000000000000000000.log".into(), one: 108, other: 583, length: 462 };
    // The flipped bit makes an epoch in `leader-epoch-checkpoint` start too early, below the recovery point. The
    // batches that now fall into the wrong epoch may be unreadable, but all others must stay readable.
    let too_early = Harm::Flip { path: "t-0/leader-epoch-checkpoint".into(), bit: 130 };
    let (mut tried, worlds) = (0, World::all());
    for (prefix, harm) in [("kept, ", moved), ("compacted, Killed", too_early)] {
        for world in worlds.iter().filter(|world| world.name.starts_with(prefix)) {
            let corrupt = harm.apply(&world.files, &world.older).expect("the file is long enough");
            assert_eq!(judge::judge(world, &corrupt), Ok(judge::Verdict::Opened), "{}: {harm}", world.name);
            tried += 1;
        }
    }
    assert_eq!(tried, 3);
}
