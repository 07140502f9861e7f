//! Finds the share groups that belong to the source although it does not list them, because they have never had a
//! member or an offset there. A rewind removes the offsets that such a group has got in a drill.

use std::collections::BTreeSet;

use raftsman_metadata::{ConfigResourceType, MetadataImage};
use raftsman_protocol::{ApiKey, Str};

use super::{Source, SourceGroup};
use crate::error::SourceError;

impl Source {
    /// The unlisted groups that have share settings in the source, and those of `raftsman queues redrive`. `listed`
    /// must have the groups of all source brokers.
    pub async fn unstarted_groups(
        &self,
        image: &MetadataImage,
        listed: &[SourceGroup],
    ) -> Result<Vec<SourceGroup>, SourceError> {
        if !self.client.any_connection().await?.serves(ApiKey::DescribeShareGroupOffsets) {
            return Ok(Vec::new());
        }
        let listed_ids = BTreeSet::from_iter(listed.iter().map(|group| &*group.id));
        let is_candidate =
            |id: &str| !listed_ids.contains(id) && self.selection.has_group(id) && !self.selection.excludes_group(id);
        // The link's user may lack the permission to list groups with settings, so the names here are tried too.
        let local = image.configs.keys().filter(|it| it.resource_type == ConfigResourceType::Group);
        let mut names = BTreeSet::from_iter(local.map(|it| Str::copy_from(&it.name)));
        if self.copies_queues && self.is_raftsman().await? {
            names.extend(self.configured_groups().await?.unwrap_or_default());
        }
        names.retain(|id| is_candidate(id));
        let settings = self.group_settings(names, &mut Vec::new()).await?;
        let mut ids = BTreeSet::from_iter(settings.into_iter().filter(|(_, it)| !it.is_empty()).map(|(id, _)| id));
        let queues = listed.iter().filter(|it| it.is_share).map(|it| &it.id).chain(&ids);
        let redrives = Vec::from_iter(queues.map(|id| Str::from(format!("{id}.redrive"))));
        ids.extend(redrives.into_iter().filter(|id| is_candidate(id)));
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

    /// The source also leaves a group out of its list if the link's user may not describe the group.
    async fn has_no_share_offsets(&self, id: &str) -> Result<bool, SourceError> {
        match self.client.share_partitions(id, false).await {
            Ok(partitions) => Ok(partitions.values().all(|it| it.start_offset < 0)),
            Err(error) if error.code().is_some_and(|code| !code.is_retriable()) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }
}
