//! Describes and alters the settings of topics, brokers, loggers and groups.

use std::collections::BTreeMap;

use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult, DescribeConfigsResult,
};
use raftsman_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use raftsman_protocol::messages::list_config_resources::ListConfigResourcesRequest;

use crate::connection::check;
use crate::{Client, ClientError};

const DESCRIBE_CONFIGS_VERSION: i16 = 4;
const INCREMENTAL_ALTER_CONFIGS_VERSION: i16 = 1;
const LIST_CONFIG_RESOURCES_VERSION: i16 = 1;

/// The type of a configuration resource, with Kafka's numeric codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(i8)]
pub enum ResourceKind {
    Topic = 2,
    /// A broker, or the cluster-wide default if the name is empty.
    Broker = 4,
    /// The loggers of a broker.
    BrokerLogger = 8,
    /// A client metrics subscription (KIP-714).
    ClientMetrics = 16,
    Group = 32,
}

/// A topic, broker or other resource that has settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigResource {
    pub kind: ResourceKind,
    /// Empty for the cluster-wide broker default.
    pub name: String,
}

impl ConfigResource {
    /// The only broker that can handle requests for this resource, if there is one.
    fn node_id(&self) -> Option<i32> {
        match self.kind {
            ResourceKind::Broker | ResourceKind::BrokerLogger => self.name.parse().ok(),
            _ => None,
        }
    }
}

/// The source of a value, with Kafka's numeric codes and names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ConfigSource(pub i8);

impl ConfigSource {
    /// Set for the topic.
    pub const TOPIC: ConfigSource = ConfigSource(1);
    /// Set dynamically for one broker.
    pub const BROKER: ConfigSource = ConfigSource(2);
    /// Set dynamically for all brokers.
    pub const ALL_BROKERS: ConfigSource = ConfigSource(3);
    /// The default value.
    pub const DEFAULT: ConfigSource = ConfigSource(5);
    /// Set for a client metrics subscription.
    pub const CLIENT_METRICS: ConfigSource = ConfigSource(7);
    /// Set for the group.
    pub const GROUP: ConfigSource = ConfigSource(8);

    /// Kafka's name.
    pub fn name(self) -> &'static str {
        match self.0 {
            1 => "DYNAMIC_TOPIC_CONFIG",
            2 => "DYNAMIC_BROKER_CONFIG",
            3 => "DYNAMIC_DEFAULT_BROKER_CONFIG",
            4 => "STATIC_BROKER_CONFIG",
            5 => "DEFAULT_CONFIG",
            6 => "DYNAMIC_BROKER_LOGGER_CONFIG",
            7 => "DYNAMIC_CLIENT_METRICS_CONFIG",
            8 => "DYNAMIC_GROUP_CONFIG",
            _ => "UNKNOWN",
        }
    }
}

/// One setting as a broker describes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigEntry {
    pub name: String,
    /// `None` if the value is unset or sensitive.
    pub value: Option<String>,
    pub source: ConfigSource,
    pub is_sensitive: bool,
    /// All sources of a value, in order of precedence. Empty unless it was requested.
    pub synonyms: Vec<ConfigSynonym>,
}

/// One source of a setting's value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigSynonym {
    /// The key in that source.
    pub name: String,
    /// The value in that source, or `None` if it is unset or sensitive.
    pub value: Option<String>,
    pub source: ConfigSource,
}

/// A change of one setting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConfigChange {
    /// Sets a key to a value.
    Set(String, String),
    /// Removes the value, so that the default applies.
    Delete(String),
}

