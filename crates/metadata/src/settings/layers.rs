use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_settings::{
    CleanupPolicy, ConfigKey, InvalidConfig, SchemaValidation, Synonym, TopicConfig, retention, topic,
};
use raftsman_types::BrokerId;

use super::RetentionConflict;
use crate::features::RAFTSMAN_METADATA_VERSION;
use crate::{ConfigResource, ConfigResourceType, MetadataImage, Settings};

/// A node's static configuration (server.properties), as a map from setting name to value.
pub type StaticSettings = BTreeMap<String, String>;

/// The configuration layer that a value comes from. The discriminant is `config_source` in DescribeConfigs responses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(i8)]
pub enum ConfigSource {
    TopicConfig = 1,
    /// The dynamic setting of a single broker.
    DynamicBrokerConfig = 2,
    /// The dynamic setting of all brokers.
    DynamicDefaultBrokerConfig = 3,
    /// The settings that the node was started with.
    StaticBrokerConfig = 4,
    DefaultConfig = 5,
    ClientMetricsConfig = 7,
    GroupConfig = 8,
}

impl ConfigSource {
    pub fn code(self) -> i8 {
        self as i8
    }

    pub fn is_dynamic(self) -> bool {
        !matches!(self, ConfigSource::StaticBrokerConfig | ConfigSource::DefaultConfig)
    }
}

/// The value of a setting in one layer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResolvedConfig {
    /// The setting's name in this layer: either a topic setting such as `retention.ms`, or its broker synonym such as
    /// `log.retention.hours`.
    pub name: Arc<str>,
    /// The value, in the unit of the setting `name` and formatted as Kafka returns it.
    pub value: Arc<str>,
    pub source: ConfigSource,
    /// The broker setting from which this value is inherited, if any.
    pub(super) synonym: Option<Synonym>,
}

impl ResolvedConfig {
    /// Returns the value in the unit of the topic setting, for example `log.retention.hours` in milliseconds. Earlier
    /// releases accepted 0 as a broker's default retention time. Such a value is returned as unlimited.
    pub fn topic_value(&self) -> Arc<str> {
        if retention::check_default(&self.name, &self.value).is_err() {
            return retention::UNLIMITED.into();
        }
        self.synonym.and_then(|synonym| synonym.scaled(&self.value)).map_or_else(|| self.value.clone(), Into::into)
    }
}

