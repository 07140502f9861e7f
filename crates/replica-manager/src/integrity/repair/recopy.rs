//! The requests that a corrupt replica sends to the controller. A leader transfers its leadership. A follower that
//! cannot be repaired in place leaves the ISR, and then copies the whole log from the leader again.

use std::sync::Arc;
use std::time::Duration;

use raftsman_metadata::PartitionImage;
use raftsman_types::{BrokerId, ErrorCode};

use crate::IsrChange;
use crate::integrity::blocking::blocking;
use crate::integrity::findings::Obstacle;
use crate::integrity::repair::replacing::end_withdrawal;
use crate::partition::Partition;
use crate::partition::core::Core;
use crate::replicas::{Drivers, Replicas};

const METADATA_POLL: Duration = Duration::from_millis(20);
const METADATA_TIMEOUT: Duration = Duration::from_secs(5);

/// Moves the leadership to an intact in-sync replica. Returns whether it has moved.
pub(super) async fn hand_over(
    core: &Core,
    drivers: &dyn Drivers,
    partition: &Partition,
    state: &PartitionImage,
    successor: BrokerId,
) -> bool {
    let outcome = report_corrupt_replica(core, drivers, partition, state, successor).await;
    match &outcome {
        Ok(()) => {
            tracing::info!(partition = %partition.name(), "moved the leadership to broker {successor}, whose replica is intact")
        }
        Err(error) => {
            tracing::warn!(partition = %partition.name(), "cannot move the leadership to broker {successor}: {error}")
        }
    }
    outcome.is_ok()
}

/// Quarantines a corrupt follower's files, and creates an empty replica that copies the log from the leader again.
pub(super) async fn recopy(
    replicas: &Arc<Replicas>,
    partition: &Arc<Partition>,
    state: &PartitionImage,
    leader: BrokerId,
) -> Result<(), Obstacle> {
    let outcome = match partition.repair().withdraw() {
        true => report_corrupt_replica(&replicas.core, &*replicas.drivers, partition, state, leader).await,
        false => Err("it leads the partition".to_owned()),
    };
    let shared = Arc::clone(replicas);
    let replica = Arc::clone(partition);
    let has_left_isr = outcome.is_ok();
    if blocking(&*replicas.drivers, move || end_withdrawal(&shared, &replica, has_left_isr)).await {
        return Ok(());
    }
    let reason = outcome.err().unwrap_or_else(|| "the partition's state has changed".to_owned());
    Err(Obstacle::Waiting(format!("the replica has to be copied again, but {reason}")))
}

/// Tells the controller that this replica is corrupt and that the replica on broker `intact` is not. Returns once
/// this broker's metadata has the resulting new leader epoch.
async fn report_corrupt_replica(
    core: &Core,
    drivers: &dyn Drivers,
    partition: &Partition,
    state: &PartitionImage,
    intact: BrokerId,
) -> Result<(), String> {
    let at = partition.at;
    let change = IsrChange {
        at,
        leader_epoch: state.leader_epoch,
        partition_epoch: state.partition_epoch,
        new_isr: Vec::new(),
        recovered: false,
        log_epoch: None,
        intact_replica: Some(intact),
        is_flush_report: false,
    };
    let results = core.link.alter_partition(vec![change]).await.map_err(|failure| failure.to_string())?;
    match results.first().map_or(ErrorCode::UnknownServerError, |result| result.error) {
        ErrorCode::None => {}
        error => return Err(format!("the controller has rejected the request with {error}")),
    }
    let io = drivers.repair_io();
    let applied = async {
        while core.image().partition(at).is_some_and(|now| now.leader_epoch <= state.leader_epoch) {
            io.sleep(core, METADATA_POLL).await;
        }
    };
    io.timeout(core, METADATA_TIMEOUT, applied).await.ok_or_else(|| "the metadata is delayed".to_owned())
}
