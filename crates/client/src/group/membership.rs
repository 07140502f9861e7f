use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_env::time::Instant;
use raftsman_protocol::messages::consumer_protocol::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, TopicPartition as TopicPartitions,
};
use raftsman_protocol::messages::heartbeat::HeartbeatRequest;
use raftsman_protocol::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol, JoinGroupResponse};
use raftsman_protocol::messages::leave_group::{LeaveGroupRequest, MemberIdentity};
use raftsman_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupRequestAssignment};
use raftsman_protocol::{DecodeError, EncodeError, Message, Reader, Str, Writer};
use raftsman_types::{ErrorCode, TopicPartition, Uuid};

use super::options::{GroupOptions, GroupProtocol};
use crate::connection::check;
use crate::coordinator::{Coordinated, Coordinator};
use crate::retry::Retry;
use crate::{Assignor, Client, ClientError, Connection, Lane};

const JOIN_GROUP_VERSION: i16 = 9;
const SYNC_GROUP_VERSION: i16 = 5;
const HEARTBEAT_VERSION: i16 = 4;
const LEAVE_GROUP_VERSION: i16 = 5;
const PROTOCOL_TYPE: &str = "consumer";
/// Version of subscriptions and assignments. All clients can read it.
const BLOB_VERSION: i16 = 0;

/// Sorted partitions by topic id.
pub(super) type Partitions = BTreeMap<Uuid, Vec<i32>>;

#[derive(Debug, Default)]
pub(super) struct ServerAssignment {
    /// The partitions that the member reads.
    pub owned: Partitions,
    /// The partitions that the coordinator has assigned to the member.
    pub target: Partitions,
}

/// Group membership, without the fetching that a [`GroupConsumer`](crate::GroupConsumer) adds. Until the member has
/// joined, it commits like a consumer with a manual assignment.
#[derive(Debug)]
pub struct Membership {
    pub(super) client: Client,
    pub(super) options: GroupOptions,
    pub(super) member_id: String,
    /// The generation ID in the classic protocol, or the member epoch in the consumer protocol.
    pub(super) generation_id: i32,
    pub(super) server_assignment: ServerAssignment,
    /// The partition counts from which this member, as a classic group's leader, made the assignment.
    assigned_counts: BTreeMap<Arc<str>, i32>,
    coordinator: Coordinator,
    heartbeat_at: Instant,
    /// Whether a heartbeat has shown that the member has to join again.
    must_rejoin: bool,
}

impl Membership {
    pub fn new(client: Client, options: GroupOptions) -> Membership {
        let (member_id, generation_id) = (String::new(), -1);
        let of = Coordinated::Group(options.group_id.clone());
        let coordinator = Coordinator::new(client.clone(), of, Lane::Group);
        Membership {
            client,
            options,
            member_id,
            generation_id,
            server_assignment: ServerAssignment::default(),
            assigned_counts: BTreeMap::new(),
            coordinator,
            heartbeat_at: Instant::now(),
            must_rejoin: false,
        }
    }

    /// Joins the group. As the group's leader, also assigns the partitions. Returns this member's
    /// partitions.
    pub async fn join(&mut self, topics: &[Arc<str>]) -> Result<Vec<TopicPartition>, ClientError> {
        // The response comes when all other members have joined, which may take their whole rebalance
        // timeout.
        let max_wait = self.client.options().api_timeout + self.options.rebalance_timeout;
        let mut retry = Retry::new(self.client.options(), max_wait);
        loop {
            let joined = match self.options.protocol {
                GroupProtocol::Classic(assignor) => self.try_join(topics, assignor).await,
                GroupProtocol::Consumer(_) => self.take_assignment(topics).await,
            };
            match joined {
                Ok(partitions) => {
                    self.must_rejoin = false;
                    self.heartbeat_at = Instant::now() + self.options.heartbeat_interval;
                    return Ok(partitions);
                }
                Err(error) if self.handle_error(&error) => {
                    let group = self.options.group_id.clone();
                    retry.pause(|| format!("joining group {group}: {error}")).await?;
                }
                Err(error) => return Err(error),
            }
        }
    }

