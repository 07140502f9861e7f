//! The features (KIP-584) of this version. Only features that work are finalized.

use std::ops::RangeInclusive;
use std::sync::Arc;

use raftsman_types::BrokerId;

pub use crate::image::FeatureRange;
use crate::{BrokerRegistration, MetadataImage};

/// The release of Kafka that this version corresponds to.
pub const METADATA_VERSION: &str = "metadata.version";

/// The feature whose level decides which metadata records may be written (`record_level.rs`). It is
/// separate from `metadata.version`, whose levels Kafka defines and its tools print by name.
pub const RAFTSMAN_METADATA_VERSION: &str = "raftsman.metadata.version";

/// The feature of quorums whose voters can change (KIP-853), at level 1. Here they always can, but
/// Kafka's tool finalizes the level with `--release-version`.
pub const KRAFT_VERSION: &str = "kraft.version";

/// The feature of eligible leader replicas (KIP-966).
pub const ELIGIBLE_LEADER_REPLICAS_VERSION: &str = "eligible.leader.replicas.version";

/// The feature of transactions. From level 2 on clients get a new epoch for each transaction, and
/// add partitions by producing to them (KIP-890).
pub const TRANSACTION_VERSION: &str = "transaction.version";

/// The feature of consumer groups (KIP-848), at level 1.
pub const GROUP_VERSION: &str = "group.version";

/// The feature of share groups (KIP-932), at level 1. Kafka has dead-letter topics (KIP-1191) from level 2
/// on, but new clusters of `4.3-IV0` cannot have that level: `--release-version 4.3` would be rejected as a
/// downgrade. So here level 1 is enough.
pub const SHARE_VERSION: &str = "share.version";

/// The feature of streams groups (KIP-1071), at level 1.
pub const STREAMS_VERSION: &str = "streams.version";

/// The supported features, each with its lowest and highest level. `metadata.version` 30 is Kafka's
/// `4.3-IV0`.
pub const SUPPORTED: &[(&str, i16, i16)] = &[
    (METADATA_VERSION, 30, 30),
    (KRAFT_VERSION, 0, 1),
    (ELIGIBLE_LEADER_REPLICAS_VERSION, 0, 1),
    (TRANSACTION_VERSION, 0, 2),
    (GROUP_VERSION, 0, 1),
    (SHARE_VERSION, 0, 2),
    (STREAMS_VERSION, 0, 1),
    (RAFTSMAN_METADATA_VERSION, 0, 4),
];

/// The feature levels of a new cluster.
pub const FINALIZED_AT_FORMATION: &[(&str, i16)] = &[
    (METADATA_VERSION, 30),
    (KRAFT_VERSION, 1),
    (ELIGIBLE_LEADER_REPLICAS_VERSION, 1),
    (TRANSACTION_VERSION, 2),
    (GROUP_VERSION, 1),
    (SHARE_VERSION, 1),
    (STREAMS_VERSION, 1),
    (RAFTSMAN_METADATA_VERSION, 4),
];

/// [`SUPPORTED`] as a node registers it.
pub fn supported() -> Vec<FeatureRange> {
    SUPPORTED.iter().map(|(name, low, high)| ((*name).into(), *low, *high)).collect()
}

/// The levels of a feature that a node supports. Only level 0 if it does not know the feature.
pub fn levels(supported: &[(impl AsRef<str>, i16, i16)], feature: &str) -> RangeInclusive<i16> {
    let found = supported.iter().find(|(name, _, _)| name.as_ref() == feature);
    found.map_or(0..=0, |(_, low, high)| *low..=*high)
}

/// Checks that a node supports every finalized level.
///
/// # Errors
/// The message with which the node stops. It begins with `node`.
pub fn check_supported(image: &MetadataImage, node: &str, supported: &[FeatureRange]) -> Result<(), String> {
    let is_unsupported = |(name, level): &(&Arc<str>, &i16)| !levels(supported, name).contains(level);
    let Some((name, level)) = image.features.iter().find(is_unsupported) else { return Ok(()) };
    Err(format!(
        "{node} does not support {name}={level}, which the cluster has finalized: run a version of Raftsman that does"
    ))
}

