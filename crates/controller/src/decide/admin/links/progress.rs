//! Applies the link coordinator's updates to the state of mirror topics. An update that is based on an old mirror epoch
//! or leader epoch is ignored. The coordinator computes a new update in its next round.

use raftsman_metadata::{
    CopyFailure, LinkState, MetadataRecord, Mirror, MirrorEnd, NoteKind, PartitionChange, TopicImage,
};
use raftsman_protocol::messages::alter_link::{MirrorUpdate, SourceTopic, UpdatedEnd};
use raftsman_types::{Offset, TopicId, WallTime};
use rand::Rng;

use super::change::LinkChange;

impl LinkChange<'_> {
    pub fn update(&mut self, update: &MirrorUpdate, sources: &[SourceTopic], rng: &mut impl Rng) {
        let image = self.draft.image();
        let topic_id = TopicId(update.topic_id);
        let current =
            image.read_only_mirror(topic_id).filter(|it| (it.link_id, it.epoch) == (self.link.id, update.mirror_epoch));
        let Some(topic) = image.topic(topic_id).cloned() else { return };
        let Some(mut mirror) = current.map(|it| (**it).clone()) else { return };
        mirror.complete_at = mirror.complete_at.max(WallTime(update.complete_at_ms));
        for failed in &update.failures {
            match CopyFailure::from_code(failed.failure) {
                Some(failure) => mirror.failures.insert(failed.partition, failure),
                None => mirror.failures.remove(&failed.partition),
            };
        }
        let is_proven = mirror.failures.is_empty() && are_of_current_leaders(&update.ends, &topic);
        let next = LinkState::from_code(update.state).filter(|next| mirror.state.may_advance_to(*next));
        match next.filter(|next| is_proven || *next == LinkState::Promoting) {
            None => self.store_mirror(topic_id, mirror),
            Some(_) if mirror.state == LinkState::Recopying => {
                if let Some(source) = sources.iter().find(|source| source.name == *topic.name)
                    && let Err(error) = self.create(source, Some(&topic), rng)
                {
                    self.note(NoteKind::Topic, &topic.name, error.message);
                }
            }
            Some(next) => self.advance(&topic, mirror, next, &update.ends),
        }
    }

    fn advance(&mut self, topic: &TopicImage, mut mirror: Mirror, next: LinkState, ends: &[UpdatedEnd]) {
        // While the link rewinds a mirror or adopts an existing local topic, `mirror.ends` holds the offsets at which
        // the logs must end. If a failover interrupts that work, a log may still have later records, which did not come
        // from the source. So cap the reported end offsets at `mirror.ends`.
        let limit = |index: usize| match mirror.ends.get(index) {
            _ if mirror.ends.is_empty() => Offset::MAX,
            end => end.map_or(0, |end| end.offset),
        };
        let end = |(index, it): (usize, &UpdatedEnd)| MirrorEnd {
            offset: it.end_offset.min(limit(index)),
            source_offset: it.source_end_offset,
            aborted_producers: it.open_transactions.clone(),
        };
        let reached = ends.iter().enumerate().map(end).collect();
        for (offsets, end) in mirror.offsets.iter_mut().zip(ends) {
            match mirror.state {
                // `old_end` is the log end offset before the rewind. If the rewind is repeated, the log may already be
                // truncated, so keep the highest offset reported.
                LinkState::Stopping => offsets.old_end = offsets.old_end.max(end.end_offset),
                LinkState::Truncating => offsets.new_end = end.end_offset,
                _ => {}
            }
        }
        mirror.state = next;
        mirror.epoch = self.epoch_after(mirror.epoch);
        match next {
            LinkState::Promoted | LinkState::Aborting => mirror.ends = reached,
            LinkState::Following => {
                mirror.state = self.first_state();
                mirror.ends = Vec::new();
            }
            _ => {}
        }
        self.store_mirror(topic.id, mirror);
        if !next.is_writable() {
            return;
        }
        for partition in topic.partitions.keys().copied() {
            let change =
                PartitionChange { topic_id: topic.id, partition, bump_leader_epoch: true, ..Default::default() };
            self.draft.push(MetadataRecord::ChangePartition(change));
        }
    }
}

pub(super) fn are_of_current_leaders(ends: &[UpdatedEnd], topic: &TopicImage) -> bool {
    topic
        .partitions
        .values()
        .map(|it| it.leader.and(Some(it.leader_epoch.0)))
        .eq(ends.iter().map(|end| Some(end.leader_epoch)))
}
