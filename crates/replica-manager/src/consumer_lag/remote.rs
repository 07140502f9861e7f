use std::time::Duration;

use raftsman_env::time::timeout;
use raftsman_rpc::replica::replication_client::ReplicationClient;
use raftsman_rpc::{id_bytes, id_from_bytes, replica as pb};
use raftsman_types::{BrokerId, TopicId, TopicIdPartition};
use tonic::Status;

use super::{ConsumerLag, Position};
use crate::bookkeeping::leader_channels::LeaderChannels;
use crate::partition::core::Core;
use crate::subscriptions::fetch_state::LeaderAddress;

/// How long a leader may take to respond, including a new connection's handshakes.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Asks a leader for the consumer lag at these positions. Returns `None` if the request fails.
pub(super) async fn ask(
    core: &Core,
    channels: &LeaderChannels,
    leader: BrokerId,
    address: &LeaderAddress,
    positions: &[Position],
    parts: u32,
) -> Option<Vec<Option<ConsumerLag>>> {
    let request = async {
        let address = raftsman_net::join_host_port(&address.host, address.port);
        let channel = channels.get(leader, address, &core.config.inter_broker_security);
        let channel = channel.map_err(|error| Status::unavailable(raftsman_net::root_cause(&error)))?;
        let reply = ReplicationClient::new(channel).unread(request_to_pb(positions, parts)).await?;
        Ok::<_, Status>(Vec::from_iter(reply.into_inner().unread.iter().map(lag_from_pb)))
    };
    let cause = match timeout(TIMEOUT, request).await {
        Ok(Ok(unread)) if unread.len() == positions.len() => {
            // If the response has no lag for any position, the address may have led to another node, so reconnect.
            if unread.iter().all(Option::is_none) {
                channels.close(leader);
            }
            return Some(unread);
        }
        Ok(Ok(unread)) => format!("it has reported {} of {} positions", unread.len(), positions.len()),
        Ok(Err(status)) => status.to_string(),
        // Keep the connection after a timeout, because the keepalive closes it if the leader is unresponsive.
        Err(_) => return None,
    };
    tracing::debug!(%leader, "cannot get consumer lag from the leader: {cause}");
    channels.close(leader);
    None
}

fn request_to_pb(positions: &[Position], parts: u32) -> pb::UnreadRequest {
    let position = |(at, offset): &Position| pb::Position {
        topic_id: id_bytes(at.topic_id.0),
        partition: at.partition,
        offset: *offset,
    };
    pb::UnreadRequest { positions: positions.iter().map(position).collect(), parts }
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
    Some(ConsumerLag { records, age, deleted: unread.deleted? })
}
