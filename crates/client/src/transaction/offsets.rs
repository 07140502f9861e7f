use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_protocol::Str;
use raftsman_protocol::messages::add_offsets_to_txn::AddOffsetsToTxnRequest;
use raftsman_protocol::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic, TxnOffsetCommitResponse,
};
use raftsman_types::TopicPartition;

use super::session::{Session, ask};
use crate::coordinator::{Coordinated, Coordinator};
use crate::producer::Identity;
use crate::{ClientError, CommittedOffset, Lane};

const ADD_OFFSETS_VERSION: i16 = 4;
/// From this version on, a commit adds the group to the transaction (KIP-890). Earlier ones need AddOffsetsToTxn.
const COMMIT_VERSION: i16 = 5;
const COMMIT_PLAIN_VERSION: i16 = 4;

/// Identifies the group member that read the records. The coordinator rejects offsets from a replaced member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupMetadata {
    pub group_id: String,
    /// -1 for a consumer with a manual assignment.
    pub generation_id: i32,
    /// Empty if the consumer is not a group member.
    pub member_id: String,
    /// The static member ID (`group.instance.id`).
    pub instance_id: Option<String>,
}

impl Session {
    /// Adds consumed offsets to the transaction. Each is the offset after the last record read.
    pub async fn commit_offsets(
        &mut self,
        group: &GroupMetadata,
        offsets: &BTreeMap<TopicPartition, CommittedOffset>,
        metadata: &str,
    ) -> Result<(), ClientError> {
        let Identity { id, epoch } = self.identity.current();
        let group_id = Str::copy_from(&group.group_id);
        let has_epochs = self.identity.has_epochs();
        if !has_epochs {
            let request = AddOffsetsToTxnRequest {
                transactional_id: self.transactional_id.clone(),
                producer_id: id.0,
                producer_epoch: epoch.0,
                group_id: group_id.clone(),
            };
            self.ask(&request, ADD_OFFSETS_VERSION, |response| response.error_code).await?;
        }
        let request = TxnOffsetCommitRequest {
            transactional_id: self.transactional_id.clone(),
            group_id,
            producer_id: id.0,
            producer_epoch: epoch.0,
            generation_id: group.generation_id,
            member_id: Str::copy_from(&group.member_id),
            group_instance_id: group.instance_id.as_deref().map(Str::copy_from),
            topics: topics(offsets, metadata),
        };
        let version = if has_epochs { COMMIT_VERSION } else { COMMIT_PLAIN_VERSION };
        let of = Coordinated::Group(group.group_id.clone());
        let mut coordinator = Coordinator::new(self.client.clone(), of, Lane::Transaction);
        ask(&self.client, &mut coordinator, &self.transactional_id, &request, version, first_error).await.map(drop)
    }
}

fn topics(offsets: &BTreeMap<TopicPartition, CommittedOffset>, metadata: &str) -> Vec<TxnOffsetCommitRequestTopic> {
    let mut topics: BTreeMap<&Arc<str>, Vec<TxnOffsetCommitRequestPartition>> = BTreeMap::new();
    for (at, offset) in offsets {
        topics.entry(&at.topic).or_default().push(TxnOffsetCommitRequestPartition {
            partition_index: at.partition,
            committed_offset: offset.offset,
            committed_leader_epoch: offset.leader_epoch.unwrap_or(-1),
            committed_metadata: Some(Str::copy_from(metadata)),
        });
    }
    let topic = |(name, partitions): (&Arc<str>, _)| TxnOffsetCommitRequestTopic {
        name: Str::from(Arc::clone(name)),
        partitions,
        ..TxnOffsetCommitRequestTopic::default()
    };
    topics.into_iter().map(topic).collect()
}

fn first_error(response: &TxnOffsetCommitResponse) -> i16 {
    let mut codes = response.topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.error_code);
    codes.find(|code| *code != 0).unwrap_or_default()
}