/// The registered brokers that support no level of a feature. During an upgrade, functions that involve
/// several brokers wait until this list is empty. Fenced brokers are included, because they may return.
pub fn brokers_without(image: &MetadataImage, feature: &str) -> Vec<BrokerId> {
    let lacks = |broker: &BrokerRegistration| broker.features.iter().all(|(name, _, _)| &**name != feature);
    image.brokers.values().filter(|broker| lacks(broker)).map(|broker| broker.id).collect()
}

/// Whether consumer groups are enabled: the feature is finalized, and every broker supports it, since any
/// broker may become a group's coordinator.
pub fn serves_consumer_groups(image: &MetadataImage) -> bool {
    image.features.get(GROUP_VERSION).is_some_and(|level| *level > 0)
        && brokers_without(image, GROUP_VERSION).is_empty()
}

/// Whether share groups are enabled: the feature is finalized, and every broker supports it, since any broker
/// may become a group's coordinator or a share partition's leader.
pub fn serves_share_groups(image: &MetadataImage) -> bool {
    image.features.get(SHARE_VERSION).is_some_and(|level| *level > 0)
        && brokers_without(image, SHARE_VERSION).is_empty()
}

/// Whether streams groups are enabled: the feature is finalized, and every broker supports it.
pub fn serves_streams_groups(image: &MetadataImage) -> bool {
    image.features.get(STREAMS_VERSION).is_some_and(|level| *level > 0)
        && brokers_without(image, STREAMS_VERSION).is_empty()
}

/// Whether the metadata may have remote logs and deleted topics.
pub fn has_remote_logs(image: &MetadataImage) -> bool {
    image.feature_level(RAFTSMAN_METADATA_VERSION) >= 2
}

/// Whether the metadata may have the generations of log directories.
pub fn has_generations(image: &MetadataImage) -> bool {
    image.feature_level(RAFTSMAN_METADATA_VERSION) >= 4
}

/// Whether the metadata may have demoted brokers.
pub fn has_demotions(image: &MetadataImage) -> bool {
    image.feature_level(RAFTSMAN_METADATA_VERSION) >= 4
}

/// Whether a broker's version reports its logs of partitions without a leader. It does so at every finalized level.
pub fn reports_logs(broker: &BrokerRegistration) -> bool {
    *levels(&broker.features, RAFTSMAN_METADATA_VERSION).end() >= 4
}

/// Checks that the metadata may have cluster links.
///
/// # Errors
/// The message for the user.
pub fn check_links(image: &MetadataImage) -> Result<(), &'static str> {
    let message = "This cluster does not support cluster links yet. Upgrade all nodes, then run: kafka-features \
                   --bootstrap-server HOST:PORT upgrade --feature raftsman.metadata.version=3";
    if image.feature_level(RAFTSMAN_METADATA_VERSION) >= 3 { Ok(()) } else { Err(message) }
}

/// Checks that a link may have exclusions.
///
/// # Errors
/// The message for a user who asks for an exclusion.
pub fn check_link_exclusions(image: &MetadataImage) -> Result<(), &'static str> {
    let message = "Links in this cluster cannot exclude topics or groups yet. Upgrade all nodes, then run: \
                   kafka-features --bootstrap-server HOST:PORT upgrade --feature raftsman.metadata.version=4";
    if has_link_accounts(image) { Ok(()) } else { Err(message) }
}

/// Checks that a link may use `what`: a rewind, a start position, or credentials that are not in clear text.
///
/// # Errors
/// The message for a user who asks for the option.
pub fn check_link_option(image: &MetadataImage, what: &str) -> Result<(), String> {
    if has_link_accounts(image) {
        return Ok(());
    }
    Err(format!(
        "Links in this cluster do not support {what} yet. Upgrade all nodes, then run: kafka-features \
         --bootstrap-server HOST:PORT upgrade --feature raftsman.metadata.version=4"
    ))
}

/// Whether the metadata may have a link's exclusions, promotion IDs and deleted topics.
pub fn has_link_accounts(image: &MetadataImage) -> bool {
    image.feature_level(RAFTSMAN_METADATA_VERSION) >= 4
}

/// Kafka's name for a level of `metadata.version`, as its tools print it.
pub fn metadata_version_name(level: i16) -> Option<&'static str> {
    (level == 30).then_some("4.3-IV0")
}
