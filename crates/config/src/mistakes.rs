//! Finds the ignored settings that were probably meant to have an effect.

use raftsman_settings::{ConfigKey, listener};

use crate::ServerConfig;
use crate::input::{Source, Warning};
use crate::listeners::is_of_known_listener;

/// The prefixes of vendors, plugins and container images, and of Kafka's own families of keys without a row.
const FOREIGN_PREFIXES: &[&str] = &[
    "aiven.",
    "autobalancer.",
    "automq.",
    "aws.",
    "config.providers.",
    "confluent.",
    "cruise.control.",
    "jmx.",
    "kafka.",
    "ldap.",
    "log4j.",
    "metrics.jmx.",
    "oauth.",
    "opa.",
    "password.encoder.",
    "prometheus.",
    "ranger.",
    "remote.log.metadata.",
    "rlmm.config.",
    "rsm.config.",
    "strimzi.",
    "zk.",
];

/// Kafka's keys that have no row in the table of settings, mostly because Kafka has removed them.
const KAFKA_KEYS: &[&str] = &[
    "auto.include.jmx.reporter",
    "broker.id.generation.enable",
    "cluster.id",
    "control.plane.listener.name",
    "controlled.shutdown.max.retries",
    "controlled.shutdown.retry.backoff.ms",
    "controller.message.queue.size",
    "group.share.enable",
    "group.share.max.groups",
    "leader.imbalance.per.broker.percentage",
    "replica.lag.max.messages",
    "reserved.broker.max.id",
    "share.coordinator.cold.partition.snapshot.interval.ms",
    "share.coordinator.snapshot.update.records.per.snapshot",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms",
    "transaction.remove.expired.transaction.cleanup.interval.ms",
];

impl ServerConfig {
    /// The warnings for health checks. Keys that only matter to Kafka, to a JVM or to another image are left out.
    pub fn mistakes(&self) -> Vec<Warning> {
        let of_listeners = self.settings.keys().filter_map(|(key, from)| self.listener_mistake(key, from));
        self.settings.ignored().into_iter().filter_map(as_mistake).chain(of_listeners).collect()
    }

    fn listener_mistake(&self, key: &str, from: &Source) -> Option<Warning> {
        if !ConfigKey::is_of_listener(key) || !matches!(from, Source::File { .. }) {
            return None;
        }
        if is_of_known_listener(key, &self.listeners) {
            // The names of the listener and of a mechanism precede the general key.
            let mut suffixes = key.match_indices('.').map(|(at, _)| &key[at + 1..]);
            let is_known = suffixes
                .any(|rest| listener::is_served(rest) || ConfigKey::of_node(rest).is_some() || is_foreign(rest));
            return (!is_known).then(|| Warning::UnknownKey { key: key.to_owned(), from: from.clone(), similar: None });
        }
        // A controller's file may be shared with brokers, whose listeners it does not know.
        self.roles.broker.then(|| {
            Warning::Assumed(format!("{key} ({from}) is ignored, because no listener has that name in lower case"))
        })
    }
}

fn as_mistake(warning: Warning) -> Option<Warning> {
    match &warning {
        Warning::UnknownKey { similar: Some(_), .. } | Warning::OnlyRunning { .. } | Warning::Assumed(_) => {
            Some(warning)
        }
        Warning::UnknownKey { key, from: from @ Source::File { .. }, .. } if !is_foreign(key) => {
            // If a backslash is missing, the next line of a password or private key becomes a key.
            let hidden = || Warning::Assumed(format!("a line ({from}) is ignored, because it has no known key"));
            Some(if looks_like_setting(key) { warning.clone() } else { hidden() })
        }
        Warning::UnknownKey { .. } | Warning::NoEffect { .. } => None,
    }
}

fn is_foreign(key: &str) -> bool {
    KAFKA_KEYS.contains(&key) || FOREIGN_PREFIXES.iter().any(|prefix| key.starts_with(prefix))
}

fn looks_like_setting(key: &str) -> bool {
    key.contains('.') && key.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'_' | b'-'))
}
