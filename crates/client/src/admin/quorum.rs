//! The controller quorum (KIP-595).

use std::collections::BTreeMap;

use raftsman_protocol::Str;
use raftsman_protocol::messages::add_raft_voter::{AddRaftVoterRequest, Listener};
use raftsman_protocol::messages::describe_quorum::{
    DescribeQuorumPartition, DescribeQuorumRequest, DescribeQuorumTopic, ReplicaState,
};
use raftsman_protocol::messages::remove_raft_voter::RemoveRaftVoterRequest;
use raftsman_types::Uuid;

use crate::connection::check;
use crate::{Client, ClientError};

const DESCRIBE_QUORUM_VERSION: i16 = 2;
/// In this version, the response is sent after the change is committed.
const ADD_RAFT_VOTER_VERSION: i16 = 0;
const REMOVE_RAFT_VOTER_VERSION: i16 = 0;
/// The topic name that identifies the metadata log in requests.
const METADATA_TOPIC: &str = "__cluster_metadata";

/// The quorum as its leader sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuorumDescription {
    /// The active controller.
    pub leader_id: i32,
    /// Increases with each election.
    pub leader_epoch: i32,
    /// The end of the committed metadata.
    pub high_watermark: i64,
    pub voters: Vec<QuorumReplica>,
    /// The brokers and the non-voting controllers.
    pub observers: Vec<QuorumReplica>,
    /// The controllers' listeners, if the server reports them.
    pub endpoints: BTreeMap<i32, Vec<QuorumEndpoint>>,
}

/// One node's replica of the metadata log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QuorumReplica {
    pub node_id: i32,
    /// Zero if the server does not report it.
    pub directory_id: Uuid,
    pub log_end_offset: i64,
    /// The time of the last fetch, in milliseconds since the Unix epoch.
    pub last_fetch_ms: Option<i64>,
    /// When the replica was last caught up with the leader, in milliseconds since the Unix epoch.
    pub last_caught_up_ms: Option<i64>,
}

/// A listener of a controller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuorumEndpoint {
    /// The listener's name.
    pub name: String,
    pub host: String,
    pub port: u16,
}

impl Client {
    /// The state of the metadata quorum.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn describe_quorum(&self) -> Result<QuorumDescription, ClientError> {
        let partitions = vec![DescribeQuorumPartition { partition_index: 0 }];
        let topic = DescribeQuorumTopic { topic_name: Str::from(METADATA_TOPIC), partitions };
        let request = DescribeQuorumRequest { topics: vec![topic] };
        let response = self.send_to_any(&request, DESCRIBE_QUORUM_VERSION, "describing the quorum").await?;
        let what = || "describing the quorum".to_owned();
        check(response.error_code, response.error_message.as_deref(), what)?;
        let found = response.topics.first().and_then(|topic| topic.partitions.first());
        let quorum = found.ok_or_else(|| self.empty_response("DescribeQuorum"))?;
        check(quorum.error_code, quorum.error_message.as_deref(), what)?;
        let endpoints = response.nodes.iter().map(|node| {
            let listeners = node.listeners.iter().map(|listener| QuorumEndpoint {
                name: listener.name.to_string(),
                host: listener.host.to_string(),
                port: listener.port,
            });
            (node.node_id, listeners.collect())
        });
        Ok(QuorumDescription {
            leader_id: quorum.leader_id,
            leader_epoch: quorum.leader_epoch,
            high_watermark: quorum.high_watermark,
            voters: quorum.current_voters.iter().map(replica).collect(),
            observers: quorum.observers.iter().map(replica).collect(),
            endpoints: endpoints.collect(),
        })
    }
}

impl Client {
    /// Promotes an observer controller to a voter (KIP-853).
    ///
    /// # Errors
    /// The request was rejected, or no server responded. In the latter case, the change may still be made.
    pub async fn add_voter(
        &self,
        node_id: i32,
        directory_id: Uuid,
        endpoints: &[QuorumEndpoint],
    ) -> Result<(), ClientError> {
        let listeners = endpoints.iter().map(|endpoint| Listener {
            name: Str::copy_from(&endpoint.name),
            host: Str::copy_from(&endpoint.host),
            port: endpoint.port,
        });
        let request = AddRaftVoterRequest {
            cluster_id: None,
            timeout_ms: self.timeout_ms(),
            voter_id: node_id,
            voter_directory_id: directory_id,
            listeners: listeners.collect(),
            ..Default::default()
        };
        let response = self.any_connection().await?.request(&request, ADD_RAFT_VOTER_VERSION).await?;
        check(response.error_code, response.error_message.as_deref(), || format!("adding controller {node_id}"))
    }

    /// Removes a controller from the voters (KIP-853).
    ///
    /// # Errors
    /// The request was rejected, or no server responded. In the latter case, the change may still be made.
    pub async fn remove_voter(&self, node_id: i32, directory_id: Uuid) -> Result<(), ClientError> {
        let request = RemoveRaftVoterRequest { cluster_id: None, voter_id: node_id, voter_directory_id: directory_id };
        let response = self.any_connection().await?.request(&request, REMOVE_RAFT_VOTER_VERSION).await?;
        check(response.error_code, response.error_message.as_deref(), || format!("removing controller {node_id}"))
    }
}

fn replica(state: &ReplicaState) -> QuorumReplica {
    let time = |ms: i64| (ms >= 0).then_some(ms);
    QuorumReplica {
        node_id: state.replica_id,
        directory_id: state.replica_directory_id,
        log_end_offset: state.log_end_offset,
        last_fetch_ms: time(state.last_fetch_timestamp),
        last_caught_up_ms: time(state.last_caught_up_timestamp),
    }
}
