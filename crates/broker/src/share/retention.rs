//! Warns of unfinished jobs that retention is about to remove, or has removed.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use raftsman_conditions::Condition;
use raftsman_conditions::table::{JOBS_EXPIRING, JOBS_REMOVED};
use raftsman_coordinator::share_state::{Key, Stored};
use raftsman_metadata::{MetadataImage, StaticSettings};
use raftsman_replica_manager::ReplicaMeasures;
use raftsman_settings::TopicConfig;
use raftsman_types::{BrokerId, TopicId, WallTime, size, span};

use super::location::located;
use super::{Backlog, ShareService};

/// How long a warning is reported after retention has removed unfinished jobs.
const REMOVED_WARNING_MS: i64 = 7 * 86_400_000;

impl ShareService {
    /// Finds the backlogs that have used half of a retention limit that applies to them.
    pub(super) fn endangered_jobs(&self, own_id: BrokerId, file: &StaticSettings) -> Vec<Condition> {
        let image = self.0.shared.image();
        let logs = LazyCell::new(|| -> BTreeMap<_, _> {
            self.0.shared.replicas.measure().into_iter().map(|log| ((log.topic.clone(), log.partition), log)).collect()
        });
        let backlogs = self.backlogs().into_iter().filter(|(.., backlog)| backlog.records > 0);
        let findings = backlogs.filter_map(|(group, at, backlog)| {
            let topic = image.topic(at.topic_id).filter(|topic| image.has_jobs(&group, topic))?;
            let config =
                image.topic_config(&topic.name, Some(own_id), file).ok().filter(|it| it.cleanup_policy.delete)?;
            let by_size = || {
                let limit = u64::try_from(config.retention_bytes).ok()?;
                danger_by_size(&backlog, logs.get(&(topic.name.clone(), at.partition))?, limit)
            };
            let can_expire = image.expires_jobs(&topic.name, own_id, file);
            let (setting, danger) = danger_by_age(&backlog, &config).filter(|_| can_expire).or_else(by_size)?;
            let message = format!(
                "retention will remove unfinished jobs: {danger}. Start more workers, or run: raftsman topics alter {} \
                 -c {setting}=-1",
                topic.name
            );
            let key = Key { group, topic: at.topic_id.0, partition: at.partition };
            located(Condition::new(&JOBS_EXPIRING, message), &image, &key)
        });
        findings.collect()
    }
}

/// Returns the setting, and how close the jobs are to it. Retention counts from a job's timestamp, so a delay uses a
/// part of it.
fn danger_by_age(backlog: &Backlog, config: &TopicConfig) -> Option<(&'static str, String)> {
    let due_ms = i64::try_from(backlog.oldest_age?.as_millis()).ok().filter(|ms| *ms > 0)?;
    let delay_ms = config.delivery_delay_ms.max(0);
    (config.retention_ms >= 0 && due_ms >= (config.retention_ms - delay_ms) / 2).then(|| {
        let age = span(due_ms.saturating_add(delay_ms));
        ("retention.ms", format!("the oldest is {age} old, and retention.ms is {}", span(config.retention_ms)))
    })
}

/// Assumes that all records have the average size of the local log.
fn danger_by_size(backlog: &Backlog, log: &ReplicaMeasures, limit: u64) -> Option<(&'static str, String)> {
    let local_start = log.remote.as_ref().map_or(log.log_start_offset, |remote| remote.local_start_offset);
    let share =
        (log.log_end_offset - backlog.first_unfinished) as f64 / (log.log_end_offset - local_start).max(1) as f64;
    let bytes = (log.size_bytes as f64 * share) as u64;
    (bytes >= limit / 2).then(|| {
        ("retention.bytes", format!("about {} follow the oldest, and retention.bytes is {}", size(bytes), size(limit)))
    })
}

pub(super) fn removed_jobs(image: &MetadataImage, key: &Key, stored: &Stored, now: WallTime) -> Option<Condition> {
    let ago_ms = now.0.saturating_sub(stored.removed_ms).max(0);
    if stored.removed_count == 0 || ago_ms >= REMOVED_WARNING_MS {
        return None;
    }
    image.topic(TopicId(key.topic)).filter(|topic| image.has_jobs(&key.group, topic))?;
    let message = format!(
        "retention or DeleteRecords removed up to {} unfinished jobs, the last {} ago. Remove the topic's shortened \
         retention.ms or its retention.bytes, and submit these jobs again",
        stored.removed_count,
        span(ago_ms)
    );
    located(Condition::new(&JOBS_REMOVED, message), image, key)
}