    async fn try_join(&mut self, topics: &[Arc<str>], assignor: Assignor) -> Result<Vec<TopicPartition>, ClientError> {
        let connection = self.coordinator().await?;
        let joined = self.send_join(&connection, topics, assignor).await?;
        let code = ErrorCode::from_code(joined.error_code);
        if code == ErrorCode::MemberIdRequired {
            // The coordinator assigns a member ID first, so that a lost response leaves no orphaned member (KIP-394).
            self.member_id = joined.member_id.to_string();
            return Err(ClientError::server(joined.error_code, None, || "joining".to_owned()));
        }
        check(joined.error_code, None, || format!("joining group {}", self.options.group_id))?;
        self.member_id = joined.member_id.to_string();
        self.generation_id = joined.generation_id;
        self.assigned_counts.clear();
        let assignments = match joined.leader == joined.member_id && !joined.skip_assignment {
            true => self.assign(&joined, assignor).await?,
            false => Vec::new(),
        };
        let request = SyncGroupRequest {
            group_id: Str::copy_from(&self.options.group_id),
            generation_id: self.generation_id,
            member_id: Str::copy_from(&self.member_id),
            group_instance_id: self.instance_id(),
            protocol_type: Some(Str::from(PROTOCOL_TYPE)),
            protocol_name: joined.protocol_name.clone(),
            assignments,
        };
        let max_wait = self.options.rebalance_timeout + self.client.options().request_timeout;
        let synced = connection.request_slow(&request, SYNC_GROUP_VERSION, max_wait).await?;
        check(synced.error_code, None, || format!("joining group {}", self.options.group_id))?;
        Ok(decode_assignment(synced.assignment)?)
    }

    async fn send_join(
        &self,
        connection: &Connection,
        topics: &[Arc<str>],
        assignor: Assignor,
    ) -> Result<JoinGroupResponse, ClientError> {
        let subscription = ConsumerProtocolSubscription {
            topics: topics.iter().map(|topic| Str::from(topic.clone())).collect(),
            ..ConsumerProtocolSubscription::default()
        };
        let request = JoinGroupRequest {
            group_id: Str::copy_from(&self.options.group_id),
            session_timeout_ms: millis(self.options.session_timeout),
            rebalance_timeout_ms: millis(self.options.rebalance_timeout),
            member_id: Str::copy_from(&self.member_id),
            group_instance_id: self.instance_id(),
            protocol_type: Str::from(PROTOCOL_TYPE),
            protocols: vec![JoinGroupRequestProtocol {
                name: Str::from(assignor.name()),
                metadata: encode_blob(&subscription)?,
            }],
            reason: None,
        };
        let max_wait = self.options.rebalance_timeout + self.client.options().request_timeout;
        connection.request_slow(&request, JOIN_GROUP_VERSION, max_wait).await
    }

    /// Assigns partitions to all members. Only the group leader calls this.
    async fn assign(
        &mut self,
        joined: &JoinGroupResponse,
        assignor: Assignor,
    ) -> Result<Vec<SyncGroupRequestAssignment>, ClientError> {
        let mut members: BTreeMap<String, Vec<Arc<str>>> = BTreeMap::new();
        for member in &joined.members {
            let subscription = decode_blob::<ConsumerProtocolSubscription>(member.metadata.clone())?;
            let topics = subscription.topics.iter().map(|topic| Arc::from(topic.as_str())).collect();
            members.insert(member.member_id.to_string(), topics);
        }
        let names: Vec<&str> = members.values().flatten().map(|topic| &**topic).collect();
        let metadata = self.client.refresh(self.client.metadata().version, &names).await?;
        self.assigned_counts = names.iter().map(|name| (Arc::from(*name), metadata.partition_count(name))).collect();
        assignor
            .assign(&members, &self.assigned_counts)
            .into_iter()
            .map(|(member, topics)| {
                let assigned = topics.into_iter();
                let assigned_partitions = assigned
                    .map(|(topic, partitions)| TopicPartitions { topic: Str::from(topic), partitions })
                    .collect();
                let blob = ConsumerProtocolAssignment { assigned_partitions, user_data: None };
                Ok(SyncGroupRequestAssignment { member_id: Str::from(member), assignment: encode_blob(&blob)? })
            })
            .collect()
    }

    /// Sends a heartbeat if one is due. Returns false if the member has to join again.
    pub async fn heartbeat(&mut self, topics: &[Arc<str>]) -> Result<bool, ClientError> {
        if !self.must_rejoin && Instant::now() >= self.heartbeat_at {
            self.keep_session(topics).await?;
        }
        Ok(!self.must_rejoin && !self.has_unassigned_partitions().await)
    }

    pub(super) fn until_heartbeat(&self) -> Duration {
        self.heartbeat_at.saturating_duration_since(Instant::now())
    }

