//! How the controller reacts to broken links, to full disks, and to losing most brokers.

use raftsman_metadata::{BrokerCondition, MetadataImage, MetadataRecord, features};
use raftsman_types::{BrokerId, TopicIdPartition};

use super::demotions_tests::{ask, state, three_brokers};
use super::tests::{Bench, create_on};
use super::{Effect, Event};
use crate::decide::{AlterPartition, Controllers, PartitionIsr, Request};
use crate::heartbeat::{Heartbeat, SessionEvent, StreamId};

const TOPICS: [(&str, [i32; 3]); 3] = [("a", [1, 2, 3]), ("b", [2, 3, 1]), ("c", [3, 1, 2])];
const LINKS: [(i32, i32); 6] = [(1, 2), (2, 1), (1, 3), (3, 1), (2, 3), (3, 2)];

#[derive(Clone, Copy, Default)]
pub(super) struct Faults<'a> {
    pub broken: &'a [(i32, i32)],
    pub connecting: &'a [(i32, i32)],
    pub full: &'a [i32],
    pub silent: &'a [i32],
    pub unwatched: &'a [(i32, i32)],
}

fn cluster(min_insync_replicas: i32, level: i16) -> Bench {
    let mut bench = three_brokers(min_insync_replicas);
    bench.log.features.insert(features::RAFTSMAN_METADATA_VERSION.into(), level);
    fail_over(&mut bench);
    for (name, replicas) in TOPICS {
        ask(&mut bench, |bench| create_on(bench, name, &replicas));
    }
    run(&mut bench, 400, Faults::default());
    bench
}

pub(super) fn with_standbys() -> Bench {
    let mut bench = cluster(2, 5);
    let voters = [1, 2, 3].map(|id| (BrokerId(id), Some(features::supported())));
    bench.step(Event::ControllersSurveyed(Controllers(voters.into())));
    bench
}

pub(super) fn fail_over(bench: &mut Bench) {
    bench.step(Event::LeadershipLost);
    bench.step(Event::LeadershipGained);
    bench.commit_all();
}

pub(super) fn run(bench: &mut Bench, ms: u64, faults: Faults<'_>) {
    for _ in 0..ms / 200 {
        bench.now += 200;
        for from in (1..=3).filter(|id| !faults.silent.contains(id)) {
            let peers = (1..=3).filter(|to| *to != from && !faults.connecting.contains(&(from, *to)));
            let (unwatched, peers): (Vec<_>, _) = peers.partition(|to| faults.unwatched.contains(&(from, *to)));
            let peers = peers.into_iter().map(|to| (BrokerId(to), bench.reference(to).broker_epoch));
            let (unreachable, reached) = peers.partition(|(to, _)| faults.broken.contains(&(from, to.0)));
            let condition = BrokerCondition {
                has_full_disk: faults.full.contains(&from),
                reached: Some(reached),
                unreachable,
                unwatched: unwatched.into_iter().map(BrokerId).collect(),
                ..Default::default()
            };
            let heartbeat = Heartbeat { condition, ..bench.beat(from) };
            bench.step(Event::Session(SessionEvent::Heartbeat { stream: StreamId(from as u64), heartbeat }));
            bench.commit_all();
        }
        bench.step(Event::Tick);
        bench.commit_all();
    }
}

/// Lets each leader add the followers that reach it and that its ISR cannot spare.
pub(super) fn rejoin(bench: &mut Bench, broken: &[(i32, i32)]) {
    let image = bench.log.clone();
    for topic in image.topics.values() {
        let before = &topic.partitions[&0];
        let leader = before.leader.unwrap().0;
        let joins = |id: BrokerId| !broken.contains(&(id.0, leader)) && !image.is_spare(topic, before, id);
        let members = before.replicas.iter().filter(|id| before.isr.contains(id) || joins(**id));
        let partitions = vec![PartitionIsr {
            at: TopicIdPartition { topic_id: topic.id, partition: 0 },
            leader_epoch: before.leader_epoch,
            partition_epoch: before.partition_epoch,
            new_isr: members.map(|id| bench.reference(id.0)).collect(),
            recovered: false,
            log_epoch: None,
            intact_replica: None,
            is_flush_report: false,
        }];
        ask(bench, |bench| Request::AlterPartition(AlterPartition { sender: bench.reference(leader), partitions }));
    }
}

fn demotions(bench: &Bench) -> Vec<(i32, &'static str)> {
    bench.log.demotions.iter().map(|(id, it)| (id.0, it.cause.name())).collect()
}

