//! Commits the offsets of the source's groups in this cluster.
//!
//! The group coordinator compares every offset with the stored one in each round. An offset that a
//! local consumer has advanced beyond the source's is kept, because the group may have moved here.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftsman_metadata::{Link, LinkState, MetadataImage, NoteKind};
use raftsman_protocol::Str;
use raftsman_protocol::messages::commit_link_offsets::{
    CommitLinkOffsetsRequest, KeptOffset, LinkedGroup, LinkedOffset,
};
use raftsman_protocol::messages::describe_links::{DescribedLink, LinkNote};
use raftsman_types::{BrokerId, ErrorCode, Offset, TopicId, Uuid};
use tokio::time::Instant;

use crate::round::Round;
use crate::rules::{note, reports_of};
use crate::source::{SourceGroup, SourceOffset};

/// Unchanged offsets are committed again after this time, so that they do not expire.
const REFRESH_INTERVAL: Duration = Duration::from_secs(600);
/// A group that the source no longer lists is remembered for this long, because it may be created again.
const LOST_GROUP_RETENTION: Duration = Duration::from_secs(24 * 3600);
const GROUPS_PER_REQUEST: usize = 100;

type PartitionKey = (Uuid, i32);

#[derive(Default)]
pub(crate) struct OffsetCopier {
    /// Every group of the last round, and those that were lost recently.
    groups: BTreeMap<Str, GroupCopy>,
    /// Topics that have started to follow again. Their local offsets may refer to records that were set aside.
    restarted: BTreeSet<TopicId>,
    /// Whether the link has promoted a topic, so that applications are expected to run in this cluster.
    is_migrating: bool,
}

#[derive(Default)]
struct GroupCopy {
    /// The source's offsets when the group coordinator last decided about the group.
    source: BTreeMap<PartitionKey, Offset>,
    /// The offsets that the link has stored.
    committed: BTreeMap<PartitionKey, Offset>,
    /// When all offsets were last committed, and the newest mirror epoch among them. A promotion commits them again.
    refreshed: Option<(Instant, i64)>,
    /// Whether the group has committed in the source while it was further here, so that it has not simply moved.
    runs_in_both: bool,
    lost_at: Option<Instant>,
}

/// A group on its way to the group coordinator, with the source's offsets before they were capped.
type Outgoing = (LinkedGroup, BTreeMap<PartitionKey, Offset>);

/// The groups' part of the account. Groups that do not follow have notes.
#[derive(Default)]
pub(crate) struct CopiedGroups {
    /// Whether all offsets were copied, other than those of groups that run in this cluster.
    pub is_complete: bool,
    /// Whether a group vanished in this round. It may be moving between two source brokers.
    pub has_lost_group: bool,
    pub following: Vec<Str>,
    pub topics_with_groups_ahead: BTreeSet<TopicId>,
}

impl OffsetCopier {
    /// Called before every round, also before those that do not reach the source.
    pub fn observe(&mut self, image: &MetadataImage, link: &Link) {
        self.restarted.retain(|id| image.mirrors.contains_key(id));
        self.is_migrating = image.deleted_mirrors_of(link.id).next().is_some();
        for (id, mirror) in image.mirrors.iter().filter(|(_, it)| it.link_id == link.id) {
            self.is_migrating |= mirror.state == LinkState::Promoted;
            self.restarted.extend((!mirror.state.follows() && mirror.state != LinkState::Paused).then_some(*id));
        }
    }

