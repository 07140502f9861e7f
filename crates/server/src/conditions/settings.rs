//! Settings that have no effect.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_broker::cluster::MetadataCache;
use raftsman_conditions::table::{SETTING_IGNORED, SETTING_NOT_APPLIED};
use raftsman_conditions::{Condition, NodeConditions};
use raftsman_config::{ServerConfig, Source, Warning};
use raftsman_env::time::sleep;
use raftsman_metadata::{ConfigResource, MetadataImage};
use raftsman_settings::{ConfigKey, ConfigUpdate, MissingProtection, Synonym, TopicConfig, node};
use raftsman_types::BrokerId;

/// The minimum time between two checks for warnings to log. It limits the work while the metadata changes constantly.
const MIN_LOG_INTERVAL: Duration = Duration::from_secs(1);

/// The settings that apply only when these internal topics are created.
const PARTITION_COUNTS: [(&str, &str); 3] = [
    (node::OFFSETS_TOPIC_NUM_PARTITIONS.name(), "__consumer_offsets"),
    (node::TRANSACTION_STATE_LOG_NUM_PARTITIONS.name(), "__transaction_state"),
    (node::SHARE_COORDINATOR_STATE_TOPIC_NUM_PARTITIONS.name(), "__share_group_state"),
];

/// A node's static settings, in the form in which they are compared with the metadata.
struct StaticValues {
    node: i32,
    mistakes: Vec<Warning>,
    /// The configured settings that have an effect and are not sensitive.
    given: Vec<Given>,
}

struct Given {
    key: &'static ConfigKey,
    value: String,
    from: Source,
}

/// Reports ineffective settings as conditions until the node stops. Also logs a warning for each setting that is
/// ignored because of the metadata, which was not yet known at startup.
pub(crate) async fn follow(conditions: &NodeConditions, config: &ServerConfig, metadata: MetadataCache) {
    let values = Arc::new(StaticValues::of(config));
    let mut images = metadata.subscribe();
    conditions.watch(&values, move |values| values.conditions(&metadata.load()));
    let mut logged = Vec::new();
    loop {
        let ignored = values.ignored(&images.borrow_and_update().clone());
        ignored.iter().filter(|it| !logged.contains(*it)).for_each(|it| tracing::warn!("{}", it.message));
        logged = ignored;
        sleep(MIN_LOG_INTERVAL).await;
        if images.changed().await.is_err() {
            return;
        }
    }
}

impl StaticValues {
    fn of(config: &ServerConfig) -> StaticValues {
        let mut values: BTreeMap<String, String> = config.settings.given();
        let given = config.settings.keys().filter_map(|(name, from)| {
            let key = ConfigKey::of_node(name)?;
            let is_compared = key.has_effect && !key.is_sensitive() && key.update != ConfigUpdate::OnlyRunning;
            let value = key.kind.canonical(&values.remove(name)?);
            is_compared.then(|| Given { key, value, from: from.clone() })
        });
        StaticValues { node: config.node_id, mistakes: config.mistakes(), given: given.collect() }
    }

    fn conditions(&self, image: &MetadataImage) -> Vec<Condition> {
        let node = self.node;
        let mistakes = self.mistakes.iter().map(|it| Condition::new(&SETTING_IGNORED, format!("node {node}: {it}")));
        let dynamic = self.resources().into_iter().filter_map(|resource| image.configs.get(&resource));
        let unprotected = dynamic.flat_map(|settings| settings.iter()).filter_map(|(key, value)| {
            let consequence = MissingProtection::promised_by(key, value)?.consequence;
            Some(Condition::new(&SETTING_NOT_APPLIED, format!("node {node}: {key} protects nothing: {consequence}")))
        });
        mistakes.chain(self.ignored(image)).chain(unprotected).collect()
    }

    fn ignored(&self, image: &MetadataImage) -> Vec<Condition> {
        self.given.iter().filter_map(|given| self.condition(given, image)).collect()
    }