/// Returns the number of leadership transfers and of fenced brokers.
pub(super) fn reactions(bench: &Bench) -> (usize, usize) {
    let transfers = bench.other.iter().filter(|effect| **effect == Effect::TransferLeadership).count();
    (transfers, (1..=3).filter(|id| !bench.log.is_active(BrokerId(*id))).count())
}

#[test]
fn every_partition_stays_writable_while_any_link_works() {
    for (mask, (min_isr, level)) in (1..63).flat_map(|mask| [(2, 4), (1, 5), (2, 5)].map(|it| (mask, it))) {
        let broken = Vec::from_iter((0..6).filter(|bit| mask & (1 << bit) != 0).map(|bit| LINKS[bit]));
        let faults = Faults { broken: &broken, ..Faults::default() };
        let mut bench = cluster(min_isr, level);
        run(&mut bench, 1200, faults);
        ask(&mut bench, |bench| create_on(bench, "new", &[3, 2, 1]));
        for _ in 0..4 {
            rejoin(&mut bench, &broken);
            ask(&mut bench, |_| Request::RebalanceLeaders);
            run(&mut bench, 1000, faults);
        }
        let case = format!("{broken:?}, minimum {min_isr}, level {level}");
        for name in ["a", "b", "c", "new"] {
            let (leader, isr) = state(&bench, name);
            let works = isr.len() >= 2 && isr.iter().all(|id| !broken.contains(&(*id, leader)));
            assert!(works, "{case}: {leader} leads {name} with {isr:?}");
        }
        assert_eq!(bench.log.broken_links().count(), if level == 5 { broken.len() } else { 0 }, "{case}");
        let settled = bench.log.clone();
        rejoin(&mut bench, &broken);
        fail_over(&mut bench);
        run(&mut bench, 12_000, faults);
        assert_eq!((&bench.log.topics, &bench.log.demotions), (&settled.topics, &settled.demotions), "{case}");
        run(&mut bench, 12_000, Faults::default());
        assert_eq!((demotions(&bench), bench.log.broken_links().count()), (vec![], 0), "{case}");
    }
}

#[test]
fn the_broker_with_the_fault_is_demoted() {
    let none = Faults::default();
    for (faults, expected) in [
        (Faults { broken: &[(2, 1), (3, 1)], ..none }, vec![(1, "unreachable")]),
        (Faults { broken: &[(2, 1), (2, 3)], ..none }, vec![(2, "unreachable")]),
        (Faults { broken: &[(1, 2), (2, 1)], ..none }, vec![(2, "unreachable")]),
        (Faults { broken: &[(1, 2), (3, 2)], silent: &[2], ..none }, vec![]),
        (Faults { full: &[3], ..none }, vec![(3, "full")]),
        (Faults { full: &[1, 2, 3], ..none }, vec![]),
    ] {
        let mut bench = cluster(2, 5);
        run(&mut bench, 15_000, faults);
        assert_eq!(demotions(&bench), expected);
        let restored = MetadataImage::from_snapshot(bench.log.version, bench.log.to_records());
        assert_eq!(restored.recorded_broken_links, bench.log.recorded_broken_links);
    }
}

#[test]
fn a_coordinator_leaves_a_broker_that_is_cut_off_from_another_leader() {
    // At level 5, broker 2 is demoted and leads nothing.
    for (level, broken, coordinator) in [(4, &[(1, 2)][..], 3), (4, &[(2, 1)], 3), (5, &[(1, 2), (2, 1)], 1)] {
        let mut bench = cluster(2, level);
        let names = ["__transaction_state", "plain"];
        for name in names {
            ask(&mut bench, |bench| create_on(bench, name, &[1, 3]));
        }
        run(&mut bench, 3000, Faults { broken, ..Faults::default() });
        ask(&mut bench, |_| Request::RebalanceLeaders);
        assert_eq!(names.map(|name| state(&bench, name).0), [coordinator, 1], "{broken:?}");
    }
}

#[test]
fn only_prompt_relapses_of_an_unreachable_broker_extend_its_quiet_period_beyond_30_s() {
    let mut bench = cluster(2, 5);
    for (healthy_s, quiet_s) in [(0, 10), (3, 20), (12, 30), (12, 60), (3, 120), (25, 30), (3, 30)] {
        run(&mut bench, healthy_s * 1000, Faults::default());
        run(&mut bench, 1200, Faults { broken: &[(1, 2), (3, 2)], ..Faults::default() });
        assert_eq!(u64::from(bench.log.demotions[&BrokerId(2)].quiet_period_ms), quiet_s * 1000);
        run(&mut bench, (quiet_s + 2) * 1000, Faults::default());
        assert_eq!(demotions(&bench), []);
    }
}

