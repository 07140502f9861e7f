//! Reports groups that have advanced in the source after their topic became writable, or that would skip
//! records of a failed-over topic. The link never changes the offsets of a writable topic.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_metadata::{LinkState, NoteKind, features};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_link::MovedGroupOffset;
use raftsman_protocol::messages::commit_link_offsets::{
    CommitLinkOffsetsRequest, KeptOffset, LinkedGroup, LinkedOffset,
};
use raftsman_protocol::messages::describe_links::{DescribedLink, LinkNote};
use raftsman_types::{BrokerId, ErrorCode, Offset, TopicId, Uuid};

use crate::offsets::{CopiedGroups, GROUPS_PER_REQUEST, group_error, topic_names};
use crate::round::Round;
use crate::rules::topics::Selection;
use crate::rules::{note, reports_of};
use crate::source::{SourceGroup, SourceOffset};

/// Source offsets by group ID, topic ID and partition.
type GroupOffsets = BTreeMap<(Str, Uuid, i32), Offset>;

#[derive(Default)]
pub(crate) struct LateCommits {
    /// The source offsets that each group has reached in this cluster. They are remembered because an operator may
    /// reset the group afterwards.
    reached: GroupOffsets,
}

/// Whether the topic was failed over, and no promotion of the whole link has verified it since.
fn is_unverified(round: &Round<'_>, topic_id: Uuid) -> bool {
    round.link.state != LinkState::Promoted
        && round.image.mirrors.get(&TopicId(topic_id)).is_some_and(|it| it.state == LinkState::FailedOver)
}

/// The groups' source offsets for promoted and cleanly failed-over topics, capped at the offset where copying ended.
pub(crate) fn promoted_offsets(round: &Round<'_>, status: &DescribedLink, groups: &[SourceGroup]) -> Vec<LinkedGroup> {
    let image = round.image;
    // Older brokers cannot compare such offsets.
    if features::check_link_exclusions(image).is_err() {
        return Vec::new();
    }
    let moved = round
        .link
        .moved_offsets
        .iter()
        .filter(|it| !it.is_late)
        .map(|it| (&*it.group_id, it.topic_id, it.partition, it.source_offset));
    let moved = BTreeSet::from_iter(moved);
    let promoted = |group: &SourceGroup, it: &SourceOffset| {
        let id = reports_of(status, &it.topic).and(image.topic_ids.get(&*it.topic))?;
        let mirror = image.mirrors.get(id).filter(|mirror| mirror.has_switched_cleanly())?;
        let end = mirror.ends.get(it.partition as usize)?.offset;
        let progress = it.progress.as_ref()?.within(0..end);
        // These offsets are only compared, so the position can replace the finished ranges.
        let offset = progress.position();
        let finished_bounds = progress.finished_bounds.map(|_| Vec::new());
        let (topic_id, mirror_epoch, partition) = (id.0, mirror.epoch, it.partition);
        let first_unread = (offset + group.redelivered).max(mirror.offsets_of(partition).start);
        let has_moved = moved.contains(&(&*group.id, *id, partition, offset));
        let may_skip = is_unverified(round, topic_id) && first_unread < end && !has_moved;
        let replaces_up_to = if may_skip { first_unread } else { Offset::MAX };
        Some(LinkedOffset {
            topic_id,
            mirror_epoch,
            partition,
            offset,
            finished_bounds,
            replaces_up_to,
            metadata: None,
        })
    };
    let linked = groups.iter().map(|group| LinkedGroup {
        group_id: group.id.clone(),
        is_share: group.is_share,
        offsets: group.offsets.iter().flatten().filter_map(|it| promoted(group, it)).collect(),
        ..Default::default()
    });
    linked.filter(|group| !group.offsets.is_empty()).collect()
}