impl Client {
    /// The settings of one resource, with the synonyms of each.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn describe_configs(&self, resource: &ConfigResource) -> Result<Vec<ConfigEntry>, ClientError> {
        let request = DescribeConfigsRequest {
            resources: vec![described(resource.kind, &resource.name)],
            include_synonyms: true,
            ..DescribeConfigsRequest::default()
        };
        let response = match resource.node_id() {
            Some(node_id) => self.broker(node_id).await?.request(&request, DESCRIBE_CONFIGS_VERSION).await?,
            None => self.send_to_any(&request, DESCRIBE_CONFIGS_VERSION, "describing settings").await?,
        };
        let result = response.results.first().ok_or_else(|| self.empty_response("DescribeConfigs"))?;
        entries(result)
    }

    /// The settings of topics, in the order of `topics`.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn describe_topic_configs(&self, topics: &[&str]) -> Result<Vec<Vec<ConfigEntry>>, ClientError> {
        let resources = topics.iter().map(|name| described(ResourceKind::Topic, name)).collect();
        let request = DescribeConfigsRequest { resources, ..DescribeConfigsRequest::default() };
        let response = self.send_to_any(&request, DESCRIBE_CONFIGS_VERSION, "describing topics").await?;
        let found = |name: &&str| response.results.iter().find(|result| result.resource_name.as_str() == *name);
        topics.iter().map(|name| entries(found(name).ok_or_else(|| self.empty_response("DescribeConfigs"))?)).collect()
    }

    /// The settings of several topics or groups, with the synonyms of each. Returns a result for each name.
    ///
    /// # Errors
    /// No server responded.
    pub async fn describe_configs_of_many(
        &self,
        kind: ResourceKind,
        names: &[&str],
    ) -> Result<Vec<Result<Vec<ConfigEntry>, ClientError>>, ClientError> {
        let resources = names.iter().map(|name| described(kind, name)).collect();
        let request = DescribeConfigsRequest { resources, include_synonyms: true, ..DescribeConfigsRequest::default() };
        let response = self.send_to_any(&request, DESCRIBE_CONFIGS_VERSION, "describing settings").await?;
        let found = |name: &&str| response.results.iter().find(|result| result.resource_name.as_str() == *name);
        Ok(names
            .iter()
            .map(|name| entries(found(name).ok_or_else(|| self.empty_response("DescribeConfigs"))?))
            .collect())
    }

    /// One setting of topics, by topic. Topics that are rejected or have no value are left out.
    ///
    /// # Errors
    /// No server responded.
    pub async fn topic_config(&self, topics: &[&str], key: &str) -> Result<BTreeMap<String, String>, ClientError> {
        let resource = |name: &&str| DescribeConfigsResource {
            configuration_keys: Some(vec![Str::copy_from(key)]),
            ..described(ResourceKind::Topic, name)
        };
        let request = DescribeConfigsRequest { resources: topics.iter().map(resource).collect(), ..Default::default() };
        let response = self.send_to_any(&request, DESCRIBE_CONFIGS_VERSION, "describing topics").await?;
        let value = |result: &DescribeConfigsResult| {
            let entry = result.configs.iter().find(|entry| entry.name.as_str() == key)?;
            Some((result.resource_name.to_string(), entry.value.as_ref()?.to_string()))
        };
        Ok(response.results.iter().filter_map(value).collect())
    }

    /// One setting of a broker, `None` where it has no value.
    ///
    /// # Errors
    /// The broker rejected the request, or it did not respond.
    pub async fn broker_config(&self, node_id: i32, key: &str) -> Result<Option<String>, ClientError> {
        let mut resource = described(ResourceKind::Broker, &node_id.to_string());
        resource.configuration_keys = Some(vec![Str::copy_from(key)]);
        let request = DescribeConfigsRequest { resources: vec![resource], ..DescribeConfigsRequest::default() };
        let response = self.broker(node_id).await?.request(&request, DESCRIBE_CONFIGS_VERSION).await?;
        let result = response.results.first().ok_or_else(|| self.empty_response("DescribeConfigs"))?;
        Ok(entries(result)?.into_iter().find(|entry| entry.name == key).and_then(|entry| entry.value))
    }

    /// Alters the settings of one resource atomically.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn alter_configs(&self, resource: &ConfigResource, changes: &[ConfigChange]) -> Result<(), ClientError> {
        self.alter_configs_through(resource.node_id(), resource, changes).await
    }

    /// Like [`alter_configs`](Self::alter_configs), but sends the request to `broker`, or to any broker if that is
    /// `None`. Unlike Kafka, Raftsman lets any broker alter the settings of another, which may be down.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn alter_configs_through(
        &self,
        broker: Option<i32>,
        resource: &ConfigResource,
        changes: &[ConfigChange],
    ) -> Result<(), ClientError> {
        let request =
            IncrementalAlterConfigsRequest { resources: vec![altered(resource, changes)], validate_only: false };
        let connection = match broker {
            Some(node_id) => self.broker(node_id).await?,
            None => self.any_connection().await?,
        };
        let response = connection.request(&request, INCREMENTAL_ALTER_CONFIGS_VERSION).await?;
        let result = response.responses.first().ok_or_else(|| self.empty_response("IncrementalAlterConfigs"))?;
        let what = || format!("changing settings of {:?} {}", resource.kind, resource.name);
        check(result.error_code, result.error_message.as_deref(), what)
    }

    /// Changes settings of several topics or groups in one request, or with `validate_only` checks the changes. Returns
    /// a result for each resource.
    ///
    /// # Errors
    /// No server responded.
    pub async fn alter_configs_of_many(
        &self,
        changes: &[(ConfigResource, Vec<ConfigChange>)],
        validate_only: bool,
    ) -> Result<Vec<Result<(), ClientError>>, ClientError> {
        let resources = changes.iter().map(|(resource, changes)| altered(resource, changes)).collect();
        let request = IncrementalAlterConfigsRequest { resources, validate_only };
        let response = self.send_to_any(&request, INCREMENTAL_ALTER_CONFIGS_VERSION, "changing settings").await?;
        let results = changes.iter().map(|(ConfigResource { kind, name }, _)| {
            let mut results = response.responses.iter();
            let result = results.find(|it| it.resource_type == *kind as i8 && it.resource_name.as_str() == name);
            let result = result.ok_or_else(|| self.empty_response("IncrementalAlterConfigs"))?;
            check(result.error_code, result.error_message.as_deref(), || format!("changing settings of {name}"))
        });
        Ok(results.collect())
    }

    /// The names of all resources of a kind that have settings.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn list_config_resources(&self, kind: ResourceKind) -> Result<Vec<String>, ClientError> {
        let request = ListConfigResourcesRequest { resource_types: vec![kind as i8] };
        let response = self.send_to_any(&request, LIST_CONFIG_RESOURCES_VERSION, "listing settings").await?;
        check(response.error_code, None, || "listing settings".to_owned())?;
        Ok(response.config_resources.iter().map(|resource| resource.resource_name.to_string()).collect())
    }
}

