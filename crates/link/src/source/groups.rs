//! Reads the offsets of the source's groups.

use futures::future::join_all;
use raftsman_client::{Connection, Lane};
use raftsman_metadata::NoteKind;
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_links::LinkNote;
use raftsman_protocol::messages::list_groups::{ListGroupsRequest, ListedGroup};
use raftsman_protocol::messages::offset_fetch::OffsetFetchRequest;
use raftsman_types::{ErrorCode, LeaderEpoch};

use super::Source;
use crate::error::SourceError;
use crate::rules::group_progress::GroupProgress;
use crate::rules::note;

const LIST_GROUPS_VERSION: i16 = 5;

/// The first version with `require_stable`, and the last with one group per request.
const OFFSET_FETCH_VERSION: i16 = 7;
const REQUESTS_IN_FLIGHT: usize = 30;

pub(crate) struct SourceGroup {
    pub id: Str,
    pub is_share: bool,
    pub has_members: bool,
    pub offsets: Result<Vec<SourceOffset>, SourceError>,
    /// How many records a share group has acknowledged after its `offsets`.
    pub redelivered: i64,
    /// Whether a share group has a retry backoff or key order, or reads a delayed topic.
    pub may_wait: bool,
}

pub(crate) struct SourceOffset {
    pub topic: Str,
    pub partition: i32,
    /// `None` while a transaction is committing another offset, or while the offset cannot be compared with the log.
    pub progress: Option<GroupProgress>,
    pub metadata: Option<Str>,
    /// The leader epoch of the last record that a consumer group has processed, if the group has committed it.
    pub leader_epoch: Option<LeaderEpoch>,
}

impl Source {
    /// The selected groups of all brokers that respond. Each broker that fails to respond gets a note.
    pub async fn groups(
        &self,
        require_stable: bool,
        notes: &mut Vec<LinkNote>,
    ) -> Result<Vec<SourceGroup>, SourceError> {
        let metadata = self.client.refresh(self.client.metadata().version, &[]).await?;
        let asked: Vec<_> = metadata.brokers.keys().map(|id| self.groups_of(*id, require_stable)).collect();
        let mut groups = Vec::new();
        for (listed, id) in join_all(asked).await.into_iter().zip(metadata.brokers.keys()) {
            match listed {
                Ok((listed, excluded)) => {
                    groups.extend(listed);
                    let message = "The group is excluded from the link.";
                    notes.extend(excluded.iter().map(|id| note(NoteKind::ExcludedGroup, id, message)));
                }
                Err(error) => {
                    notes.push(note(NoteKind::Unreachable, &format!("source broker {id}"), &error.to_string()))
                }
            }
        }
        self.truncate_to_logs(&mut groups).await?;
        for group in groups.iter().filter(|group| group.redelivered > 0 && !group.has_members) {
            let message = format!(
                "The share group will receive {} acknowledged records again, because only its start offsets can be \
                 copied. To avoid that, let it consume all records on the source.",
                group.redelivered
            );
            notes.push(note(NoteKind::Redelivery, &group.id, &message));
        }
        for group in groups.iter().filter(|group| group.may_wait && !self.copies_queues) {
            let message = "Group settings are not copied below raftsman.metadata.version=5. Upgrade this cluster, or \
                           set them here before the group's members start.";
            notes.push(note(NoteKind::GroupSettings, &group.id, message));
        }
        Ok(groups)
    }

    /// The selected groups of one broker, and the IDs of its excluded groups.
    async fn groups_of(&self, broker: i32, require_stable: bool) -> Result<(Vec<SourceGroup>, Vec<Str>), SourceError> {
        let connection = self.client.connection(broker, Lane::Ordinary).await?;
        let mut listed = connection.request(&ListGroupsRequest::default(), LIST_GROUPS_VERSION).await?;
        if listed.error_code != 0 {
            return Err(SourceError::from_code(listed.error_code));
        }
        listed.groups.retain(|group| self.selection.has_group(&group.group_id));
        let excluded = listed.groups.extract_if(.., |group| self.selection.excludes_group(&group.group_id));
        let excluded = excluded.map(|group| group.group_id).collect();
        let mut groups = Vec::new();
        for chunk in listed.groups.chunks(REQUESTS_IN_FLIGHT) {
            let asked: Vec<_> = chunk.iter().map(|group| self.group(&connection, group, require_stable)).collect();
            groups.extend(join_all(asked).await);
        }
        Ok((groups, excluded))
    }

    async fn group(&self, connection: &Connection, listed: &ListedGroup, require_stable: bool) -> SourceGroup {
        let (id, is_share) = (listed.group_id.detached(), listed.group_type.eq_ignore_ascii_case("share"));
        let has_members = !["", "Empty", "Dead"].iter().any(|state| listed.group_state.eq_ignore_ascii_case(state));
        let mut group =
            SourceGroup { id, is_share, has_members, offsets: Ok(Vec::new()), redelivered: 0, may_wait: false };
        group.offsets = if is_share {
            self.start_offsets(&mut group).await
        } else {
            committed_offsets(connection, &group.id, require_stable).await
        };
        group
    }
}

/// A group's committed offsets with their metadata, in which Kafka Streams keeps its stream time.
async fn committed_offsets(
    connection: &Connection,
    group_id: &Str,
    require_stable: bool,
) -> Result<Vec<SourceOffset>, SourceError> {
    let version = connection.version_of::<OffsetFetchRequest>(OFFSET_FETCH_VERSION)?;
    let require_stable = require_stable && version == OFFSET_FETCH_VERSION;
    let request = OffsetFetchRequest { group_id: group_id.clone(), topics: None, require_stable, ..Default::default() };
    let response = connection.request(&request, version).await?;
    if response.error_code != 0 {
        return Err(SourceError::from_code(response.error_code));
    }
    let mut offsets = Vec::new();
    for topic in response.topics {
        for partition in topic.partitions {
            let progress = match ErrorCode::from_code(partition.error_code) {
                ErrorCode::None if partition.committed_offset < 0 => continue,
                ErrorCode::None => Some(GroupProgress::at(partition.committed_offset)),
                ErrorCode::UnstableOffsetCommit => None,
                _ => return Err(SourceError::from_code(partition.error_code)),
            };
            let metadata = partition.metadata.map(|text| text.detached());
            offsets.push(SourceOffset {
                topic: topic.name.clone(),
                partition: partition.partition_index,
                progress,
                metadata,
                leader_epoch: Some(LeaderEpoch(partition.committed_leader_epoch)).filter(|epoch| epoch.0 >= 0),
            });
        }
    }
    Ok(offsets)
}
