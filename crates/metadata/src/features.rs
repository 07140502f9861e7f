//! Feature flags (KIP-584): the levels that this release supports, and checks of the cluster's finalized levels.

use std::ops::RangeInclusive;
use std::sync::Arc;

use raftsman_types::{BrokerId, UserGroups};

pub use crate::image::FeatureRange;
use crate::{BrokerRegistration, MetadataImage};

/// The name of Kafka's metadata version feature. Its level tells tools which Kafka release the cluster emulates.
pub const METADATA_VERSION: &str = "metadata.version";

/// The feature whose level decides which metadata records may be written (`record_level.rs`). It is
/// separate from `metadata.version`, whose levels Kafka defines and its tools print by name.
pub const RAFTSMAN_METADATA_VERSION: &str = "raftsman.metadata.version";

/// In Kafka, level 1 of this feature enables dynamic quorums (KIP-853). Raftsman's quorum is dynamic at any level. The
/// feature exists only because `kafka-features upgrade --release-version` finalizes it.
pub const KRAFT_VERSION: &str = "kraft.version";

/// The feature flag for eligible leader replicas (ELR, KIP-966).
pub const ELIGIBLE_LEADER_REPLICAS_VERSION: &str = "eligible.leader.replicas.version";

/// The feature flag for the transaction protocol. At level 2, the producer epoch is bumped for each transaction, and
/// producing to a partition adds it to the transaction (KIP-890).
pub const TRANSACTION_VERSION: &str = "transaction.version";

/// Level 1 of this feature enables consumer groups (KIP-848).
pub const GROUP_VERSION: &str = "group.version";

/// Level 1 of this feature enables share groups (KIP-932) and dead-letter topics (KIP-1191). Kafka requires level 2 for
/// dead-letter topics, but new clusters stay at level 1: otherwise `kafka-features upgrade --release-version 4.3`,
/// which sets level 1, would be rejected as a downgrade.
pub const SHARE_VERSION: &str = "share.version";

/// Level 1 of this feature enables streams groups (KIP-1071).
pub const STREAMS_VERSION: &str = "streams.version";

/// Appears only in the registrations of brokers, and is never finalized. It identifies releases that behave differently
/// with the same metadata records. Release 0.5.0 has level 1, and 0.6.0 has level 2.
pub const BROKER_BEHAVIOR: &str = "raftsman.broker.behavior";

/// Appears in the registration of a broker whose consumer groups need three or more brokers, and is never finalized.
pub const EXPECTS_THREE_BROKERS: (&str, i16, i16) = ("raftsman.expects.three.brokers", 0, 0);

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
    (RAFTSMAN_METADATA_VERSION, 0, 7),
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
    (RAFTSMAN_METADATA_VERSION, 7),
];

/// Returns [`SUPPORTED`] in the form that a node's registration uses.
pub fn supported() -> Vec<FeatureRange> {
    SUPPORTED.iter().map(|(name, low, high)| ((*name).into(), *low, *high)).collect()
}

/// Returns the levels of `feature` that a node supports, or `0..=0` if `supported` does not list the feature.
pub fn levels(supported: &[(impl AsRef<str>, i16, i16)], feature: &str) -> RangeInclusive<i16> {
    let found = supported.iter().find(|(name, _, _)| name.as_ref() == feature);
    found.map_or(0..=0, |(_, low, high)| *low..=*high)
}

/// Checks that a node supports every finalized level.
///
/// # Errors
/// A finalized level is not supported, so the node has to stop. The error message begins with `node`.
pub fn check_supported(image: &MetadataImage, node: &str, supported: &[FeatureRange]) -> Result<(), String> {
    let is_unsupported = |(name, level): &(&Arc<str>, &i16)| !levels(supported, name).contains(level);
    let Some((name, level)) = image.features.iter().find(is_unsupported) else { return Ok(()) };
    Err(format!(
        "{node} does not support {name}={level}, which the cluster has finalized: run a version of Raftsman that does"
    ))
}

/// Returns the registered brokers that do not know a feature. During a rolling upgrade, a feature that involves several
/// brokers stays off until this list is empty. Fenced brokers are included, because they may return.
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

/// Whether the finalized feature level allows remote logs and deleted topics in the metadata.
pub fn has_remote_logs(image: &MetadataImage) -> bool {
    image.feature_level(RAFTSMAN_METADATA_VERSION) >= 2
}

/// Whether the finalized feature level allows log directory generations in the metadata.
pub fn has_generations(image: &MetadataImage) -> bool {
    image.feature_level(RAFTSMAN_METADATA_VERSION) >= 4
}

/// Whether the finalized feature level allows demoted brokers in the metadata.
pub fn has_demotions(image: &MetadataImage) -> bool {
    image.feature_level(RAFTSMAN_METADATA_VERSION) >= 4
}

/// Whether the finalized feature level allows broken links, and demotions for other causes than slowness.
pub fn has_demotion_causes(image: &MetadataImage) -> bool {
    image.feature_level(RAFTSMAN_METADATA_VERSION) >= 5
}

/// Whether the finalized feature level guarantees that every controller handles flush reports.
pub fn has_flush_reports(image: &MetadataImage) -> bool {
    image.feature_level(RAFTSMAN_METADATA_VERSION) >= 6
}

/// Whether the finalized feature level allows the `min.insync.replicas` of each node's server.properties in the
/// metadata. Below that level, the cluster has the value as a dynamic setting.
pub fn has_static_min_isr(image: &MetadataImage) -> bool {
    image.feature_level(RAFTSMAN_METADATA_VERSION) >= 7
}

