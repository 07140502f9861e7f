use std::sync::Arc;

use raftsman_metadata::{
    CopyFailure, DeletedMirror, Link, LinkSettings, LinkState, MetadataRecord, Mirror, MirrorEnd, MirrorOffsets,
    MovedOffset, SourceProperties,
};
use raftsman_types::{Principal, TopicId, Uuid, WallTime};

use super::{ConvertError, id_bytes, id_from_bytes, known, text, topic_id};
use crate::metadata as pb;
use crate::metadata::record::Record as Kind;

pub(super) fn link_to_pb(name: &str, link: Option<&Link>) -> Kind {
    let grown = |(name, missing_offsets)| pb::GrownTopic { name, missing_offsets };
    let link = link.cloned().map(
        |Link { id, epoch, state, source_cluster_id, owner, owner_address, settings, grown_topics, moved_offsets }| {
            pb::Link {
                id: id_bytes(id),
                epoch,
                state: state.code().into(),
                source_cluster_id: source_cluster_id.to_string(),
                owner: if let Principal::User(user) = owner { Some(user.to_string()) } else { None },
                owner_address: owner_address.map(|address| address.to_string()),
                bootstrap_servers: settings.bootstrap_servers,
                properties: settings
                    .properties
                    .0
                    .into_iter()
                    .map(|(key, value)| pb::LinkProperty { key, value })
                    .collect(),
                topic_pattern: settings.topic_pattern,
                group_pattern: settings.group_pattern,
                excluded_topics: settings.excluded_topics,
                excluded_groups: settings.excluded_groups,
                skips_schemas: settings.skips_schemas,
                copies_acls: settings.copies_acls,
                copies_quotas: settings.copies_quotas,
                bytes_per_second: settings.bytes_per_second,
                grown_topics: grown_topics.into_iter().map(grown).collect(),
                moved_offsets: moved_offsets.into_iter().map(moved_offset_to_pb).collect(),
            }
        },
    );
    Kind::SetLink(pb::SetLink { name: name.to_owned(), link })
}

pub(super) fn link_from_pb(record: &pb::SetLink) -> Result<MetadataRecord, ConvertError> {
    let name = text(&record.name);
    let Some(link) = record.link.clone() else { return Ok(MetadataRecord::SetLink { name, link: None }) };
    let malformed = |_| ConvertError::Malformed { field: "link.owner_address", reason: "not an IP address".to_owned() };
    let mut properties = SourceProperties::default();
    properties.0.extend(link.properties.into_iter().map(|it| (it.key, it.value)));
    let link = Link {
        id: id_from_bytes("link.id", &link.id)?,
        epoch: link.epoch,
        state: known("link.state", link.state, LinkState::from_code)?,
        source_cluster_id: text(&link.source_cluster_id),
        owner: link.owner.map_or(Principal::Node, |user| Principal::User(user.into())),
        owner_address: link.owner_address.map(|address| address.parse()).transpose().map_err(malformed)?,
        grown_topics: link.grown_topics.into_iter().map(|it| (it.name, it.missing_offsets)).collect(),
        moved_offsets: link.moved_offsets.into_iter().map(moved_offset_from_pb).collect::<Result<_, _>>()?,
        settings: LinkSettings {
            bootstrap_servers: link.bootstrap_servers,
            properties,
            topic_pattern: link.topic_pattern,
            group_pattern: link.group_pattern,
            excluded_topics: link.excluded_topics,
            excluded_groups: link.excluded_groups,
            skips_schemas: link.skips_schemas,
            copies_acls: link.copies_acls,
            copies_quotas: link.copies_quotas,
            bytes_per_second: link.bytes_per_second,
        },
    };
    Ok(MetadataRecord::SetLink { name, link: Some(Arc::new(link)) })
}

fn moved_offset_to_pb(
    MovedOffset { group_id, topic_id, partition, source_offset, is_late }: MovedOffset,
) -> pb::MovedOffset {
    pb::MovedOffset { group_id, topic_id: id_bytes(topic_id.0), partition, source_offset, is_late }
}

fn moved_offset_from_pb(moved: pb::MovedOffset) -> Result<MovedOffset, ConvertError> {
    let topic_id = topic_id("link.moved_offsets.topic_id", &moved.topic_id)?;
    Ok(MovedOffset {
        group_id: moved.group_id,
        topic_id,
        partition: moved.partition,
        source_offset: moved.source_offset,
        is_late: moved.is_late,
    })
}

