//! DescribeConfigs (key 32): settings of topics and brokers, with the source of each value and its
//! documentation.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use raftsman_metadata::{ConfigResource, ConfigResourceType, ConfigSource, MetadataImage, ResolvedConfig, TopicSource};
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult as Entry, DescribeConfigsResponse,
    DescribeConfigsResult, DescribeConfigsSynonym as Synonym,
};
use raftsman_settings::{ConfigKey, ConfigUpdate, GroupSettings, MetricsSubscription, TopicConfig, node};
use raftsman_types::{ErrorCode, TopicId, validate_topic_name};

use crate::api::admin::forward::Outcome;
use crate::api::admin::incremental_alter_configs::check_own_id;
use crate::api::authorize::{Operation, Resource};
use crate::api::metadata_lag::await_new_topics;
use crate::api::{CloseReason, Context, Node};
use crate::config::LogLevel;

/// Responds from the cached metadata image and this broker's own settings.
pub async fn handle(
    ctx: &Context<impl Node>,
    request: DescribeConfigsRequest,
    version: i16,
) -> Result<DescribeConfigsResponse, CloseReason> {
    let topics = request.resources.iter().filter(|r| r.resource_type == ConfigResourceType::Topic as i8);
    let topics: Vec<_> = topics.map(|r| (Some(r.resource_name.clone()), TopicId::ZERO)).collect();
    await_new_topics(ctx, &topics).await;
    let image = ctx.state.metadata().load();
    let synonyms = request.include_synonyms;
    let documentation = request.include_documentation;
    // Describe each resource only once. Otherwise a small request could cause a huge response, because a four-byte
    // entry can return about 60 KB of configs.
    let mut seen = HashSet::new();
    let once = request.resources.into_iter().filter(|r| seen.insert((r.resource_type, r.resource_name.clone())));
    let results = once.map(|resource| {
        let named = resource.configuration_keys.as_deref().filter(|names| !names.is_empty());
        let named = named.map(|names| names.iter().map(|name| &**name).collect());
        let description =
            Description { ctx, image: &image, resource: &resource, named, synonyms, documentation, version };
        let (outcome, configs) = match description.entries() {
            Ok(configs) => (Outcome::of(ErrorCode::None, ""), configs),
            Err(outcome) => (outcome, Vec::new()),
        };
        DescribeConfigsResult {
            error_code: outcome.code.code(),
            error_message: outcome.message,
            resource_type: resource.resource_type,
            resource_name: resource.resource_name,
            configs,
        }
    });
    Ok(DescribeConfigsResponse { results: results.collect(), ..Default::default() })
}

/// The inputs for building one resource's result in a DescribeConfigs response.
struct Description<'a, S> {
    ctx: &'a Context<S>,
    image: &'a MetadataImage,
    resource: &'a DescribeConfigsResource,
    /// The settings that the client asks for. `None` means all.
    named: Option<HashSet<&'a str>>,
    synonyms: bool,
    documentation: bool,
    version: i16,
}

