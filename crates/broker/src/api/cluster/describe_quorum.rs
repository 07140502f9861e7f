//! DescribeQuorum (key 55, KIP-595, KIP-836): the leader and members of the metadata quorum, and
//! how far each member has replicated.

use std::time::Duration;

use raftsman_env::time::system_time;
use raftsman_metadata::{BrokerRegistration, BrokerState, MetadataImage};
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumResponse, DescribedQuorumPartition, DescribedQuorumTopic, QuorumListener,
    QuorumNode, ReplicaState,
};
use raftsman_rpc::controller::{DescribeQuorumReply, QuorumMember};
use raftsman_settings::node;
use raftsman_types::{BrokerId, ErrorCode, Uuid, WallTime};

use crate::api::authorize::{CLUSTER_REJECTION, rejectable};
use crate::api::{CloseReason, Context, Node};

const METADATA_TOPIC: &str = "__cluster_metadata";
/// The first version with directory ids and the controllers' addresses.
const DIRECTORIES_AND_NODES_FROM: i16 = 2;
/// How long a response waits for this node to apply the metadata up to the reported high watermark.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

rejectable!(DescribeQuorumRequest, Cluster, DescribeQuorumResponse { error_message: Some(CLUSTER_REJECTION.into()) });

/// Gets the quorum's state from the active controller, because only that controller knows each member's progress.
pub async fn handle(
    ctx: &Context<impl Node>,
    request: DescribeQuorumRequest,
    version: i16,
) -> Result<DescribeQuorumResponse, CloseReason> {
    if !asks_for_metadata(&request) {
        return Ok(unknown_partitions(request));
    }
    let quorum = match ctx.state.controller().describe_quorum().await {
        Ok(quorum) => quorum,
        Err(error) => return Ok(rejected(error.error_code(), error.to_string())),
    };
    // Wait for this node to catch up, so that the client's next Metadata request sees current metadata. Respond even if
    // the wait times out, because operators use this request to investigate lag.
    ctx.state.metadata().wait_for_version(quorum.metadata_version, CATCH_UP_TIMEOUT).await;
    let image = ctx.state.metadata().load();
    let mut partition = DescribedQuorumPartition {
        // As in Kafka, the message is empty if there is no error.
        error_message: Some(Str::default()),
        leader_epoch: leader_epoch(&image),
        observers: observers(&image, &quorum),
        ..describe(&quorum, now_ms())
    };
    // As in Kafka, voters have no directory ids if they are configured as a static list.
    if version < DIRECTORIES_AND_NODES_FROM || has_list_of_voters(ctx) {
        partition.current_voters.iter_mut().for_each(|state| state.replica_directory_id = Uuid::ZERO);
    }
    if version < DIRECTORIES_AND_NODES_FROM {
        partition.observers.iter_mut().for_each(|state| state.replica_directory_id = Uuid::ZERO);
    }
    let topic = DescribedQuorumTopic { topic_name: Str::from(METADATA_TOPIC), partitions: vec![partition] };
    Ok(DescribeQuorumResponse {
        error_message: Some(Str::default()),
        topics: vec![topic],
        nodes: if version >= DIRECTORIES_AND_NODES_FROM { nodes(ctx, &quorum) } else { Vec::new() },
        ..Default::default()
    })
}

fn has_list_of_voters(ctx: &Context<impl Node>) -> bool {
    node::CONTROLLER_QUORUM_VOTERS.set_in(&ctx.state.config().raw).is_some_and(|voters| !voters.is_empty())
}

fn rejected(code: ErrorCode, message: impl Into<String>) -> DescribeQuorumResponse {
    let error_message = Some(Str::from(message.into()));
    DescribeQuorumResponse { error_code: code.code(), error_message, ..Default::default() }
}

fn asks_for_metadata(request: &DescribeQuorumRequest) -> bool {
    let [topic] = &request.topics[..] else { return false };
    let [partition] = &topic.partitions[..] else { return false };
    topic.topic_name == METADATA_TOPIC && partition.partition_index == 0
}

