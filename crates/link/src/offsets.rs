//! Commits the offsets of the source's groups in this cluster.
//!
//! The group coordinator compares every offset with the stored one in each round. An offset that a local consumer has
//! advanced beyond the source's is kept, because the group may have moved to this cluster. For a share group, the
//! offset that is compared is [`GroupProgress::position`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_metadata::{Link, LinkState, MetadataImage, NoteKind, features};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_link::MovedGroupOffset;
use raftsman_protocol::messages::commit_link_offsets::{
    CommitLinkOffsetsRequest, CommitLinkOffsetsResponse, KeptOffset, LinkedGroup, LinkedOffset, RewoundTopic,
};
use raftsman_protocol::messages::describe_links::{DescribedLink, LinkNote};
use raftsman_types::{BrokerId, ErrorCode, Offset, TopicId, Uuid};

use crate::error::{ClusterError, SourceError};
use crate::round::Round;
use crate::rules::group_progress::GroupProgress;
use crate::rules::groups::{Evidence, Standing};
use crate::rules::{has_all_groups, note, reports_of};
use crate::source::{SourceGroup, SourceOffset};

/// Unchanged offsets are committed again after this time, so that they do not expire.
const REFRESH_INTERVAL: Duration = Duration::from_secs(600);
/// A group that the source no longer lists is remembered for this long, because it may be created again.
const LOST_GROUP_RETENTION: Duration = Duration::from_secs(24 * 3600);
pub(crate) const GROUPS_PER_REQUEST: usize = 100;
/// Limits the size of the link's metadata record. The next link coordinator reports the moved groups that did not fit
/// as problems.
const MAX_MOVED_OFFSETS_BYTES: usize = 512 << 10;
/// The encoded size of a moved offset, without its group ID.
const MOVED_OFFSET_BYTES: usize = 40;

type PartitionKey = (Uuid, i32);

#[derive(Default)]
pub(crate) struct OffsetCopier {
    /// Every group of the last round, and the groups that the source has recently stopped listing.
    groups: BTreeMap<Str, GroupCopy>,
    /// Topics that have started to follow the source again. Their local group offsets may refer to records that were
    /// quarantined. The value says whether the topic was promoted.
    restarted: BTreeMap<TopicId, bool>,
    /// Whether the link has promoted a topic, so that applications are expected to run in this cluster.
    is_migrating: bool,
}

#[derive(Default)]
struct GroupCopy {
    /// The source's offsets when the group coordinator last accepted or rejected the group's offsets.
    source: BTreeMap<PartitionKey, Offset>,
    /// The offsets that the link has stored.
    committed: BTreeMap<PartitionKey, Offset>,
    /// When all offsets were last committed, and the newest mirror epoch among them. A promotion commits them again.
    refreshed: Option<(Instant, i64)>,
    standings: BTreeMap<PartitionKey, Standing>,
    lost_at: Option<Instant>,
}

/// A group's offsets, prepared for a request to the group coordinator.
struct OutgoingGroup {
    group: LinkedGroup,
    /// The source's offsets before they were capped.
    source: BTreeMap<PartitionKey, (Offset, Evidence)>,
    /// How many records a share group has acknowledged in the source after these offsets.
    acknowledged: i64,
}

/// The result of copying the groups, for the link's account. Groups that do not follow the source get notes instead.
#[derive(Default)]
pub(crate) struct CopiedGroups {
    /// Whether all offsets were copied, other than those of groups that run in this cluster.
    pub is_complete: bool,
    /// Whether a group vanished in this round. It may be moving between two source brokers.
    pub has_lost_group: bool,
    pub following: Vec<Str>,
}

impl CopiedGroups {
    /// Records that the group coordinator has not processed a group's offsets.
    pub fn fail(&mut self, id: &str, code: Result<ErrorCode, ClusterError>, notes: &mut Vec<LinkNote>) {
        self.is_complete = false;
        let why = match code {
            // The round raced with a failover or another state change. The next round retries.
            Ok(ErrorCode::FencedLeaderEpoch) => {
                let waiting = note(NoteKind::Waiting, "", "A topic's new state has not reached all brokers yet.");
                if !notes.contains(&waiting) {
                    notes.push(waiting);
                }
                return;
            }
            Ok(ErrorCode::GroupSubscribedToTopic) => {
                "the group has members in this cluster, and is behind the source. Stop these members".to_owned()
            }
            Ok(code) => format!("this cluster's group coordinator responded with {code}"),
            Err(error) => error.to_string(),
        };
        notes.push(note(NoteKind::Group, id, &format!("The offsets are not copied: {why}.")));
    }
}

