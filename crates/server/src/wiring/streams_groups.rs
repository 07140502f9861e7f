use raftsman_broker::config::{Bounded, StreamsGroupConfig};
use raftsman_config::{ConfigError, Settings};
use raftsman_settings::node;

use super::consumer_groups::bounded;

/// The settings of streams groups.
///
/// # Errors
/// A setting has a value that its key allows, but that does not fit the broker's type.
pub(crate) fn streams_groups(settings: &Settings) -> Result<StreamsGroupConfig, ConfigError> {
    let defaults = StreamsGroupConfig::default();
    let delay = settings.number(node::GROUP_STREAMS_INITIAL_REBALANCE_DELAY_MS)?;
    Ok(StreamsGroupConfig {
        session_timeout: bounded(
            settings,
            [
                node::GROUP_STREAMS_SESSION_TIMEOUT_MS,
                node::GROUP_STREAMS_MIN_SESSION_TIMEOUT_MS,
                node::GROUP_STREAMS_MAX_SESSION_TIMEOUT_MS,
            ],
        )?,
        heartbeat_interval: bounded(
            settings,
            [
                node::GROUP_STREAMS_HEARTBEAT_INTERVAL_MS,
                node::GROUP_STREAMS_MIN_HEARTBEAT_INTERVAL_MS,
                node::GROUP_STREAMS_MAX_HEARTBEAT_INTERVAL_MS,
            ],
        )?,
        assignment_interval: bounded(
            settings,
            [
                node::GROUP_STREAMS_ASSIGNMENT_INTERVAL_MS,
                node::GROUP_STREAMS_MIN_ASSIGNMENT_INTERVAL_MS,
                node::GROUP_STREAMS_MAX_ASSIGNMENT_INTERVAL_MS,
            ],
        )?,
        initial_rebalance_delay: Bounded { default_ms: delay, ..defaults.initial_rebalance_delay },
        standby_replicas: settings.number(node::GROUP_STREAMS_NUM_STANDBY_REPLICAS)?,
        rack_aware_tags: settings.get(node::GROUP_STREAMS_RACK_AWARE_ASSIGNMENT_TAGS).unwrap_or_default(),
        max_standby_replicas: settings.number(node::GROUP_STREAMS_MAX_STANDBY_REPLICAS)?,
        warmup_replicas: settings.number(node::GROUP_STREAMS_NUM_WARMUP_REPLICAS)?,
        max_warmup_replicas: settings.number(node::GROUP_STREAMS_MAX_WARMUP_REPLICAS)?,
        acceptable_recovery_lag: settings.number(node::GROUP_STREAMS_ACCEPTABLE_RECOVERY_LAG)?,
        task_offset_interval: Bounded {
            default_ms: settings.number(node::GROUP_STREAMS_TASK_OFFSET_INTERVAL_MS)?,
            min_ms: settings.number(node::GROUP_STREAMS_MIN_TASK_OFFSET_INTERVAL_MS)?,
            ..defaults.task_offset_interval
        },
        max_size: settings.number(node::GROUP_STREAMS_MAX_SIZE)?,
        ..defaults
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftsman_config::ServerConfig;

    #[test]
    fn settings_reach_streams_groups() {
        let of = |overrides: &[(&str, &str)]| {
            let overrides: Vec<_> =
                overrides.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
            streams_groups(&ServerConfig::load(None, &overrides, std::iter::empty()).unwrap().0.settings).unwrap()
        };
        assert_eq!(of(&[]), StreamsGroupConfig::default());
        let set = of(&[("group.streams.session.timeout.ms", "10000"), ("group.streams.num.standby.replicas", "1")]);
        assert_eq!(of(&[("group.streams.rack.aware.assignment.tags", "zone, rack")]).rack_aware_tags, ["zone", "rack"]);
        assert_eq!(set.session_timeout, Bounded { default_ms: 10_000, min_ms: 10_000, max_ms: 60_000 });
        assert_eq!(set.standby_replicas, 1);
    }
}
