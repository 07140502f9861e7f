use std::collections::BTreeSet;

use bytes::Bytes;
use raftsman_client::{ClientError, Connection};
use raftsman_protocol::messages::consumer_protocol::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, TopicPartition,
};
use raftsman_protocol::messages::heartbeat::HeartbeatRequest;
use raftsman_protocol::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol, JoinGroupResponse};
use raftsman_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupRequestAssignment};
use raftsman_protocol::{Message, Reader, Str, Writer};
use raftsman_types::ErrorCode;

use super::{Membership, PARTITIONS, WAIT_TIMEOUT, check, exchange, exchange_within, session_ms};
use crate::chaos::workload::hazards::SESSION;
use crate::chaos::workload::{GROUP, TOPIC};

const JOIN_GROUP_VERSION: i16 = 9;
const SYNC_GROUP_VERSION: i16 = 5;
const HEARTBEAT_VERSION: i16 = 4;
/// The version of subscriptions and assignments.
const BLOB_VERSION: i16 = 0;
const PROTOCOL_TYPE: &str = "consumer";

pub async fn renew(membership: &Membership, coordinator: &Connection) -> Result<Membership, ClientError> {
    if membership.epoch == 0 {
        return join(membership, coordinator).await;
    }
    let request = HeartbeatRequest {
        group_id: GROUP.into(),
        generation_id: membership.epoch,
        member_id: Str::copy_from(&membership.member_id),
        group_instance_id: None,
    };
    check(exchange(coordinator, &request, HEARTBEAT_VERSION).await?.error_code)?;
    Ok(membership.clone())
}

async fn join(membership: &Membership, coordinator: &Connection) -> Result<Membership, ClientError> {
    let subscription = ConsumerProtocolSubscription { topics: vec![TOPIC.into()], ..Default::default() };
    let mut request = JoinGroupRequest {
        group_id: GROUP.into(),
        session_timeout_ms: session_ms(),
        rebalance_timeout_ms: session_ms(),
        member_id: Str::copy_from(&membership.member_id),
        group_instance_id: None,
        protocol_type: PROTOCOL_TYPE.into(),
        protocols: vec![JoinGroupRequestProtocol { name: "in-turn".into(), metadata: blob(&subscription)? }],
        reason: None,
    };
    // The response comes when all members have joined, or their time is up.
    let max_wait = SESSION + WAIT_TIMEOUT;
    let mut joined = exchange_within(coordinator, &request, JOIN_GROUP_VERSION, max_wait).await?;
    if ErrorCode::from_code(joined.error_code) == ErrorCode::MemberIdRequired {
        request.member_id = joined.member_id;
        joined = exchange_within(coordinator, &request, JOIN_GROUP_VERSION, max_wait).await?;
    }
    check(joined.error_code)?;
    let is_leader = joined.leader == joined.member_id && !joined.skip_assignment;
    let request = SyncGroupRequest {
        group_id: GROUP.into(),
        generation_id: joined.generation_id,
        member_id: joined.member_id.clone(),
        protocol_type: Some(PROTOCOL_TYPE.into()),
        protocol_name: joined.protocol_name.clone(),
        assignments: if is_leader { assign(&joined)? } else { Vec::new() },
        ..SyncGroupRequest::default()
    };
    let synced = exchange_within(coordinator, &request, SYNC_GROUP_VERSION, max_wait).await?;
    check(synced.error_code)?;
    let (member_id, epoch) = (joined.member_id.to_string(), joined.generation_id);
    Ok(Membership { member_id, epoch, partitions: partitions_in(synced.assignment)?, ..Membership::default() })
}

/// The leader's task: gives each partition to the next member.
fn assign(joined: &JoinGroupResponse) -> Result<Vec<SyncGroupRequestAssignment>, ClientError> {
    let share = |(member, first): (&Str, usize)| {
        let partitions = (0..PARTITIONS).skip(first).step_by(joined.members.len()).collect();
        let assigned_partitions = vec![TopicPartition { topic: TOPIC.into(), partitions }];
        let assignment = blob(&ConsumerProtocolAssignment { assigned_partitions, user_data: None })?;
        Ok(SyncGroupRequestAssignment { member_id: member.clone(), assignment })
    };
    joined.members.iter().map(|member| &member.member_id).zip(0..).map(share).collect()
}

fn blob<M: Message>(message: &M) -> Result<Bytes, ClientError> {
    let mut writer = Writer::new();
    writer.i16(BLOB_VERSION);
    message.encode(&mut writer, BLOB_VERSION)?;
    Ok(writer.into_bytes())
}

fn partitions_in(assignment: Bytes) -> Result<BTreeSet<i32>, ClientError> {
    if assignment.is_empty() {
        return Ok(BTreeSet::new());
    }
    let mut reader = Reader::new(assignment);
    let version = reader.i16()?;
    let assignment = ConsumerProtocolAssignment::decode(&mut reader, version)?;
    Ok(assignment.assigned_partitions.into_iter().flat_map(|topic| topic.partitions).collect())
}
