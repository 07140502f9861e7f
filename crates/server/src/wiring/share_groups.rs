use std::time::Duration;

use raftsman_broker::config::{Limit, ShareConfig, ShareGroupConfig};
use raftsman_config::{ConfigError, ServerConfig, Settings};
use raftsman_settings::{Setting, node};

use super::consumer_groups::bounded;

/// The settings of share groups.
///
/// # Errors
/// A setting has a value that its key allows, but that does not fit the broker's type.
pub(crate) fn share_groups(config: &ServerConfig) -> Result<ShareConfig, ConfigError> {
    let settings = &config.settings;
    Ok(ShareConfig {
        groups: ShareGroupConfig {
            session_timeout: bounded(
                settings,
                [
                    node::GROUP_SHARE_SESSION_TIMEOUT_MS,
                    node::GROUP_SHARE_MIN_SESSION_TIMEOUT_MS,
                    node::GROUP_SHARE_MAX_SESSION_TIMEOUT_MS,
                ],
            )?,
            heartbeat_interval: bounded(
                settings,
                [
                    node::GROUP_SHARE_HEARTBEAT_INTERVAL_MS,
                    node::GROUP_SHARE_MIN_HEARTBEAT_INTERVAL_MS,
                    node::GROUP_SHARE_MAX_HEARTBEAT_INTERVAL_MS,
                ],
            )?,
            assignment_interval: bounded(
                settings,
                [
                    node::GROUP_SHARE_ASSIGNMENT_INTERVAL_MS,
                    node::GROUP_SHARE_MIN_ASSIGNMENT_INTERVAL_MS,
                    node::GROUP_SHARE_MAX_ASSIGNMENT_INTERVAL_MS,
                ],
            )?,
            max_size: settings.number(node::GROUP_SHARE_MAX_SIZE)?,
            ..ShareGroupConfig::default()
        },
        max_sessions: settings.number(node::GROUP_SHARE_MAX_SHARE_SESSIONS)?,
        delivery_count: limit(
            settings,
            [
                node::GROUP_SHARE_DELIVERY_COUNT_LIMIT,
                node::GROUP_SHARE_MIN_DELIVERY_COUNT_LIMIT,
                node::GROUP_SHARE_MAX_DELIVERY_COUNT_LIMIT,
            ],
        )?,
        record_lock: bounded(
            settings,
            [
                node::GROUP_SHARE_RECORD_LOCK_DURATION_MS,
                node::GROUP_SHARE_MIN_RECORD_LOCK_DURATION_MS,
                node::GROUP_SHARE_MAX_RECORD_LOCK_DURATION_MS,
            ],
        )?,
        record_locks: limit(
            settings,
            [
                node::GROUP_SHARE_PARTITION_MAX_RECORD_LOCKS,
                node::GROUP_SHARE_MIN_PARTITION_MAX_RECORD_LOCKS,
                node::GROUP_SHARE_MAX_PARTITION_MAX_RECORD_LOCKS,
            ],
        )?,
        creates_dead_letter_topics: settings.flag(node::ERRORS_DEADLETTERQUEUE_AUTO_CREATE_TOPICS_ENABLE),
        dead_letter_prefix: dead_letter_prefix(settings),
        write_timeout: Duration::from_millis(settings.number(node::SHARE_COORDINATOR_WRITE_TIMEOUT_MS)?),
        topic_num_partitions: settings.number(node::SHARE_COORDINATOR_STATE_TOPIC_NUM_PARTITIONS)?,
        topic_replication_factor: replication_factor(config)?,
        topic_min_insync_replicas: min_insync_replicas(config)?,
        topic_segment_bytes: settings.number(node::SHARE_COORDINATOR_STATE_TOPIC_SEGMENT_BYTES)?,
    })
}

/// Returns an empty prefix, which allows all names, if the setting is explicitly empty.
fn dead_letter_prefix(settings: &Settings) -> String {
    const KEY: Setting<String> = node::ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX;
    let is_empty = settings.source(KEY).is_some() && !settings.is_given(KEY);
    settings.get(KEY).filter(|_| !is_empty).unwrap_or_default()
}

/// Defaults to the lower replication factor of the offsets and transaction state topics.
pub(crate) fn replication_factor(config: &ServerConfig) -> Result<i16, ConfigError> {
    const KEY: Setting<i16> = node::SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR;
    match config.settings.is_given(KEY) {
        true => config.settings.number(KEY),
        false => Ok(config.transactions_topic_replication_factor.min(config.offsets_topic_replication_factor)),
    }
}

/// The default is capped at the replication factor.
pub(crate) fn min_insync_replicas(config: &ServerConfig) -> Result<i32, ConfigError> {
    const KEY: Setting<i16> = node::SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR;
    let set: i32 = config.settings.number(KEY)?;
    match config.settings.is_given(KEY) {
        true => Ok(set),
        false => Ok(set.min(i32::from(replication_factor(config)?))),
    }
}

/// Like [`bounded`], for a count.
fn limit(settings: &Settings, [default, min, max]: [Setting<i32>; 3]) -> Result<Limit, ConfigError> {
    let default = settings.number(default)?;
    let (min, max): (i64, i64) = (settings.number(min)?, settings.number(max)?);
    Ok(Limit { default, min: min.min(default), max: max.max(default) })
}

#[cfg(test)]
mod tests {
    use raftsman_broker::config::Bounded;

    use super::*;

    fn of(overrides: &[(&str, &str)]) -> ShareConfig {
        let overrides: Vec<_> = overrides.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        share_groups(&ServerConfig::load(None, &overrides, std::iter::empty()).unwrap().0).unwrap()
    }

    #[test]
    fn settings_reach_share_groups() {
        let alone = ShareConfig { topic_replication_factor: 1, topic_min_insync_replicas: 1, ..ShareConfig::default() };
        assert_eq!(of(&[]), alone);
        assert_eq!(of(&[("errors.deadletterqueue.topic.name.prefix", "")]).dead_letter_prefix, "");
        let other = [("transaction.state.log.replication.factor", "3"), ("offsets.topic.replication.factor", "1")];
        assert_eq!(of(&other).topic_replication_factor, 1);
        let set = of(&[
            ("group.share.record.lock.duration.ms", "5000"),
            ("group.share.partition.max.record.locks", "200"),
            ("group.share.assignment.interval.ms", "0"),
            ("share.coordinator.state.topic.replication.factor", "3"),
        ]);
        assert_eq!(set.record_lock, Bounded { default_ms: 5_000, min_ms: 5_000, max_ms: 3_600_000 });
        assert_eq!(set.groups.assignment_interval.default_ms, 0);
        assert_eq!(set.record_locks, Limit { default: 200, min: 100, max: 4_000 });
        assert_eq!((set.topic_replication_factor, set.topic_min_insync_replicas), (3, 2));
    }
}
