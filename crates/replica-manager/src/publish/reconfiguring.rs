//! Applies changed settings to the replicas that they concern.

use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_metadata::{ConfigResource, ConfigResourceType, MetadataDelta, MetadataImage, features};
use raftsman_settings::{TopicConfig, node, topic};
use raftsman_types::TopicIdPartition;

use crate::bookkeeping::shared::assigned;
use crate::integrity::scrub::schedule::ScrubSettings;
use crate::partition::Partition;
use crate::replicas::Replicas;
use crate::settings::CurrentImage;
use crate::subscriptions::spread::stream_count;

/// The topic and broker settings that affect how replicas lead and follow.
const OF_ROLES: [&str; 4] = [
    topic::MIN_INSYNC_REPLICAS.name(),
    topic::UNCLEAN_LEADER_ELECTION_ENABLE.name(),
    topic::DURABILITY.name(),
    node::LOG_DURABILITY.name(),
];

/// Applies the changed settings. Adds a partition to `affected` if its leader or follower role must be reapplied.
pub(super) fn reconfigure(
    replicas: &Replicas,
    delta: &MetadataDelta,
    before: &MetadataImage,
    image: &CurrentImage,
    affected: &mut BTreeSet<TopicIdPartition>,
) {
    let update =
        |replica: &Arc<Partition>| replica.set_settings(&image.settings(replica.at.topic_id, &replicas.core.config));
    for resource in &delta.configs {
        let changed = changed_keys(resource, before, image);
        let concerned = reconfigure_broker_or_topic(replicas, resource, &changed, image);
        concerned.iter().for_each(update);
        if changed.iter().any(|key| OF_ROLES.contains(key)) {
            affected.extend(concerned.iter().map(|replica| replica.at));
        }
    }
    for topic in delta.mirrors.iter().filter_map(|id| image.topic(*id)) {
        reconfigure_broker_or_topic(replicas, &ConfigResource::topic(topic.name.clone()), &[], image)
            .iter()
            .for_each(update);
    }
    if features::has_flush_reports(before) != features::has_flush_reports(image)
        || before.cluster_min_isr() != image.cluster_min_isr()
    {
        affected.extend(assigned(image, replicas.core.me()));
    }
    let config = &replicas.core.config;
    let (old, new) = (stream_count(before, config), stream_count(image, config));
    if old != new {
        tracing::info!("num.replica.fetchers changes from {old} to {new}");
        // Replace all replication streams instead of adding or removing some. Otherwise a partition could be moved
        // from a newer stream to an older one, and its leader would reject that subscription.
        replicas.streams.stop_all();
        replicas.update_streams();
        affected.extend(assigned(image, replicas.core.me()));
    }
    // Apply the settings to replicas whose partition is new in this image. These were opened at startup, before any
    // metadata was available.
    for change in delta.partitions.iter().filter(|change| before.partition(change.at).is_none()) {
        let replica = replicas.partitions.get(change.at);
        replica.iter().for_each(update);
    }
}

/// Applies the current settings to all log directories and replicas.
pub(super) fn reconfigure_all(replicas: &Replicas, image: &CurrentImage) {
    reconfigure_broker_or_topic(replicas, &ConfigResource::cluster(), &[], image);
    for replica in replicas.partitions.sorted().iter().filter(|replica| image.partition(replica.at).is_some()) {
        replica.set_settings(&image.settings(replica.at.topic_id, &replicas.core.config));
    }
}

/// Handles the `changed` settings of a topic or broker. Applies broker-wide settings such as throttles and cordons
/// directly, and returns the replicas whose own settings may have changed.
fn reconfigure_broker_or_topic(
    replicas: &Replicas,
    resource: &ConfigResource,
    changed: &[&str],
    image: &MetadataImage,
) -> Vec<Arc<Partition>> {
    let core = &replicas.core;
    if resource.resource_type == ConfigResourceType::Topic {
        let Some(topic) = image.topic_by_name(&resource.name) else { return Vec::new() };
        let ids = topic.partitions.keys().map(|index| TopicIdPartition { topic_id: topic.id, partition: *index });
        return replicas.partitions.get_all(ids);
    }
    if *resource != ConfigResource::cluster() && *resource != ConfigResource::broker(core.me()) {
        return Vec::new();
    }
    core.throttle.set_rates(image, core.me(), core.now());
    core.scrubber.set_settings(ScrubSettings::of(image, &core.config));
    if let Some(remote) = &core.remote {
        remote.set_limits(image, core.me());
    }
    replicas.directories.apply_cordons(&replicas.core, image);
    let dynamic = image.broker_setting(core.me(), node::NUM_IO_THREADS);
    let io_threads = dynamic.and_then(|count| usize::try_from(count).ok()).unwrap_or(core.config.io_threads);
    replicas.directories.iter().for_each(|directory| directory.writers.resize(io_threads));
    let is_of_replicas =
        |key: &&str| *key == node::PRODUCER_ID_EXPIRATION_MS.name() || TopicConfig::defaulted_by(key).is_some();
    if changed.iter().any(is_of_replicas) { replicas.partitions.sorted() } else { Vec::new() }
}

/// The settings of a resource that were set, changed or removed.
fn changed_keys<'a>(resource: &ConfigResource, before: &'a MetadataImage, after: &'a MetadataImage) -> Vec<&'a str> {
    let keys = [before, after].into_iter().filter_map(|image| image.configs.get(resource)).flat_map(|set| set.keys());
    keys.map(|key| &**key).filter(|key| before.config(resource, key) != after.config(resource, key)).collect()
}
