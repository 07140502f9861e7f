//! Builds the records that form a new cluster, and those that activate and register controllers.

use std::sync::Arc;

use raftsman_metadata::{ConfigResource, MetadataImage, MetadataRecord, features};
use raftsman_settings::node;
use raftsman_types::{BrokerId, WallTime};

use super::context::{ClusterSettings, Controllers, Decision, DecisionContext, Draft};

/// Returns the `Activate` record, which a new Raft leader writes before it decides any request.
pub fn activate(controller: BrokerId, time: Option<WallTime>) -> Vec<MetadataRecord> {
    vec![MetadataRecord::Activate { controller, epoch: None, time }]
}

/// Returns the records that form a cluster: its ID, feature levels, controllers and initial users, and this node's
/// `min.insync.replicas`. They go into one entry, so they take effect atomically.
///
/// `raftsman.metadata.version` is normally finalized only if all controllers support it. A cluster with an authorizer
/// or initial users finalizes it even if a controller has not responded yet, because SCRAM users and ACLs need that
/// feature immediately.
pub fn form_cluster(
    settings: &ClusterSettings,
    cluster_id: &Arc<str>,
    controllers: &Controllers,
) -> Vec<MetadataRecord> {
    let has_authorizer = settings.file.get(node::AUTHORIZER_CLASS_NAME.name()).is_some_and(|class| !class.is_empty());
    let is_secured = has_authorizer || !settings.initial_users.is_empty();
    let mut records = vec![MetadataRecord::FormCluster { cluster_id: cluster_id.clone() }];
    for &(name, level) in features::FINALIZED_AT_FORMATION {
        if name != features::RAFTSMAN_METADATA_VERSION
            || is_secured
            || controllers.objection(&MetadataImage::default(), name, level).is_none()
        {
            records.push(MetadataRecord::SetFeatureLevel { name: name.into(), level });
        }
    }
    let formed = MetadataImage::from_snapshot(0, records.clone());
    records.extend(controllers.registrations(&formed));
    records.extend(MetadataRecord::of_users(&settings.initial_users));
    if let Some(min_insync_replicas) = settings.min_insync_replicas {
        records.push(MetadataRecord::SetConfig {
            resource: ConfigResource::cluster(),
            key: node::MIN_INSYNC_REPLICAS.name().into(),
            value: Some(min_insync_replicas.max(1).to_string().into()),
        });
    }
    records
}

pub(super) fn register_controllers(context: &DecisionContext<'_>) -> Decision<()> {
    let mut draft = Draft::new(context.image);
    context.controllers.registrations(context.image).into_iter().for_each(|record| draft.push(record));
    draft.finish(())
}
