use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic, OffsetCommitResponse,
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use raftsman_protocol::messages::offset_commit_record::OffsetCommitValue;
use raftsman_types::{ErrorCode, TopicId, Uuid, WallTime};

use super::Outcome;
use super::topics::partition_count;
use crate::groups::{CoordinatorConfig, Record};
use crate::runtime::may_write_tags;

/// Kafka's "not set" value for a commit timestamp or an expiry timestamp.
const UNSET: i64 = -1;

/// What to store for a partition whose offset commit is acknowledged: the client's offset, offset 0, or nothing.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Keep {
    Offset,
    /// Store offset 0, and drop the leader epoch and metadata of the commit.
    Start,
    Nothing,
}

/// Returns the records and the response for an offset commit whose sender is already validated. A partition fails if
/// its metadata is too large or `check` returns an error. Otherwise the [`Keep`] from `check` selects what is stored.
pub(crate) fn decide_commit(
    config: &CoordinatorConfig,
    now: WallTime,
    request: &OffsetCommitRequest,
    image: &MetadataImage,
    check: impl Fn(&OffsetCommitRequestTopic, i32) -> Result<Keep, ErrorCode>,
) -> Outcome<OffsetCommitResponse> {
    let group = request.group_id.detached();
    let mut records = Vec::new();
    let reply = build_response(request, |topic, partition| {
        let metadata = partition.committed_metadata.as_ref();
        // Kafka measures the metadata in UTF-16 code units, although the limit's name says bytes.
        if metadata.is_some_and(|text| text.encode_utf16().count() > config.offset_metadata_max_bytes) {
            return ErrorCode::OffsetMetadataTooLarge;
        }
        // The topic was deleted after the broker looked it up. Its name may already have the offsets of a new topic.
        if image.deleted_topics.contains_key(&TopicId(topic.topic_id)) {
            return ErrorCode::UnknownTopicOrPartition;
        }
        let topic_id = if may_write_tags(image) { topic.topic_id } else { Uuid::ZERO };
        let mut value = committed(now, request.retention_time_ms, topic_id, partition);
        value.partition_count = image.topic(TopicId(value.topic_id)).map_or(0, |topic| partition_count(topic));
        let value = match check(topic, partition.partition_index) {
            Ok(Keep::Offset) => value,
            Ok(Keep::Start) => OffsetCommitValue { offset: 0, leader_epoch: -1, metadata: Str::default(), ..value },
            Ok(Keep::Nothing) => return ErrorCode::None,
            Err(error) => return error,
        };
        records.push(Record::Offset {
            group: group.clone(),
            topic: topic.name.detached(),
            partition: partition.partition_index,
            value: Some(value),
        });
        ErrorCode::None
    });
    Outcome { records, reply }
}

fn committed(
    now: WallTime,
    retention_time_ms: i64,
    topic_id: Uuid,
    partition: &OffsetCommitRequestPartition,
) -> OffsetCommitValue {
    let mut value = OffsetCommitValue {
        offset: partition.committed_offset,
        leader_epoch: partition.committed_leader_epoch,
        metadata: partition.committed_metadata.as_ref().map(Str::detached).unwrap_or_default(),
        // Only OffsetCommit version 1 carries a commit timestamp. Otherwise the current time is used.
        commit_timestamp: if partition.commit_timestamp == UNSET { now.0 } else { partition.commit_timestamp },
        expire_timestamp: UNSET,
        topic_id,
        partition_count: 0,
    };
    if retention_time_ms >= 0 {
        // The request sets its own retention time. Only one version of the offset record can store an expiry time, and
        // that version has no fields for the leader epoch and the topic id, so drop both.
        value.expire_timestamp = now.0.saturating_add(retention_time_ms);
        value.leader_epoch = -1;
        value.topic_id = Uuid::ZERO;
    }
    value
}

/// The response to a commit that failed as a whole.
pub(crate) fn rejected_commit(request: &OffsetCommitRequest, error: ErrorCode) -> OffsetCommitResponse {
    build_response(request, |_, _| error)
}

fn build_response(
    request: &OffsetCommitRequest,
    mut each: impl FnMut(&OffsetCommitRequestTopic, &OffsetCommitRequestPartition) -> ErrorCode,
) -> OffsetCommitResponse {
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let partition = |partition: &OffsetCommitRequestPartition| OffsetCommitResponsePartition {
            partition_index: partition.partition_index,
            error_code: each(topic, partition).code(),
        };
        let partitions = topic.partitions.iter().map(partition).collect();
        topics.push(OffsetCommitResponseTopic { topic_id: topic.topic_id, name: topic.name.clone(), partitions });
    }
    OffsetCommitResponse { topics, ..OffsetCommitResponse::default() }
}
