//! Commits the offsets of the source's groups in this cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_metadata::{MetadataImage, NoteKind};
use raftsman_protocol::Str;
use raftsman_protocol::messages::commit_link_offsets::{CommitLinkOffsetsRequest, LinkedGroup, LinkedOffset};
use raftsman_protocol::messages::describe_links::{DescribedLink, LinkNote};
use raftsman_types::{BrokerId, ErrorCode};
use tokio::time::Instant;

use crate::rules::note;
use crate::running::LinkHost;
use crate::source::{SourceGroup, SourceOffset};
use crate::status::reports_of;

/// Unchanged offsets are committed again after this time, so that they do not expire.
const REFRESH_INTERVAL: Duration = Duration::from_secs(600);
const GROUPS_PER_REQUEST: usize = 100;

#[derive(Default)]
pub(crate) struct OffsetCopier {
    /// Every group of the last round, with the offsets that were last committed for it, and when. The
    /// offsets include mirror epochs, so a promotion commits them again.
    committed: BTreeMap<Str, Option<(Vec<LinkedOffset>, Instant)>>,
    /// Whether a group vanished in the last round. It may be moving between two source brokers.
    pub has_lost_group: bool,
}

impl OffsetCopier {
    /// Returns whether all offsets were copied, other than those of groups with members in this cluster.
    pub async fn copy(
        &mut self,
        host: &LinkHost,
        image: &MetadataImage,
        status: &DescribedLink,
        groups: Vec<SourceGroup>,
        notes: &mut Vec<LinkNote>,
    ) -> bool {
        let (mut earlier, mut is_complete) = (std::mem::take(&mut self.committed), true);
        let mut by_coordinator = BTreeMap::<BrokerId, Vec<LinkedGroup>>::new();
        for SourceGroup { id, is_share, has_members, offsets } in groups {
            let last = self.committed.entry(id.clone()).or_insert(earlier.remove(&id).flatten());
            let offsets = match offsets.and_then(|offsets| translate(image, status, offsets)) {
                Ok(offsets) if offsets.is_empty() => continue,
                Ok(offsets) => offsets,
                Err(error) => {
                    is_complete = false;
                    notes.push(note(NoteKind::Group, &id, &error));
                    continue;
                }
            };
            if has_members {
                notes.push(note(NoteKind::ActiveGroup, &id, "The group has members in the source cluster. Offsets that they commit after a promotion are not copied."));
            }
            if last.as_ref().is_none_or(|(last, at)| *last != offsets || at.elapsed() > REFRESH_INTERVAL) {
                *last = None;
                // Any broker creates the offsets topic.
                let coordinator = host.cluster.group_coordinator(&id).unwrap_or(host.node_id);
                by_coordinator.entry(coordinator).or_default().push(LinkedGroup { group_id: id, is_share, offsets });
            }
        }
        for (broker, groups) in by_coordinator {
            for groups in groups.chunks(GROUPS_PER_REQUEST) {
                is_complete &= self.commit(host, broker, groups, notes).await;
            }
        }
        self.has_lost_group = !earlier.is_empty();
        is_complete
    }

    async fn commit(
        &mut self,
        host: &LinkHost,
        broker: BrokerId,
        groups: &[LinkedGroup],
        notes: &mut Vec<LinkNote>,
    ) -> bool {
        let response = host
            .cluster
            .commit(broker, CommitLinkOffsetsRequest { sender: host.node_id.0, groups: groups.to_vec() })
            .await;
        let mut is_complete = true;
        for (index, group) in groups.iter().enumerate() {
            let code = response.as_ref().map(|it| {
                it.group_errors.get(index).map_or(ErrorCode::UnknownServerError, |code| ErrorCode::from_code(*code))
            });
            let why = match code {
                Ok(ErrorCode::None) => {
                    self.committed.insert(group.group_id.clone(), Some((group.offsets.clone(), Instant::now())));
                    continue;
                }
                Ok(ErrorCode::UnknownMemberId | ErrorCode::NonEmptyGroup) => {
                    "the group has members in this cluster".to_owned()
                }
                Ok(ErrorCode::GroupSubscribedToTopic) => {
                    is_complete = false;
                    "the group has members in this cluster, and is behind the source. Stop these members".to_owned()
                }
                failed => {
                    is_complete = false;
                    failed.map_or_else(String::clone, |code| {
                        format!("this cluster's group coordinator responded with {code}")
                    })
                }
            };
            notes.push(note(NoteKind::Group, &group.group_id, &format!("The offsets are not copied: {why}.")));
        }
        is_complete
    }
}

/// Keeps the offsets of partitions that are known to match the source, and caps them at the copy's high watermark.
fn translate(
    image: &MetadataImage,
    status: &DescribedLink,
    offsets: Vec<SourceOffset>,
) -> Result<Vec<LinkedOffset>, String> {
    let mut translated = Vec::new();
    for SourceOffset { topic, partition, offset, metadata } in offsets {
        let report =
            reports_of(status, &topic).and_then(|reports| reports.get(partition as usize)).filter(|it| it.is_verified);
        let mirror = image.topic_ids.get(&*topic).and_then(|id| Some((id.0, image.read_only_mirror(*id)?)));
        let (Some(report), Some((topic_id, mirror))) = (report, mirror) else { continue };
        match offset {
            Some(offset) => translated.push(LinkedOffset {
                topic_id,
                mirror_epoch: mirror.epoch,
                partition,
                offset: offset.min(report.end_offset),
                metadata,
            }),
            None if mirror.state.is_promoting() => {
                return Err("An open transaction in the source cluster is committing offsets.".to_owned());
            }
            None => {}
        }
    }
    Ok(translated)
}
