//! Handles `raftsman link rewind`, which makes writable topics mirror the source again from the divergence point.
//!
//! A promotion or failover stores the topic's log end offsets in the cluster where the topic became writable. Both
//! clusters have the same records up to the offsets that the latest promotion or failover stored.

use raftsman_metadata::{
    ConfigResource, LinkState, Mirror, MirrorEnd, MirrorOffsets, NoteKind, Operation, RemoteLogUse, TopicImage,
    features,
};
use raftsman_protocol::messages::alter_link::{AlterLinkRequest, SourceTopic};
use raftsman_settings::topic;
use raftsman_types::{Offset, TopicId, WallTime};
use rand::Rng;

use super::change::{LinkChange, invalid};
use super::commands::authorize;
use crate::decide::context::RequestError;

/// The divergence point of a topic: the offsets at which one cluster last stopped copying it from the other cluster.
struct Fork {
    ends: Vec<Offset>,
    /// The time up to which the copy is known to have all of its source's tombstones ([`Mirror::complete_at`]).
    complete_at: WallTime,
    /// Whether the topic became writable in this cluster through a promotion, which is usually meant to be permanent.
    is_promoted_here: bool,
}

impl LinkChange<'_> {
    pub fn rewind(&mut self, request: &AlterLinkRequest, rng: &mut impl Rng) -> Result<(), RequestError> {
        features::check_link_option(self.draft.image(), "rewind").map_err(invalid)?;
        let name = &self.name;
        let found = &request.sync.source_cluster_id;
        let expected = &self.link.source_cluster_id;
        if **found != **expected {
            return Err(invalid(format!(
                "The link {name} follows cluster {expected}, but has reached cluster {found}."
            )));
        }
        if self.link.state == LinkState::FailingOver {
            return Err(invalid(format!("The link {name} is failing over. Wait until the failover has finished.")));
        }
        let is_forced = request.force || !request.topics.is_empty();
        let mut is_changed = false;
        for source in &request.sync.topics {
            is_changed |= self.rewind_topic(source, is_forced, rng)?;
            self.draft.may_split();
        }
        // If the request rewinds a whole link that has failed over, the link follows the source again, even if no topic
        // needed a rewind. The exception is a reversed setup, in which the source cluster now mirrors this cluster's
        // topics.
        let image = self.draft.image();
        let is_followed = |it: &SourceTopic| image.topic_ids.get(&*it.name) == Some(&TopicId(it.follows));
        let ends_drill = self.link.state == LinkState::FailedOver
            && request.topics.is_empty()
            && !request.sync.topics.iter().any(is_followed);
        if self.link.state.is_writable() && (is_changed || ends_drill) {
            self.link.state = LinkState::Following;
            self.store_link();
        }
        self.update_growth(&[]);
        self.report_topics(&request.topics);
        Ok(())
    }

    /// Rewinds one topic. Returns whether the topic starts to follow the source.
    fn rewind_topic(
        &mut self,
        source: &SourceTopic,
        is_forced: bool,
        rng: &mut impl Rng,
    ) -> Result<bool, RequestError> {
        let Some(topic) = self.draft.image().topic_by_name(&source.name).cloned() else {
            let Some(deleted) = self.deleted_copy(source) else { return Ok(false) };
            if !deleted.is_failed_over && !is_forced {
                let message =
                    "The topic was promoted and deleted. To copy it again, name it with --topic, or add --force.";
                self.note(NoteKind::NameTaken, &source.name, message.to_owned());
                return Ok(false);
            }
            authorize(self.call, Operation::Alter, &source.name)?;
            return self.create(source, None, rng).map(|()| true);
        };
        let mirror = self.draft.image().mirrors.get(&topic.id).cloned();
        let read_only = mirror.as_deref().filter(|it| !it.state.is_writable());
        let is_stuck =
            |it: &Mirror| it.state == LinkState::Adopting || (it.state.is_rewinding() && !it.failures.is_empty());
        let fork = self.fork(&topic, mirror.as_deref(), source);
        let obstacle = match (read_only, &fork) {
            (Some(it), _) if it.link_id != self.link.id => format!("The topic follows the link {}.", it.link),
            (Some(it), _) if !is_stuck(it) => return Ok(false),
            _ if source.follows == topic.id.0 => "The source topic is a mirror of this topic.".to_owned(),
            _ if source.logs.len() != source.partitions as usize => "The topic has changed meanwhile.".to_owned(),
            (_, None) if !is_forced => {
                "The topic is not a copy of the source's. To replace it, name it with --topic, or add --force."
                    .to_owned()
            }
            (_, Some(fork)) if fork.is_promoted_here && !is_forced => {
                "The topic was promoted. To rewind it, name it with --topic, or add --force.".to_owned()
            }
            _ => return self.stop_topic(&topic, mirror.as_deref(), source, fork, rng).map(|()| true),
        };
        self.note(NoteKind::NameTaken, &source.name, obstacle);
        Ok(false)
    }

    /// Whether compaction in this cluster may have removed records that the source keeps.
    pub fn compacts_more(&self, topic: &TopicImage, source: &SourceTopic) -> bool {
        let settings = self.draft.image().configs.get(&ConfigResource::topic(topic.name.clone()));
        let policy = settings.and_then(|it| it.get(topic::CLEANUP_POLICY.name()));
        policy.is_some_and(|it| it.contains("compact")) && tombstone_retention_ms(source).is_none()
    }

    fn fork(&self, topic: &TopicImage, mirror: Option<&Mirror>, source: &SourceTopic) -> Option<Fork> {
        let id = TopicId(source.topic_id);
        // Check that the mirror was copied from this source topic. If a different link made the copy, the source topic
        // IDs must be equal and nonzero.
        let is_copy = |it: &&Mirror| match it.link_id == self.link.id {
            true => it.has_source(id),
            false => it.source_topic_id == id && id != TopicId::ZERO,
        };
        let here = mirror.filter(is_copy).map(|it| Fork {
            ends: it.ends.iter().map(|end| end.offset).collect(),
            complete_at: it.complete_at,
            is_promoted_here: it.state == LinkState::Promoted,
        });
        // Both clusters may have stored a divergence point, and normally the one with the higher offsets is used. But
        // if this topic was already rewound to the source's point, ignore that point. This cluster's point was then
        // stored later, even if its offsets are lower.
        let common_ends = mirror.filter(is_copy).into_iter().flat_map(|it| &it.offsets).map(|it| &it.common_end);
        let is_superseded =
            here.as_ref().is_some_and(|it| !it.is_promoted_here) && common_ends.eq(&source.promoted_ends);
        let there = (source.promoted_from == topic.id.0 && !is_superseded).then(|| Fork {
            ends: source.promoted_ends.clone(),
            complete_at: WallTime(source.promoted_ms),
            is_promoted_here: false,
        });
        let total = |fork: &Fork| fork.ends.iter().map(|end| i128::from(*end)).sum::<i128>();
        there.into_iter().chain(here).max_by_key(|fork| (total(fork), fork.complete_at))
    }

    /// Starts a rewind by making the topic read-only. If truncation cannot make the topic match the source, the topic
    /// is replaced by a new copy instead.
    fn stop_topic(
        &mut self,
        topic: &TopicImage,
        before: Option<&Mirror>,
        source: &SourceTopic,
        fork: Option<Fork>,
        rng: &mut impl Rng,
    ) -> Result<(), RequestError> {
        authorize(self.call, Operation::Alter, &topic.name)?;
        authorize(self.call, Operation::Delete, &topic.name)?;
        let mut mirror = self.new_mirror(source, Some(topic));
        if let Some(fork) = &fork {
            // If the divergence is older than the source's `delete.retention.ms`, compaction there may have removed
            // tombstones that this cluster never copied. The topic must then be copied from the start.
            let is_outdated =
                tombstone_retention_ms(source).is_some_and(|ms| mirror.complete_at.0 - fork.complete_at.0 > ms);
            if !is_outdated {
                mirror.complete_at = fork.complete_at;
            }
            let starts_over = is_outdated || self.compacts_more(topic, source);
            mirror.offsets = (0..source.logs.len()).map(|it| offsets(it, before, source, fork, starts_over)).collect();
        }
        let is_tiered = self.draft.image().remote_logs_of(topic.id).any(|(partition, log)| {
            let MirrorOffsets { needed_from, common_end, .. } = mirror.offsets_of(partition);
            log.usage == RemoteLogUse::Tiered && (log.next_offset() > common_end || log.start > needed_from)
        });
        let end = |index| MirrorEnd {
            offset: mirror.offsets_of(index).common_end,
            source_offset: -1,
            aborted_producers: Vec::new(),
        };
        mirror.ends = (0..source.partitions).map(end).collect();
        let cause = match fork {
            None => "It is not a copy of the source's topic",
            _ if topic.partitions.len() > source.logs.len() => "It has more partitions than the source's topic",
            _ if is_tiered => "Its records in tiered storage cannot be truncated",
            _ => {
                self.store_mirror(topic.id, Mirror { state: LinkState::Stopping, ..mirror });
                return self.align(topic, source, rng);
            }
        };
        if !self.call.context.settings.delete_topic {
            return Err(invalid(format!(
                "Topic {} has to be replaced. {cause}. Set delete.topic.enable=true on the controllers.",
                topic.name
            )));
        }
        self.store_mirror(topic.id, Mirror { state: LinkState::Recopying, offsets: Vec::new(), ..mirror });
        let message =
            format!("{cause}, so a new copy replaces the topic. `raftsman topics deleted` lists the old one.");
        self.note(NoteKind::Rewind, &topic.name, message);
        Ok(())
    }
}

