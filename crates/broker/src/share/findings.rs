//! What `raftsman health` reports about queues.
//!
//! After a restart or an election, a partition leader does not know its pending dead letters until it loads the share
//! partition. The share coordinator therefore reports those that the metadata explains, and those that the current
//! leader has not loaded. The leader reports all its failures, because the coordinator's settings may differ.
//! Both use the same words for the same cause, so that `raftsman health` prints it once.

use std::sync::Arc;
use std::time::Duration;

use raftsman_coordinator::share_partition::WaitingSummary;
use raftsman_coordinator::share_state::{Key, Stored};
use raftsman_metadata::MetadataImage;
use raftsman_settings::{TimestampType, group, topic};
use raftsman_types::{TopicId, TopicIdPartition};

use super::dead_letters::{NOT_RESUMED, required_topic};
use super::progress::{pending_dead_letters, recipient};
use super::retention::removed_jobs;
use super::{Driver, ShareService};

/// How long a check waits for the share coordinator to load. It is below the request timeout of `raftsman health`.
const MAX_LOAD_WAIT: Duration = Duration::from_secs(1);
/// The upper bound of `share.partition.max.waiting.records`.
const MAX_WAITING_RECORDS: i64 = 20_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Finding {
    /// Whether jobs are stuck until an operator acts. Otherwise the finding is a warning.
    pub blocks_queue: bool,
    /// The topics that the message names.
    pub topics: Vec<Arc<str>>,
    pub message: String,
}

impl Finding {
    pub(super) fn located(mut self, image: &MetadataImage, key: &Key) -> Option<Finding> {
        let topic = image.topic(TopicId(key.topic))?;
        self.message = format!("group {} in {}-{}: {}", key.group, topic.name, key.partition, self.message);
        self.topics.push(topic.name.clone());
        Some(self)
    }

    fn of_dead_letters(count: i64, topic: String, reason: &str) -> Finding {
        let message = format!("{count} failed records wait for the dead-letter topic: {reason}");
        Finding { blocks_queue: true, topics: vec![topic.into()], message }
    }
}

impl ShareService {
    /// Waits for the states that [`findings`](Self::findings) reads. Returns a finding if they are still loading.
    /// Without dead-letter topics, the states do not matter.
    pub(crate) async fn wait_for_stored_states(&self) -> Option<Finding> {
        if self.0.shared.states.wait_until_loaded(Duration::ZERO).await {
            return None;
        }
        let image = self.0.shared.image();
        let name = group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME;
        let has_topics = image.configs.values().any(|own| name.set_in(&**own).is_some_and(|name| !name.is_empty()));
        if !has_topics || self.0.shared.states.wait_until_loaded(MAX_LOAD_WAIT).await {
            return None;
        }
        let message = "a share coordinator is still loading, so its queues wait and their dead letters are unknown";
        Some(Finding { blocks_queue: true, topics: Vec::new(), message: message.to_owned() })
    }

    pub(crate) fn findings(&self) -> Vec<Finding> {
        let image = self.0.shared.image();
        let mut findings = Vec::new();
        for driver in self.drivers() {
            let Some(topic) = image.topic(driver.at.topic_id) else { continue };
            let has_fixed_delay =
                image.topic_setting(&topic.name, topic::MESSAGE_TIMESTAMP_TYPE) == Some(TimestampType::LogAppendTime);
            let own = [self.failed_dead_letters(&image, &driver), self.reached_limit(&driver, has_fixed_delay)];
            findings.extend(own.into_iter().filter_map(|finding| finding?.located(&image, &driver.key)));
        }
        for (key, stored) in self.0.shared.states.all_stored() {
            findings.extend(self.stored_dead_letters(&image, &key, &stored));
            findings.extend(removed_jobs(&image, &key, &stored, self.0.shared.replicas.wall_time()));
        }
        findings
    }

    fn stored_dead_letters(&self, image: &MetadataImage, key: &Key, stored: &Stored) -> Option<Finding> {
        let count = Some(pending_dead_letters(stored)).filter(|count| *count > 0)?;
        let at = TopicIdPartition { topic_id: TopicId(key.topic), partition: key.partition };
        let topic = required_topic(image, &key.group, at).filter(|_| recipient(image, at).is_some())?;
        let reason = match self.0.shared.dead_letters.check(image, &topic) {
            Err(reason) => reason,
            Ok(()) if stored.leader_epoch < image.partition(at)?.leader_epoch.0 => NOT_RESUMED.to_owned(),
            Ok(()) => return None,
        };
        Finding::of_dead_letters(count, topic, &reason).located(image, key)
    }

    fn failed_dead_letters(&self, image: &MetadataImage, driver: &Driver) -> Option<Finding> {
        let reason = driver.dead_letter_failure.lock().clone()?;
        let count = driver.view(|machine, _| machine.dead_letter_count());
        let topic = image.group_setting(&driver.key.group, group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME)?;
        let reason = self.0.shared.dead_letters.check(image, &topic).err().unwrap_or(reason);
        (count > 0 && driver.is_current()).then(|| Finding::of_dead_letters(count, topic, &reason))
    }

    fn reached_limit(&self, driver: &Arc<Driver>, has_fixed_delay: bool) -> Option<Finding> {
        let waiting = driver.has_waits().then(|| self.summarize(driver))?.filter(|waiting| waiting.is_limit_reached)?;
        if has_fixed_delay && waiting.delayed > 0 {
            // Records become due in the order of the log, so the unread ones are not due either.
            return None;
        }
        let group = &driver.key.group;
        let backlog = self.0.backlogs.lock().get(&(group.clone(), driver.at)).map(|measured| measured.backlog);
        let unread = driver.view(|machine, _| machine.first_unread());
        let late = backlog.and_then(|backlog| backlog.oldest_due_offset).filter(|offset| *offset >= unread);
        let effect = match late {
            Some(offset) => format!("due records from offset {offset} on are not delivered"),
            None => format!("records from offset {unread} on can be late"),
        };
        let limit = self.limits(group).waiting;
        let remedy = if self.is_budget_exhausted() && driver.view(|_, granted| granted.waiting < limit) {
            "This broker tracks no more waiting records. Move partitions with waiting records to other brokers"
                .to_owned()
        } else if limit < MAX_WAITING_RECORDS && backlog.is_some_and(|backlog| backlog.records < MAX_WAITING_RECORDS) {
            let setting = group::SHARE_PARTITION_MAX_WAITING_RECORDS;
            format!("Set {setting}={MAX_WAITING_RECORDS} for the group")
        } else {
            remedy_for_cause(&waiting)
        };
        let count = waiting.backoff + waiting.delayed + waiting.blocked;
        let message = format!("{count} records wait, which is the limit, so {effect}. {remedy}");
        Some(Finding { blocks_queue: late.is_some(), topics: Vec::new(), message })
    }
}

fn remedy_for_cause(waiting: &WaitingSummary) -> String {
    match waiting.blocking_offset {
        Some(offset) if waiting.blocked >= waiting.delayed.max(waiting.backoff) => {
            format!("Most wait for their key. Have a worker accept or reject the record at offset {offset}")
        }
        _ if waiting.backoff >= waiting.delayed => {
            "Most wait for a retry. Fix the failure, then lower the group's share.retry.backoff.max.ms".to_owned()
        }
        _ => "Most are scheduled for later. Send jobs that are due sooner to a separate topic".to_owned(),
    }
}
