//! Creates mirror topics, and keeps their partition counts and settings equal to the source's.

use std::collections::BTreeMap;

use raftsman_metadata::{
    ConfigResource, DeletedMirror, LinkState, Mirror, MirrorEnd, MirrorOffsets, NoteKind, Operation, Resource,
    Settings, TopicImage, features,
};
use raftsman_protocol::messages::alter_link::{SourceLog, SourceTopic};
use raftsman_protocol::messages::create_partitions::CreatePartitionsTopic;
use raftsman_protocol::messages::create_topics::CreatableTopic;
use raftsman_settings::TopicConfig;
use raftsman_types::{ErrorCode, TopicId, WallTime, is_internal_topic};
use rand::Rng;

use super::change::{LinkChange, invalid};
use crate::decide::admin::{configs, create_partitions, topic_plan};
use crate::decide::context::{Draft, RequestError, rejection};
use crate::decide::partitions::assignment::{MAX_PARTITIONS_PER_REQUEST, create};
use crate::decide::partitions::deleted;
use crate::decide::partitions::reassignment::target_replicas;

impl LinkChange<'_> {
    /// Creates or updates the mirror of a source topic. In a failback, the source topic is a promoted former mirror of
    /// a local topic. If `may_adopt` is set, that local topic is then adopted: it becomes the mirror. Only a user's
    /// `create` command sets `may_adopt`, because adoption makes a writable topic read-only.
    pub fn follow(&mut self, source: &SourceTopic, may_adopt: bool, rng: &mut impl Rng) {
        let existing = self.draft.image().topic_by_name(&source.name).cloned();
        let mirror = existing.as_ref().and_then(|topic| self.draft.image().mirrors.get(&topic.id)).cloned();
        let is_returning = |topic: &TopicImage| {
            may_adopt && topic.id.0 == source.promoted_from && mirror.as_ref().is_none_or(|it| it.state.is_writable())
        };
        let followed = match (&existing, mirror.as_ref().filter(|mirror| mirror.link_id == self.link.id)) {
            (Some(topic), Some(mirror)) if mirror.state.follows() && mirror.has_source(TopicId(source.topic_id)) => {
                self.align(topic, source, rng)
            }
            (_, Some(_)) => Ok(()),
            _ if !self.link.state.copies() || is_internal_topic(&source.name) => Ok(()),
            _ if self.deleted_copy(source).is_some() => Ok(()),
            _ if !self.owner_may(Operation::Alter, Resource::Topic(&source.name)) => {
                let message = format!(
                    "{} created the link, and needs the Alter permission on this topic in this cluster.",
                    self.link.owner
                );
                Err(rejection(ErrorCode::TopicAuthorizationFailed, message))
            }
            (Some(topic), None) if is_returning(topic) => {
                self.adopt(topic, source);
                Ok(())
            }
            (Some(_), None) => {
                let message = format!(
                    "This cluster already has a topic of this name. To set its own records aside and follow the \
                     source, run `raftsman link rewind {} --topic TOPIC`, or delete the topic.",
                    self.name
                );
                Err(rejection(ErrorCode::TopicAlreadyExists, message))
            }
            (None, None) => self.create(source, None, rng),
        };
        if let Err(error) = followed {
            let kind = match error.code {
                ErrorCode::TopicAuthorizationFailed => NoteKind::Permission,
                ErrorCode::TopicAlreadyExists => NoteKind::NameTaken,
                _ => NoteKind::Topic,
            };
            self.note(kind, &source.name, error.message);
        }
        self.draft.may_split();
    }

    /// Returns the record of a deletion, if a user deleted this link's mirror of `source` after it became writable. The
    /// link must not recreate such a mirror automatically.
    ///
    /// If the source topic has been recreated since, returns `None`, so that the new topic is copied. The exception is
    /// an old source topic with records that were never copied (`Link::grown_topics`), because copying the new topic
    /// would clear the warning about those records.
    pub fn deleted_copy(&self, source: &SourceTopic) -> Option<&DeletedMirror> {
        let deleted = self.draft.image().deleted_mirrors.get(&(self.link.id, (&source.name).into()))?;
        let has_grown = self.link.grown_topics.contains_key(&*source.name);
        (has_grown || deleted.has_source(TopicId(source.topic_id))).then_some(&**deleted)
    }

    pub fn new_mirror(&self, source: &SourceTopic, replaced: Option<&TopicImage>) -> Mirror {
        let earlier = replaced.and_then(|topic| self.draft.image().mirrors.get(&topic.id));
        Mirror {
            link: self.name.clone(),
            link_id: self.link.id,
            source_topic_id: TopicId(source.topic_id),
            state: self.first_state(),
            epoch: self.epoch_after(earlier.map_or(0, |mirror| mirror.epoch)),
            failures: BTreeMap::new(),
            complete_at: self.call.context.wall_time,
            accepts_gaps: false,
            may_have_diverged: false,
            promotion: 0,
            offsets: Vec::new(),
            ends: Vec::new(),
        }
    }

    fn adopt(&mut self, topic: &TopicImage, source: &SourceTopic) {
        let end = |offset: &i64| MirrorEnd { offset: *offset, source_offset: -1, aborted_producers: Vec::new() };
        let ends = source.promoted_ends.iter().map(end).collect();
        let complete_at = WallTime(source.promoted_ms);
        let start = |start: &i64| MirrorOffsets { source_start: *start, ..Default::default() };
        let mut offsets = source.promoted_starts.iter().map(start).collect::<Vec<_>>();
        if !offsets.is_empty()
            && let Err(message) = features::check_link_option(self.draft.image(), "a source with a start position")
        {
            return self.note(NoteKind::Topic, &source.name, message);
        }
        // The local log can be reused only if it still has the unexpired records that the source topic has kept from
        // before its promotion. Store the first such offset in `needed_from`. Each partition leader compares its log
        // start offset with it, and reports the partition as diverged if records are missing.
        if features::has_link_accounts(self.draft.image()) {
            offsets.resize(offsets.len().max(source.logs.len()), MirrorOffsets::default());
            let compacts_more = self.compacts_more(topic, source);
            for ((offsets, log), end) in offsets.iter_mut().zip(&source.logs).zip(&source.promoted_ends) {
                offsets.needed_from = if compacts_more { -1 } else { log.first_wanted };
                offsets.common_end = *end;
            }
        }
        self.store_mirror(
            topic.id,
            Mirror { state: LinkState::Adopting, ends, complete_at, offsets, ..self.new_mirror(source, Some(topic)) },
        );
    }

    /// Creates an empty mirror topic. If `replaced` is set, that topic is deleted in the same log entry, so that no
    /// client can create a topic with its name in between.
    pub fn create(
        &mut self,
        source: &SourceTopic,
        replaced: Option<&TopicImage>,
        rng: &mut impl Rng,
    ) -> Result<(), RequestError> {
        let context = self.call.context;
        let settings = self.settings(source)?;
        let mut mirror = self.new_mirror(source, replaced);
        if source.logs.iter().any(|log| log.first_wanted > log.start) {
            let start = |log: &SourceLog| MirrorOffsets { start: log.first_wanted, ..Default::default() };
            mirror.offsets = source.logs.iter().map(start).collect();
        }
        let mut without_old = Draft::new(self.draft.image());
        replaced.iter().for_each(|old| deleted::delete(context, &mut without_old, old));
        let wanted = CreatableTopic {
            name: source.name.clone(),
            num_partitions: source.partitions.clamp(0, MAX_PARTITIONS_PER_REQUEST as i32),
            replication_factor: replaced
                .and_then(|old| old.partition(0))
                .map_or(-1, |it| target_replicas(it).len() as i16),
            ..Default::default()
        };
        let plan = topic_plan::plan(context, without_old.image(), &wanted, &mut self.partitions_left, rng)?;
        replaced.iter().for_each(|old| deleted::delete(context, &mut self.draft, old));
        let topic_id = topic_plan::new_topic_id(self.draft.image(), rng);
        topic_plan::add_topic(&mut self.draft, &(&source.name).into(), topic_id, settings);
        self.store_mirror(topic_id, mirror);
        if let Some(count) =
            plan.replicas.first().map(Vec::len).filter(|count| *count < source.replicas.max(0) as usize)
        {
            let message = format!(
                "The replication factor is {count} here, but {} in the source cluster. New mirror topics use \
                 default.replication.factor, and kafka-reassign-partitions adds replicas to existing ones.",
                source.replicas
            );
            self.note(NoteKind::Replicas, &source.name, message);
        }
        for (partition, replicas) in (0..).zip(plan.replicas) {
            create(&mut self.draft, topic_id, &source.name, partition, replicas);
        }
        Ok(())
    }

    pub fn align(&mut self, topic: &TopicImage, source: &SourceTopic, rng: &mut impl Rng) -> Result<(), RequestError> {
        let present = topic.partitions.len() as i32;
        if source.partitions > present {
            let count = source.partitions.min(present + MAX_PARTITIONS_PER_REQUEST as i32);
            let wanted = CreatePartitionsTopic { name: source.name.clone(), count, assignments: None };
            let (_, added) = create_partitions::plan(
                self.call.context,
                self.draft.image(),
                &wanted,
                &mut self.partitions_left,
                rng,
            )?;
            for (partition, replicas) in (present..).zip(added) {
                create(&mut self.draft, topic.id, &topic.name, partition, replicas);
            }
        }
        let settings = self.settings(source)?;
        let resource = ConfigResource::topic(topic.name.clone());
        self.draft.as_one_entry(|draft| configs::carry_out(self.call.context, draft, &resource, &settings));
        Ok(())
    }

    /// Returns the settings that a mirror topic should have: the source's values for the settings that links copy, and
    /// the existing local values for all others.
    fn settings(&self, source: &SourceTopic) -> Result<Settings, RequestError> {
        let image = self.draft.image();
        let stored = image.configs.get(&ConfigResource::topic(&*source.name));
        let mut settings = stored.map(|stored| (**stored).clone()).unwrap_or_default();
        settings.retain(|key, _| !Mirror::follows_setting(key));
        let rejected = |error| invalid(format!("The source's settings are not valid in this cluster: {error}"));
        for config in source.configs.iter().filter(|config| Mirror::follows_setting(&config.key)) {
            TopicConfig::validate(&config.key, &config.value).map_err(rejected)?;
            settings.insert((&config.key).into(), (&config.value).into());
        }
        image.check_topic_settings(&source.name, &settings, &self.call.context.settings.file).map_err(rejected)?;
        configs::check_size(settings.iter().map(|(key, value)| (&**key, &**value)))?;
        Ok(settings)
    }
}
