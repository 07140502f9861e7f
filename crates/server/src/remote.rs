//! The broker's object storage, for tiered storage and backups.

use std::sync::Arc;
use std::time::Duration;

use raftsman_broker::config::{MemoryBudgets, RemoteConfig};
use raftsman_broker::{BrokerHandle, metadata_is_current};
use raftsman_config::{ConfigError, ServerConfig};
use raftsman_env::process::substitute;
use raftsman_env::random::random;
use raftsman_metadata::{ConfigResourceType, MetadataImage, StaticSettings};
use raftsman_object_storage::{BucketConfig, InvalidBucket, ObjectBucket};
use raftsman_settings::{NodeSettings, node, topic};
use raftsman_tiering::Bucket;

use crate::memory::{budgets, memory_limit};
use crate::mount_points::require_mounted;

/// Configures object storage without contacting it. Returns `None` if the node has no broker or the feature is off.
///
/// # Errors
/// A setting is missing, or two contradict each other.
pub(crate) fn remote_config(config: &ServerConfig) -> Result<Option<RemoteConfig>, ConfigError> {
    let settings = &config.settings;
    let backup_interval = settings.given_number(node::BACKUP_INTERVAL_MS)?.map(Duration::from_millis);
    let is_enabled = settings.flag(node::REMOTE_LOG_STORAGE_SYSTEM_ENABLE);
    if !is_enabled && backup_interval.is_some() {
        let why =
            format!("{} needs a bucket: set this to true, and {}", node::BACKUP_INTERVAL_MS, node::REMOTE_STORAGE_URL);
        return Err(ConfigError::Missing { key: node::REMOTE_LOG_STORAGE_SYSTEM_ENABLE.name(), why });
    }
    if !is_enabled && settings.is_given(node::REMOTE_STORAGE_URL) {
        tracing::warn!(
            "{} has no effect without {}=true",
            node::REMOTE_STORAGE_URL,
            node::REMOTE_LOG_STORAGE_SYSTEM_ENABLE
        );
    }
    if !is_enabled || !config.roles.broker {
        return Ok(None);
    }
    if names_no_bucket(config) && backup_interval.is_none() {
        let (enable, url) = (node::REMOTE_LOG_STORAGE_SYSTEM_ENABLE, node::REMOTE_STORAGE_URL);
        tracing::warn!("{enable} has no effect without {url}: Kafka's plugins for tiered storage are not loaded");
        return Ok(None);
    }
    let delete_delay = settings.millis(node::REMOTE_DELETE_DELAY_MS)?;
    if backup_interval.is_some_and(|interval| interval >= delete_delay) {
        let (delay, ms) = (node::REMOTE_DELETE_DELAY_MS, delete_delay.as_millis());
        let allowed = format!("less than {delay} ({ms}), or the last backup's objects may be deleted before the next");
        return Err(settings.reject(node::BACKUP_INTERVAL_MS, allowed));
    }
    let bucket = open_bucket(config).map_err(|error| ConfigError::Contradiction(error.to_string()))?;
    let memory = budgets(settings, memory_limit())?;
    Ok(Some(RemoteConfig {
        uploads: memory.uploads / MemoryBudgets::UPLOAD_BYTES,
        cache_bytes: memory.remote_cache,
        writer_id: random(),
        ..RemoteConfig::from_settings(settings, bucket)?
    }))
}

fn open_bucket(config: &ServerConfig) -> Result<Arc<dyn Bucket>, InvalidBucket> {
    if let Some(simulated) = substitute::<Arc<dyn Bucket>>() {
        return Ok(simulated);
    }
    let bucket = BucketConfig::read(&|name| config.settings.as_written(name).map(str::to_owned), None)?;
    let bucket = ObjectBucket::open(&bucket, &|name| std::env::var(name).ok())?;
    let bucket = bucket.with_mount_check(|root| require_mounted(root).map_err(|error| error.to_string()));
    Ok(Arc::new(bucket.with_state_file(config.log_dirs[0].join("raftsman-bucket-folder"))))
}

/// The static settings for the node's controller, which allows tiered topics only if the node's own broker could
/// serve them.
pub(crate) fn file_for_controller(config: &ServerConfig) -> StaticSettings {
    let mut file = config.settings.given();
    if config.roles.broker && names_no_bucket(config) {
        file.remove(node::REMOTE_LOG_STORAGE_SYSTEM_ENABLE.name());
    }
    file
}

fn names_no_bucket(config: &ServerConfig) -> bool {
    matches!(BucketConfig::url_in(&|name| config.settings.as_written(name).map(str::to_owned)), Ok(None))
}

/// Returns an error message if the broker has no object storage but its metadata has a tiered topic, whose older
/// records it could not serve. Otherwise it never returns.
pub(crate) async fn lacks_bucket(broker: &BrokerHandle) -> String {
    let state = broker.state();
    // The cached image is empty until the metadata has this broker's registration.
    if state.services.remote.is_none()
        && metadata_is_current(state).wait_for(|is_current| *is_current).await.is_ok()
        && let Some(name) = tiered_topic(&state.metadata.load())
    {
        return format!(
            "You have to delete all topics with the property remote.storage.enable=true before disabling tiered \
             storage cluster-wide: {name} is one. Set {}=true and the bucket's settings on this broker",
            node::REMOTE_LOG_STORAGE_SYSTEM_ENABLE
        );
    }
    std::future::pending().await
}

fn tiered_topic(image: &MetadataImage) -> Option<Arc<str>> {
    let mut topics = image.configs_of(ConfigResourceType::Topic);
    topics
        .find(|(_, settings)| topic::REMOTE_STORAGE_ENABLE.set_in(&***settings) == Some(true))
        .map(|(name, _)| name.clone())
}