/// Builds a response with UNKNOWN_TOPIC_OR_PARTITION for each requested partition. Only the metadata log has a quorum.
fn unknown_partitions(request: DescribeQuorumRequest) -> DescribeQuorumResponse {
    let topics = request.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|partition| DescribedQuorumPartition {
            partition_index: partition.partition_index,
            error_code: ErrorCode::UnknownTopicOrPartition.code(),
            error_message: Some(Str::from("This server does not host this topic-partition.")),
            ..Default::default()
        });
        DescribedQuorumTopic { partitions: partitions.collect(), topic_name: topic.topic_name }
    });
    DescribeQuorumResponse { topics: topics.collect(), ..Default::default() }
}

fn describe(quorum: &DescribeQuorumReply, now_ms: i64) -> DescribedQuorumPartition {
    let voters = quorum.members.iter().filter(|member| member.voter);
    DescribedQuorumPartition {
        leader_id: quorum.active_controller.unwrap_or(-1),
        high_watermark: version(quorum.metadata_version),
        current_voters: voters.map(|voter| controller(voter, quorum, now_ms)).collect(),
        ..Default::default()
    }
}

/// Describes a controller's replication progress. Its log end offset is reported as a `MetadataImage::version` rather
/// than a Raft index, because Raft indexes also count entries that do not change the metadata.
fn controller(member: &QuorumMember, quorum: &DescribeQuorumReply, now_ms: i64) -> ReplicaState {
    let is_active = |member: &QuorumMember| Some(member.node_id) == quorum.active_controller;
    let active = quorum.members.iter().find(|member| is_active(member));
    let behind = active.map_or(0, |active| active.last_log_index).saturating_sub(member.last_log_index);
    let time = |ms_ago: Option<u64>| match ms_ago {
        _ if is_active(member) => now_ms,
        Some(ms) => now_ms.saturating_sub_unsigned(ms),
        None => -1,
    };
    ReplicaState {
        replica_id: member.node_id,
        replica_directory_id: member.directory_id.as_array().map_or(Uuid::ZERO, |id| Uuid(*id)),
        log_end_offset: match member.last_log_index {
            0 => -1,
            _ => version(quorum.metadata_version.saturating_sub(behind)),
        },
        last_fetch_timestamp: time(member.ms_since_response),
        last_caught_up_timestamp: time(member.ms_since_caught_up),
    }
}

/// The current Unix time in milliseconds, or 0 if the clock is set before 1970.
fn now_ms() -> i64 {
    WallTime::from(system_time()).0
}

fn version(version: u64) -> i64 {
    i64::try_from(version).unwrap_or(i64::MAX)
}

/// Returns the leader epoch to report: the `MetadataImage::version` at which the active controller took over. Like an
/// epoch, this number increases with every new leader.
fn leader_epoch(image: &MetadataImage) -> i32 {
    let active_since = image.controller.map_or(0, |(_, since)| since);
    i32::try_from(active_since).unwrap_or(i32::MAX)
}

/// The observers of the metadata log: non-voting controllers and unfenced brokers.
fn observers(image: &MetadataImage, quorum: &DescribeQuorumReply) -> Vec<ReplicaState> {
    let now_ms = now_ms();
    let learners = quorum.members.iter().filter(|member| !member.voter && !is_forgotten(member, quorum));
    let mut observers: Vec<ReplicaState> = learners.map(|learner| controller(learner, quorum, now_ms)).collect();
    let is_listed = |id: BrokerId| {
        quorum.members.iter().any(|member| member.node_id == id.0 && (member.voter || !is_forgotten(member, quorum)))
    };
    let is_alive = |broker: &BrokerRegistration| broker.state != BrokerState::Fenced;
    let following = image.brokers.values().filter(|broker| is_alive(broker) && !is_listed(broker.id));
    observers.extend(following.map(|broker| ReplicaState {
        replica_directory_id: broker.directories.first().map_or(Uuid::ZERO, |directory| directory.0),
        ..observer(broker.id, quorum, now_ms)
    }));
    observers
}

/// Whether a non-voting controller has been unresponsive for so long that it is no longer listed as an observer. Kafka
/// uses the same timeout.
fn is_forgotten(member: &QuorumMember, quorum: &DescribeQuorumReply) -> bool {
    const FORGOTTEN_AFTER_MS: u64 = 300_000;
    Some(member.node_id) != quorum.active_controller
        && member.ms_since_response.is_none_or(|ms| ms > FORGOTTEN_AFTER_MS)
}

