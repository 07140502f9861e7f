use raftsman_broker::config::{Bounded, StreamsGroupConfig};

use crate::config::{ConfigError, Settings};

/// The settings of streams groups.
///
/// # Errors
/// A setting has a value that its key allows, but that does not fit the broker's type.
pub(crate) fn streams_groups(settings: &Settings) -> Result<StreamsGroupConfig, ConfigError> {
    let defaults = StreamsGroupConfig::default();
    let delay = settings.number("group.streams.initial.rebalance.delay.ms")?;
    Ok(StreamsGroupConfig {
        session_timeout: bounded(settings, "session.timeout.ms")?,
        heartbeat_interval: bounded(settings, "heartbeat.interval.ms")?,
        assignment_interval: bounded(settings, "assignment.interval.ms")?,
        initial_rebalance_delay: Bounded { default_ms: delay, ..defaults.initial_rebalance_delay },
        standby_replicas: settings.number("group.streams.num.standby.replicas")?,
        rack_aware_tags: settings
            .list("group.streams.rack.aware.assignment.tags")
            .into_iter()
            .map(ToString::to_string)
            .collect(),
        max_standby_replicas: settings.number("group.streams.max.standby.replicas")?,
        warmup_replicas: settings.number("group.streams.num.warmup.replicas")?,
        max_warmup_replicas: settings.number("group.streams.max.warmup.replicas")?,
        acceptable_recovery_lag: settings.number("group.streams.acceptable.recovery.lag")?,
        task_offset_interval: Bounded {
            default_ms: settings.number("group.streams.task.offset.interval.ms")?,
            min_ms: settings.number("group.streams.min.task.offset.interval.ms")?,
            ..defaults.task_offset_interval
        },
        max_size: settings.number("group.streams.max.size")?,
        ..defaults
    })
}

/// The value for all groups always counts. Bounds that leave it out are widened.
fn bounded(settings: &Settings, name: &str) -> Result<Bounded, ConfigError> {
    let default_ms = settings.number(&format!("group.streams.{name}"))?;
    let min_ms: u64 = settings.number(&format!("group.streams.min.{name}"))?;
    let max_ms: u64 = settings.number(&format!("group.streams.max.{name}"))?;
    Ok(Bounded { default_ms, min_ms: min_ms.min(default_ms), max_ms: max_ms.max(default_ms) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::ServerConfig;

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
