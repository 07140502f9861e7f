//! Membership with `group.protocol=consumer` (KIP-848): heartbeats carry the subscription, and
//! their responses the assignment.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::random::random;
use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, TopicPartitions};
use raftsman_types::{ErrorCode, TopicPartition, Uuid};

use super::membership::{Membership, ServerAssignment, millis};
use super::options::GroupProtocol;
use crate::ClientError;
use crate::connection::check;
use crate::consumer::at;

/// The first version in which members choose their ids.
const VERSION: i16 = 1;
const JOINING: i32 = 0;
const LEAVING: i32 = -1;
/// A static member leaves with this epoch and keeps its partitions until its session expires.
const LEAVING_STATIC: i32 = -2;

impl Membership {
    /// Joins if necessary, and acknowledges the coordinator's assignment. The caller must have stopped reading.
    pub(super) async fn take_assignment(&mut self, topics: &[Arc<str>]) -> Result<Vec<TopicPartition>, ClientError> {
        loop {
            self.server_assignment.owned = self.server_assignment.target.clone();
            if self.send_consumer_heartbeat(topics).await? {
                break;
            }
        }
        let names: Vec<&str> = topics.iter().map(|topic| &**topic).collect();
        let metadata = self.client.refresh(self.client.metadata().version, &names).await?;
        let names: BTreeMap<Uuid, &Arc<str>> = metadata.topics.iter().map(|(name, topic)| (topic.id.0, name)).collect();
        let mut assigned = Vec::new();
        for (id, partitions) in &self.server_assignment.owned {
            let unknown = || ClientError::server(ErrorCode::UnknownTopicId.code(), None, || format!("topic {id}"));
            let name = names.get(id).ok_or_else(unknown)?;
            assigned.extend(partitions.iter().map(|partition| at(name, *partition)));
        }
        Ok(assigned)
    }

    /// Sends a heartbeat. Returns whether the owned partitions equal the target assignment.
    pub(super) async fn send_consumer_heartbeat(&mut self, topics: &[Arc<str>]) -> Result<bool, ClientError> {
        if self.member_id.is_empty() {
            self.member_id = Uuid::from_random(random()).to_string();
        }
        let epoch = self.generation_id.max(JOINING);
        if epoch == JOINING {
            self.server_assignment = ServerAssignment::default();
        }
        let owned = self.server_assignment.owned.iter();
        let owned = owned.map(|(id, partitions)| TopicPartitions { topic_id: *id, partitions: partitions.clone() });
        let request = ConsumerGroupHeartbeatRequest {
            rebalance_timeout_ms: millis(self.options.rebalance_timeout),
            subscribed_topic_names: Some(topics.iter().map(|topic| Str::from(topic.clone())).collect()),
            server_assignor: match &self.options.protocol {
                GroupProtocol::Consumer(assignor) => assignor.as_deref().map(Str::copy_from),
                GroupProtocol::Classic(_) => None,
            },
            topic_partitions: Some(owned.collect()),
            ..self.consumer_heartbeat(epoch)
        };
        let response = self.coordinator().await?.request(&request, VERSION).await?;
        check(response.error_code, response.error_message.as_deref(), || format!("group {}", self.options.group_id))?;
        self.generation_id = response.member_epoch;
        self.options.heartbeat_interval =
            Duration::from_millis(response.heartbeat_interval_ms.max(1).unsigned_abs().into());
        if let Some(assignment) = response.assignment {
            let topics = assignment.topic_partitions.into_iter().filter(|topic| !topic.partitions.is_empty());
            self.server_assignment.target = topics.map(|topic| (topic.topic_id, topic.partitions)).collect();
            self.server_assignment.target.values_mut().for_each(|partitions| partitions.sort_unstable());
        }
        Ok(self.server_assignment.owned == self.server_assignment.target)
    }

    pub(super) async fn leave_consumer_group(&mut self) {
        if self.member_id.is_empty() {
            return;
        }
        let request =
            self.consumer_heartbeat(if self.options.instance_id.is_some() { LEAVING_STATIC } else { LEAVING });
        if let Err(error) = async { self.coordinator().await?.request(&request, VERSION).await }.await {
            tracing::debug!(%error, "leaving the group");
        }
    }

    fn consumer_heartbeat(&self, member_epoch: i32) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest {
            group_id: Str::copy_from(&self.options.group_id),
            member_id: Str::copy_from(&self.member_id),
            member_epoch,
            instance_id: self.instance_id(),
            ..ConsumerGroupHeartbeatRequest::default()
        }
    }
}