pub(crate) fn group_error(
    response: &Result<CommitLinkOffsetsResponse, ClusterError>,
    index: usize,
) -> Result<ErrorCode, ClusterError> {
    let code = response.as_ref().map_err(ClusterError::clone)?.group_errors.get(index);
    Ok(code.map_or(ErrorCode::UnknownServerError, |code| ErrorCode::from_code(*code)))
}

fn stored_moves(link: &Link) -> impl Iterator<Item = MovedGroupOffset> {
    link.moved_offsets.iter().map(|it| MovedGroupOffset {
        group_id: Str::copy_from(&it.group_id),
        topic_id: it.topic_id.0,
        partition: it.partition,
        source_offset: it.source_offset,
        is_late: it.is_late,
    })
}

impl OffsetCopier {
    /// Creates a copier that knows the moved groups that earlier link coordinators stored in the metadata.
    pub fn restore(link: &Link) -> OffsetCopier {
        let mut copier = OffsetCopier::default();
        for moved in stored_moves(link).filter(|it| !it.is_late) {
            let key = (moved.topic_id, moved.partition);
            let group = copier.groups.entry(moved.group_id).or_default();
            group.source.insert(key, moved.source_offset);
            group.standings.insert(key, Standing::Moved);
        }
        copier
    }

    /// The moved offsets to store: the `late` commits, and the offsets of all moved groups that have no problem. `None`
    /// if the metadata is up to date.
    pub fn changed_moves(&self, link: &Link, late: Vec<MovedGroupOffset>) -> Option<Vec<MovedGroupOffset>> {
        let mut moved = late;
        for (id, group) in &self.groups {
            if group.standings.values().any(|it| it.is_problem(false)) {
                continue;
            }
            for (&(topic_id, partition), &source_offset) in &group.source {
                if group.standings.get(&(topic_id, partition)) == Some(&Standing::Moved) {
                    moved.push(MovedGroupOffset {
                        group_id: id.clone(),
                        topic_id,
                        partition,
                        source_offset,
                        is_late: false,
                    });
                }
            }
        }
        let mut bytes = 0;
        moved.retain(|it| {
            bytes += it.group_id.len() + MOVED_OFFSET_BYTES;
            bytes <= MAX_MOVED_OFFSETS_BYTES
        });
        (moved != Vec::from_iter(stored_moves(link))).then_some(moved)
    }