    pub async fn copy(
        &mut self,
        round: &Round<'_>,
        status: &DescribedLink,
        groups: Vec<SourceGroup>,
        notes: &mut Vec<LinkNote>,
    ) -> CopiedGroups {
        let (host, mut earlier) = (&round.running.host, std::mem::take(&mut self.groups));
        let mut copied = CopiedGroups { is_complete: true, ..CopiedGroups::default() };
        let mut by_coordinator = BTreeMap::<BrokerId, Vec<Outgoing>>::new();
        for SourceGroup { id, is_share, has_members, offsets, .. } in groups {
            let last = self.groups.remove(&id).or_else(|| earlier.remove(&id)).unwrap_or_default();
            let group = LinkedGroup { group_id: id.clone(), is_share, ..Default::default() };
            match offsets.and_then(|offsets| self.translate(round.image, status, &last, group, offsets)) {
                Ok((group, _)) if group.offsets.is_empty() => {}
                Ok(outgoing) => {
                    if has_members {
                        notes.push(note(NoteKind::ActiveGroup, &id, "The group has members in the source cluster. Offsets that they commit after a promotion are not copied."));
                    }
                    // Any broker creates the offsets topic.
                    let coordinator = host.cluster.group_coordinator(&id).unwrap_or(host.node_id);
                    by_coordinator.entry(coordinator).or_default().push(outgoing);
                }
                Err(error) => {
                    copied.is_complete = false;
                    notes.push(note(NoteKind::Group, &id, &error));
                }
            }
            self.groups.insert(id, GroupCopy { lost_at: None, ..last });
        }
        for (broker, groups) in by_coordinator {
            for groups in groups.chunks(GROUPS_PER_REQUEST) {
                self.commit(round, broker, groups, &mut copied, notes).await;
            }
        }
        for (id, mut lost) in earlier {
            copied.has_lost_group |= lost.lost_at.is_none();
            if lost.lost_at.get_or_insert_with(Instant::now).elapsed() < LOST_GROUP_RETENTION {
                self.groups.insert(id, lost);
            }
        }
        for (topic, _) in round.mirrors.iter().filter(|_| copied.is_complete) {
            if reports_of(status, &topic.name).is_some_and(|reports| reports.iter().all(|it| it.is_verified)) {
                self.restarted.remove(&topic.id);
            }
        }
        copied
    }

    /// Keeps the offsets of partitions that are known to match the source, and caps them at the copy's high watermark.
    fn translate(
        &self,
        image: &MetadataImage,
        status: &DescribedLink,
        last: &GroupCopy,
        mut group: LinkedGroup,
        offsets: Vec<SourceOffset>,
    ) -> Result<Outgoing, String> {
        let mut source = BTreeMap::new();
        for SourceOffset { topic, partition, offset, metadata } in offsets {
            let report = reports_of(status, &topic)
                .and_then(|reports| reports.get(partition as usize))
                .filter(|it| it.is_verified);
            let mirror = image.topic_ids.get(&*topic).and_then(|id| Some((*id, image.read_only_mirror(*id)?)));
            let (Some(report), Some((topic_id, mirror))) = (report, mirror) else { continue };
            let Some(offset) = offset else {
                if mirror.state.is_promoting() {
                    return Err("An open transaction in the source cluster is committing offsets.".to_owned());
                }
                continue;
            };
            let key = (topic_id.0, partition);
            // A group that still commits in the source of a standby has not moved.
            let runs_in_source = !self.is_migrating && last.source.get(&key).is_some_and(|before| *before != offset);
            let replaces_up_to = match runs_in_source || self.restarted.contains(&topic_id) {
                true => Offset::MAX,
                false => last.committed.get(&key).copied().unwrap_or(-1),
            };
            source.insert(key, offset);
            group.offsets.push(LinkedOffset {
                topic_id: topic_id.0,
                mirror_epoch: mirror.epoch,
                partition,
                offset: offset.max(mirror.offsets_of(partition).start).min(report.end_offset),
                metadata,
                replaces_up_to,
            });
        }
        group.skips_unchanged =
            last.refreshed.is_some_and(|(at, epoch)| at.elapsed() < REFRESH_INTERVAL && epoch == newest_epoch(&group));
        Ok((group, source))
    }

