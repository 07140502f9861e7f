use raftsman_client::{ClientError, Connection};
use raftsman_protocol::Str;
use raftsman_protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, Subtopology, TaskIds, Topology,
};

use super::{Membership, check, exchange, session_ms};
use crate::chaos::workload::{GROUP, TOPIC};

const VERSION: i16 = 1;
const SUBTOPOLOGY: &str = "0";

pub async fn renew(membership: &Membership, coordinator: &Connection) -> Result<Membership, ClientError> {
    let reads_the_topic =
        Subtopology { subtopology_id: SUBTOPOLOGY.into(), source_topics: vec![TOPIC.into()], ..Subtopology::default() };
    let owned =
        TaskIds { subtopology_id: SUBTOPOLOGY.into(), partitions: membership.partitions.iter().copied().collect() };
    let request = StreamsGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: Str::copy_from(&membership.member_id),
        member_epoch: membership.epoch,
        rebalance_timeout_ms: session_ms(),
        // Only joining members send the topology.
        topology: (membership.epoch == 0).then(|| Topology { epoch: 0, subtopologies: vec![reads_the_topic] }),
        active_tasks: Some(if owned.partitions.is_empty() { Vec::new() } else { vec![owned] }),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        process_id: Some(Str::copy_from(&membership.member_id)),
        ..StreamsGroupHeartbeatRequest::default()
    };
    let response = exchange(coordinator, &request, VERSION).await?;
    check(response.error_code)?;
    let mut next = Membership { epoch: response.member_epoch, ..membership.clone() };
    // Without tasks in the response, the old ones stay.
    if let Some(tasks) = response.active_tasks {
        next.partitions = tasks.into_iter().flat_map(|tasks| tasks.partitions).collect();
    }
    Ok(next)
}