    /// Updates the copier from the metadata. Call this before every round, including rounds that do not reach the
    /// source.
    pub fn observe(&mut self, image: &MetadataImage, link: &Link) {
        self.restarted.retain(|id, _| image.mirrors.contains_key(id));
        // No round updates the standings of a promoted or deleted topic, so their problems would never end.
        let is_final = |id| image.mirrors.get(&TopicId(id)).is_none_or(|it| it.state == LinkState::Promoted);
        for group in self.groups.values_mut() {
            group.standings.retain(|(id, _), it| !(it.is_problem(false) && is_final(*id)));
        }
        self.is_migrating = image.deleted_mirrors_of(link.id).any(|(_, deleted)| !deleted.is_failed_over);
        for (id, mirror) in image.mirrors.iter().filter(|(_, it)| it.link_id == link.id) {
            self.is_migrating |= mirror.state == LinkState::Promoted;
            if !mirror.state.follows() && mirror.state != LinkState::Paused {
                *self.restarted.entry(*id).or_default() |= mirror.state == LinkState::Promoted;
            }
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
        let mut copied = CopiedGroups { is_complete: has_all_groups(notes), ..CopiedGroups::default() };
        let mut by_coordinator = BTreeMap::<BrokerId, Vec<OutgoingGroup>>::new();
        let restarted = self.verified_restarts(round, status);
        // During a migration, an offset that only this cluster has may belong to a group that has moved.
        let rewound = if self.is_migrating { &[][..] } else { &restarted[..] };
        for SourceGroup { id, is_share, has_members, offsets, redelivered, .. } in groups {
            let last = self.groups.remove(&id).or_else(|| earlier.remove(&id)).unwrap_or_default();
            let group = LinkedGroup { group_id: id.clone(), is_share, ..Default::default() };
            match offsets.and_then(|offsets| self.translate(round.image, status, &last, group, offsets, redelivered)) {
                Ok(outgoing) if outgoing.source.is_empty() && rewound.is_empty() => {}
                Ok(outgoing) => {
                    if has_members && !outgoing.source.is_empty() {
                        notes.push(note(NoteKind::ActiveGroup, &id, "The group has members in the source cluster. Offsets that they commit after a promotion are not copied."));
                    }
                    // If the group has no coordinator yet, the request goes to this broker, because any broker can
                    // create the offsets topic.
                    let coordinator = host.cluster.group_coordinator(&id).unwrap_or(host.node_id);
                    by_coordinator.entry(coordinator).or_default().push(outgoing);
                }
                Err(error) => {
                    copied.is_complete = false;
                    notes.push(note(NoteKind::Group, &id, &error.to_string()));
                }
            }
            self.groups.insert(id, GroupCopy { lost_at: None, ..last });
        }
        for (broker, groups) in by_coordinator {
            for groups in groups.chunks(GROUPS_PER_REQUEST) {
                self.commit(round, broker, groups, rewound, &mut copied, notes).await;
            }
        }
        for (id, mut lost) in earlier {
            copied.has_lost_group |= lost.lost_at.is_none();
            if lost.lost_at.get_or_insert_with(Instant::now).elapsed() < LOST_GROUP_RETENTION {
                self.groups.insert(id, lost);
            }
        }
        for topic in restarted.iter().filter(|_| copied.is_complete) {
            self.restarted.remove(&TopicId(topic.topic_id));
        }
        copied
    }

    /// Whether the next `copy` ends a failover drill, and so removes the offsets that the source's groups have only in
    /// this cluster.
    pub fn removes_offsets(&self, round: &Round<'_>, status: &DescribedLink) -> bool {
        !self.is_migrating && !self.verified_restarts(round, status).is_empty()
    }

    /// The restarted topics whose partitions are all known to match the source.
    fn verified_restarts(&self, round: &Round<'_>, status: &DescribedLink) -> Vec<RewoundTopic> {
        let verified = round.mirrors.iter().filter(|(topic, mirror)| {
            mirror.state.follows()
                && self.restarted.contains_key(&topic.id)
                && reports_of(status, &topic.name).is_some_and(|reports| reports.iter().all(|it| it.is_verified))
        });
        verified
            .map(|(topic, mirror)| RewoundTopic {
                topic_id: topic.id.0,
                mirror_epoch: mirror.epoch,
                ..Default::default()
            })
            .collect()
    }

    /// Keeps the offsets of partitions that are known to match the source, and caps them at the copy's high watermark.
    fn translate(
        &self,
        image: &MetadataImage,
        status: &DescribedLink,
        last: &GroupCopy,
        mut group: LinkedGroup,
        offsets: Vec<SourceOffset>,
        acknowledged: i64,
    ) -> Result<OutgoingGroup, SourceError> {
        let has_group_moved = last.standings.values().any(|it| *it == Standing::Moved);
        let mut source = BTreeMap::new();
        for SourceOffset { topic, partition, progress, metadata, .. } in offsets {
            let report = reports_of(status, &topic)
                .and_then(|reports| reports.get(partition as usize))
                .filter(|it| it.is_verified);
            let mirror = image.topic_ids.get(&*topic).and_then(|id| Some((*id, image.read_only_mirror(*id)?)));
            let mirror = mirror.filter(|(_, mirror)| mirror.state.follows());
            let (Some(report), Some((topic_id, mirror))) = (report, mirror) else { continue };
            let Some(progress) = progress else {
                if mirror.state.is_promoting() {
                    return Err(SourceError::UnstableOffsetCommit);
                }
                continue;
            };
            let key = (topic_id.0, partition);
            let offset = progress.position();
            let evidence = Evidence {
                before: last.standings.get(&key).copied(),
                is_migrating: self.is_migrating,
                is_restarted: self.restarted.contains_key(&topic_id),
                was_promoted: self.restarted.get(&topic_id) == Some(&true),
                has_group_moved,
                stores_moves: features::has_link_accounts(image),
                has_source_changed: last.source.get(&key).is_some_and(|before| *before != offset),
            };
            let replaces_up_to = match evidence.is_replaced() {
                true => Offset::MAX,
                false => last.committed.get(&key).copied().unwrap_or(-1),
            };
            source.insert(key, (offset, evidence));
            let copied = progress.within(mirror.offsets_of(partition).start..report.end_offset);
            group.offsets.push(LinkedOffset {
                topic_id: topic_id.0,
                mirror_epoch: mirror.epoch,
                partition,
                offset: copied.offset,
                finished_bounds: copied.finished_bounds,
                metadata,
                replaces_up_to,
            });
        }
        group.skips_unchanged =
            last.refreshed.is_some_and(|(at, epoch)| at.elapsed() < REFRESH_INTERVAL && epoch == newest_epoch(&group));
        Ok(OutgoingGroup { group, source, acknowledged })
    }

    /// Sends the groups' offsets to their coordinator. For `rewound` topics, the coordinator also removes the offsets
    /// that the groups do not have in the source.
    async fn commit(
        &mut self,
        round: &Round<'_>,
        broker: BrokerId,
        groups: &[OutgoingGroup],
        rewound: &[RewoundTopic],
        copied: &mut CopiedGroups,
        notes: &mut Vec<LinkNote>,
    ) {
        let host = &round.running.host;
        let sent = groups.iter().map(|it| it.group.clone()).collect();
        let request = CommitLinkOffsetsRequest { sender: host.node_id.0, groups: sent, rewound: rewound.to_vec() };
        let response = host.cluster.commit(broker, request).await;
        // A group with members in this cluster counts as moved during a migration. It also does at an older metadata
        // version, where the operator cannot declare the move with `link exclude`.
        let allows_moves = self.is_migrating || !features::has_link_accounts(round.image);
        for (index, outgoing) in groups.iter().enumerate() {
            let id = &outgoing.group.group_id;
            let copy = self.groups.entry(id.clone()).or_default();
            let kept: Vec<_> = response.iter().flat_map(|it| &it.kept).filter(|it| it.group_id == *id).collect();
            match group_error(&response, index) {
                Ok(ErrorCode::None) if outgoing.source.is_empty() => {}
                Ok(ErrorCode::None) => {
                    let ahead = if outgoing.has_acknowledged(&kept) { &[][..] } else { &kept[..] };
                    copy.record_stored(&outgoing.group, &kept);
                    copy.record_standings(outgoing, ahead, true);
                    copy.account(round, id, ahead, allows_moves, copied, notes);
                }
                Ok(ErrorCode::UnknownMemberId | ErrorCode::NonEmptyGroup) => {
                    copy.record_standings(outgoing, &kept, false);
                    if kept.is_empty() {
                        let message = "The offsets are not copied: the group has members in this cluster.";
                        let kind = if allows_moves { NoteKind::MovedGroup } else { NoteKind::LocalGroup };
                        notes.push(note(kind, id, message));
                    } else {
                        copy.account(round, id, &kept, allows_moves, copied, notes);
                    }
                }
                code => copied.fail(id, code, notes),
            }
        }
    }
}

impl OutgoingGroup {
    /// Whether a share group has acknowledged enough records in the source to explain its higher offsets in this
    /// cluster. The start offset that Kafka stores lags behind the acknowledgements.
    fn has_acknowledged(&self, kept: &[&KeptOffset]) -> bool {
        let lead = |it: &&KeptOffset| Some((it.offset - self.source.get(&(it.topic_id, it.partition))?.0).max(0));
        self.group.is_share && kept.iter().map(lead).sum::<Option<i64>>().is_some_and(|it| it <= self.acknowledged)
    }
}

impl GroupCopy {
    fn account(
        &self,
        round: &Round<'_>,
        id: &Str,
        ahead: &[&KeptOffset],
        allows_moves: bool,
        copied: &mut CopiedGroups,
        notes: &mut Vec<LinkNote>,
    ) {
        if ahead.is_empty() {
            return copied.following.push(id.clone());
        }
        let standing = |it: &KeptOffset| self.standings.get(&(it.topic_id, it.partition));
        let Some(first) =
            ahead.iter().find(|it| standing(it).is_none_or(|known| known.is_problem(it.has_members && allows_moves)))
        else {
            let message = "The group is further here than in the source cluster, and keeps its offsets.";
            return notes.push(note(NoteKind::MovedGroup, id, message));
        };
        let source = self.source.get(&(first.topic_id, first.partition));
        let message = format!(
            "The group has committed offset {} here, but only {} in the source cluster, so it would skip records after \
             a switch. If the group has moved here, run `raftsman link exclude {} --group {id}`. Otherwise delete \
             the group in this cluster, and the link copies its offsets again.",
            first.offset,
            source.unwrap_or(&-1),
            round.running.name,
        );
        notes.push(LinkNote { topics: topic_names(round.image, ahead), ..note(NoteKind::GroupAhead, id, &message) });
    }