impl MetadataImage {
    /// Returns the topic settings that DescribeConfigs lists if the request names no keys. A setting for which
    /// `ConfigKey::is_listed` is false is included only if the topic overrides it.
    pub fn listed_topic_keys(&self, topic: &str) -> impl Iterator<Item = &'static ConfigKey> {
        let set = self.configs.get(&ConfigResource::topic(topic));
        let is_set = move |key: &ConfigKey| set.is_some_and(|set| set.contains_key(key.name));
        TopicConfig::KEYS.iter().filter(move |key| key.is_listed || is_set(key))
    }

    /// Returns a topic setting's value from every layer that sets it. The first value is in effect, and the last is the
    /// default. `broker` selects whose per-broker dynamic settings are used.
    pub fn topic_setting_layers(
        &self,
        topic: &str,
        key: &ConfigKey,
        broker: Option<BrokerId>,
        file: &StaticSettings,
    ) -> Vec<ResolvedConfig> {
        let own = self.own_layer(&ConfigResource::topic(topic), ConfigSource::TopicConfig, key);
        if key.name == topic::MIN_INSYNC_REPLICAS.name() {
            return own.chain(self.min_isr_layers(self.topic_by_name(topic).map(|it| &**it))).collect();
        }
        own.chain(self.inherited_layers(key, broker, file)).collect()
    }

    /// Like [`MetadataImage::topic_setting_layers`], for a group's setting on a broker.
    pub fn group_setting_layers(
        &self,
        group: &str,
        key: &ConfigKey,
        broker: BrokerId,
        file: &StaticSettings,
    ) -> Vec<ResolvedConfig> {
        self.own_layer(&ConfigResource::group(group), ConfigSource::GroupConfig, key)
            .chain(self.inherited_layers(key, Some(broker), file))
            .collect()
    }

    /// Returns a client metrics subscription's values for a setting, in order of precedence.
    pub fn client_metrics_setting_layers(&self, name: &str, key: &ConfigKey) -> Vec<ResolvedConfig> {
        let resource = ConfigResource { resource_type: ConfigResourceType::ClientMetrics, name: name.into() };
        let own = self.own_layer(&resource, ConfigSource::ClientMetricsConfig, key);
        own.chain(self.inherited_layers(key, None, &StaticSettings::new())).collect()
    }

    fn own_layer(
        &self,
        resource: &ConfigResource,
        source: ConfigSource,
        key: &ConfigKey,
    ) -> impl Iterator<Item = ResolvedConfig> + use<> {
        let own = self.config(resource, key.name).map(|value| ResolvedConfig {
            name: key.name.into(),
            value: key.kind.canonical(value).into(),
            source,
            synonym: None,
        });
        own.into_iter()
    }

    /// Returns the conflict, if any, between a broker's values of `log.retention.ms`, `.minutes` and `.hours`.
    pub fn retention_conflict(&self, broker: Option<BrokerId>, file: &StaticSettings) -> Option<RetentionConflict> {
        RetentionConflict::among(&self.default_layers(topic::RETENTION_MS.key(), broker, file))
    }

    /// Returns the layers that a topic or group inherits for a setting, in order of precedence.
    fn inherited_layers(
        &self,
        key: &ConfigKey,
        broker: Option<BrokerId>,
        file: &StaticSettings,
    ) -> Vec<ResolvedConfig> {
        let mut layers = self.default_layers(key, broker, file);
        if key.name == topic::RETENTION_MS.name()
            && let Some(conflict) = RetentionConflict::among(&layers).filter(RetentionConflict::finer_applies)
        {
            layers.sort_by_key(|layer| *layer != conflict.finer);
        }
        layers
    }

    /// Returns the values of the broker settings that provide the default for `key`, the most specific first.
    fn default_layers(&self, key: &ConfigKey, broker: Option<BrokerId>, file: &StaticSettings) -> Vec<ResolvedConfig> {
        let mut layers = Vec::new();
        let mut push = |synonym: &Synonym, value: &str, source| {
            let value = key.kind.canonical(value).into();
            layers.push(ResolvedConfig { name: synonym.name.into(), value, source, synonym: Some(*synonym) });
        };
        if let Some(broker) = broker {
            self.each_synonym(key, &ConfigResource::broker(broker), |s, v| {
                push(s, v, ConfigSource::DynamicBrokerConfig);
            });
        }
        self.each_synonym(key, &ConfigResource::cluster(), |s, v| {
            push(s, v, ConfigSource::DynamicDefaultBrokerConfig);
        });
        for synonym in key.synonyms {
            if let Some(value) = file.get(synonym.name).and_then(|value| key.from_file(synonym, value)) {
                push(synonym, value, ConfigSource::StaticBrokerConfig);
            }
        }
        layers.push(default_layer(key));
        layers
    }

    fn each_synonym(&self, key: &ConfigKey, of: &ConfigResource, mut push: impl FnMut(&Synonym, &str)) {
        for synonym in key.synonyms {
            if let Some(value) = self.config(of, synonym.name) {
                push(synonym, value);
            }
        }
    }

    /// Checks that a topic's settings do not contradict each other or the values that the topic inherits, as Kafka's
    /// `LogConfig.validateValues` does. `file` is the controller's server.properties.
    ///
    /// # Errors
    /// Two settings contradict each other, or brokers of an earlier release would ignore one of the settings.
    pub fn check_topic_settings(
        &self,
        topic: &str,
        settings: &Settings,
        file: &StaticSettings,
    ) -> Result<(), InvalidConfig> {
        self.check_delivery_delay(topic, settings, file)?;
        self.check_internal_retention(topic, settings)?;
        SchemaValidation::check_together(settings)?;
        // A broker whose release predates `raftsman.metadata.version` 1 would ignore the schema validation settings and
        // accept any record. So require level 1, which keeps such brokers from registering.
        if SchemaValidation::of(settings).is_some() && self.feature_level(RAFTSMAN_METADATA_VERSION) < 1 {
            return Err(InvalidConfig::Conflict(format!(
                "Brokers of earlier releases do not validate schemas. Upgrade all nodes, then run: kafka-features \
                 --bootstrap-server HOST:PORT upgrade --feature {RAFTSMAN_METADATA_VERSION}=1"
            )));
        }
        if topic::RESTORE_TIMESTAMP_MS.set_in(settings).is_some() && self.feature_level(RAFTSMAN_METADATA_VERSION) < 7 {
            return Err(InvalidConfig::Conflict(format!(
                "Brokers of earlier releases ignore {}. Upgrade all nodes, then run: kafka-features \
                 --bootstrap-server HOST:PORT upgrade --feature {RAFTSMAN_METADATA_VERSION}=7",
                topic::RESTORE_TIMESTAMP_MS
            )));
        }
        TopicConfig::check_together(|key| self.own_or_inherited(settings, key, None, file))
    }

    /// Returns the effective value of `key` for a topic with these `settings`: its own value, or the inherited default.
    pub(super) fn own_or_inherited(
        &self,
        settings: &Settings,
        key: &ConfigKey,
        broker: Option<BrokerId>,
        file: &StaticSettings,
    ) -> Arc<str> {
        settings.get(key.name).cloned().unwrap_or_else(|| in_force(&self.inherited_layers(key, broker, file)))
    }

    /// Checks that the default local retention does not exceed the default total retention, both by time and by size.
    /// `is_changed` tells whether a broker setting is being changed. Each of the two checks is skipped if none of its
    /// settings is.
    ///
    /// # Errors
    /// The local retention is larger.
    pub fn check_retention_defaults(
        &self,
        broker: Option<BrokerId>,
        file: &StaticSettings,
        is_changed: impl Fn(&str) -> bool,
    ) -> Result<(), InvalidConfig> {
        for pair in
            [[topic::LOCAL_RETENTION_MS, topic::RETENTION_MS], [topic::LOCAL_RETENTION_BYTES, topic::RETENTION_BYTES]]
        {
            let defaults = pair.map(|setting| {
                let value = setting.parse(&in_force(&self.inherited_layers(setting.key(), broker, file)))?;
                Some((setting.key().synonyms.first()?.name, value))
            });
            if let [Some(local), Some(total)] = defaults
                && pair.iter().flat_map(|setting| setting.key().synonyms).any(|synonym| is_changed(synonym.name))
            {
                retention::check_local(local, total)?;
            }
        }
        Ok(())
    }

    /// Like [`MetadataImage::topic_config`], but never fails, because a replica has to keep working with any stored
    /// value. Any error is returned next to the config, for the operator to correct.
    ///
    /// Where `topic_config` would fail, the returned config keeps the valid settings and disables deletion and
    /// compaction. An inherited retention time of 0 or a [`RetentionConflict`] is also returned as an error, but leaves
    /// the cleanup policy unchanged.
    pub fn topic_config_or_keep(
        &self,
        topic: &str,
        broker: BrokerId,
        file: &StaticSettings,
    ) -> (TopicConfig, Option<InvalidConfig>) {
        let layers = |key: &ConfigKey| self.topic_setting_layers(topic, key, Some(broker), file);
        // The controller has checked `delivery.delay.ms` against the topic's other settings. Check it again, because
        // the topic may inherit values from this broker's server.properties, which the controller cannot see.
        let check_delay = |config: TopicConfig| config.check_delay(topic).map(|()| config);
        let error = match self.topic_config(topic, Some(broker), file).and_then(check_delay) {
            Ok(config) => {
                let first = layers(topic::RETENTION_MS.key()).into_iter().next();
                let inherited = first.filter(|layer| layer.source != ConfigSource::TopicConfig);
                let invalid = inherited.and_then(|layer| {
                    retention::check_default(&layer.name, &layer.value).err().or_else(|| {
                        let conflict = self.retention_conflict(Some(broker), file)?;
                        config.cleanup_policy.delete.then(|| InvalidConfig::Conflict(conflict.to_string()))
                    })
                });
                return (config, invalid);
            }
            Err(error) => error,
        };
        let valid = TopicConfig::from_values(|key| match in_force(&layers(key)) {
            value if key.kind.allows(&value) => value,
            // Other invalid values fall back to their defaults, but an invalid `remote.storage.enable` counts as true.
            // Disabling tiered storage would delete the topic's records in object storage.
            _ if key.name == topic::REMOTE_STORAGE_ENABLE.name() => "true".into(),
            _ => key.default.unwrap_or_default().into(),
        });
        let keeping = TopicConfig {
            cleanup_policy: CleanupPolicy { compact: false, delete: false },
            local_retention_ms: -1,
            local_retention_bytes: -1,
            ..valid.expect("the table's defaults are valid: it tests them")
        };
        (keeping, Some(error))
    }

    /// The settings in force for a topic on a broker.
    ///
    /// # Errors
    /// A stored value is not allowed.
    pub fn topic_config(
        &self,
        topic: &str,
        broker: Option<BrokerId>,
        file: &StaticSettings,
    ) -> Result<TopicConfig, InvalidConfig> {
        TopicConfig::from_values(|key| in_force(&self.topic_setting_layers(topic, key, broker, file)))
    }
}

/// Returns the built-in default of `key` as a layer, named after the setting that defines the default.
fn default_layer(key: &ConfigKey) -> ResolvedConfig {
    let synonym = key.synonyms.last().copied();
    let (name, factor) = synonym.map_or((key.name, 1), |synonym| (synonym.name, synonym.factor));
    let default = key.default.unwrap_or_default();
    let value = match default.parse::<i64>() {
        Ok(number) if factor != 1 => (number / factor).to_string().into(),
        _ => default.into(),
    };
    ResolvedConfig { name: name.into(), value, source: ConfigSource::DefaultConfig, synonym }
}

fn in_force(layers: &[ResolvedConfig]) -> Arc<str> {
    layers.first().map(ResolvedConfig::topic_value).unwrap_or_default()
}