/// Whether the finalized feature level allows `ScramCredential::generation`.
pub fn has_credential_generations(image: &MetadataImage) -> bool {
    image.feature_level(RAFTSMAN_METADATA_VERSION) >= 7
}

/// Whether the finalized feature level guarantees that every group coordinator can load the offsets of deleted topics.
pub fn has_hidden_offsets(image: &MetadataImage) -> bool {
    image.feature_level(RAFTSMAN_METADATA_VERSION) >= 7
}

/// Whether a broker's configuration describes a cluster of three or more brokers.
pub fn expects_three_brokers(broker: &BrokerRegistration) -> bool {
    broker.features.iter().any(|(name, ..)| **name == *EXPECTS_THREE_BROKERS.0)
}

/// Whether a broker's release keeps connections to brokers that it does not follow, at any finalized feature level.
pub fn watches_peers(broker: &BrokerRegistration) -> bool {
    *levels(&broker.features, RAFTSMAN_METADATA_VERSION).end() >= 5
}

/// Whether a broker's release lets a console use transactions on behalf of its user.
pub fn serves_console_transactions(broker: &BrokerRegistration) -> bool {
    *levels(&broker.features, BROKER_BEHAVIOR).end() >= 1
}

/// Whether a broker's release lets a console describe transactions on behalf of its user.
pub fn describes_console_transactions(broker: &BrokerRegistration) -> bool {
    *levels(&broker.features, BROKER_BEHAVIOR).end() >= 2
}

/// Whether a broker's release applies every group's DENY to an impersonated user whose groups are unknown.
pub fn impersonates_unknown_groups(broker: &BrokerRegistration) -> bool {
    *levels(&broker.features, BROKER_BEHAVIOR).end() >= 2
}

/// Whether a broker's release serves ReportShareProgress, at any finalized feature level.
pub fn measures_share_backlog(broker: &BrokerRegistration) -> bool {
    *levels(&broker.features, RAFTSMAN_METADATA_VERSION).end() >= 5
}

/// Whether a broker's release can tell the controller the state of its logs for partitions that have no leader, for use
/// in elections. This does not depend on the finalized feature level.
pub fn reports_logs(broker: &BrokerRegistration) -> bool {
    *levels(&broker.features, RAFTSMAN_METADATA_VERSION).end() >= 4
}

/// Checks that the finalized feature level allows cluster links.
///
/// # Errors
/// A message that tells the user how to upgrade.
pub fn check_links(image: &MetadataImage) -> Result<(), &'static str> {
    let message = "This cluster does not support cluster links yet. Upgrade all nodes, then run: kafka-features \
                   --bootstrap-server HOST:PORT upgrade --feature raftsman.metadata.version=3";
    if image.feature_level(RAFTSMAN_METADATA_VERSION) >= 3 { Ok(()) } else { Err(message) }
}

/// Checks that the finalized feature level allows a cluster link to exclude topics or groups.
///
/// # Errors
/// A message that tells the user how to upgrade.
pub fn check_link_exclusions(image: &MetadataImage) -> Result<(), &'static str> {
    let message = "Links in this cluster cannot exclude topics or groups yet. Upgrade all nodes, then run: \
                   kafka-features --bootstrap-server HOST:PORT upgrade --feature raftsman.metadata.version=4";
    if has_link_accounts(image) { Ok(()) } else { Err(message) }
}

/// Checks that the finalized feature level allows the cluster link option `what`: a rewind, a start
/// position, or credentials that are not in clear text.
///
/// # Errors
/// A message that tells the user how to upgrade.
pub fn check_link_option(image: &MetadataImage, what: &str) -> Result<(), String> {
    if has_link_accounts(image) {
        return Ok(());
    }
    Err(format!(
        "Links in this cluster do not support {what} yet. Upgrade all nodes, then run: kafka-features \
         --bootstrap-server HOST:PORT upgrade --feature raftsman.metadata.version=4"
    ))
}

/// Whether the metadata may hold the cluster link state that `raftsman.metadata.version` 4 added, such as exclusions,
/// promotion IDs and deleted mirror topics. `record_level.rs` has the full list.
pub fn has_link_accounts(image: &MetadataImage) -> bool {
    image.feature_level(RAFTSMAN_METADATA_VERSION) >= 4
}

/// Whether all nodes understand the finished records and the settings that a cluster link copies for a share group.
pub fn links_copy_queues(image: &MetadataImage) -> bool {
    image.feature_level(RAFTSMAN_METADATA_VERSION) >= 5
}

/// Checks that a request may be passed to other nodes on behalf of a user with these groups.
///
/// # Errors
/// Some node may ignore the groups, and so miss a DENY. The message tells the user how to upgrade.
pub fn check_user_groups(image: &MetadataImage, groups: &UserGroups) -> Result<(), &'static str> {
    let message = "This cluster does not support users with groups yet. Upgrade all nodes, then run: kafka-features \
                   --bootstrap-server HOST:PORT upgrade --feature raftsman.metadata.version=6";
    if groups.is_none() || image.feature_level(RAFTSMAN_METADATA_VERSION) >= 6 { Ok(()) } else { Err(message) }
}

/// Kafka's name for a level of `metadata.version`, as its tools print it.
pub fn metadata_version_name(level: i16) -> Option<&'static str> {
    (level == 30).then_some("4.3-IV0")
}
