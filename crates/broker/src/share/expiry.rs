//! Warns of dead letters that a shortened retention will remove before anyone has redriven or purged them, and of
//! those that keep expired records from being removed.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::time::Duration;

use raftsman_conditions::Condition;
use raftsman_conditions::table::{DEAD_LETTERS_EXPIRING, DEAD_LETTERS_OVERDUE};
use raftsman_env::time::Instant;
use raftsman_metadata::{ConfigResourceType, MetadataImage, StaticSettings, TopicImage};
use raftsman_protocol::redrive::RECORD_SUFFIX;
use raftsman_settings::group;
use raftsman_types::{BrokerId, ErrorCode, LeaderEpoch, Offset, TopicIdPartition, span};

use super::ShareService;
use super::offsets::{EARLIEST, LATEST, offset_at};

const INTERVAL: Duration = Duration::from_secs(15);
/// A new leader learns within this time which dead letters were redriven.
const REPORT_DELAY: Duration = Duration::from_secs(10);

/// The dead letters of one partition that have used three quarters of their retention, or all of it if they are
/// kept.
#[derive(Clone)]
pub(super) struct OldDeadLetters {
    offsets: Range<Offset>,
    retention_ms: i64,
    /// Whether retention waits until the dead letters are handled.
    is_kept: bool,
    leader_epoch: LeaderEpoch,
    /// The first measurement in this leader epoch.
    since: Instant,
}

/// The queues by their dead-letter topics. Other share groups have their own consumers for dead letters.
fn queues_by_topic(image: &MetadataImage) -> BTreeMap<&str, (&TopicImage, Vec<&str>)> {
    let mut all = BTreeMap::<_, (&TopicImage, Vec<&str>)>::new();
    for (name, settings) in image.configs_of(ConfigResourceType::Group) {
        let name = &**name;
        if let Some(topic) = group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME.set_in(settings)
            && let Some(topic) = image.topic_by_name(&topic)
            && (image.is_queue(name, topic) || topic.name.strip_prefix("dlq.") == Some(name))
            && image.read_only_mirror(topic.id).is_none()
        {
            all.entry(&*topic.name).or_insert((topic, Vec::new())).1.push(name);
        }
    }
    all
}

impl ShareService {
    pub(super) async fn measure_dead_letters_periodically(&self, own_id: BrokerId, file: &StaticSettings) {
        loop {
            raftsman_net::tick::sleep_until_tick(INTERVAL).await;
            self.measure_old_dead_letters(own_id, file).await;
        }
    }

    pub(crate) async fn measure_old_dead_letters(&self, own_id: BrokerId, file: &StaticSettings) {
        let image = self.0.shared.image();
        let previous = self.0.old_dead_letters.lock().clone();
        let mut measured = HashMap::new();
        for (topic, groups) in queues_by_topic(&image).into_values() {
            let is_guarded = groups.iter().any(|group| image.kept_dead_letter_topic(group).is_some());
            let is_kept = is_guarded && !image.expires_jobs(&topic.name, own_id, file);
            let config = image.topic_config(&topic.name, Some(own_id), file).ok();
            let Some(config) = config.filter(|it| it.cleanup_policy.delete && it.retention_ms >= 0) else { continue };
            let age_ms = if is_kept { config.retention_ms } else { config.retention_ms / 4 * 3 };
            for (index, partition) in topic.partitions.iter().filter(|(_, it)| it.leader == Some(own_id)) {
                let at = TopicIdPartition { topic_id: topic.id, partition: *index };
                let leader_epoch = partition.leader_epoch;
                let earlier = previous.get(&at).filter(|it| it.leader_epoch == leader_epoch);
                match self.older_than(at, leader_epoch, age_ms).await {
                    Ok(offsets) => {
                        let since = earlier.map_or_else(Instant::now, |it| it.since);
                        let retention_ms = config.retention_ms;
                        measured.insert(at, OldDeadLetters { offsets, retention_ms, is_kept, leader_epoch, since });
                    }
                    Err(error) => {
                        tracing::debug!(partition = %at, %error, "the age of dead letters is not measured");
                        measured.extend(earlier.map(|it| (at, it.clone())));
                    }
                }
            }
        }
        *self.0.old_dead_letters.lock() = measured;
    }

    async fn older_than(&self, at: TopicIdPartition, epoch: LeaderEpoch, ms: i64) -> Result<Range<Offset>, ErrorCode> {
        let shared = &self.0.shared;
        let start = offset_at(shared, at, epoch, EARLIEST).await?;
        let end = offset_at(shared, at, epoch, LATEST).await?;
        if start == end {
            return Ok(start..end);
        }
        let newer = offset_at(shared, at, epoch, shared.replicas.wall_time().0.saturating_sub(ms).max(0)).await?;
        Ok(start..if newer < 0 { end } else { newer })
    }

    /// Returns a condition for each partition whose unhandled dead letters will soon expire, or are overdue. If several
    /// queues share a dead-letter topic, an expiring dead letter counts as handled once the redrive position of any of
    /// these queues has passed it.
    pub(crate) fn expiring_dead_letters(&self, now: Instant) -> Vec<Condition> {
        let image = self.0.shared.image();
        let queues = queues_by_topic(&image);
        let measured = self.0.old_dead_letters.lock().clone();
        let describe = |(at, old): (TopicIdPartition, OldDeadLetters)| {
            let (topic, groups) = queues.get(&*image.topic(at.topic_id)?.name)?;
            if now.duration_since(old.since) < REPORT_DELAY || self.0.shared.leader_epoch(at) != Some(old.leader_epoch)
            {
                return None;
            }
            let first_unhandled = |name: &str| {
                let redrive = self.backlog(&format!("{name}{RECORD_SUFFIX}").into(), at);
                redrive.map_or(old.offsets.start, |it| it.first_unfinished.max(old.offsets.start))
            };
            if old.is_kept {
                let keepers = groups.iter().copied().filter(|name| image.kept_dead_letter_topic(name).is_some());
                let behind = Vec::from_iter(keepers.filter(|name| first_unhandled(name) < old.offsets.end));
                return (!behind.is_empty()).then(|| overdue(topic, at.partition, &behind, old.retention_ms));
            }
            let first = groups.iter().map(|name| first_unhandled(name)).max()?;
            (first < old.offsets.end).then(|| {
                let message = format!(
                    "group {} in {}-{}: up to {} dead letters will expire within {}, and were neither redriven nor purged",
                    groups.join(", "),
                    topic.name,
                    at.partition,
                    old.offsets.end - first,
                    span(old.retention_ms / 4)
                );
                let condition = Condition::new(&DEAD_LETTERS_EXPIRING, message).naming_topic(topic.name.clone());
                groups.iter().fold(condition, |condition, name| condition.naming_group(*name))
            })
        };
        measured.into_iter().filter_map(describe).collect()
    }
}

fn overdue(topic: &TopicImage, partition: i32, groups: &[&str], retention_ms: i64) -> Condition {
    let message = format!(
        "records older than {} stay in {}-{partition} until the dead letters of {} are redriven or purged",
        span(retention_ms),
        topic.name,
        groups.join(", ")
    );
    let condition = Condition::new(&DEAD_LETTERS_OVERDUE, message).naming_topic(topic.name.clone());
    groups.iter().fold(condition, |condition, name| condition.naming_group(*name))
}