impl<S: Node> Description<'_, S> {
    fn entries(&self) -> Result<Vec<Entry>, Outcome> {
        let name: &str = &self.resource.resource_name;
        match ConfigResourceType::from_code(self.resource.resource_type) {
            Some(ConfigResourceType::Topic) => {
                self.authorize(Resource::Topic(name))?;
                self.topic(name)
            }
            Some(ConfigResourceType::Broker) => {
                if !self.asks_only_for_registry() {
                    self.authorize(Resource::Cluster)?;
                }
                self.broker(name)
            }
            Some(ConfigResourceType::Group) => {
                self.authorize(Resource::Group(name))?;
                self.group(name)
            }
            Some(ConfigResourceType::BrokerLogger) => {
                self.authorize(Resource::Cluster)?;
                check_own_id(self.ctx, name)?;
                Ok(self.log_levels())
            }
            Some(ConfigResourceType::ClientMetrics) => {
                self.authorize(Resource::Cluster)?;
                self.client_metrics(name)
            }
            None if self.resource.resource_type == TopicSource::DELETED_TOPICS_RESOURCE_TYPE => {
                Ok(self.deleted_topics())
            }
            None => Err(invalid(format!("Unsupported resource type: {}", self.resource.resource_type))),
        }
    }

    /// Like the brokers' addresses in Metadata, the address of the schema registry needs no permission.
    fn asks_only_for_registry(&self) -> bool {
        let key = node::SCHEMA_REGISTRY_LISTENER.name();
        self.named.as_ref().is_some_and(|named| named.len() == 1 && named.contains(key))
    }

    fn authorize(&self, resource: Resource<'_>) -> Result<(), Outcome> {
        let may = self.ctx.is_authorized(Operation::DescribeConfigs, resource);
        if may { Ok(()) } else { Err(Outcome::of(resource.rejection(), resource.denial_message())) }
    }

    fn topic(&self, name: &str) -> Result<Vec<Entry>, Outcome> {
        if let Err(error) = validate_topic_name(name) {
            return Err(Outcome::of(ErrorCode::InvalidTopicException, error.to_string()));
        }
        if self.image.topic_by_name(name).is_none() {
            let message = format!("Topic {name:?} does not exist.");
            return Err(Outcome::of(ErrorCode::UnknownTopicOrPartition, message));
        }
        Ok(match &self.named {
            Some(named) => {
                let keys = TopicConfig::KEYS.iter().filter(|key| named.contains(key.name));
                keys.map(|key| self.topic_entry(name, key)).collect()
            }
            None => self.image.listed_topic_keys(name).map(|key| self.topic_entry(name, key)).collect(),
        })
    }

    /// Lists the topics that can be undeleted, for `raftsman topics`. Each entry's name is the topic id. Its value
    /// holds the topic name, partition count, lost partition count, deletion time and expiry time.
    fn deleted_topics(&self) -> Vec<Entry> {
        let may_describe = |name| self.ctx.permits(Operation::DescribeConfigs, Resource::Topic(name));
        let visible = self.image.deleted_topics.values().filter(|deleted| may_describe(&deleted.topic.name));
        let entries = visible.map(|deleted| {
            let topic = &deleted.topic;
            let lost = deleted.lost_partitions().count();
            let deleted_ms = deleted.deleted_at.0;
            let expires_ms = deleted.expires_at.0;
            let value = format!("{} {} {lost} {deleted_ms} {expires_ms}", topic.name, topic.partitions.len());
            Entry { name: topic.id.to_string().into(), value: Some(value.into()), read_only: true, ..Entry::default() }
        });
        entries.collect()
    }

    fn topic_entry(&self, topic: &str, key: &'static ConfigKey) -> Entry {
        let config = self.ctx.state.config();
        let layers = self.image.topic_setting_layers(topic, key, Some(config.node_id), &config.raw);
        let is_set = |layer: &&ResolvedConfig| layer.source != ConfigSource::DefaultConfig || key.default.is_some();
        let value = layers.first().filter(is_set).map(ResolvedConfig::topic_value);
        // As in Kafka, a default value is listed as a synonym only if the topic setting has a broker-level equivalent.
        let named =
            layers.iter().filter(|layer| layer.source != ConfigSource::DefaultConfig || !key.synonyms.is_empty());
        self.entry(Str::from(key.name), Some(key), value, named.collect())
    }

    /// Describes a group's settings. The group need not exist, because it can be configured in advance.
    fn group(&self, name: &str) -> Result<Vec<Entry>, Outcome> {
        if name.is_empty() {
            return Err(invalid("Group name must not be empty".to_owned()));
        }
        let config = self.ctx.state.config();
        let described = GroupSettings::KEYS.iter().filter(|key| self.wants(key.name)).map(|key| {
            let layers = self.image.group_setting_layers(name, key, config.node_id, &config.raw);
            let value = layers.first().map(|layer| layer.value.clone());
            self.entry(Str::from(key.name), Some(key), value, layers.iter().collect())
        });
        Ok(described.collect())
    }

    /// Describes a client metrics subscription. As in Kafka, an unknown subscription is described with default values.
    fn client_metrics(&self, name: &str) -> Result<Vec<Entry>, Outcome> {
        if name.is_empty() {
            return Err(invalid("Client metrics subscription name must not be empty".to_owned()));
        }
        let described = MetricsSubscription::KEYS.iter().filter(|key| self.wants(key.name)).map(|key| {
            let layers = self.image.client_metrics_setting_layers(name, key);
            let value = layers.first().map(|layer| layer.value.clone());
            // As in Kafka, defaults are not among the synonyms.
            let set = layers.iter().filter(|layer| layer.source != ConfigSource::DefaultConfig);
            self.entry(Str::from(key.name), Some(key), value, set.collect())
        });
        Ok(described.collect())
    }

    fn broker(&self, name: &str) -> Result<Vec<Entry>, Outcome> {
        if name.is_empty() {
            return Ok(self.cluster_defaults());
        }
        let config = self.ctx.state.config();
        let own = config.node_id;
        if name != own.to_string() {
            let message = format!("Unexpected broker id, expected {own} or empty string, but received {name}");
            return Err(invalid(message));
        }
        let known = ConfigKey::of_nodes().filter(|key| key.is_listed || self.named.is_some()).map(|key| key.name);
        let dynamic = [ConfigResource::broker(own), ConfigResource::cluster()];
        let dynamic = dynamic.iter().filter_map(|resource| self.image.configs.get(resource));
        let set = dynamic.flat_map(|settings| settings.keys().map(|name| &**name));
        let names: BTreeSet<&str> = known.chain(set).chain(config.raw.keys().map(String::as_str)).collect();
        Ok(names.into_iter().filter(|name| self.wants(name)).map(|name| self.broker_entry(name)).collect())
    }

    fn wants(&self, name: &str) -> bool {
        self.named.as_ref().is_none_or(|named| named.contains(name))
    }

    fn broker_entry(&self, name: &str) -> Entry {
        let config = self.ctx.state.config();
        let layers = self.image.broker_setting_layers(name, config.node_id, &config.raw);
        let dynamic = layers.first().filter(|layer| layer.source.is_dynamic());
        let at_start = || config.in_force.get(name).map(|value| Arc::from(value.as_str()));
        let value = match dynamic {
            Some(layer) => Some(layer.value.clone()),
            None => at_start().or_else(|| layers.first().map(|layer| layer.value.clone())),
        };
        let key = key_of(name);
        // As in Kafka, omit the default value from the synonyms if the setting can only be set dynamically.
        let has_default = key.is_none_or(|key| key.update != ConfigUpdate::OnlyRunning);
        let named = layers.iter().filter(|layer| layer.source != ConfigSource::DefaultConfig || has_default);
        self.entry(Str::copy_from(name), key, value, named.collect())
    }

    fn log_levels(&self) -> Vec<Entry> {
        /// Kafka's config source DYNAMIC_BROKER_LOGGER_CONFIG.
        const LOG_LEVEL: i8 = 6;
        let levels = self.ctx.state.services().loggers.levels().into_iter().filter(|(name, _)| self.wants(name));
        let entry = |(name, level): (&'static str, LogLevel)| Entry {
            name: Str::from(name),
            value: Some(Str::from(level.name())),
            config_source: LOG_LEVEL,
            ..Default::default()
        };
        levels.map(entry).collect()
    }

    /// Describes the cluster-wide dynamic broker configs, which clients request with an empty broker name.
    fn cluster_defaults(&self) -> Vec<Entry> {
        let Some(settings) = self.image.configs.get(&ConfigResource::cluster()) else { return Vec::new() };
        let described = settings.keys().filter(|name| self.wants(name)).map(|name| {
            let layers = self.image.broker_setting_layers(name, self.ctx.state.config().node_id, &Default::default());
            let of_all = layers.iter().filter(|layer| layer.source == ConfigSource::DynamicDefaultBrokerConfig);
            let of_all: Vec<&ResolvedConfig> = of_all.collect();
            let value = of_all.first().map(|layer| layer.value.clone());
            self.entry(Str::copy_from(name), key_of(name), value, of_all)
        });
        described.collect()
    }

    /// Builds the response entry for a setting from its effective value, with `layers` as its synonyms. As in Kafka,
    /// values of unknown settings are hidden, because they may be secrets.
    fn entry(
        &self,
        name: Str,
        key: Option<&ConfigKey>,
        value: Option<Arc<str>>,
        layers: Vec<&ResolvedConfig>,
    ) -> Entry {
        const UNKNOWN_TYPE: i8 = 0;
        let is_sensitive = key.is_none_or(ConfigKey::is_sensitive);
        let shown = |value: Arc<str>| (!is_sensitive).then(|| Str::from(value));
        let source = layers.first().map_or(ConfigSource::DefaultConfig, |layer| layer.source);
        let synonym = |layer: &ResolvedConfig| Synonym {
            name: Str::copy_from(&layer.name),
            value: shown(layer.value.clone()),
            source: layer.source.code(),
        };
        Entry {
            name,
            value: value.and_then(shown),
            read_only: key.is_none_or(|key| key.update == ConfigUpdate::AtStart),
            config_source: source.code(),
            // Version 0 has `is_default` instead of `config_source`.
            is_default: self.version == 0 && source == ConfigSource::DefaultConfig,
            is_sensitive,
            synonyms: if self.synonyms { layers.into_iter().map(synonym).collect() } else { Vec::new() },
            config_type: key.map_or(UNKNOWN_TYPE, |key| key.kind.type_code()),
            documentation: key.filter(|_| self.documentation).map(|key| Str::from(key.description())),
        }
    }
}

/// Looks up the definition of a broker setting. A name with a listener prefix resolves to the unprefixed setting.
fn key_of(name: &str) -> Option<&'static ConfigKey> {
    ConfigKey::of_node(name).or_else(|| ConfigKey::overridden(name))
}

fn invalid(message: String) -> Outcome {
    Outcome::of(ErrorCode::InvalidRequest, message)
}
