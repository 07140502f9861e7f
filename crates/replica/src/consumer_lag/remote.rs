use std::time::Duration;

use raftsman_rpc::replica as pb;
use raftsman_rpc::replica::replication_client::ReplicationClient;
use raftsman_rpc::{id_bytes, id_from_bytes};
use raftsman_types::{BrokerId, TopicId, TopicIdPartition};
use tonic::Status;

use super::{ConsumerLag, Position};
use crate::partition::core::Core;
use crate::subscriptions::fetch_state::LeaderAddress;

/// How long a leader may take to respond. A short timeout is acceptable, because the next metrics scrape retries.
const TIMEOUT: Duration = Duration::from_millis(500);

/// Asks a leader for the consumer lag at these positions. Each call uses a new connection, because calls are
/// infrequent.
pub(super) async fn ask(
    core: &Core,
    leader: BrokerId,
    address: &LeaderAddress,
    positions: &[Position],
) -> Vec<Option<ConsumerLag>> {
    let nothing = vec![None; positions.len()];
    match tokio::time::timeout(TIMEOUT, request(core, address, positions)).await {
        Ok(Ok(unread)) if unread.len() == positions.len() => unread,
        Ok(Ok(unread)) => {
            tracing::debug!(%leader, "the leader reported consumer lag for {} of {} positions", unread.len(), positions.len());
            nothing
        }
        Ok(Err(status)) => {
            tracing::debug!(%leader, "cannot get consumer lag from the leader: {status}");
            nothing
        }
        Err(_) => nothing,
    }
}

async fn request(
    core: &Core,
    address: &LeaderAddress,
    positions: &[Position],
) -> Result<Vec<Option<ConsumerLag>>, Status> {
    let host_port = raftsman_net::join_host_port(&address.host, address.port);
    let failed = |error: tonic::transport::Error| Status::unavailable(raftsman_net::root_cause(&error));
    let channel = raftsman_net::endpoint(&host_port)
        .map_err(failed)?
        .connect_with_connector(raftsman_net::connector(2 * TIMEOUT, core.config.inter_broker_security.clone()))
        .await
        .map_err(failed)?;
    let reply = ReplicationClient::new(channel).unread(request_to_pb(positions)).await?;
    Ok(reply.into_inner().unread.iter().map(lag_from_pb).collect())
}

fn request_to_pb(positions: &[Position]) -> pb::UnreadRequest {
    let position = |(at, offset): &Position| pb::Position {
        topic_id: id_bytes(at.topic_id.0),
        partition: at.partition,
        offset: *offset,
    };
    pb::UnreadRequest { positions: positions.iter().map(position).collect() }
}

/// # Errors
/// Fails if a topic id is malformed.
pub(crate) fn positions_from_pb(request: &pb::UnreadRequest) -> Result<Vec<Position>, Status> {
    let position = |position: &pb::Position| {
        let id = id_from_bytes("topic_id", &position.topic_id).map_err(|e| Status::invalid_argument(e.to_string()))?;
        Ok((TopicIdPartition { topic_id: TopicId(id), partition: position.partition }, position.offset))
    };
    request.positions.iter().map(position).collect()
}

pub(crate) fn reply_to_pb(unread: &[Option<ConsumerLag>]) -> pb::UnreadReply {
    let millis = |age: Duration| u64::try_from(age.as_millis()).unwrap_or(u64::MAX);
    let unread = unread.iter().map(|unread| pb::Unread {
        records: unread.and_then(|unread| unread.records),
        deleted: unread.map(|unread| unread.deleted),
        age_ms: unread.and_then(|unread| unread.age).map(millis),
    });
    pb::UnreadReply { unread: unread.collect() }
}

fn lag_from_pb(unread: &pb::Unread) -> Option<ConsumerLag> {
    let (records, age) = (unread.records, unread.age_ms.map(Duration::from_millis));
    // Release 0.3.0 sends no `deleted`.
    Some(ConsumerLag { records, age, deleted: unread.deleted.or(records.map(|_| 0))? })
}