    /// Sends a heartbeat, which also keeps the session of a member that has to join again.
    pub(super) async fn keep_session(&mut self, topics: &[Arc<str>]) -> Result<(), ClientError> {
        let result = match self.options.protocol {
            GroupProtocol::Classic(_) => self.send_heartbeat().await.map(|()| true),
            GroupProtocol::Consumer(_) => self.send_consumer_heartbeat(topics).await,
        };
        self.heartbeat_at = Instant::now() + self.options.heartbeat_interval;
        match result {
            Ok(is_unchanged) => self.must_rejoin |= !is_unchanged,
            Err(error) if needs_rejoin(&error) => {
                self.handle_error(&error);
                self.must_rejoin = true;
            }
            // The coordinator is moving. The new one knows this member, so nothing is lost.
            Err(error) if self.handle_error(&error) => {
                self.heartbeat_at = Instant::now() + self.client.options().max_retry_backoff;
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Whether partitions were added since this member made the assignment. Only the leader of a
    /// classic group can notice that.
    async fn has_unassigned_partitions(&self) -> bool {
        if self.assigned_counts.is_empty() {
            return false;
        }
        let metadata = self.client.recent_metadata().await;
        self.assigned_counts.iter().any(|(topic, count)| metadata.partition_count(topic) > *count)
    }

    async fn send_heartbeat(&mut self) -> Result<(), ClientError> {
        let request = HeartbeatRequest {
            group_id: Str::copy_from(&self.options.group_id),
            generation_id: self.generation_id,
            member_id: Str::copy_from(&self.member_id),
            group_instance_id: self.instance_id(),
        };
        let response = self.coordinator().await?.request(&request, HEARTBEAT_VERSION).await?;
        check(response.error_code, None, || format!("group {}", self.options.group_id))
    }

    /// Leaves the group, so that the coordinator need not wait for the session timeout.
    pub async fn leave(&mut self) {
        if let GroupProtocol::Consumer(_) = self.options.protocol {
            return self.leave_consumer_group().await;
        }
        // A member with a `group.instance.id` stays a member after it has stopped (KIP-345).
        if self.member_id.is_empty() || self.options.instance_id.is_some() {
            return;
        }
        let member_id = Str::copy_from(&self.member_id);
        let identity = MemberIdentity { member_id: member_id.clone(), ..MemberIdentity::default() };
        let Ok(connection) = self.coordinator().await else { return };
        let Ok(version) = connection.version_of::<LeaveGroupRequest>(LEAVE_GROUP_VERSION) else { return };
        let group_id = Str::copy_from(&self.options.group_id);
        let request = match version {
            3.. => LeaveGroupRequest { group_id, members: vec![identity], ..LeaveGroupRequest::default() },
            _ => LeaveGroupRequest { group_id, member_id, ..LeaveGroupRequest::default() },
        };
        if let Err(error) = connection.request(&request, version).await {
            tracing::debug!(%error, "leaving the group");
        }
    }

    pub(super) async fn coordinator(&mut self) -> Result<Arc<Connection>, ClientError> {
        self.coordinator.connection().await
    }

    /// Updates the membership after an error. Returns whether a retry may succeed.
    pub(super) fn handle_error(&mut self, error: &ClientError) -> bool {
        self.coordinator.failed(error);
        match error.code() {
            Some(ErrorCode::UnknownMemberId) => {
                self.member_id.clear();
                self.generation_id = -1;
                true
            }
            Some(ErrorCode::FencedMemberEpoch) => {
                self.generation_id = -1;
                true
            }
            Some(ErrorCode::IllegalGeneration | ErrorCode::RebalanceInProgress | ErrorCode::MemberIdRequired) => true,
            _ => error.is_retriable(),
        }
    }

    pub(super) fn instance_id(&self) -> Option<Str> {
        self.options.instance_id.as_deref().map(Str::copy_from)
    }
}

/// Whether the group has removed this member, or is rebalancing.
pub(super) fn needs_rejoin(error: &ClientError) -> bool {
    matches!(
        error.code(),
        Some(
            ErrorCode::UnknownMemberId
                | ErrorCode::IllegalGeneration
                | ErrorCode::RebalanceInProgress
                | ErrorCode::FencedMemberEpoch
                | ErrorCode::StaleMemberEpoch
        )
    )
}

fn encode_blob<M: Message>(blob: &M) -> Result<Bytes, EncodeError> {
    let mut writer = Writer::new();
    writer.i16(BLOB_VERSION);
    blob.encode(&mut writer, BLOB_VERSION)?;
    Ok(writer.into_bytes())
}

/// Decodes a message of any version. Additional fields of newer versions are ignored.
fn decode_blob<M: Message>(bytes: Bytes) -> Result<M, DecodeError> {
    let mut reader = Reader::new(bytes);
    let version = reader.i16()?.clamp(*M::VERSIONS.start(), *M::VERSIONS.end());
    M::decode(&mut reader, version)
}

pub(crate) fn decode_assignment(bytes: Bytes) -> Result<Vec<TopicPartition>, DecodeError> {
    if bytes.is_empty() {
        return Ok(Vec::new());
    }
    let assignment = decode_blob::<ConsumerProtocolAssignment>(bytes)?;
    let topics = assignment.assigned_partitions.into_iter();
    let partitions = topics.flat_map(|topic| {
        let name: Arc<str> = Arc::from(topic.topic.as_str());
        topic.partitions.into_iter().map(move |partition| crate::consumer::at(&name, partition))
    });
    Ok(partitions.collect())
}

pub(super) fn millis(duration: Duration) -> i32 {
    i32::try_from(duration.as_millis()).unwrap_or(i32::MAX)
}
