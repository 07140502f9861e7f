//! Makes the promotion of several mirror topics atomic: either all of them become writable, or none does. Cancelling
//! the promotion of one topic cancels it for all.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftsman_metadata::{LinkState, Mirror, TopicImage, features};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_link::{LinkSync, MirrorUpdate};
use raftsman_types::TopicId;
use rand::Rng;

use super::change::LinkChange;
use super::progress::are_of_current_leaders;

pub(super) type Chosen<'a> = [(&'a Arc<TopicImage>, &'a Arc<Mirror>)];

impl<'a> LinkChange<'a> {
    /// Applies the link coordinator's updates. If any topic of a promotion cannot be promoted, none of that promotion's
    /// topics are.
    pub fn apply_updates(&mut self, sync: &LinkSync, rng: &mut impl Rng) {
        let (promoting, others): (Vec<_>, Vec<_>) =
            sync.updates.iter().partition(|update| update.state == LinkState::Promoted.code());
        for update in others {
            self.update(update, &sync.topics, rng);
            self.draft.may_split();
        }
        let incomplete = if promoting.is_empty() { BTreeSet::new() } else { self.incomplete_promotions(&promoting) };
        for update in promoting {
            let mirror = self.draft.image().mirrors.get(&TopicId(update.topic_id));
            if mirror.and_then(|it| self.link.promotion_of(it)).is_none_or(|id| !incomplete.contains(&id)) {
                self.update(update, &sync.topics, rng);
                self.draft.split_if_oversized();
            }
        }
    }

    fn incomplete_promotions(&self, updates: &[&MirrorUpdate]) -> BTreeSet<i64> {
        let image = self.draft.image();
        // Below `raftsman.metadata.version` 4, do not require a promotion's topics to be promoted all together. The
        // link coordinator may then run release 0.2, which promotes `_schemas` in a separate, later request.
        if !features::has_link_accounts(image) {
            return BTreeSet::new();
        }
        let updates: BTreeMap<_, _> = updates.iter().map(|update| (TopicId(update.topic_id), *update)).collect();
        let mut incomplete = BTreeSet::new();
        for (topic, mirror) in image.mirrors_of(self.link.id) {
            if !updates.get(&topic.id).is_some_and(|update| can_complete_promotion(topic, mirror, update)) {
                incomplete.extend(self.link.promotion_of(mirror));
            }
        }
        incomplete
    }

    /// Returns the other topics that are being promoted together with any topic in `chosen`.
    fn companions(&self, chosen: &Chosen<'_>) -> Vec<(&'a Arc<TopicImage>, &'a Arc<Mirror>)> {
        let promotions = BTreeSet::from_iter(chosen.iter().filter_map(|(_, mirror)| self.link.promotion_of(mirror)));
        let chosen = BTreeSet::from_iter(chosen.iter().map(|(topic, _)| topic.id));
        let mut topics = self.call.context.image.mirrors_of(self.link.id);
        topics.retain(|(topic, mirror)| {
            !chosen.contains(&topic.id) && self.link.promotion_of(mirror).is_some_and(|id| promotions.contains(&id))
        });
        topics
    }

    /// Returns the promotion ID to give to the mirror topics in `chosen`. Topics with the same ID become writable
    /// together. If a chosen topic is already being promoted, the other topics of that promotion get this ID too.
    pub fn join_promotions(&mut self, chosen: &Chosen<'_>) -> i64 {
        if !features::has_link_accounts(self.draft.image()) {
            return 0;
        }
        let running = chosen.iter().filter(|(_, mirror)| mirror.state.is_promoting());
        let promotion = running.map(|(_, mirror)| mirror.promotion).min().unwrap_or_else(|| self.epoch_after(0));
        for (topic, mirror) in self.companions(chosen) {
            self.store_mirror(topic.id, Mirror { promotion, ..(**mirror).clone() });
            self.draft.split_if_oversized();
        }
        promotion
    }

    /// Cancels the promotion of every other topic that is being promoted together with a topic in `chosen`. Returns the
    /// names of those other topics.
    pub fn cancel_promotions(&mut self, chosen: &Chosen<'_>) -> Vec<Str> {
        let mut names = Vec::new();
        for (topic, mirror) in self.companions(chosen).into_iter().filter(|(_, it)| it.state.is_promoting()) {
            let state = LinkState::Following;
            let epoch = self.epoch_after(mirror.epoch);
            self.store_mirror(topic.id, Mirror { state, epoch, promotion: 0, ..(**mirror).clone() });
            self.draft.split_if_oversized();
            names.push(Str::copy_from(&topic.name));
        }
        if self.link.state == LinkState::Promoting && chosen.iter().any(|(_, it)| self.link.promotion_of(it).is_some())
        {
            self.link.state = LinkState::Following;
            self.store_link();
        }
        names
    }
}

fn can_complete_promotion(topic: &TopicImage, mirror: &Mirror, update: &MirrorUpdate) -> bool {
    mirror.state == LinkState::Sealing
        && mirror.failures.is_empty()
        && update.mirror_epoch == mirror.epoch
        && are_of_current_leaders(&update.ends, topic)
}
