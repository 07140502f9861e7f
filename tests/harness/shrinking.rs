//! The minimization of a failing scenario.

use raftsman_testkit::simulation::{Fault, Scenario, shrink_by, smaller_scenarios};

/// A stand-in for a run. Wiped disks with five brokers break one rule, and kills with two
/// producers another.
fn broken_by(scenario: &Scenario) -> Option<&'static str> {
    let has = |fault| scenario.faults.contains(&fault);
    match () {
        () if scenario.brokers == 5 && has(Fault::Wipe) => Some("the other"),
        () if scenario.producers >= 2 && has(Fault::Kill) => Some("the one"),
        () => None,
    }
}

fn large() -> Scenario {
    let faults = Fault::ALL.iter().copied().filter(|fault| *fault != Fault::Wipe).collect();
    Scenario {
        producers: 3,
        brokers: 5,
        groups: 2,
        transactional: 2,
        copiers: 2,
        reshapes: true,
        living: true,
        throttles: true,
        faults,
        ..Scenario::from_seed(7)
    }
}

#[test]
fn what_a_rule_does_not_need_is_left_out() {
    let smallest = shrink_by(&large(), 1000, broken_by);
    assert_eq!((smallest.producers, &smallest.faults[..]), (2, &[Fault::Kill][..]));
    assert_eq!((smallest.brokers, smallest.groups, smallest.topics, smallest.consumers), (3, 0, 1, 0));
    assert_eq!((smallest.transactional, smallest.copiers), (0, 0));
    assert!(!smallest.reshapes && !smallest.living && !smallest.throttles && !smallest.administers);
    assert!(smaller_scenarios(&smallest).iter().all(|less| broken_by(less).is_none()), "{smallest}");
}

#[test]
fn it_is_the_same_rule_that_stays_broken() {
    let mut both = large();
    both.faults.push(Fault::Wipe);
    let smallest = shrink_by(&both, 1000, broken_by);
    assert_eq!((smallest.brokers, &smallest.faults[..]), (5, &[Fault::Wipe][..]));
}

#[test]
fn no_more_is_run_than_was_said_and_a_scenario_that_is_well_stays_as_it_is() {
    let mut runs = 0;
    let counted = |scenario: &Scenario| {
        runs += 1;
        broken_by(scenario)
    };
    shrink_by(&large(), 5, counted);
    assert_eq!(runs, 6, "the first look, and five");
    let well = Scenario { producers: 1, ..large() };
    assert_eq!(shrink_by(&well, 1000, broken_by), well);
}