fn observer(id: BrokerId, quorum: &DescribeQuorumReply, now_ms: i64) -> ReplicaState {
    let Some(position) = quorum.brokers.iter().find(|position| position.broker_id == id.0) else {
        // The controller has no heartbeat from this broker yet, or is too old to report the positions of brokers.
        return ReplicaState { replica_id: id.0, log_end_offset: -1, ..Default::default() };
    };
    let heard = now_ms.saturating_sub_unsigned(position.ms_since_heartbeat);
    let is_level = position.metadata_version >= quorum.metadata_version;
    let caught_up = position.ms_since_caught_up.map(|ms| now_ms.saturating_sub_unsigned(ms));
    ReplicaState {
        replica_id: id.0,
        log_end_offset: version(position.metadata_version),
        last_fetch_timestamp: heard,
        last_caught_up_timestamp: if is_level { heard } else { caught_up.unwrap_or(-1) },
        ..Default::default()
    }
}

fn nodes(ctx: &Context<impl Node>, quorum: &DescribeQuorumReply) -> Vec<QuorumNode> {
    let names = node::CONTROLLER_LISTENER_NAMES.value_in(&ctx.state.config().raw).unwrap_or_default();
    let name = names.first().map_or("CONTROLLER", String::as_str);
    let node = |member: &QuorumMember| {
        let (host, port) = address_of(member)?;
        let listener = QuorumListener { name: Str::copy_from(name), host, port };
        Some(QuorumNode { node_id: member.node_id, listeners: vec![listener] })
    };
    quorum.members.iter().filter_map(node).collect()
}

/// The host and port of a controller.
pub(crate) fn address_of(member: &QuorumMember) -> Option<(Str, u16)> {
    let (host, port) = member.address.rsplit_once(':')?;
    Some((Str::copy_from(host.trim_matches(['[', ']'])), port.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use raftsman_rpc::controller::BrokerPosition;

    use super::*;

    #[test]
    fn voter_offsets_are_derived_from_their_lag() {
        let member =
            |node_id, last_log_index| QuorumMember { node_id, last_log_index, voter: true, ..Default::default() };
        let lagging = QuorumMember { ms_since_response: Some(7), ms_since_caught_up: Some(300), ..member(1, 90) };
        let members = vec![lagging, member(2, 100), member(3, 0)];
        let quorum =
            DescribeQuorumReply { active_controller: Some(2), metadata_version: 80, members, ..Default::default() };
        let described = describe(&quorum, 5_000);
        assert_eq!((described.leader_id, described.high_watermark), (2, 80));
        let voters = described.current_voters.iter();
        let told: Vec<_> = voters.map(|v| (v.replica_id, v.log_end_offset, v.last_caught_up_timestamp)).collect();
        assert_eq!(told, [(1, 70, 4_700), (2, 80, 5_000), (3, -1, -1)]);
    }

    #[test]
    fn controllers_without_a_vote_are_observers_until_they_are_forgotten() {
        let learner = |node_id, ms_since_response| QuorumMember { node_id, ms_since_response, ..Default::default() };
        let members = vec![
            QuorumMember { node_id: 1, voter: true, ..Default::default() },
            learner(2, Some(10)),
            learner(3, Some(400_000)),
            learner(4, None),
        ];
        let quorum = DescribeQuorumReply { active_controller: Some(1), members, ..Default::default() };
        let observers = observers(&MetadataImage::default(), &quorum);
        assert_eq!(observers.iter().map(|observer| observer.replica_id).collect::<Vec<_>>(), [2]);
    }

    #[test]
    fn observer_offsets_come_from_the_last_heartbeat() {
        let position = |broker_id, metadata_version, ms_since_caught_up| BrokerPosition {
            broker_id,
            metadata_version,
            ms_since_heartbeat: 40,
            ms_since_caught_up,
        };
        let brokers = vec![position(1, 80, None), position(2, 79, Some(240)), position(3, 7, None)];
        let quorum = DescribeQuorumReply { metadata_version: 80, brokers, ..Default::default() };
        let told = [1, 2, 3, 4].map(|id| {
            let state = observer(BrokerId(id), &quorum, 5_000);
            (state.log_end_offset, state.last_fetch_timestamp, state.last_caught_up_timestamp)
        });
        assert_eq!(told, [(80, 4_960, 4_960), (79, 4_960, 4_760), (7, 4_960, -1), (-1, -1, -1)]);
    }
}
