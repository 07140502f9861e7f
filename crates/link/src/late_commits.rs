//! Reports groups that have advanced in the source after their topic became writable. The link never
//! changes the offsets of a writable topic.

use std::collections::BTreeMap;

use raftsman_metadata::{LinkState, NoteKind, features};
use raftsman_protocol::Str;
use raftsman_protocol::messages::commit_link_offsets::{
    CommitLinkOffsetsRequest, KeptOffset, LinkedGroup, LinkedOffset,
};
use raftsman_protocol::messages::describe_links::{DescribedLink, LinkNote};
use raftsman_types::{BrokerId, ErrorCode, TopicId};

use crate::offsets::{CopiedGroups, GROUPS_PER_REQUEST, group_error, topic_names};
use crate::round::Round;
use crate::rules::{note, reports_of};
use crate::source::{SourceGroup, SourceOffset};

#[derive(Default)]
pub(crate) struct LateCommits {
    /// The source's offsets that each group has reached here. An operator may reset the group afterwards.
    reached: BTreeMap<Str, Vec<LinkedOffset>>,
}

/// The groups' offsets for promoted and cleanly failed-over topics, up to where copying ended.
pub(crate) fn promoted_offsets(round: &Round<'_>, status: &DescribedLink, groups: &[SourceGroup]) -> Vec<LinkedGroup> {
    let image = round.image;
    // Older brokers cannot compare such offsets.
    if features::check_link_exclusions(image).is_err() {
        return Vec::new();
    }
    let promoted = |it: &SourceOffset| {
        let id = reports_of(status, &it.topic).and(image.topic_ids.get(&*it.topic))?;
        let mirror = image.mirrors.get(id).filter(|mirror| mirror.has_switched_cleanly())?;
        let offset = it.offset?.min(mirror.ends.get(it.partition as usize)?.offset);
        let (topic_id, mirror_epoch, partition) = (id.0, mirror.epoch, it.partition);
        Some(LinkedOffset { topic_id, mirror_epoch, partition, offset, ..Default::default() })
    };
    let linked = groups.iter().map(|group| LinkedGroup {
        group_id: group.id.clone(),
        is_share: group.is_share,
        offsets: group.offsets.iter().flatten().filter_map(promoted).collect(),
        ..Default::default()
    });
    linked.filter(|group| !group.offsets.is_empty()).collect()
}

impl LateCommits {
    pub async fn check(
        &mut self,
        round: &Round<'_>,
        groups: Vec<LinkedGroup>,
        copied: &mut CopiedGroups,
        notes: &mut Vec<LinkNote>,
    ) {
        let (host, mut earlier) = (&round.running.host, std::mem::take(&mut self.reached));
        let mut by_coordinator = BTreeMap::<BrokerId, Vec<LinkedGroup>>::new();
        for group in groups {
            copied.following.push(group.group_id.clone());
            if earlier.remove(&group.group_id).is_some_and(|reached| reached == group.offsets) {
                self.reached.insert(group.group_id, group.offsets);
            } else {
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
                    let behind: Vec<_> =
                        response.iter().flat_map(|it| &it.kept).filter(|it| it.group_id == *id).collect();
                    match (group_error(&response, index), behind.first()) {
                        (Ok(ErrorCode::None), Some(first)) => {
                            let topics = topic_names(round.image, &behind);
                            notes.push(LinkNote { topics, ..late_commit(round, group, first) });
                        }
                        (Ok(ErrorCode::None), None) => {
                            self.reached.insert(id.clone(), group.offsets.clone());
                        }
                        (code, _) => copied.fail(id, code, notes),
                    }
                }
            }
        }
    }
}

fn late_commit(round: &Round<'_>, group: &LinkedGroup, behind: &KeptOffset) -> LinkNote {
    let source = group.offsets.iter().find(|it| (it.topic_id, it.partition) == (behind.topic_id, behind.partition));
    let here = if behind.offset < 0 { "has none".to_owned() } else { format!("only {}", behind.offset) };
    let state = round.image.mirrors.get(&TopicId(behind.topic_id)).map_or("writable", |it| it.state.name());
    let message = format!(
        "The group has reached offset {} of the {state} partition {}-{} in the source cluster, but {here} here, so \
         it would process records again. Stop its members in the source cluster, and reset its offsets here with \
         `{} --reset-offsets`. To accept the difference, run `raftsman link exclude {} --group {}`.",
        source.map_or(-1, |it| it.offset),
        round.image.topic(TopicId(behind.topic_id)).map_or("", |topic| &*topic.name),
        behind.partition,
        if group.is_share { "kafka-share-groups" } else { "kafka-consumer-groups" },
        round.running.name,
        group.group_id,
    );
    // A failover of the whole link accepts that offsets are missing.
    let is_problem = !matches!(round.link.state, LinkState::FailingOver | LinkState::FailedOver);
    LinkNote { is_problem, ..note(NoteKind::GroupAhead, &group.group_id, &message) }
}