impl LateCommits {
    /// Compares the groups' offsets, and returns the late commits to store in the metadata. A stored late commit
    /// remains until its offset is compared again.
    pub async fn check(
        &mut self,
        round: &Round<'_>,
        selection: &Selection,
        groups: Vec<LinkedGroup>,
        copied: &mut CopiedGroups,
        notes: &mut Vec<LinkNote>,
    ) -> Vec<MovedGroupOffset> {
        let (mut unchecked, mut late) = (stored_late_commits(round, selection), GroupOffsets::new());
        let (host, earlier) = (&round.running.host, std::mem::take(&mut self.reached));
        let mut by_coordinator = BTreeMap::<BrokerId, Vec<LinkedGroup>>::new();
        for mut group in groups {
            copied.following.push(group.group_id.clone());
            group.offsets.retain(|it| {
                let key = (group.group_id.clone(), it.topic_id, it.partition);
                let is_reached = earlier.get(&key) == Some(&it.offset) && !is_unverified(round, it.topic_id);
                if is_reached {
                    unchecked.remove(&key);
                    self.reached.insert(key, it.offset);
                }
                !is_reached
            });
            if !group.offsets.is_empty() {
                let coordinator = host.cluster.group_coordinator(&group.group_id).unwrap_or(host.node_id);
                by_coordinator.entry(coordinator).or_default().push(group);
            }
        }
        copied.following.sort();
        copied.following.dedup();
        for (broker, groups) in by_coordinator {
            for groups in groups.chunks(GROUPS_PER_REQUEST) {
                let request =
                    CommitLinkOffsetsRequest { sender: host.node_id.0, groups: groups.to_vec(), ..Default::default() };
                let response = host.cluster.commit(broker, request).await;
                for (index, group) in groups.iter().enumerate() {
                    let id = &group.group_id;
                    let code = group_error(&response, index);
                    if !matches!(code, Ok(ErrorCode::None)) {
                        copied.fail(id, code, notes);
                        continue;
                    }
                    let kept: Vec<_> =
                        response.iter().flat_map(|it| &it.kept).filter(|it| it.group_id == *id).collect();
                    if let Some(first) = kept.first() {
                        notes.push(group_ahead_note(
                            round,
                            id,
                            topic_names(round.image, &kept),
                            &difference_message(round, group, first),
                        ));
                    }
                    let here: BTreeMap<_, _> = kept.iter().map(|it| ((it.topic_id, it.partition), it.offset)).collect();
                    for sent in &group.offsets {
                        let key = (id.clone(), sent.topic_id, sent.partition);
                        unchecked.remove(&key);
                        let is_late = here.get(&(sent.topic_id, sent.partition)).is_some_and(|it| *it < sent.offset);
                        let offsets = if is_late { &mut late } else { &mut self.reached };
                        offsets.insert(key, sent.offset);
                    }
                }
            }
        }
        notes.extend(stored_notes(round, &unchecked));
        late.append(&mut unchecked);
        late.into_iter().map(encode).collect()
    }
}

fn encode(((group_id, topic_id, partition), offset): ((Str, Uuid, i32), Offset)) -> MovedGroupOffset {
    MovedGroupOffset { group_id, topic_id, partition, source_offset: offset, is_late: true }
}

/// The late commits in the metadata that are still in scope.
fn stored_late_commits(round: &Round<'_>, selection: &Selection) -> GroupOffsets {
    let late = round.link.moved_offsets.iter().filter(|it| {
        it.is_late
            && selection.has_group(&it.group_id)
            && !selection.excludes_group(&it.group_id)
            && round.image.mirrors.get(&it.topic_id).is_some_and(|mirror| mirror.state.is_writable())
            && round.image.topic(it.topic_id).is_some_and(|topic| !selection.excludes_topic(&topic.name))
    });
    late.map(|it| ((Str::copy_from(&it.group_id), it.topic_id.0, it.partition), it.source_offset)).collect()
}

/// The notes for the late commits that are stored in the metadata. They are available without the source.
pub(crate) fn known_late_commits(round: &Round<'_>, selection: &Selection) -> Vec<LinkNote> {
    stored_notes(round, &stored_late_commits(round, selection))
}

fn stored_notes(round: &Round<'_>, late: &GroupOffsets) -> Vec<LinkNote> {
    let notes = late.iter().filter_map(|((id, topic_id, partition), offset)| {
        let topic = &round.image.topic(TopicId(*topic_id))?.name;
        let message = format!(
            "An earlier check found that the group has reached offset {offset} of {topic}-{partition} in the source \
             cluster, but not here. Reset its offsets here if necessary, and then run `raftsman link exclude {} \
             --group {id}`.",
            round.running.name
        );
        Some(group_ahead_note(round, id, vec![Str::copy_from(topic)], &message))
    });
    notes.collect()
}

fn difference_message(round: &Round<'_>, group: &LinkedGroup, kept: &KeptOffset) -> String {
    let source = group.offsets.iter().find(|it| (it.topic_id, it.partition) == (kept.topic_id, kept.partition));
    let source = source.map_or(-1, |it| it.offset);
    let here = match kept.offset {
        ..0 => "has none".to_owned(),
        offset if offset < source => format!("only {offset}"),
        offset => offset.to_string(),
    };
    let effect = if kept.offset < source { "process records again" } else { "skip records" };
    let state = round.image.mirrors.get(&TopicId(kept.topic_id)).map_or("writable", |it| it.state.name());
    format!(
        "The group has reached offset {source} of the {state} partition {}-{} in the source cluster, but {here} here, so \
         it would {effect}. Stop its members in the source cluster, and reset its offsets here with \
         `{} --reset-offsets`. To accept the difference, run `raftsman link exclude {} --group {}`.",
        round.image.topic(TopicId(kept.topic_id)).map_or("", |topic| &*topic.name),
        kept.partition,
        if group.is_share { "kafka-share-groups" } else { "kafka-consumer-groups" },
        round.running.name,
        group.group_id,
    )
}

fn group_ahead_note(round: &Round<'_>, group_id: &str, topics: Vec<Str>, message: &str) -> LinkNote {
    // A failover of the whole link accepts that offsets are missing.
    let is_problem = !matches!(round.link.state, LinkState::FailingOver | LinkState::FailedOver);
    LinkNote { is_problem, topics, ..note(NoteKind::GroupAhead, group_id, message) }
}
