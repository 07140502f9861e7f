//! Scenarios for states of replication that few seeds reach by themselves.

use std::time::Duration;

use raftsman_testkit::simulation::{Fault, Scenario, run};

/// Three brokers, one topic with producers, and no other workload.
fn plain(seed: u64, faults: &[Fault]) -> Scenario {
    Scenario {
        producers: 3,
        stormy: Duration::from_secs(20),
        fault_interval: Duration::from_secs(4),
        faults: faults.to_vec(),
        ..Scenario::with_lasting(seed, 3, false, None)
    }
}

fn check_all(scenarios: impl Iterator<Item = Scenario>) {
    let mut acked = 0;
    for scenario in scenarios {
        let report = run(&scenario, false);
        assert_eq!(report.violation, None, "cargo xtask sim --scenario \"{scenario}\" --trace");
        acked += report.acked;
    }
    assert!(acked > 0, "no record was acknowledged");
}

/// The old leader and its follower still satisfy `min.insync.replicas`, while the controllers elect the third replica.
#[test]
fn a_leader_that_is_isolated_with_one_follower_stops_serving_once_it_is_replaced() {
    check_all((0..4).map(|seed| Scenario { dedicated: true, ..plain(seed, &[Fault::Island]) }));
}

#[test]
fn throttled_followers_catch_up() {
    check_all((0..6).map(|seed| Scenario { throttles: true, ..plain(seed, &[Fault::Wipe, Fault::LongAbsence]) }));
}