#[test]
fn the_first_report_waits_for_links_that_are_about_to_be_reported() {
    let mut bench = cluster(2, 5);
    run(&mut bench, 1000, Faults { broken: &[(2, 3)], connecting: &[(2, 1)], ..Faults::default() });
    assert_eq!(demotions(&bench), []);
}

#[test]
fn a_leadership_returns_only_when_the_followers_reach_the_broker() {
    let mut bench = cluster(2, 4);
    run(&mut bench, 400, Faults { full: &[3], ..Faults::default() });
    run(&mut bench, 20_000, Faults { connecting: &[(2, 3)], ..Faults::default() });
    ask(&mut bench, |_| Request::RebalanceLeaders);
    assert_eq!(state(&bench, "c"), (1, vec![3, 1, 2]));
    run(&mut bench, 11_000, Faults::default());
    assert_eq!(state(&bench, "c").0, 3);
}

#[test]
fn maintenance_moves_leaderships_hides_no_fault_and_never_ends_by_itself() {
    let mut bench = cluster(2, 5);
    bench.log.replay_record(&MetadataRecord::SetMaintenance { node: BrokerId(2), is_on: true });
    fail_over(&mut bench);
    run(&mut bench, 20_000, Faults::default());
    assert_eq!((demotions(&bench), state(&bench, "b")), (vec![], (3, vec![2, 3, 1])));
    run(&mut bench, 3000, Faults { full: &[2], ..Faults::default() });
    assert_eq!((demotions(&bench), state(&bench, "b")), (vec![(2, "full")], (3, vec![3, 1])));
    run(&mut bench, 40_000, Faults::default());
    assert_eq!((demotions(&bench), state(&bench, "b").0), (vec![], 3));
    assert!(MetadataImage::from_snapshot(bench.log.version, bench.log.to_records()).is_in_maintenance(BrokerId(2)));
    run(&mut bench, 3000, Faults { broken: &[(2, 3), (3, 2)], ..Faults::default() });
    assert_eq!(demotions(&bench), [(2, "unreachable")], "the other end of the link keeps its leaderships");
}

#[test]
fn a_controller_that_loses_most_brokers_transfers_before_it_fences() {
    let mut bench = with_standbys();
    run(&mut bench, 1000, Faults { silent: &[2], ..Faults::default() });
    assert_eq!(reactions(&bench), (0, 1), "a minority is fenced without delay");
    for (silent, transfers) in [([2], 0), ([2], 0), ([3], 1), ([3], 1)] {
        run(&mut bench, 1200, Faults { silent: &silent, ..Faults::default() });
        run(&mut bench, 6000, Faults::default());
        assert_eq!(reactions(&bench), (transfers, 0), "most brokers are lost in turn");
    }

    let mut bench = with_standbys();
    run(&mut bench, 3000, Faults { silent: &[2], ..Faults::default() });
    run(&mut bench, 3000, Faults { silent: &[2, 3], ..Faults::default() });
    assert_eq!(reactions(&bench), (1, 1), "the second broker makes a majority, and broker 1 still reaches it");
}

#[test]
fn a_single_controller_does_not_fence_a_majority_that_another_broker_reaches() {
    let mut bench = cluster(2, 5);
    let blocked = Faults { silent: &[2, 3], ..Faults::default() };
    run(&mut bench, 20_000, blocked);
    run(&mut bench, 600, Faults { silent: &[3], ..blocked });
    run(&mut bench, 2000, blocked);
    assert_eq!(reactions(&bench), (0, 0));
    run(&mut bench, 200, Faults { connecting: &[(1, 2), (1, 3)], ..blocked });
    assert_eq!(reactions(&bench), (0, 2));
}

#[test]
fn a_silent_broker_that_no_witness_watches_is_judged_by_the_watched_ones() {
    let mut bench = cluster(2, 5);
    let blocked = Faults { silent: &[2, 3], unwatched: &[(1, 3)], ..Faults::default() };
    run(&mut bench, 20_000, blocked);
    assert_eq!(reactions(&bench), (0, 0));
    run(&mut bench, 200, Faults { connecting: &[(1, 2)], ..blocked });
    assert_eq!(reactions(&bench), (0, 2));
}

#[test]
fn a_broken_link_is_forgotten_when_it_is_no_longer_needed() {
    let mut bench = cluster(2, 5);
    run(&mut bench, 3000, Faults { broken: &[(2, 3)], ..Faults::default() });
    assert_eq!(bench.log.broken_links().count(), 1);
    run(&mut bench, 3000, Faults { unwatched: &[(2, 3)], ..Faults::default() });
    assert_eq!(bench.log.broken_links().count(), 0);
}
