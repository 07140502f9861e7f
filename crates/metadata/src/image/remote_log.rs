use std::sync::Arc;

use raftsman_types::{LeaderEpoch, Offset, TopicIdPartition};

/// What a partition's records in the bucket are for.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum RemoteLogUse {
    /// Only restores read them. The replicas have the whole log.
    #[default]
    Backup,
    /// They are the older part of the log, and replicas may delete what is below `end`.
    Tiered,
    /// The leader has to download them before it leads. Then they become a backup.
    Restoring,
}

/// The part of a partition's log that is in the bucket: a summary, and the name of the manifest that
/// lists its objects.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RemoteLog {
    /// 1 at first, and one more after each [`RemoteLogChange::Replace`].
    pub version: u64,
    pub usage: RemoteLogUse,
    /// Records below this offset are deleted. It may be above `end`.
    pub start: Offset,
    /// The offset after the last copied record.
    pub end: Offset,
    /// The leader epoch of the last copied record.
    pub last_epoch: LeaderEpoch,
    /// The size of the copied batches.
    pub bytes: u64,
    /// No copied record has a later timestamp. A piece without timestamps counts with the time of its
    /// copy. -1 if nothing is copied.
    pub max_timestamp: i64,
    /// `None` while nothing is copied.
    pub manifest: Option<Arc<str>>,
}

impl RemoteLog {
    /// Whether the offsets are not negative and the manifest's name has a sensible length. The
    /// controller stores no other remote log.
    pub fn is_valid(&self) -> bool {
        self.start >= 0 && self.end >= 0 && self.manifest.as_ref().is_none_or(|name| (1..=255).contains(&name.len()))
    }

    /// The first offset that is neither copied nor deleted.
    pub fn next_offset(&self) -> Offset {
        self.end.max(self.start)
    }
}

/// What a partition's leader asks the controller for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteLogRequest {
    pub at: TopicIdPartition,
    pub leader_epoch: LeaderEpoch,
    pub change: RemoteLogChange,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RemoteLogChange {
    /// Sets or removes the remote log, if its version is still `based_on` (0 if there is none).
    Replace { based_on: u64, log: Option<RemoteLog> },
    /// Raises the start of a tiered log. The version stays, so a `Replace` that is under way still
    /// applies.
    AdvanceStart(Offset),
}

impl RemoteLogChange {
    /// The remote log after this change, or `None` if the change does not apply to `current`. The
    /// start of a log that stays tiered never falls.
    pub fn applied_to(&self, current: Option<&RemoteLog>) -> Option<Option<RemoteLog>> {
        let tiered = current.filter(|current| current.usage == RemoteLogUse::Tiered);
        match self {
            RemoteLogChange::AdvanceStart(start) => {
                tiered.map(|log| Some(RemoteLog { start: log.start.max(*start), ..log.clone() }))
            }
            RemoteLogChange::Replace { based_on, .. } if *based_on != current.map_or(0, |log| log.version) => None,
            RemoteLogChange::Replace { based_on, log } => Some(log.clone().map(|log| {
                let floor = tiered.filter(|_| log.usage == RemoteLogUse::Tiered).map(|tiered| tiered.start);
                RemoteLog { version: based_on + 1, start: floor.map_or(log.start, |floor| floor.max(log.start)), ..log }
            })),
        }
    }
}
