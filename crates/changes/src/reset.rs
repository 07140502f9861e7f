//! Previews and applies the reset of a group's offsets.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_client::any_group::{Group, Kind};
use raftsman_client::{Adjustment, Client, OffsetAt, Offsets, ResetTo};
use raftsman_types::{TopicId, TopicPartition, listed};

use crate::position::{Resolved, resolve};
use crate::{ChangeError, groups, topics};

pub struct ResetRequest<'a> {
    pub group: &'a str,
    pub to: ResetTo,
    /// If empty, all topics in which the group has an offset.
    pub topics: &'a [String],
    /// If empty, all partitions.
    pub partitions: &'a [i32],
}

#[derive(Debug, Clone, Copy)]
pub struct Move {
    pub current: Option<i64>,
    pub offset: i64,
    pub adjustment: Option<Adjustment>,
}

#[derive(Debug, Default)]
pub struct Reset {
    pub moves: BTreeMap<TopicPartition, Move>,
    pub topic_ids: BTreeMap<String, TopicId>,
    /// At most this many records precede the new offsets of the partitions that had none.
    pub passed_over: i64,
    /// Sentences to show with the moves.
    pub notes: Vec<String>,
}

fn offsets_of(group: Option<&Group>) -> Offsets {
    let committed = group.iter().flat_map(|group| &group.committed);
    committed.map(|(at, committed)| (at.clone(), committed.offset)).collect()
}

impl Reset {
    /// Covers the partitions without an offset too, where a consumer would otherwise apply `auto.offset.reset`.
    /// `group` is `None` if it does not exist yet.
    pub async fn preview(
        client: &Client,
        request: &ResetRequest<'_>,
        group: Option<&Group>,
        now_ms: i64,
    ) -> Result<Reset, ChangeError> {
        let of_queue = groups::check_reset(client, request.group).await?;
        let current = offsets_of(group);
        let (mut reset, mut partitions) = (Reset::default(), Vec::new());
        for name in topic_names(request, group, &current)? {
            let topic = topics::find(client, &name).await?;
            partitions.extend(topics::partitions(&name, &topic, request.partitions)?);
            reset.topic_ids.insert(name, topic.id);
        }
        if request.topics.is_empty() && matches!(request.to, ResetTo::Shift(_)) {
            let (with, without): (Vec<_>, Vec<_>) = partitions.iter().cloned().partition(|at| current.contains_key(at));
            if !with.is_empty() && !without.is_empty() {
                reset.notes.push(format!("The group has no offset to shift in {}.", listed(&without, 10)));
                partitions = with;
            }
        }
        let Resolved { offsets, note, beyond_end } = resolve(client, partitions, request.to, &current, now_ms).await?;
        beyond_end.map_or(Ok(()), Err)?;
        reset.notes.extend(of_queue.into_iter().chain(note));
        let without_offset = Vec::from_iter(offsets.keys().filter(|at| !current.contains_key(at)).cloned());
        for (at, (start, _)) in client.plan_at(without_offset, OffsetAt::Earliest).await? {
            reset.passed_over += offsets.get(&at).map_or(0, |(offset, _)| (offset - start).max(0));
        }
        for (at, (offset, adjustment)) in offsets {
            let current = current.get(&at).copied();
            reset.moves.insert(at, Move { current, offset, adjustment });
        }
        Ok(reset)
    }

    /// Commits the new offsets, unless the group or one of the topics has changed since the preview.
    pub async fn apply(&self, client: &Client, name: &str) -> Result<(), ChangeError> {
        groups::check_reset(client, name).await?;
        for (topic, id) in &self.topic_ids {
            topics::check_not_recreated(client, topic, *id, "nothing was changed").await?;
        }
        let group = groups::find(client, name).await?;
        group.iter().try_for_each(groups::check_inactive)?;
        let current = offsets_of(group.as_ref());
        if self.moves.iter().any(|(at, planned)| current.get(at) != planned.current.as_ref()) {
            let why = format!("group {name} has committed other offsets meanwhile, so nothing was changed");
            return Err(ChangeError::Outdated(why));
        }
        let offsets: Offsets = self.moves.iter().map(|(at, planned)| (at.clone(), planned.offset)).collect();
        group.map_or(Kind::Consumer, |group| group.kind).alter_offsets(client, name, &offsets).await?;
        Ok(raftsman_queues::reset_journal(client, name, &offsets).await?)
    }
}

fn topic_names(
    request: &ResetRequest<'_>,
    group: Option<&Group>,
    current: &Offsets,
) -> Result<BTreeSet<String>, ChangeError> {
    let why = match group {
        _ if !request.topics.is_empty() => return Ok(request.topics.iter().cloned().collect()),
        None => "does not exist",
        Some(group) if group.coverage.has_hidden_topics => "also reads topics that you may not describe",
        Some(_) if current.is_empty() => "has no offsets to move in the topics that you may describe",
        Some(_) => return Ok(current.keys().map(|at| at.topic.to_string()).collect()),
    };
    Err(ChangeError::NeedsTopic(format!("group {} {why}", request.group)))
}
