//! The name of the file that records where a log starts: see `start_marker`.

use std::path::PathBuf;

use raftsman_types::TopicId;

use super::partition_files::{START_PREFIX, base_offset_of};
use crate::fs::DirectoryEntry;
use crate::storage::LogStorage;
use crate::verdict::MarkedStart;

const GAPS_SUFFIX: &str = "-gaps";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct StartMarker {
    pub(super) start: MarkedStart,
    /// Reveals the marker of an earlier topic of the same name. Zero if the log's topic ID was unknown.
    pub(super) topic_id: TopicId,
}

impl StartMarker {
    pub(super) fn parse(name: &str) -> Option<StartMarker> {
        let (offsets, topic_id) = name.strip_prefix(START_PREFIX)?.split_once('_')?;
        let topic_id = TopicId(topic_id.parse().ok()?);
        let (segment, offset) = offsets.split_once('-')?;
        let has_gaps = offset.ends_with(GAPS_SUFFIX);
        let offset = base_offset_of(offset, if has_gaps { GAPS_SUFFIX } else { "" })?;
        let segment = base_offset_of(segment, "").filter(|base| *base <= offset)?;
        Some(StartMarker { start: MarkedStart { offset, segment, has_gaps }, topic_id })
    }

    pub(super) fn path(self, storage: &LogStorage) -> PathBuf {
        let MarkedStart { offset, segment, has_gaps } = self.start;
        let suffix = if has_gaps { GAPS_SUFFIX } else { "" };
        storage.directory.join(format!("{START_PREFIX}{segment:020}-{offset:020}{suffix}_{}", self.topic_id))
    }
}

/// Returns the topic's markers in ascending order.
pub(super) fn markers_among(entries: &[DirectoryEntry], topic_id: TopicId) -> Vec<StartMarker> {
    let mut markers: Vec<_> = entries.iter().filter_map(|entry| StartMarker::parse(&entry.name)).collect();
    markers.retain(|it| it.topic_id == topic_id || [it.topic_id, topic_id].contains(&TopicId::ZERO));
    markers.sort_unstable();
    markers
}
