use raftsman_metadata::MetadataRecord;
use raftsman_types::{BrokerId, TopicId, TopicIdPartition, WallTime};

use super::{ConvertError, at_from_pb, id_bytes, topic_id};
use crate::metadata as pb;
use crate::metadata::record::Record as Kind;

pub(super) fn keep_to_pb(topic_id: TopicId, deleted_at: WallTime, expires_at: WallTime) -> Kind {
    Kind::KeepTopic(pb::KeepTopic {
        topic_id: id_bytes(topic_id.0),
        deleted_ms: deleted_at.0,
        expires_ms: expires_at.0,
    })
}

pub(super) fn keep_from_pb(record: &pb::KeepTopic) -> Result<MetadataRecord, ConvertError> {
    Ok(MetadataRecord::KeepTopic {
        topic_id: topic_id("keep_topic.topic_id", &record.topic_id)?,
        deleted_at: WallTime(record.deleted_ms),
        expires_at: WallTime(record.expires_ms),
    })
}

pub(super) fn holder_to_pb(at: TopicIdPartition, broker: BrokerId) -> Kind {
    Kind::DropHolder(pb::DropHolder { at: Some(at.into()), broker: broker.0 })
}

pub(super) fn holder_from_pb(record: &pb::DropHolder) -> Result<MetadataRecord, ConvertError> {
    let at = at_from_pb("drop_holder.at", record.at.as_ref())?;
    Ok(MetadataRecord::DropHolder { at, broker: BrokerId(record.broker) })
}

pub(super) fn undeleted_to_pb(topic_id: TopicId, partitions: i32) -> Kind {
    Kind::MarkUndeleted(pb::MarkUndeleted { topic_id: id_bytes(topic_id.0), partitions })
}

pub(super) fn undeleted_from_pb(record: &pb::MarkUndeleted) -> Result<MetadataRecord, ConvertError> {
    let topic_id = topic_id("mark_undeleted.topic_id", &record.topic_id)?;
    Ok(MetadataRecord::MarkUndeleted { topic_id, partitions: record.partitions })
}

pub(super) fn prefix_to_pb(topic_id: TopicId, deleted_at: Option<WallTime>) -> Kind {
    let deleted_ms = deleted_at.map(|at| at.0);
    Kind::SetAbandonedFolder(pb::SetAbandonedFolder { topic_id: id_bytes(topic_id.0), deleted_ms })
}

pub(super) fn prefix_from_pb(record: &pb::SetAbandonedFolder) -> Result<MetadataRecord, ConvertError> {
    let topic_id = topic_id("set_abandoned_folder.topic_id", &record.topic_id)?;
    Ok(MetadataRecord::SetAbandonedFolder { topic_id, deleted_at: record.deleted_ms.map(WallTime) })
}