    fn condition(&self, given: &Given, image: &MetadataImage) -> Option<Condition> {
        let Given { key: ConfigKey { name, .. }, value, from } = given;
        let ignored = |why: String| {
            Condition::new(
                &SETTING_IGNORED,
                format!("node {}: {name}={value} ({from}) is ignored, because {why}", self.node),
            )
        };
        if *name == node::MIN_INSYNC_REPLICAS.name()
            && image.cluster_setting(node::MIN_INSYNC_REPLICAS).is_none()
            && let Some(highest) =
                image.static_min_isr.filter(|highest| value.parse().is_ok_and(|own: i32| own < *highest))
        {
            let remedy = "Give all nodes the same value, and restart those that you change";
            return Some(ignored(format!("another node's settings have {highest}")).with_remedy(remedy));
        }
        // Sample configuration files repeat many default values, so such a value is not a deliberate choice.
        if given.key.default == Some(value.as_str()) {
            return None;
        }
        if let Some((_, topic)) = PARTITION_COUNTS.iter().find(|(setting, _)| setting == name) {
            let actual = image.topic_by_name(topic)?.partitions.len();
            let remedy =
                format!("Set {actual} in the node's settings and restart it. Never add partitions to that topic");
            let why = format!("{topic} was created with {actual} partitions");
            return (actual.to_string() != *value).then(|| ignored(why).with_remedy(remedy));
        }
        self.overriding(given, image).map(|dynamic| ignored(format!("the dynamic setting {dynamic} takes precedence")))
    }

    /// The dynamic setting that replaces the value with another one, possibly under a synonym with a finer unit.
    fn overriding(&self, given: &Given, image: &MetadataImage) -> Option<String> {
        let alone = [Synonym { name: given.key.name, factor: 1 }];
        let synonyms = TopicConfig::defaulted_by(given.key.name).map_or(&alone[..], |key| key.synonyms);
        let own = synonyms.iter().position(|synonym| synonym.name == given.key.name)?;
        let (synonym, value) = self.resources().iter().find_map(|resource| {
            synonyms[..=own].iter().find_map(|synonym| Some((synonym, image.config(resource, synonym.name)?)))
        })?;
        let normalized =
            |synonym: &Synonym, value: &str| synonym.scaled(value).unwrap_or(given.key.kind.canonical(value));
        let differs = normalized(synonym, value) != normalized(&synonyms[own], &given.value);
        differs.then(|| format!("{}={value}", synonym.name))
    }

    /// In order of precedence.
    fn resources(&self) -> [ConfigResource; 2] {
        [ConfigResource::broker(BrokerId(self.node)), ConfigResource::cluster()]
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use raftsman_metadata::MetadataRecord;

    use super::*;

    /// `file` and `dynamic` are lists of `key=value`.
    fn messages(file: &str, dynamic: &str) -> String {
        let pairs = |text: &str| {
            let pairs = text.split_whitespace().filter_map(|pair| pair.split_once('='));
            Vec::from_iter(pairs.map(|(key, value)| (key.to_owned(), value.to_owned())))
        };
        let records = pairs(dynamic).into_iter().map(|(key, value)| MetadataRecord::SetConfig {
            resource: ConfigResource::cluster(),
            key: key.into(),
            value: Some(value.into()),
        });
        let image = MetadataImage::from_snapshot(1, Vec::from_iter(records));
        let Ok((config, _)) = ServerConfig::load(None, &pairs(file), std::iter::empty()) else {
            return "invalid".into();
        };
        let values = StaticValues::of(&config);
        values.conditions(&image).into_iter().map(|condition| condition.message).collect()
    }

    #[test]
    fn only_settings_that_were_meant_to_have_an_effect_are_reported() {
        for (file, dynamic, expected) in [
            ("min.insync.replicas=2", "min.insync.replicas=1", "min.insync.replicas=1 takes precedence"),
            ("min.insync.replicas=2", "", ""),
            ("min.insync.replicas=2", "min.insync.replicas=2", ""),
            ("log.retention.hours=1", "log.retention.ms=5", "log.retention.ms=5 takes precedence"),
            ("log.retention.hours=1", "log.retention.ms=3600000", ""),
            ("log.retention.hours=168", "log.retention.ms=5", ""),
            ("max.connections=7", "max.connections=8", "max.connections=7 (--override) is ignored"),
            ("num.partition=3", "", "did you mean num.partitions?"),
            ("retention.ms=3", "", "did you mean log.retention.ms?"),
            ("zookeeper.session.timeout.ms=5 heap.opts=x socket.send.buffer.bytes=1", "", ""),
        ] {
            let found = messages(file, dynamic);
            assert!(found.contains(expected) && found.is_empty() == expected.is_empty(), "{file}: {found}");
        }
    }

    #[test]
    fn the_sample_files_have_no_mistakes() {
        for file in [
            "config/server.properties",
            "config/kraft/server.properties",
            "deploy/config/server.properties",
            "deploy/image/server.properties",
        ] {
            let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(file);
            let (config, _) = ServerConfig::load(Some(&path), &[], std::iter::empty()).unwrap();
            assert_eq!(config.mistakes(), []);
        }
    }
}
