//! Replaces a lost producer snapshot (see [`raftsman_log::Log::lost_snapshot`]) with that of an in-sync replica.

use std::sync::Arc;

use bytes::Bytes;
use raftsman_log::LOST_PRODUCERS;
use raftsman_metadata::PartitionImage;
use raftsman_types::{Offset, TopicIdPartition};

use crate::integrity::blocking::blocking;
use crate::integrity::findings::{LOST_SNAPSHOT, Obstacle};
use crate::integrity::peers::Peer;
use crate::replicas::Replicas;

/// For how many attempts the repair waits for another replica. They take about five minutes.
const MAX_ATTEMPTS: u32 = 35;

/// Makes one attempt. If no replica can provide the snapshot, the log forgets the producers of its deleted batches.
pub(super) async fn replace_lost_snapshot(replicas: &Arc<Replicas>, at: TopicIdPartition) -> Result<(), Obstacle> {
    let core = &replicas.core;
    let Some(partition) = replicas.partitions.get(at) else { return Ok(()) };
    let replica = Arc::clone(&partition);
    let lost = blocking(&*replicas.drivers, move || replica.with_open_log(|log| log.lost_snapshot())).await;
    let Some(offset) = lost.flatten() else { return Ok(()) };
    let state = core.current_image().and_then(|image| image.partition(at).cloned());
    let state = state.ok_or_else(|| Obstacle::Waiting("the broker has no current metadata".to_owned()))?;
    let snapshot = match fetch(replicas, at, &state, offset).await {
        Err(_) if core.findings.failed_attempts((at, LOST_SNAPSHOT)) >= MAX_ATTEMPTS => None,
        fetched => fetched.map_err(Obstacle::Waiting)?,
    };
    let (replica, content) = (Arc::clone(&partition), snapshot.clone().unwrap_or_default());
    match blocking(&*replicas.drivers, move || replica.repair().replace_lost_snapshot(offset, &content)).await {
        Ok(true) => {}
        Ok(false) => return Err(Obstacle::Waiting("the log has changed".to_owned())),
        Err(error) => {
            partition.directory().log_failed(core, &error);
            return Err(Obstacle::Waiting(error.to_string()));
        }
    }
    match snapshot {
        Some(_) => {
            tracing::info!(partition = %partition.name(), "copied the producer snapshot at offset {offset} from another replica")
        }
        None => tracing::warn!(
            partition = %partition.name(),
            "no replica has provided the producer snapshot at offset {offset}, so retries of earlier batches are not recognized"
        ),
    }
    Ok(())
}

/// Returns the snapshot, or `None` if no other replica has it. Fails if a replica may provide it later.
async fn fetch(
    replicas: &Replicas,
    at: TopicIdPartition,
    state: &PartitionImage,
    offset: Offset,
) -> Result<Option<Bytes>, String> {
    let mut outcome = Ok(None);
    for id in state.replicas.iter().copied().filter(|id| *id != replicas.core.me()) {
        // A replica outside the ISR may have batches that were never committed. A retry of one must be stored.
        let read = match state.isr.contains(&id) {
            true => Peer::new(replicas, id).read_producers(at, offset).await,
            false => Err("it is not in sync".to_owned()),
        };
        match read {
            // The leader gives up first. It would otherwise take this replica's incomplete snapshot for a repair.
            Ok(snapshot) if snapshot == LOST_PRODUCERS && state.leader == Some(id) => {
                outcome = Err(format!("broker {id} leads, and has lost the snapshot too"));
            }
            Ok(snapshot) if snapshot == LOST_PRODUCERS => {}
            Ok(snapshot) => return Ok(Some(snapshot)),
            Err(reason) => outcome = Err(format!("broker {id} may have the snapshot, but {reason}")),
        }
    }
    outcome
}
