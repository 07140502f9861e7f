use raftsman_metadata::MetadataImage;
use raftsman_replica::DeleteRecordsError;
use raftsman_replica::sim::DeletionWait;
use raftsman_types::{BrokerEpoch, ErrorCode, Offset, TopicIdPartition};

use super::BrokerProcess;
use crate::simulation::environment::Environment;
use crate::simulation::environment::event::{ClientResponse, ConnectionId, Frame};
use crate::simulation::invariants::DeletionEvent;

/// DeleteRecords requests that wait for all live replicas, and the events that the invariants have
/// not seen yet.
#[derive(Default)]
pub(super) struct Deletions {
    waiting: Vec<PendingDeletion>,
    news: Vec<DeletionEvent>,
}

struct PendingDeletion {
    connection: ConnectionId,
    correlation: u64,
    at: TopicIdPartition,
    before: Offset,
    wait: DeletionWait,
    /// The replicas that were live when the deletion began.
    live: Vec<LiveReplica>,
}

/// The node id and broker epoch of a live replica.
type LiveReplica = (i32, BrokerEpoch);

impl Deletions {
    /// Drops the requests of a closed connection.
    pub fn closed(&mut self, connection: ConnectionId) {
        self.waiting.retain(|pending| pending.connection != connection);
    }
}

impl BrokerProcess {
    /// Returns the events since the last call.
    pub fn take_deletion_events(&mut self) -> Vec<DeletionEvent> {
        std::mem::take(&mut self.deletions.news)
    }

    /// Handles DeleteRecords. Returns `None` if the response has to wait for other replicas.
    pub(super) fn delete_records(
        &mut self,
        connection: ConnectionId,
        correlation: u64,
        at: TopicIdPartition,
        offset: Offset,
    ) -> Option<ClientResponse> {
        match self.begin_deletion(at, offset) {
            Ok((before, wait)) => {
                let live = live_replicas(&self.published, at);
                self.deletions.waiting.push(PendingDeletion { connection, correlation, at, before, wait, live });
                None
            }
            Err(error) => Some(ClientResponse::RecordsDeleted(Err(error))),
        }
    }

    fn begin_deletion(&mut self, at: TopicIdPartition, offset: Offset) -> Result<(Offset, DeletionWait), ErrorCode> {
        let code = |error: DeleteRecordsError| error.error_code();
        let high_watermark = self.replicas.inspect(at).map_or(0, |replica| replica.high_watermark);
        let deleted = self.replicas.manager().delete_records(at, offset);
        match &deleted {
            Ok(deleted) => self.deletions.news.push(DeletionEvent::Begun { at, before: deleted.before }),
            // The disk failed, either before or after the log start moved.
            Err(DeleteRecordsError::Storage) => {
                let before = if offset < 0 { high_watermark } else { offset.min(high_watermark) };
                self.deletions.news.push(DeletionEvent::Begun { at, before });
            }
            Err(_) => {}
        }
        let deleted = deleted.map_err(code)?;
        Ok((deleted.before, self.replicas.wait_for_deletion(at, deleted).map_err(code)?))
    }

    pub(super) fn complete_deletions(&mut self, env: &mut Environment) {
        let (me, image) = (self.me(), &self.published);
        let Deletions { waiting, news } = &mut self.deletions;
        waiting.retain_mut(|pending| {
            let Some(result) = pending.wait.state() else { return true };
            if let Ok(low_watermark) = result {
                let low_watermark = if pending.wait.is_tiered() { pending.before } else { low_watermark };
                // A broker that has just returned may still have the deleted records, so it is left
                // out.
                let now = live_replicas(image, pending.at);
                let live = pending.live.iter().filter(|replica| now.contains(replica)).copied().collect();
                news.push(DeletionEvent::Done { at: pending.at, low_watermark, live });
            }
            let response = ClientResponse::RecordsDeleted(result.map_err(|error| error.error_code()));
            let correlation = pending.correlation;
            env.send(pending.connection, me, Frame::Response { correlation, response });
            false
        });
    }
}

/// The live replicas of a partition, as the leader's metadata shows them.
fn live_replicas(image: &MetadataImage, at: TopicIdPartition) -> Vec<LiveReplica> {
    let replicas = image.partition(at).map(|state| state.replicas.clone()).unwrap_or_default();
    let live = replicas.into_iter().filter(|id| image.is_active(*id));
    live.filter_map(|id| Some((id.0, image.broker_epoch(id)?))).collect()
}
