//! The precedence of `log.retention.ms`, `.minutes` and `.hours` across configuration layers.
//!
//! In Kafka, the setting with the finest unit applies, in whichever layer it is set. Release 0.2.0 applied the dynamic
//! value instead, so adopting Kafka's rule could shorten the retention after an upgrade. Where the two rules conflict,
//! the longer retention therefore applies.
//!
//! The controller rejects a dynamic value that would override a value with a finer unit. Conflicts can still occur,
//! because the controller cannot see the server.properties of other nodes.

use std::fmt;

use raftsman_settings::topic;

use super::layers::{ConfigSource, ResolvedConfig};

/// Two retention times that conflict. One is a dynamic value in hours or minutes. The other has a finer unit, but is
/// set in a less specific configuration layer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RetentionConflict {
    pub coarser: ResolvedConfig,
    pub finer: ResolvedConfig,
}

impl RetentionConflict {
    /// Returns a conflict if the most specific retention setting is not the one with the finest unit. `layers` holds
    /// the values of `retention.ms` and its synonyms, ordered from the most to the least specific configuration layer.
    pub(super) fn among(layers: &[ResolvedConfig]) -> Option<RetentionConflict> {
        let synonyms = topic::RETENTION_MS.key().synonyms;
        let rank = |layer: &&ResolvedConfig| synonyms.iter().position(|synonym| synonym.name == &*layer.name);
        let first = layers.first()?;
        let finest = layers.iter().min_by_key(rank)?;
        (first != finest).then(|| RetentionConflict { coarser: first.clone(), finer: finest.clone() })
    }

    pub fn finer_applies(&self) -> bool {
        // A negative retention means unlimited, so it compares as `u64::MAX`.
        let duration = |layer: &ResolvedConfig| {
            topic::RETENTION_MS.parse(&layer.topic_value()).map(|ms| u64::try_from(ms).unwrap_or(u64::MAX))
        };
        duration(&self.finer).zip(duration(&self.coarser)).is_some_and(|(finer, coarser)| finer > coarser)
    }
}

impl fmt::Display for RetentionConflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let describe = |layer: &ResolvedConfig| {
            let place = match layer.source {
                ConfigSource::DynamicBrokerConfig => "dynamic, for this broker",
                ConfigSource::DynamicDefaultBrokerConfig => "dynamic, for all brokers",
                _ => "in server.properties",
            };
            format!("{}={} ({place})", layer.name, layer.value)
        };
        write!(
            f,
            "{} conflicts with {}, and the longer retention applies: delete the dynamic {}, or replace it with \
             log.retention.ms",
            describe(&self.coarser),
            describe(&self.finer),
            self.coarser.name
        )
    }
}
