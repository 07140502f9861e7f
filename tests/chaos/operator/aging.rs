//! Lets time pass until compaction, the expiry of tombstones and markers, or uploads have taken effect. Waiting for the
//! effect, and not for a fixed time, gives a slow machine the same coverage as a fast one.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use raftsman_client::OffsetAt;
use raftsman_log::sim::Feature;
use raftsman_testkit::{WAIT_TIMEOUT, timed_out, try_wait_until, wait_until};
use raftsman_types::TopicPartition;

use super::actions::Operator;
use super::model::{Isolation, Model, Outcome};
use super::requests::partitions;
use super::steps::{Shape, Topic};
use super::writing::now_ms;

const FILLER_KEY: u64 = 90;
const ROUND_PAUSE: Duration = Duration::from_millis(500);
/// Compaction may keep tombstones and markers for a replica that is away, so the test then stops waiting.
const MAX_ROUNDS_WITHOUT_REPLICA: usize = 10;
/// A later delete horizon stems from a clock jump or from a raised `delete.retention.ms`.
const MAX_HORIZON_MS: i64 = 60_000;
const ROLL_TIMEOUT: Duration = Duration::from_secs(3);

/// Offsets of batches in a leader's log.
#[derive(Default)]
struct Remains {
    markers: BTreeSet<i64>,
    /// The tombstones, and the markers without data, that must expire soon.
    expiring: BTreeSet<i64>,
}

impl Operator {
    /// Closes the active segments, and gives compaction time for one pass.
    pub fn roll(&mut self, topic: Topic) {
        let ends = Vec::from_iter(partitions(topic, self.topics[topic].iter().map(Model::end)));
        self.write(topic, FILLER_KEY, Shape::Overwrites, 1, None);
        for ((at, end), model) in ends.iter().zip(&self.topics[topic]).filter(|(_, it)| it.policy.is_compacted()) {
            let is_compacted = || model.lacks_any(&self.requests.read(at, Isolation::Uncommitted, *end), *end);
            // The pass is not required: a fault may delay it.
            let _ = try_wait_until("a compaction", ROLL_TIMEOUT, is_compacted);
        }
    }

    /// The topic must be compacted or tiered, and have no open transaction.
    pub fn age(&mut self, topic: Topic, producer: Option<usize>, is_replica_away: bool) {
        self.fill(topic, producer);
        if self.topics[topic][0].policy.is_compacted() {
            return self.await_expiry(topic, producer, is_replica_away);
        }
        for (at, _) in partitions(topic, &self.topics[topic]) {
            wait_until(&format!("an upload of {at}"), WAIT_TIMEOUT, || self.requests.has_tiered_records(&at));
        }
    }

    /// Causes compactions until the leaders have removed the current tombstones and obsolete markers.
    fn await_expiry(&mut self, topic: Topic, producer: Option<usize>, is_replica_away: bool) {
        let ends = partitions(topic, self.topics[topic].iter().map(Model::end));
        let logs = Vec::from_iter(ends.map(|(at, end)| (self.remains(&at, end + 1).markers, at, end + 1)));
        let began = Instant::now();
        for round in 1.. {
            self.fill(topic, producer);
            std::thread::sleep(ROUND_PAUSE);
            let mut expiring = Vec::new();
            for (markers, at, end) in &logs {
                let remains = self.remains(at, *end);
                let start = self.requests.offset(at, OffsetAt::Earliest);
                let has_expired = markers.range(start..).any(|offset| !remains.markers.contains(offset));
                self.coverage.note(at, has_expired.then_some(Feature::ExpiredMarkers));
                expiring.extend(remains.expiring.first().map(|offset| format!("offset {offset} of {at}")));
            }
            if expiring.is_empty() || (is_replica_away && round == MAX_ROUNDS_WITHOUT_REPLICA) {
                return;
            }
            assert!(began.elapsed() < WAIT_TIMEOUT, "{}", timed_out(&format!("{expiring:?} to expire"), WAIT_TIMEOUT));
        }
    }

    fn fill(&mut self, topic: Topic, producer: Option<usize>) {
        self.write(topic, FILLER_KEY, Shape::Overwrites, 1, producer);
        producer.into_iter().for_each(|producer| self.end_transaction(producer, Outcome::Committed));
    }

    fn remains(&self, at: &TopicPartition, end: i64) -> Remains {
        let mut remains = Remains::default();
        let mut producers_with_data = BTreeSet::new();
        let start = self.requests.offset(at, OffsetAt::Earliest);
        let latest = self.requests.offset(at, OffsetAt::Latest);
        let mut known_producers = BTreeSet::new();
        for batch in self.requests.read_batches(at, None, Isolation::Uncommitted, start..end.min(latest)) {
            let header = batch.header();
            // The data of a producer's first marker may be below the log start, in a segment that still exists.
            let may_have_hidden_data = known_producers.insert(header.producer_id) && start > 0;
            let is_obsolete = if !header.is_control() {
                producers_with_data.insert(header.producer_id);
                batch.records().any(|record| record.expect("records are well-formed").value.is_none())
            } else if header.record_count > 0 {
                remains.markers.insert(header.base_offset);
                !producers_with_data.remove(&header.producer_id) && !may_have_hidden_data
            } else {
                false
            };
            let is_due = header.delete_horizon_ms().is_none_or(|horizon| horizon < now_ms() + MAX_HORIZON_MS);
            if is_obsolete && is_due && header.last_offset() < end {
                remains.expiring.insert(header.base_offset);
            }
        }
        remains
    }
}