fn described(kind: ResourceKind, name: &str) -> DescribeConfigsResource {
    DescribeConfigsResource { resource_type: kind as i8, resource_name: Str::copy_from(name), configuration_keys: None }
}

fn altered(resource: &ConfigResource, changes: &[ConfigChange]) -> AlterConfigsResource {
    let configs = changes.iter().map(|change| {
        let (name, config_operation, value) = match change {
            ConfigChange::Set(name, value) => (name, 0, Some(Str::copy_from(value))),
            ConfigChange::Delete(name) => (name, 1, None),
        };
        AlterableConfig { name: Str::copy_from(name), config_operation, value }
    });
    AlterConfigsResource {
        resource_type: resource.kind as i8,
        resource_name: Str::copy_from(&resource.name),
        configs: configs.collect(),
    }
}

fn entries(result: &DescribeConfigsResult) -> Result<Vec<ConfigEntry>, ClientError> {
    let what = || format!("settings of {}", result.resource_name);
    check(result.error_code, result.error_message.as_deref(), what)?;
    Ok(result.configs.iter().map(entry).collect())
}

fn entry(described: &DescribeConfigsResourceResult) -> ConfigEntry {
    let synonyms = described.synonyms.iter().map(|synonym| ConfigSynonym {
        name: synonym.name.to_string(),
        value: synonym.value.as_ref().map(ToString::to_string),
        source: ConfigSource(synonym.source),
    });
    ConfigEntry {
        name: described.name.to_string(),
        value: described.value.as_ref().map(ToString::to_string),
        source: ConfigSource(described.config_source),
        is_sensitive: described.is_sensitive,
        synonyms: synonyms.collect(),
    }
}
