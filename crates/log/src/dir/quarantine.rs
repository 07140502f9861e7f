//! Quarantine directories hold records that were removed from a replica. They are retained for a while in case no other
//! copy exists.
//!
//! All metadata of a quarantine directory is in its name. The name ends in `-stray`, so that Kafka and earlier Raftsman
//! releases treat the directory as a stray replica and neither open nor remove it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftsman_types::{TopicId, TopicIdPartition, TopicPartition, Uuid, WallTime};

use super::{DirectoryError, LogDirectory};
use crate::error::IoContext;

const SUFFIX: &str = "_quarantine-stray";
/// The maximum length of the topic name within a quarantine directory's name, which must fit into 255 bytes.
const MAX_TOPIC_BYTES: usize = 150;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum QuarantineKind {
    /// A whole corrupt replica, set aside so that the partition can be replicated again from the leader.
    Corrupt,
    /// Committed batches that were truncated because a new leader does not have them.
    Truncated,
    /// Corrupt bytes that a repair dropped because an operator chose to skip their records.
    Skipped,
    /// The segments of a compacted replica that was emptied to copy the log again.
    Replaced,
}

impl QuarantineKind {
    const ALL: [QuarantineKind; 4] =
        [QuarantineKind::Corrupt, QuarantineKind::Truncated, QuarantineKind::Skipped, QuarantineKind::Replaced];

    pub fn name(self) -> &'static str {
        match self {
            QuarantineKind::Corrupt => "corrupt",
            QuarantineKind::Truncated => "truncated",
            QuarantineKind::Skipped => "skipped",
            QuarantineKind::Replaced => "replaced",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Quarantined {
    pub at: TopicIdPartition,
    pub topic: Arc<str>,
    pub since: WallTime,
    pub kind: QuarantineKind,
}

impl Quarantined {
    fn name(&self) -> String {
        let Quarantined { at, topic, since, kind } = self;
        let topic = topic.get(..MAX_TOPIC_BYTES).unwrap_or(topic);
        let id = u128::from_be_bytes(at.topic_id.0.0);
        format!("{topic}-{}.{id:032x}_{}_{}{SUFFIX}", at.partition, since.0, kind.name())
    }

    fn of_name(name: &str) -> Option<Quarantined> {
        let (partition, rest) = name.strip_suffix(SUFFIX)?.rsplit_once('.')?;
        let (topic, partition) = partition.rsplit_once('-')?;
        let [id, since, kind] = rest.split('_').collect::<Vec<_>>().try_into().ok()?;
        let topic_id = TopicId(Uuid(u128::from_str_radix(id, 16).ok()?.to_be_bytes()));
        Some(Quarantined {
            at: TopicIdPartition { topic_id, partition: partition.parse().ok()? },
            topic: topic.into(),
            since: WallTime(since.parse().ok()?),
            kind: QuarantineKind::ALL.into_iter().find(|known| known.name() == kind)?,
        })
    }
}

impl LogDirectory {
    pub fn quarantine_path(&self, quarantined: &Quarantined) -> PathBuf {
        self.path.join(quarantined.name())
    }

    /// Lists the quarantine directories, ordered by name.
    pub fn quarantined(&self) -> Result<Vec<Quarantined>, DirectoryError> {
        let entries = self.fs.list_matching(&self.path, |name| name.ends_with(SUFFIX)).context("list", &self.path)?;
        let directories = entries.iter().filter(|entry| entry.is_directory);
        Ok(directories.filter_map(|entry| Quarantined::of_name(&entry.name)).collect())
    }

    /// Quarantines a closed replica: removes it from the checkpoint files and durably renames its directory.
    pub fn quarantine_replica(&self, replica: &Path, quarantined: &Quarantined) -> Result<(), DirectoryError> {
        let name = TopicPartition { topic: Arc::clone(&quarantined.topic), partition: quarantined.at.partition };
        self.forget_offsets_if_there_is_space(&[name])?;
        self.rename_partition(replica, &self.quarantine_path(quarantined))
    }
}
