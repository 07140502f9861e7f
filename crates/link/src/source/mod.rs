//! Requests to the source cluster, other than those for records.

mod group_settings;
mod groups;
mod logs;
mod lost_records;
mod properties;
mod redrive_groups;
mod share_groups;
mod survey;
mod watch;

use std::sync::Arc;
use std::time::Duration;

use raftsman_client::{Client, ClientOptions};
use raftsman_config::join_host_port;
use raftsman_env::sync::Mutex;
use raftsman_metadata::{LinkSettings, features};
use raftsman_protocol::Str;
use raftsman_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponse};

pub(crate) use self::groups::{SourceGroup, SourceOffset};
pub(crate) use self::properties::is_used_property;
use crate::error::{SettingsError, SourceError};
use crate::rules::topics::Selection;
use crate::running::{LinkHost, RunningLink, blocking};

const METADATA_VERSION: i16 = 12;
const AUTHORIZED_OPERATIONS_FROM: i16 = 8;
const METADATA_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct Source {
    pub client: Client,
    pub selection: Selection,
    /// Whether this cluster's metadata version supports copying the finished records and the settings of share groups.
    pub copies_queues: bool,
    /// `None` while a link is being created.
    cluster_id: Option<Arc<str>>,
    addresses: Arc<Mutex<Vec<String>>>,
}

/// Builds the client options. Each call reloads the link's keystores and referenced secrets.
pub(crate) async fn client_options(
    host: &LinkHost,
    name: &str,
    settings: &LinkSettings,
) -> Result<ClientOptions, SettingsError> {
    let (name, properties, credentials) = (name.to_owned(), settings.properties.clone(), host.credentials.clone());
    blocking(move || properties::client_options(&name, &properties, &credentials)).await
}

impl Source {
    pub async fn connect(host: &LinkHost, name: &str, settings: &LinkSettings) -> Result<Source, SourceError> {
        let (selection, options) = (Selection::of(settings)?, client_options(host, name, settings).await?);
        let client = Client::connect(&settings.bootstrap_servers, options).await?;
        let copies_queues = features::links_copy_queues(&host.image());
        Ok(Source { client, selection, copies_queues, cluster_id: None, addresses: Arc::default() })
    }

    /// Returns `kept` if present, and otherwise connects to the source.
    pub async fn reuse_or_connect(link: &RunningLink, kept: Option<Source>) -> Result<Source, SourceError> {
        if let Some(kept) = kept {
            return Ok(Source { copies_queues: features::links_copy_queues(&link.host.image()), ..kept });
        }
        let (mut settings, addresses) = (link.link.settings.clone(), link.source_addresses.clone());
        let mut servers = addresses.lock().clone();
        servers.retain(|address| settings.bootstrap_servers.split(',').all(|given| given != address));
        servers.insert(0, settings.bootstrap_servers);
        settings.bootstrap_servers = servers.join(",");
        let source = Source::connect(&link.host, &link.name, &settings).await?;
        Ok(Source { cluster_id: Some(link.link.source_cluster_id.clone()), addresses, ..source })
    }

    /// The metadata of the named topics, or of all topics if `names` is `None`.
    pub async fn metadata(
        &self,
        names: Option<Vec<Str>>,
        with_permissions: bool,
    ) -> Result<MetadataResponse, SourceError> {
        let connection = self.client.any_connection().await?;
        let version = connection.version_of::<MetadataRequest>(METADATA_VERSION)?;
        let topic = |name| MetadataRequestTopic { name: Some(name), ..Default::default() };
        let request = MetadataRequest {
            topics: names.map(|names| names.into_iter().map(topic).collect()),
            allow_auto_topic_creation: false,
            include_topic_authorized_operations: with_permissions && version >= AUTHORIZED_OPERATIONS_FROM,
            ..Default::default()
        };
        let response = connection.request_slow(&request, version, METADATA_TIMEOUT).await?;
        let (address, found) = (connection.address(), response.cluster_id.as_deref().unwrap_or_default());
        match self.cluster_id.as_deref() {
            _ if response.brokers.is_empty() => Err(SourceError::UnregisteredBroker { address: address.to_owned() }),
            Some(expected) if expected != found => Err(SourceError::InconsistentClusterId {
                address: address.to_owned(),
                found: found.to_owned(),
                expected: expected.to_owned(),
            }),
            _ => {
                *self.addresses.lock() =
                    response.brokers.iter().map(|it| join_host_port(&it.host, it.port as u16)).collect();
                Ok(response)
            }
        }
    }
}
