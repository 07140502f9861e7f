//! What `raftsman health` reports about the queues whose partitions this broker leads.

use std::sync::Arc;

use raftsman_coordinator::share_partition::WaitingSummary;
use raftsman_metadata::MetadataImage;
use raftsman_settings::{TimestampType, group, topic};

use super::{Driver, ShareService};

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

impl ShareService {
    pub(crate) fn findings(&self) -> Vec<Finding> {
        let image = self.0.shared.image();
        let mut findings = Vec::new();
        for driver in self.drivers() {
            let Some(topic) = image.topic(driver.at.topic_id) else { continue };
            let has_fixed_delay =
                image.topic_setting(&topic.name, topic::MESSAGE_TIMESTAMP_TYPE) == Some(TimestampType::LogAppendTime);
            for mut finding in
                failed_dead_letters(&image, &driver).into_iter().chain(self.reached_limit(&driver, has_fixed_delay))
            {
                let place = format!("group {} in {}-{}", driver.key.group, topic.name, driver.at.partition);
                finding.message = format!("{place}: {}", finding.message);
                finding.topics.push(topic.name.clone());
                findings.push(finding);
            }
        }
        findings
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

fn failed_dead_letters(image: &MetadataImage, driver: &Driver) -> Option<Finding> {
    let reason = driver.dead_letter_failure.lock().clone()?;
    let count = driver.view(|machine, _| machine.dead_letter_count());
    let topic = image.group_setting(&driver.key.group, group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME)?;
    let message = format!("{count} failed records wait for the dead-letter topic: {reason}");
    (count > 0 && driver.is_current()).then(|| Finding { blocks_queue: true, topics: vec![topic.into()], message })
}
