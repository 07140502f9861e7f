//! Builds the records that form a new cluster, and those that activate and register controllers.

use std::sync::Arc;

use raftsman_metadata::{MetadataImage, MetadataRecord, features};
use raftsman_types::{BrokerId, WallTime};

use super::context::{ClusterSettings, Controllers, Decision, DecisionContext, Draft};
use super::partitions::min_isr::push_clearing_elr;

/// Returns the `Activate` record, which a new Raft leader writes before it decides any request.
pub fn activate(controller: BrokerId, time: Option<WallTime>) -> Vec<MetadataRecord> {
    vec![MetadataRecord::Activate { controller, epoch: None, time }]
}

/// Returns the records that form a cluster: its ID, feature levels, controllers and initial users. They go into one
/// entry, so they take effect atomically.
pub fn form_cluster(
    settings: &ClusterSettings,
    cluster_id: &Arc<str>,
    controllers: &Controllers,
) -> Vec<MetadataRecord> {
    let mut records = vec![MetadataRecord::FormCluster { cluster_id: cluster_id.clone() }];
    for &(name, level) in features::FINALIZED_AT_FORMATION {
        records.push(MetadataRecord::SetFeatureLevel { name: name.into(), level });
    }
    let formed = MetadataImage::from_snapshot(0, records.clone());
    records.extend(controllers.registrations(&formed));
    records.extend(MetadataRecord::of_users(&settings.initial_users));
    records
}

pub(super) fn register_controllers(context: &DecisionContext<'_>) -> Decision<()> {
    let mut draft = Draft::new(context.image);
    context
        .controllers
        .registrations(context.image)
        .into_iter()
        .for_each(|record| push_clearing_elr(&mut draft, record));
    draft.finish(())
}
