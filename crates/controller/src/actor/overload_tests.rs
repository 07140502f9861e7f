//! A shortage of CPU only makes the cluster slow.

use raftsman_types::{BrokerId, MonotonicTime};

use super::demotions_tests::state;
use super::fitness_tests::{Faults, fail_over, reactions, rejoin, run, with_standbys};
use super::tests::{Bench, create_on};
use super::{Effect, Event};
use crate::decide::Liveness;

fn silent(silent: &[i32]) -> Faults<'_> {
    Faults { silent, ..Faults::default() }
}

#[test]
fn brokers_that_are_all_late_are_fenced_neither_by_the_controller_nor_by_its_successor() {
    for has_successor in [false, true] {
        let mut bench = with_standbys();
        run(&mut bench, 1200, silent(&[1, 2, 3]));
        if has_successor {
            fail_over(&mut bench);
            bench.respond_to_probes();
        }
        run(&mut bench, 4000, silent(&[1, 2, 3]));
        run(&mut bench, 600, Faults { connecting: &[(1, 2), (1, 3)], ..silent(&[2, 3]) });
        assert_eq!(reactions(&bench), (1, 0), "they return one after the other");
        run(&mut bench, 3000, silent(&[3]));
        assert_eq!(reactions(&bench).1, 1, "one has not returned");
    }
}

#[test]
fn brokers_that_all_stay_silent_are_fenced_and_the_transfers_end() {
    let mut bench = with_standbys();
    for (ms, expected) in [(1000, (1, 0)), (11_000, (2, 3)), (60_000, (2, 3))] {
        run(&mut bench, ms, silent(&[1, 2, 3]));
        assert_eq!(reactions(&bench), expected);
        fail_over(&mut bench);
        bench.respond_to_probes();
    }
}

#[test]
fn a_starved_controller_waits_longer_for_heartbeats_and_links() {
    let mut bench = with_standbys();
    bench.actor.set_slowdown(5);
    run(&mut bench, 4600, silent(&[2, 3]));
    assert_eq!(reactions(&bench), (0, 0));
    assert_eq!(bench.actor.sessions.liveness(BrokerId(2)), Liveness::Gone, "a restarted broker may register");
    let broken = Faults { broken: &[(2, 3)], ..Faults::default() };
    run(&mut bench, 3600, broken);
    assert_eq!(bench.log.demotions.len(), 0);
    run(&mut bench, 2000, broken);
    assert_eq!(bench.log.demotions.len(), 1);
    run(&mut bench, 5200, silent(&[2]));
    assert_eq!(reactions(&bench), (0, 1));
}

#[test]
fn a_rebalance_that_is_due_during_a_slow_commit_is_not_lost() {
    let mut bench = with_standbys();
    bench.ask(create_on(&bench, "uncommitted", &[1]));
    for is_postponed in [false, true] {
        bench.actor.rebalance_at = Some(MonotonicTime::from_millis(bench.now));
        bench.step(Event::Tick);
        assert_eq!(bench.actor.rebalance_at.is_some(), is_postponed);
    }
}

#[test]
fn the_log_says_once_why_a_broker_does_not_regain_its_leaderships() {
    let reasons = |bench: &mut Bench| {
        let prefix = "broker 3 does not regain its preferred leaderships yet, because ";
        Vec::from_iter(bench.other.drain(..).filter_map(|effect| match effect {
            Effect::Report(incident) => incident.text.strip_prefix(prefix).map(str::to_owned),
            _ => None,
        }))
    };
    let mut bench = with_standbys();
    run(&mut bench, 1200, silent(&[3]));
    run(&mut bench, 12_000, Faults::default());
    assert_eq!(reasons(&mut bench), ["some of its replicas are not in sync"]);
    rejoin(&mut bench, &[]);
    for link in [(1, 3), (2, 3)] {
        run(&mut bench, 12_000, Faults { connecting: &[link], ..Faults::default() });
    }
    assert_eq!(reasons(&mut bench), ["its connections with other brokers are not known to work"]);
    run(&mut bench, 12_000, Faults::default());
    assert_eq!((state(&bench, "c").0, reasons(&mut bench).len()), (3, 0));
}
