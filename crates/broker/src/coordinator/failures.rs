//! The coordinators' retried work that keeps failing, for health checks.

use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_conditions::Condition;
use raftsman_conditions::table::COORDINATOR_FAILING;
use raftsman_coordinator::transactions::Partition;
use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_net::Streak;
use raftsman_types::{BrokerId, ErrorCode};

use super::{OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC};
use crate::api::BrokerState;

/// The last error of each partition on which some work is being retried. A failure is forgotten at the first success, or
/// when the retries end, such as after a leader change.
#[derive(Default)]
pub(super) struct Failures(Mutex<BTreeMap<Partition, (Streak, String)>>);

/// The persistent failure of the first failing partition, and the number of other failing partitions.
#[derive(Debug, PartialEq)]
struct Summary {
    partition: Partition,
    error: String,
    age: Duration,
    others: usize,
}

impl Failures {
    pub fn record(&self, now: Instant, partition: Partition, error: String) {
        let mut failures = self.0.lock();
        if !failures.contains_key(&partition) {
            failures.retain(|_, (streak, _)| !streak.has_ended(now));
        }
        let (streak, last) = failures.entry(partition).or_insert((Streak::new(now), String::new()));
        streak.record(now);
        *last = error;
    }

    pub fn forget(&self, partition: &Partition) {
        self.0.lock().remove(partition);
    }

    pub fn record_markers(&self, outcomes: &[(Partition, ErrorCode)]) {
        for (partition, error) in outcomes {
            match error {
                // The coordinator does not retry after these.
                ErrorCode::None
                | ErrorCode::UnknownTopicId
                | ErrorCode::InvalidProducerEpoch
                | ErrorCode::TransactionCoordinatorFenced => self.forget(partition),
                _ => self.record(Instant::now(), partition.clone(), format!("{error:?}")),
            }
        }
    }

    fn summary(&self, now: Instant) -> Option<Summary> {
        let failures = self.0.lock();
        let mut lasting = failures.iter().filter_map(|(at, (streak, error))| Some((at, error, streak.lasting(now)?)));
        let (partition, error, age) = lasting.next()?;
        Some(Summary { partition: partition.clone(), error: error.clone(), age, others: lasting.count() })
    }

    fn condition(&self, broker: BrokerId, work: &str) -> Option<Condition> {
        let Summary { partition: (topic, index), error, age, others } = self.summary(Instant::now())?;
        let others = if others > 0 { format!(" and {others} more") } else { String::new() };
        let message = format!("broker {broker} cannot {work} {topic}-{index}{others}: {error}");
        let condition = Condition::new(&COORDINATOR_FAILING, message).aged(age);
        let is_internal = [OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_STATE_TOPIC].contains(&&*topic);
        Some(if is_internal { condition } else { condition.naming_topic(&*topic) })
    }
}

pub(crate) fn conditions(state: &BrokerState) -> Vec<Condition> {
    let work = [
        (&state.coordinator.runtime.failed_loads, "load the groups in"),
        (&state.transactions.runtime.failed_loads, "load the transactions in"),
        (&state.share_states.runtime.failed_loads, "load the share groups in"),
        (&*state.markers.failures, "write transaction markers to"),
    ];
    work.into_iter().filter_map(|(failures, work)| failures.condition(state.config.node_id, work)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_lasts_until_a_success_or_the_end_of_the_retries() {
        let (failures, start) = (Failures::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        let partition = |index| -> Partition { ("orders".into(), index) };
        let shown = |seconds| failures.summary(at(seconds)).map(|it| (it.partition.1, it.others));
        for (seconds, expected) in [(0, None), (10, None), (20, Some((0, 1)))] {
            (0..2).for_each(|index| failures.record(at(seconds), partition(index), String::new()));
            assert_eq!(shown(seconds), expected);
        }
        failures.record_markers(&[(partition(0), ErrorCode::None)]);
        assert_eq!([shown(21), shown(40)], [Some((1, 0)), None]);
    }
}
