//! The [conditions](raftsman_conditions) of queues.
//!
//! After a restart or an election, a partition leader does not know its pending dead letters until it loads the share
//! partition. The share coordinator therefore reports pending dead letters in two cases: the metadata shows why they
//! cannot be written, or the current leader has not loaded them. The leader still reports all its own failures, because
//! the coordinator's settings may differ from the leader's. Both use the same message for the same cause, so that
//! `raftsman health` prints it once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_conditions::Condition;
use raftsman_conditions::table::{NO_WORKERS, QUEUE_BLOCKED, SHARE_SESSIONS_EXHAUSTED, WAITING_LIMIT};
use raftsman_coordinator::share_partition::WaitingSummary;
use raftsman_coordinator::share_state::{Key, Stored};
use raftsman_env::runtime::boxed;
use raftsman_env::time::Instant;
use raftsman_metadata::{MetadataImage, Settings, StaticSettings};
use raftsman_protocol::Str;
use raftsman_settings::{TimestampType, group, topic};
use raftsman_types::{BrokerId, TopicId, TopicIdPartition, span};

use super::dead_letters::{NOT_RESUMED, required_topic};
use super::location::located;
use super::progress::{pending_dead_letters, recipient};
use super::retention::removed_jobs;
use super::{Driver, ShareService};

/// How long a check waits for the share coordinator to load. It is below the request timeout of `raftsman health`.
const MAX_LOAD_WAIT: Duration = Duration::from_secs(1);
/// How long due jobs may lack a worker. Workers restart, or find a new leader, within this time.
const MAX_UNATTENDED: Duration = Duration::from_secs(30);
/// How long a rejected share session is reported. A rejected worker retries sooner.
const REJECTION_SHOWN: Duration = Duration::from_secs(15);
/// The upper bound of `share.partition.max.waiting.records`.
const MAX_WAITING_RECORDS: i64 = 20_000;

fn blocked_dead_letters(count: i64, topic: &str, reason: &str) -> Condition {
    let message = format!("{count} failed records wait for the dead-letter topic: {reason}");
    Condition::new(&QUEUE_BLOCKED, message).naming_topic(topic)
}

impl ShareService {
    /// Everything that is wrong with the share groups on this broker. Blocks while a replica writes, and while the
    /// share coordinator loads.
    pub(crate) fn conditions(&self, own_id: BrokerId, file: &StaticSettings) -> Vec<Condition> {
        let now = Instant::now();
        let mut all = Vec::from_iter(self.wait_for_stored_states());
        all.extend(self.findings());
        all.extend(self.endangered_jobs(own_id, file));
        all.extend(self.0.shared.outcomes.conditions(&self.0.shared.image(), own_id, now));
        all.extend(self.unattended_queues(own_id, now));
        all.extend(self.expiring_dead_letters(now));
        all.extend(self.rejected_workers(own_id, now));
        all.sort_by(|a, b| a.message.cmp(&b.message));
        all.dedup();
        all
    }

    /// Waits for the states that [`findings`](Self::findings) reads. Returns a condition if they are still loading.
    /// Without dead-letter topics, the states do not matter.
    fn wait_for_stored_states(&self) -> Option<Condition> {
        let name = group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME;
        let shared = &self.0.shared;
        let has_topic = |own: &Arc<Settings>| name.set_in(&**own).is_some_and(|name| !name.is_empty());
        if !shared.states.is_loading() || !shared.image().configs.values().any(has_topic) {
            return None;
        }
        // Unlike `block_on`, a channel does not panic if the runtime shuts down meanwhile.
        let (waiting, has_waited) = raftsman_env::sync::mpsc::channel::<()>();
        let states = shared.states.clone();
        shared.tokio.spawn(boxed(async move {
            states.wait_until_loaded(MAX_LOAD_WAIT).await;
            drop(waiting);
        }));
        let _ended = has_waited.recv_timeout(MAX_LOAD_WAIT);
        let message = "a share coordinator is still loading, so its queues wait and their dead letters are unknown";
        let loading = || Condition::new(&QUEUE_BLOCKED, message).with_remedy("Wait, and repeat the check");
        shared.states.is_loading().then(loading)
    }

