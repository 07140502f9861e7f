//! The repair after the loss of a broker, from its last heartbeat to the reassignments.

use raftsman_balancer::Space;
use raftsman_metadata::{ConfigResource, MetadataRecord, PartitionImage};
use raftsman_settings::node;
use raftsman_types::TopicIdPartition;

use super::balancer_tests::switch_balancer;
use super::fitness_tests::fail_over;
use super::tests::{Bench, create_on, register};
use super::*;
use crate::decide::{LoadFigures, MoveKind, ProposedMove, propose_moves};
use crate::heartbeat::{SessionEvent, StreamId};

const TIMEOUT_MS: u64 = 60_000;
/// Enough for a broker to be fenced and lost, and for the next plan.
const UNTIL_LOST_MS: u64 = TIMEOUT_MS + 15_000;

struct Rig {
    bench: Bench,
    down: Vec<i32>,
    /// In percent.
    disk_usage: u64,
    reports: String,
}

impl Rig {
    /// Brokers 1 to 6, and the topic `t` with one partition.
    fn new(replicas: &[i32], timeout_ms: i64) -> Rig {
        let mut bench = Bench::with_broker();
        for id in 2..=6 {
            bench.ask(register(id));
            bench.commit_all();
            bench.unfence(id);
        }
        bench.ask(create_on(&bench, "t", replicas));
        bench.commit_all();
        let mut rig = Rig { bench, down: Vec::new(), disk_usage: 50, reports: String::new() };
        let (key, value) = (node::BALANCER_LOST_BROKER_TIMEOUT_MS.name().into(), Some(timeout_ms.to_string().into()));
        rig.record(&MetadataRecord::SetConfig { resource: ConfigResource::cluster(), key, value });
        rig
    }

    fn record(&mut self, record: &MetadataRecord) {
        self.bench.log.replay_record(record);
        self.bench.log.version += 1;
        self.bench.tell_image();
        // Only a new activation makes decisions see a record that they did not write.
        fail_over(&mut self.bench);
    }

    fn figures(&self) -> LoadFigures {
        let at = TopicIdPartition { topic_id: self.bench.log.topic_ids["t"], partition: 0 };
        let disks = (1..=6).map(|id| (BrokerId(id), (Space { used: self.disk_usage, total: 100 }, 0)));
        LoadFigures { bytes: [(at, 1)].into(), disks: disks.collect(), ..LoadFigures::default() }
    }

    fn run_without(&mut self, down: &[i32], ms: u64) {
        self.down = down.to_vec();
        for _ in 0..ms / 500 {
            self.bench.now += 500;
            for broker in (1..=6).filter(|id| !self.down.contains(id)) {
                let heartbeat = self.bench.beat(broker);
                self.bench.step(Event::Session(SessionEvent::Heartbeat { stream: StreamId(broker as u64), heartbeat }));
            }
            self.bench.step(Event::Tick);
            self.bench.commit_all();
            for effect in std::mem::take(&mut self.bench.other) {
                if let Effect::PlanMoves(request) = effect {
                    let proposals = propose_moves(&request, &self.figures());
                    self.reports = proposals.reports.into_iter().map(|report| report.message).collect();
                    self.bench.step(Event::MovesPlanned(proposals.moves));
                }
            }
            self.bench.commit_all();
        }
    }

    fn partition(&self) -> &PartitionImage {
        self.bench.log.topic_by_name("t").unwrap().partition(0).unwrap()
    }

    #[track_caller]
    fn expect_no_repair(&self, report: &str) {
        assert!(!self.partition().is_moving() && self.reports.contains(report), "{}", self.reports);
    }
}

