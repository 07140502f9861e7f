//! Keeps one fault in place, requires progress on every partition meanwhile, and counts elections.

use std::time::Duration;

use raftsman_metadata::MetadataImage;
use raftsman_replica::Acks;
use raftsman_types::{BrokerId, TopicIdPartition};

use super::World;
use crate::simulation::client::{Client, Producer, ProducerSetup};
use crate::simulation::environment::time::SimTime;
use crate::simulation::invariants::{Checked, Violation};
use crate::simulation::scenario::topics::TopicPlan;
use crate::simulation::{Failover, Fault, LastingFault};

/// Every producer must have had an acknowledgement by then.
const MAX_STARTUP: Duration = Duration::from_secs(10);
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// The producers go on for this long after the repair.
const AFTER_REPAIR: Duration = Duration::from_secs(3);
/// How long a partition may take no writes after a fault has begun.
const MAX_FAILOVER: Duration = Duration::from_secs(5);
/// The limit after a planned change, and once the cluster has adapted to the fault.
const MAX_HANDOVER: Duration = Duration::from_millis(1500);
const PROGRESS: &str = "liveness: every partition takes writes during a fault";
const ELECTIONS: &str = "a fault causes few elections";

/// A lasting fault that has begun.
pub(crate) struct LastingRun {
    pub failover: Failover,
    /// With the real ids of its nodes.
    fault: LastingFault,
    affects_active_controller: bool,
    began: SimTime,
    ends: SimTime,
    next_check: SimTime,
    /// The Raft term and the metadata when the fault began.
    term: u64,
    image: MetadataImage,
}

impl LastingRun {
    /// How long a partition may stall after an acknowledgement at this time.
    fn max_stall(&self, acked: SimTime) -> Duration {
        let adapts_within = match self.fault.fault {
            Fault::Maintenance | Fault::ReturnUnreachable => return MAX_HANDOVER,
            // The third fencing demotes the broker.
            Fault::Flap => 3 * MAX_FAILOVER,
            _ => MAX_FAILOVER,
        };
        if acked < self.began + adapts_within { MAX_FAILOVER } else { MAX_HANDOVER }
    }

    fn count_elections(&mut self, term: u64, image: &MetadataImage) -> Checked {
        self.failover.controller_elections = term - self.term;
        for topic in self.image.topics.values() {
            for (partition, before) in &topic.partitions {
                let at = TopicIdPartition { topic_id: topic.id, partition: *partition };
                let epochs = image.partition(at).map_or(0, |now| now.leader_epoch.0 - before.leader_epoch.0);
                self.failover.leader_elections = self.failover.leader_elections.max(epochs);
            }
        }
        // A split vote costs a term. A flapping broker regains its leaderships twice before it is demoted.
        let max_terms = if self.affects_active_controller { 3 } else { 0 };
        let max_epochs = if self.fault.fault == Fault::Flap { 6 } else { 3 };
        if self.failover.controller_elections > max_terms || self.failover.leader_elections > max_epochs {
            return Err(Violation::new(ELECTIONS, format!("{}: {:?}", self.fault, self.failover)));
        }
        Ok(())
    }

    /// Nothing else would notice a maintenance that has no effect.
    fn check_maintenance(&self, active: i32, image: &MetadataImage) -> Checked {
        let LastingFault { fault: Fault::Maintenance, node, .. } = self.fault else { return Ok(()) };
        let mut partitions = image.topics.values().flat_map(|topic| topic.partitions.values());
        if active == node || partitions.any(|partition| partition.leader == Some(BrokerId(node))) {
            return Err(Violation::new("a node in maintenance leads nothing", format!("node {node}")));
        }
        Ok(())
    }
}

impl World {
    /// Adds a producer for each partition if the scenario has a lasting fault. Returns the last client's id.
    pub(super) fn add_progress_producers(&mut self, mut next: i32, topics: &[TopicPlan]) -> i32 {
        for partition in 0..self.scenario.lasting.map_or(0, |_| self.scenario.partitions) {
            next += 1;
            let setup = ProducerSetup {
                partition,
                acks: Acks::All,
                idempotent: true,
                backs_off: true,
                refreshes_when_disconnected: true,
                request_timeout: Duration::from_millis(500),
                delivery_timeout: self.scenario.stormy,
                max_pause_ms: 200,
                ..self.producer_setup(next, topics)
            };
            self.history.producer(next, true);
            self.clients.insert(next, Client::Producer(Producer::new(setup)));
        }
        next
    }

    /// When the producer that has waited longest had its last acknowledgement. `None` if it never had one.
    fn oldest_ack(&self) -> Option<SimTime> {
        let acks = self.clients.values().filter_map(|client| match client {
            Client::Producer(producer) => Some(producer.last_acked()),
            _ => None,
        });
        acks.min().flatten()
    }

    /// Begins the lasting fault once all partitions take writes, and checks its limits from then on.
    pub(super) fn check_lasting_fault(&mut self) -> Checked {
        let now = self.env.now();
        let is_due = !self.faults_over && self.lasting.as_ref().is_none_or(|run| now >= run.next_check);
        let Some(fault) = self.scenario.lasting.filter(|_| is_due) else { return Ok(()) };
        let (Some(acked), Some((term, active))) = (self.oldest_ack(), self.observer.elections.latest()) else {
            let is_late = now > SimTime::default() + MAX_STARTUP;
            return if is_late { Err(Violation::new(PROGRESS, "no writes before the fault")) } else { Ok(()) };
        };
        let Some(run) = &mut self.lasting else {
            // New links and brokers are on probation, so the seeds vary the cluster's age.
            if now >= SimTime::default() + Duration::from_secs(self.scenario.seed % 7 * 2) {
                self.begin_lasting_fault(fault, term, active);
            }
            return Ok(());
        };
        let image = self.observer.image();
        run.next_check = now + CHECK_INTERVAL;
        run.failover.longest_stall = run.failover.longest_stall.max(now - acked);
        if now - acked > run.max_stall(acked) {
            let what =
                format!("{:?} after {}, a partition has stalled for {:?}", now - run.began, run.fault, now - acked);
            return Err(Violation::new(PROGRESS, what));
        }
        if (run.began + MAX_FAILOVER..run.ends).contains(&now) {
            run.check_maintenance(active, &image)?;
        }
        run.count_elections(term, &image)
    }

    fn begin_lasting_fault(&mut self, planned: LastingFault, term: u64, active: i32) {
        let first = self.scenario.voters()[0];
        let [node, other] = [planned.node, planned.other].map(|id| match id {
            _ if id == first => active,
            _ if id == active => first,
            _ => id,
        });
        let fault = LastingFault { node, other, ..planned };
        let (began, ends) = (self.env.now(), SimTime::default() + self.scenario.stormy.saturating_sub(AFTER_REPAIR));
        self.env.trace.say(began, || format!("lasting fault {fault}, active controller {active}"));
        self.faults_struck += 1;
        self.impair(fault.fault, node, other, ends - began);
        self.lasting = Some(LastingRun {
            failover: Failover::default(),
            fault,
            affects_active_controller: [node, other].contains(&active),
            began,
            ends,
            next_check: began,
            term,
            image: self.observer.image(),
        });
    }
}
