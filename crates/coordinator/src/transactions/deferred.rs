//! Defers the transaction markers for a topic that is deleted during a transaction, because the topic may be undeleted.
//!
//! The transaction completes without the deferred markers. They stay in the transactional id's record until they are
//! written to the undeleted topic, or until the deleted topic expires. Meanwhile the affected partitions cannot join
//! another transaction of the same producer, because that transaction's marker would also commit or abort the earlier
//! records.

use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_types::{ErrorCode, TopicId};

use super::markers::{RETRY_BACKOFF, is_done};
use super::{
    Call, DeferredMarkers, EventContext, Markers, Partition, Status, Timer, TopicIds, Transaction, Transactions,
};

impl DeferredMarkers {
    /// Whether the topic exists or can be undeleted.
    pub(super) fn is_needed(&self, image: &MetadataImage) -> bool {
        image.topic(self.topic_id).is_some() || image.deleted_topics.contains_key(&self.topic_id)
    }

    /// The call that writes these markers; `None` while the topic is deleted.
    fn call(&self, id: &Str, image: &MetadataImage) -> Option<Call> {
        let name = Str::copy_from(&image.topic(self.topic_id)?.name);
        Some(Call::Markers(Markers {
            transactional_id: id.clone(),
            producer: self.producer,
            end: self.end,
            partitions: self.partitions.iter().map(|index| (name.clone(), *index)).collect(),
            topic_ids: TopicIds([(name, self.topic_id)].into()),
            is_deferred: true,
            bumps_epoch: self.bumps_epoch,
        }))
    }
}

impl Transaction {
    pub(super) fn has_deferred(&self, topic_id: TopicId, index: i32) -> bool {
        self.deferred.iter().any(|markers| markers.topic_id == topic_id && markers.partitions.contains(&index))
    }

    /// Whether one of the transaction's topics is deleted, or was undeleted under another name.
    pub(super) fn has_deleted_topic(&self, image: &MetadataImage) -> bool {
        self.topic_ids.iter().any(|(name, id)| image.topic_by_name(name).is_none_or(|topic| topic.id != *id))
    }

    /// When the transaction ends, defers the markers for each topic that no longer exists under the name that the
    /// transaction used. Such a topic was deleted, and perhaps undeleted under another name. Its partitions move to
    /// `deferred`, and `topic_ids` keeps only the id that each name has now.
    pub(super) fn defer_markers(&mut self, image: &MetadataImage) {
        let Status::Ending(end) = self.status else { return };
        let producer = self.producer;
        let bumps_epoch = self.bumps_epoch;
        let mut deleted_names = BTreeSet::new();
        for (name, topic_id) in std::mem::take(&mut self.topic_ids) {
            let current = image.topic_by_name(&name).map(|topic| topic.id);
            if current != Some(topic_id) {
                let partitions =
                    self.partitions_of(&name).filter(|index| !self.has_deferred(topic_id, *index)).collect();
                self.deferred.push(DeferredMarkers { topic_id, partitions, producer, end, bumps_epoch });
            }
            match current {
                // If a new topic has taken the name, it also gets a marker. The producer may have written to the new
                // topic, unless brokers verify that a partition belongs to the transaction (KIP-890).
                Some(current) => self.topic_ids.insert((name, current)),
                None => deleted_names.insert(name),
            };
        }
        self.deferred.retain(|markers| !markers.partitions.is_empty() && markers.is_needed(image));
        let mut partitions = std::mem::take(&mut self.partitions);
        partitions.retain(|(name, index)| match image.topic_by_name(name) {
            Some(topic) => !self.has_deferred(topic.id, *index),
            None => !deleted_names.contains(name),
        });
        self.partitions = partitions;
    }
}

impl Transactions {
    pub(super) fn set_image(&mut self, ctx: &mut EventContext<'_>, image: &Arc<MetadataImage>) {
        let before = std::mem::replace(&mut self.image, Arc::clone(image));
        if before.undeleted != image.undeleted {
            for (id, stored) in ctx.state {
                self.schedule_deferred(ctx, id, stored);
            }
        }
    }

    /// If a topic with deferred markers has been undeleted, sets a timer that fires immediately and sends those
    /// markers. They are not sent directly, because the current event's calls are dropped if the log rejects the
    /// event's records.
    pub(super) fn schedule_deferred(&self, ctx: &mut EventContext<'_>, id: &Str, stored: &Transaction) {
        if stored.deferred.iter().any(|markers| self.image.topic(markers.topic_id).is_some()) {
            ctx.deadlines.set(ctx.now.monotonic, id, Timer::DeferredMarkers);
        }
    }

    pub(super) fn send_deferred(&mut self, ctx: &mut EventContext<'_>, id: &Str) {
        // Do not resend markers that are in flight. A duplicate could arrive during the producer's next transaction,
        // and would commit or abort that transaction's records.
        if self.deferred_calls.contains_key(id) {
            return;
        }
        let Some(stored) = ctx.state.get(id) else { return };
        ctx.depend_on([id.clone()]);
        for call in stored.deferred.iter().filter_map(|markers| markers.call(id, &self.image)) {
            *self.deferred_calls.entry(id.clone()).or_default() += 1;
            ctx.call(call);
        }
    }

    /// Removes the deferred markers that the partition leaders have written, and resumes the requests that waited for
    /// them.
    pub(super) fn on_deferred_markers_response(
        &mut self,
        ctx: &mut EventContext<'_>,
        asked: &Markers,
        outcomes: &[(Partition, ErrorCode)],
    ) {
        let id = &asked.transactional_id;
        match self.deferred_calls.remove(id) {
            Some(calls @ 2..) => drop(self.deferred_calls.insert(id.clone(), calls - 1)),
            _ => ctx.deadlines.set(ctx.now.monotonic + RETRY_BACKOFF, id, Timer::DeferredMarkers),
        }
        let Some(stored) = ctx.state.get(id) else { return };
        let mut next = Transaction::clone(stored);
        for ((name, index), _) in outcomes.iter().filter(|(_, error)| is_done(*error)) {
            let topic_id = asked.topic_ids.id_or_zero(name);
            for markers in next.deferred.iter_mut().filter(|markers| markers.topic_id == topic_id) {
                markers.partitions.remove(index);
            }
        }
        next.deferred.retain(|markers| !markers.partitions.is_empty());
        if next.deferred != stored.deferred {
            ctx.depend_on([id.clone()]);
            let mut current = Some(self.store(ctx, id, next));
            self.resume(ctx, id, &mut current);
            self.finish_step(ctx, id);
        }
    }
}