fn offsets(
    index: usize,
    before: Option<&Mirror>,
    source: &SourceTopic,
    fork: &Fork,
    starts_over: bool,
) -> MirrorOffsets {
    let log = &source.logs[index];
    let before = before.map(|it| (it.state, it.offsets_of(index as i32)));
    // If the source's log ends before the divergence point, it has lost records and may differ at any offset. Assume
    // then that the two logs have no records in common.
    let common_end = fork.ends.get(index).copied().filter(|end| *end <= log.end).unwrap_or(0);
    let start = before.map_or(0, |(_, it)| it.start.min(common_end));
    MirrorOffsets {
        start,
        source_start: source.promoted_starts.get(index).copied().unwrap_or(0),
        needed_from: if starts_over || log.start > common_end { -1 } else { log.first_wanted.max(start) },
        common_end,
        old_end: before.filter(|(state, _)| state.is_rewinding()).map_or(0, |(_, it)| it.old_end),
        new_end: 0,
    }
}

/// The source topic's `delete.retention.ms`, or `None` if the topic is not compacted.
fn tombstone_retention_ms(source: &SourceTopic) -> Option<i64> {
    let setting = |key: &str| source.configs.iter().find(|it| it.key == key).map(|it| &*it.value);
    setting(topic::CLEANUP_POLICY.name()).filter(|policy| policy.contains("compact"))?;
    let retention = setting(topic::DELETE_RETENTION_MS.name()).and_then(|ms| ms.parse().ok());
    retention.or(topic::DELETE_RETENTION_MS.default_value())
}
