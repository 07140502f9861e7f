//! Finds the groups of `raftsman queues redrive` that the source does not have yet. A redrive needs a writable queue,
//! so the offsets of these groups in this cluster come from a failover drill. A rewind removes the offsets, because
//! they would hide dead letters.

use std::collections::BTreeSet;

use raftsman_protocol::Str;

use super::{Source, SourceGroup};
use crate::error::SourceError;

impl Source {
    /// The missing redrive groups of the `listed` share groups, which must be those of all source brokers.
    pub async fn missing_redrive_groups(&self, listed: &[SourceGroup]) -> Result<Vec<SourceGroup>, SourceError> {
        let listed_ids = BTreeSet::from_iter(listed.iter().map(|group| &*group.id));
        let queues = listed.iter().filter(|it| it.is_share);
        let mut ids = Vec::from_iter(queues.map(|it| Str::from(format!("{}.redrive", it.id))));
        ids.retain(|id| {
            !listed_ids.contains(&**id) && self.selection.has_group(id) && !self.selection.excludes_group(id)
        });
        let mut groups = Vec::new();
        for id in ids {
            if self.has_no_share_offsets(&id).await? {
                let offsets = Ok(Vec::new());
                groups.push(SourceGroup {
                    id,
                    is_share: true,
                    has_members: false,
                    offsets,
                    redelivered: 0,
                    may_wait: false,
                });
            }
        }
        Ok(groups)
    }

    /// Whether the group is confirmed to have no offsets in the source. Its absence from the list is not enough,
    /// because the source also omits groups that the link's user may not describe.
    async fn has_no_share_offsets(&self, id: &str) -> Result<bool, SourceError> {
        match self.client.share_partitions(id, false).await {
            Ok(partitions) => Ok(partitions.values().all(|it| it.start_offset < 0)),
            Err(error) if error.code().is_some_and(|code| !code.is_retriable()) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }
}