    /// Records how each offset compares with the source's. `is_stored` is false if the group's members in this cluster
    /// prevented all changes.
    fn record_standings(&mut self, outgoing: &OutgoingGroup, ahead: &[&KeptOffset], is_stored: bool) {
        let ahead = BTreeSet::from_iter(ahead.iter().map(|it| (it.topic_id, it.partition)));
        for (key, (offset, evidence)) in &outgoing.source {
            self.source.insert(*key, *offset);
            if ahead.contains(key) || (!is_stored && evidence.is_restarted && evidence.is_replaced()) {
                self.standings.insert(*key, evidence.standing());
            } else if is_stored || evidence.before.is_none() {
                self.standings.insert(*key, Standing::Following);
            }
        }
    }

    fn record_stored(&mut self, group: &LinkedGroup, kept: &[&KeptOffset]) {
        let kept = BTreeSet::from_iter(kept.iter().map(|it| (it.topic_id, it.partition)));
        let sent = group.offsets.iter().map(|it| ((it.topic_id, it.partition), GroupProgress::of(it).position()));
        self.committed.extend(sent.filter(|(key, _)| !kept.contains(key)));
        if !group.skips_unchanged {
            self.refreshed = Some((Instant::now(), newest_epoch(group)));
        }
    }
}

pub(crate) fn topic_names(image: &MetadataImage, offsets: &[&KeptOffset]) -> Vec<Str> {
    let ids = BTreeSet::from_iter(offsets.iter().map(|it| TopicId(it.topic_id)));
    ids.into_iter().filter_map(|id| image.topic(id)).map(|topic| Str::copy_from(&topic.name)).collect()
}

fn newest_epoch(group: &LinkedGroup) -> i64 {
    group.offsets.iter().map(|it| it.mirror_epoch).max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::{DeletedMirror, MovedOffset};

    use super::*;
    use crate::rules::account_tests::link;

    #[test]
    fn a_deleted_topic_shows_a_migration_only_if_it_was_promoted() {
        let link = link(LinkState::Following);
        for is_failed_over in [false, true] {
            let mut image = MetadataImage::default();
            let deleted = DeletedMirror { source_topic_id: TopicId::ZERO, ends: Vec::new(), is_failed_over };
            image.deleted_mirrors.insert((link.id, "scratch".into()), deleted.into());
            let mut copier = OffsetCopier::default();
            copier.observe(&image, &link);
            assert_eq!(copier.is_migrating, !is_failed_over);
        }
    }

    #[test]
    fn a_late_commit_is_no_move_and_a_stale_standing_hides_none() {
        let offset = |id: &str, is_late| MovedOffset {
            group_id: id.into(),
            topic_id: TopicId::ZERO,
            partition: 0,
            source_offset: 5,
            is_late,
        };
        let link =
            Link { moved_offsets: vec![offset("late", true), offset("moved", false)], ..link(LinkState::Following) };
        let mut copier = OffsetCopier::restore(&link);
        assert_eq!(copier.groups.len(), 1);
        copier.groups.values_mut().next().unwrap().standings.insert((Uuid([1; 16]), 0), Standing::Ahead);
        copier.observe(&MetadataImage::default(), &link);
        assert_eq!(copier.changed_moves(&link, stored_moves(&link).take(1).collect()), None);
    }
}