    async fn commit(
        &mut self,
        round: &Round<'_>,
        broker: BrokerId,
        groups: &[Outgoing],
        copied: &mut CopiedGroups,
        notes: &mut Vec<LinkNote>,
    ) {
        let host = &round.running.host;
        let sent = groups.iter().map(|(group, _)| group.clone()).collect();
        let response = host
            .cluster
            .commit(broker, CommitLinkOffsetsRequest { sender: host.node_id.0, groups: sent, ..Default::default() })
            .await;
        for (index, (group, source)) in groups.iter().enumerate() {
            let code = response.as_ref().map(|it| {
                it.group_errors.get(index).map_or(ErrorCode::UnknownServerError, |code| ErrorCode::from_code(*code))
            });
            let (id, copy) = (&group.group_id, self.groups.entry(group.group_id.clone()).or_default());
            let why = match code {
                Ok(ErrorCode::None) => {
                    let kept: Vec<_> =
                        response.iter().flat_map(|it| &it.kept).filter(|it| it.group_id == *id).collect();
                    copy.record(group, source, &kept);
                    self.account(round, group, &kept, copied, notes);
                    continue;
                }
                Ok(ErrorCode::UnknownMemberId | ErrorCode::NonEmptyGroup) => {
                    copy.source.extend(source);
                    let message = "The offsets are not copied: the group has members in this cluster.";
                    notes.push(note(NoteKind::MovedGroup, id, message));
                    continue;
                }
                Ok(ErrorCode::GroupSubscribedToTopic) => {
                    "the group has members in this cluster, and is behind the source. Stop these members".to_owned()
                }
                Ok(code) => format!("this cluster's group coordinator responded with {code}"),
                Err(error) => error.clone(),
            };
            copied.is_complete = false;
            notes.push(note(NoteKind::Group, id, &format!("The offsets are not copied: {why}.")));
        }
    }

    /// Without a sign that the group has moved, an offset that is ahead may be left over from a drill.
    fn account(
        &self,
        round: &Round<'_>,
        group: &LinkedGroup,
        kept: &[&KeptOffset],
        copied: &mut CopiedGroups,
        notes: &mut Vec<LinkNote>,
    ) {
        let id = &group.group_id;
        let Some(first) = kept.first() else { return copied.following.push(id.clone()) };
        let has_moved = self.is_migrating && !self.groups.get(id).is_some_and(|it| it.runs_in_both);
        // The start offset that Kafka stores for a share group trails its acknowledgements.
        if has_moved || first.has_members || group.is_share {
            let message = "The group is further here than in the source cluster, and keeps its offsets.";
            return notes.push(note(NoteKind::MovedGroup, id, message));
        }
        copied.topics_with_groups_ahead.extend(kept.iter().map(|it| TopicId(it.topic_id)));
        let source = self.groups.get(id).and_then(|it| it.source.get(&(first.topic_id, first.partition)));
        let message = format!(
            "The group has committed offset {} here, but only {} in the source cluster, so it would skip records after \
             a switch. If the group has moved here, run `raftsman link exclude {} --group {id}`. Otherwise delete \
             the group in this cluster, and the link copies its offsets again.",
            first.offset,
            source.unwrap_or(&-1),
            round.running.name,
        );
        notes.push(note(NoteKind::GroupAhead, id, &message));
    }
}

impl GroupCopy {
    fn record(&mut self, group: &LinkedGroup, source: &BTreeMap<PartitionKey, Offset>, kept: &[&KeptOffset]) {
        let kept = BTreeSet::from_iter(kept.iter().map(|it| (it.topic_id, it.partition)));
        let sent = group.offsets.iter().map(|it| ((it.topic_id, it.partition), it.offset));
        self.committed.extend(sent.filter(|(key, _)| !kept.contains(key)));
        let has_changed = |key| self.source.get(key).is_some_and(|before| Some(before) != source.get(key));
        self.runs_in_both = !kept.is_empty() && (self.runs_in_both || kept.iter().any(has_changed));
        self.source.extend(source);
        if !group.skips_unchanged {
            self.refreshed = Some((Instant::now(), newest_epoch(group)));
        }
    }
}

fn newest_epoch(group: &LinkedGroup) -> i64 {
    group.offsets.iter().map(|it| it.mirror_epoch).max().unwrap_or(0)
}