pub(super) fn mirror_to_pb(topic_id: TopicId, mirror: &Mirror) -> Kind {
    let failure = |(partition, failure): (&i32, &CopyFailure)| pb::MirrorFailure {
        partition: *partition,
        failure: failure.code().into(),
    };
    let end = |MirrorEnd { offset, source_offset, aborted_producers }| pb::MirrorEnd {
        offset,
        source_offset,
        aborted_producers,
    };
    let offsets = |&MirrorOffsets { start, source_start, needed_from, common_end, old_end, new_end }| {
        pb::MirrorOffsets { start, source_start, needed_from, common_end, old_end, new_end }
    };
    Kind::SetMirror(pb::SetMirror {
        topic_id: id_bytes(topic_id.0),
        link: mirror.link.to_string(),
        link_id: id_bytes(mirror.link_id),
        source_topic_id: id_bytes(mirror.source_topic_id.0),
        state: mirror.state.code().into(),
        epoch: mirror.epoch,
        failures: mirror.failures.iter().map(failure).collect(),
        complete_ms: mirror.complete_at.0,
        accepts_gaps: mirror.accepts_gaps,
        promotion: mirror.promotion,
        may_have_diverged: mirror.may_have_diverged,
        offsets: mirror.offsets.iter().map(offsets).collect(),
        ends: mirror.ends.iter().cloned().map(end).collect(),
    })
}

pub(super) fn mirror_from_pb(record: &pb::SetMirror) -> Result<MetadataRecord, ConvertError> {
    let end = |pb::MirrorEnd { offset, source_offset, aborted_producers }| MirrorEnd {
        offset,
        source_offset,
        aborted_producers,
    };
    let offsets = |&pb::MirrorOffsets { start, source_start, needed_from, common_end, old_end, new_end }| {
        MirrorOffsets { start, source_start, needed_from, common_end, old_end, new_end }
    };
    let mut mirror = Mirror {
        link: text(&record.link),
        link_id: id_from_bytes("set_mirror.link_id", &record.link_id)?,
        source_topic_id: topic_id("set_mirror.source_topic_id", &record.source_topic_id)?,
        state: known("set_mirror.state", record.state, LinkState::from_code)?,
        epoch: record.epoch,
        failures: std::collections::BTreeMap::new(),
        complete_at: WallTime(record.complete_ms),
        accepts_gaps: record.accepts_gaps,
        promotion: record.promotion,
        may_have_diverged: record.may_have_diverged,
        offsets: record.offsets.iter().map(offsets).collect(),
        ends: record.ends.iter().cloned().map(end).collect(),
    };
    for failed in &record.failures {
        mirror.failures.insert(failed.partition, known("set_mirror.failures", failed.failure, CopyFailure::from_code)?);
    }
    Ok(MetadataRecord::SetMirror {
        topic_id: topic_id("set_mirror.topic_id", &record.topic_id)?,
        mirror: Arc::new(mirror),
    })
}

pub(super) fn deleted_mirror_to_pb(link_id: Uuid, topic: &str, mirror: Option<&DeletedMirror>) -> Kind {
    let mirror = mirror.map(|it| pb::DeletedMirror {
        source_topic_id: id_bytes(it.source_topic_id.0),
        ends: it.ends.clone(),
        is_failed_over: it.is_failed_over,
    });
    Kind::SetDeletedMirror(pb::SetDeletedMirror { link_id: id_bytes(link_id), topic: topic.to_owned(), mirror })
}

pub(super) fn deleted_mirror_from_pb(record: &pb::SetDeletedMirror) -> Result<MetadataRecord, ConvertError> {
    let mirror = record.mirror.as_ref().map(|it| {
        let source_topic_id = topic_id("set_deleted_mirror.source_topic_id", &it.source_topic_id);
        let (ends, is_failed_over) = (it.ends.clone(), it.is_failed_over);
        source_topic_id.map(|source_topic_id| Arc::new(DeletedMirror { source_topic_id, ends, is_failed_over }))
    });
    Ok(MetadataRecord::SetDeletedMirror {
        link_id: id_from_bytes("set_deleted_mirror.link_id", &record.link_id)?,
        topic: text(&record.topic),
        mirror: mirror.transpose()?,
    })
}
