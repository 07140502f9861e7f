use raftsman_broker::config::ShareConfig;
use raftsman_config::{ConfigError, ServerConfig, Settings};
use raftsman_settings::{Setting, node};

/// Applies the defaults that depend on other settings.
pub(crate) fn share_groups(config: &ServerConfig, read: ShareConfig) -> Result<ShareConfig, ConfigError> {
    Ok(ShareConfig {
        dead_letter_prefix: dead_letter_prefix(&config.settings),
        topic_replication_factor: replication_factor(config)?,
        topic_min_insync_replicas: min_insync_replicas(config)?,
        ..read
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

#[cfg(test)]
mod tests {
    use raftsman_broker::config::{Bounded, Limit};

    use super::*;

    fn of(overrides: &[(&str, &str)]) -> ShareConfig {
        let overrides: Vec<_> = overrides.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let config = ServerConfig::load(None, &overrides, std::iter::empty()).unwrap().0;
        share_groups(&config, ShareConfig::from_settings(&config.settings).unwrap()).unwrap()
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
            ("share.coordinator.state.topic.replication.factor", "3"),
        ]);
        assert_eq!(set.record_lock, Bounded { default_ms: 5_000, min_ms: 5_000, max_ms: 3_600_000 });
        assert_eq!(set.record_locks, Limit { default: 200, min: 100, max: 4_000 });
        assert_eq!((set.topic_replication_factor, set.topic_min_insync_replicas), (3, 2));
    }
}