    /// The queues whose due jobs no worker fetches from this broker.
    pub(crate) fn unattended_queues(&self, own_id: BrokerId, now: Instant) -> Vec<Condition> {
        let image = self.0.shared.image();
        let mut queues = BTreeMap::<_, Duration>::new();
        for (group, at, backlog) in self.backlogs() {
            if backlog.unattended_since.is_some_and(|since| now.duration_since(since) >= MAX_UNATTENDED)
                && !self.0.sessions.has(&group)
                && let Some(topic) = image.topic(at.topic_id).filter(|topic| image.has_jobs(&group, topic))
            {
                let oldest = queues.entry((group, topic.name.clone())).or_default();
                *oldest = backlog.oldest_due_age.unwrap_or_default().max(*oldest);
            }
        }
        let describe = |((group, topic), oldest): ((Str, Arc<str>), Duration)| {
            let age = span(i64::try_from(oldest.as_millis()).unwrap_or(i64::MAX));
            let message = format!(
                "group {group} in {topic}: jobs have been due for {age}, but no worker fetches from node {own_id}"
            );
            Condition::new(&NO_WORKERS, message).naming_topic(topic).naming_group(&*group)
        };
        queues.into_iter().map(describe).collect()
    }

    fn rejected_workers(&self, own_id: BrokerId, now: Instant) -> Option<Condition> {
        self.0.sessions.rejected_at().filter(|at| now.duration_since(*at) < REJECTION_SHOWN)?;
        let limit = self.0.config.max_sessions;
        let message = format!("node {own_id} has reached group.share.max.share.sessions={limit}");
        Some(Condition::new(&SHARE_SESSIONS_EXHAUSTED, message))
    }

    /// The blocked share partitions, and those that have lost jobs.
    pub(crate) fn findings(&self) -> Vec<Condition> {
        let image = self.0.shared.image();
        let mut findings = Vec::new();
        for driver in self.drivers() {
            let Some(topic) = image.topic(driver.at.topic_id) else { continue };
            let has_fixed_delay =
                image.topic_setting(&topic.name, topic::MESSAGE_TIMESTAMP_TYPE) == Some(TimestampType::LogAppendTime);
            let own = [self.failed_dead_letters(&image, &driver), self.reached_limit(&driver, has_fixed_delay)];
            findings.extend(own.into_iter().filter_map(|finding| located(finding?, &image, &driver.key)));
        }
        for (key, stored) in self.0.shared.states.all_stored() {
            findings.extend(self.stored_dead_letters(&image, &key, &stored));
            findings.extend(removed_jobs(&image, &key, &stored, self.0.shared.replicas.wall_time()));
        }
        findings
    }

    fn stored_dead_letters(&self, image: &MetadataImage, key: &Key, stored: &Stored) -> Option<Condition> {
        let count = Some(pending_dead_letters(stored)).filter(|count| *count > 0)?;
        let at = TopicIdPartition { topic_id: TopicId(key.topic), partition: key.partition };
        let topic = required_topic(image, &key.group, at).filter(|_| recipient(image, at).is_some())?;
        let reason = match self.0.shared.dead_letters.check(image, &topic) {
            Err(reason) => reason,
            Ok(()) if stored.leader_epoch < image.partition(at)?.leader_epoch.0 => NOT_RESUMED.to_owned(),
            Ok(()) => return None,
        };
        located(blocked_dead_letters(count, &topic, &reason), image, key)
    }

    fn failed_dead_letters(&self, image: &MetadataImage, driver: &Driver) -> Option<Condition> {
        let reason = driver.dead_letter_failure.lock().clone()?;
        let count = driver.view(|machine, _| machine.dead_letter_count());
        let topic = image.group_setting(&driver.key.group, group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME)?;
        let reason = self.0.shared.dead_letters.check(image, &topic).err().unwrap_or(reason);
        (count > 0 && driver.is_current()).then(|| blocked_dead_letters(count, &topic, &reason))
    }

    fn reached_limit(&self, driver: &Arc<Driver>, has_fixed_delay: bool) -> Option<Condition> {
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
        Some(Condition::new(if late.is_some() { &QUEUE_BLOCKED } else { &WAITING_LIMIT }, message))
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