#[test]
fn a_repair_begins_after_the_timeout_is_not_throttled_and_outlasts_the_absence() {
    let mut rig = Rig::new(&[1, 2, 3], TIMEOUT_MS as i64);
    rig.run_without(&[3], TIMEOUT_MS - 1000);
    rig.expect_no_repair("the 1 replica of broker 3 will be rebuilt in");
    rig.run_without(&[], 2000);
    rig.run_without(&[3], TIMEOUT_MS - 1000);
    rig.expect_no_repair("");
    rig.run_without(&[3], 15_000);
    assert_eq!(rig.partition().removing_replicas, [BrokerId(3)]);
    assert!(rig.reports.contains("1 replica left to rebuild, 1 being copied"), "{}", rig.reports);
    assert_eq!(rig.bench.log.config(&ConfigResource::topic("t"), "follower.replication.throttled.replicas"), None);
    rig.run_without(&[], 15_000);
    assert_eq!(rig.bench.log.balancer().repairs.len(), 1);
}

#[test]
fn a_repair_whose_target_dies_gets_another() {
    let mut rig = Rig::new(&[1, 2, 3], TIMEOUT_MS as i64);
    rig.run_without(&[3], UNTIL_LOST_MS);
    let first = rig.partition().adding_replicas[0];
    rig.run_without(&[3, first.0], UNTIL_LOST_MS);
    assert!(rig.partition().is_moving() && !rig.partition().has_replica(first), "{:?}", rig.partition());
}

#[test]
fn a_broker_in_maintenance_is_never_lost() {
    let mut rig = Rig::new(&[1, 2, 3], TIMEOUT_MS as i64);
    rig.record(&MetadataRecord::SetMaintenance { node: BrokerId(3), is_on: true });
    rig.run_without(&[3], UNTIL_LOST_MS);
    rig.expect_no_repair("");
    assert_eq!(rig.reports, "");
    rig.record(&MetadataRecord::SetMaintenance { node: BrokerId(3), is_on: false });
    rig.run_without(&[3], TIMEOUT_MS - 1000);
    rig.expect_no_repair("will be rebuilt in");
}

#[test]
fn an_impossible_repair_is_not_promised() {
    let mut rig = Rig::new(&[1, 2, 3, 4, 5, 6], TIMEOUT_MS as i64);
    rig.run_without(&[3], TIMEOUT_MS - 1000);
    rig.expect_no_repair("broker 3 has 1 replica; 1 cannot be rebuilt, because every other broker has a copy");
}

#[test]
fn a_repair_displaces_a_throttled_move() {
    let mut rig = Rig::new(&[1, 2, 3], TIMEOUT_MS as i64);
    switch_balancer(&mut rig.bench, "true");
    let at = TopicIdPartition { topic_id: rig.bench.log.topic_ids["t"], partition: 0 };
    let [before, after] = [[1, 2, 3], [1, 4, 3]].map(|ids| ids.map(BrokerId).to_vec());
    rig.bench.step(Event::MovesPlanned(vec![ProposedMove { at, before, after, kind: MoveKind::Balance }]));
    rig.bench.commit_all();
    assert_eq!(rig.partition().removing_replicas, [BrokerId(2)]);
    rig.run_without(&[3], UNTIL_LOST_MS);
    assert_eq!(rig.partition().removing_replicas, [BrokerId(3)]);
    assert_eq!(rig.bench.log.config(&ConfigResource::topic("t"), "follower.replication.throttled.replicas"), None);
}

#[test]
fn a_partition_without_a_leader_is_left_alone() {
    let mut rig = Rig::new(&[3], TIMEOUT_MS as i64);
    rig.run_without(&[3], UNTIL_LOST_MS);
    rig.expect_no_repair("no leader");
}

#[test]
fn an_outage_nearly_full_disks_and_the_setting_prevent_a_repair() {
    let mut rig = Rig::new(&[1, 2, 3, 4], TIMEOUT_MS as i64);
    rig.run_without(&[2, 3, 4], UNTIL_LOST_MS);
    rig.expect_no_repair("over a third of the brokers are down");
    rig.disk_usage = 86;
    rig.run_without(&[3], 15_000);
    rig.expect_no_repair("cordoned or full");

    let mut rig = Rig::new(&[1, 2, 3], -1);
    rig.run_without(&[3], UNTIL_LOST_MS);
    rig.expect_no_repair("");
}
