use std::time::Duration;

use super::run::run;
use super::scenario::Scenario;

/// Finds a smaller scenario that breaks the same rule, by leaving things out one at a time. Returns
/// the same scenario if there is none. Runs at most `runs` scenarios.
pub fn shrink(scenario: &Scenario, runs: u32) -> Scenario {
    shrink_by(scenario, runs, |candidate| run(candidate, false).violation.map(|violation| violation.rule))
}

/// Like [`shrink`], but `broken_by` says which rule a scenario breaks.
pub fn shrink_by(
    scenario: &Scenario,
    mut runs: u32,
    mut broken_by: impl FnMut(&Scenario) -> Option<&'static str>,
) -> Scenario {
    let Some(rule) = broken_by(scenario) else { return scenario.clone() };
    let mut smallest = scenario.clone();
    loop {
        let mut smaller = None;
        for candidate in smaller_scenarios(&smallest) {
            if runs == 0 {
                return smallest;
            }
            runs -= 1;
            if broken_by(&candidate) == Some(rule) {
                smaller = Some(candidate);
                break;
            }
        }
        match smaller {
            Some(candidate) => smallest = candidate,
            None => return smallest,
        }
    }
}

/// All scenarios that are one step smaller, the largest reductions first.
pub fn smaller_scenarios(scenario: &Scenario) -> Vec<Scenario> {
    let mut candidates = Vec::new();
    if scenario.lasting.is_some() {
        // It has one fault, and its limits assume its layout.
        return candidates;
    }
    let mut less = |change: &dyn Fn(&mut Scenario)| {
        let mut candidate = scenario.clone();
        change(&mut candidate);
        if candidate != *scenario {
            candidates.push(candidate);
        }
    };
    less(&|s| s.stormy = s.stormy.mul_f32(0.5).max(Duration::from_millis(1000)));
    less(&|s| s.stormy = s.stormy.mul_f32(0.8).max(Duration::from_millis(1000)));
    less(&|s| s.administers = false);
    less(&|s| s.moves = false);
    less(&|s| s.directories = false);
    less(&|s| s.throttles = false);
    less(&|s| s.limits_size = false);
    less(&|s| s.tiered = false);
    less(&|s| s.backups = false);
    less(&|s| s.bucket_fails = false);
    less(&|s| s.unclean = false);
    less(&|s| s.outlives_controllers = false);
    less(&|s| s.producers = s.producers.saturating_sub(1).max(s.producers.min(1)));
    less(&|s| s.consumers = s.consumers.saturating_sub(1));
    less(&|s| s.groups = s.groups.saturating_sub(1));
    less(&|s| s.members = s.members.saturating_sub(1).max(1));
    less(&|s| s.copiers = s.copiers.saturating_sub(1));
    less(&|s| s.transactional = s.transactional.saturating_sub(1));
    less(&|s| s.share_groups = s.share_groups.saturating_sub(1));
    less(&|s| s.reshapes = false);
    less(&|s| s.reconfigures = false);
    less(&|s| s.living = false);
    less(&|s| s.topics = 1);
    less(&|s| s.partitions = 1);
    less(&|s| s.brokers = 3);
    less(&|s| s.controllers = 1);
    for feature in &scenario.changelog {
        less(&|s| s.changelog.retain(|kept| kept != feature));
    }
    for fault in &scenario.faults {
        less(&|s| s.faults.retain(|kept| kept != fault));
    }
    less(&|s| s.max_faults = s.max_faults.min(200) / 2);
    less(&|s| s.max_faults = s.max_faults.min(200).saturating_sub(1));
    candidates
}
