use std::collections::{BTreeMap, BTreeSet};

use raftsman_protocol::Str;
use raftsman_protocol::redrive::JOURNAL_SUFFIX;
use raftsman_types::WallTime;

use super::classic::{Group, GroupState};
use super::offsets::{Retention, decide_expiry, pending_offsets};
use super::{EventContext, Groups, Record, StoredGroup, Timer, consumer, streams};
use crate::Incident;

/// An offset expiry pass pauses after writing this many records, so that it does not block requests for long.
const RECORDS_PER_PASS: usize = 1_000;

impl Groups {
    pub(super) fn schedule_expiry(&mut self, ctx: &mut EventContext<'_>, unfinished: Option<Str>) {
        let interval = ctx.config.offsets_retention_check_interval;
        self.expiry.schedule(ctx.deadlines, Timer::Expiry, ctx.now.monotonic, interval, unfinished);
    }

    pub(super) fn expire_offsets(&mut self, ctx: &mut EventContext<'_>, first: &Str) {
        if ctx.now.is_expiry_suspended {
            return self.schedule_expiry(ctx, None);
        }
        let mut pending: BTreeMap<&Str, BTreeSet<(&Str, i32)>> = BTreeMap::new();
        for (group_id, topic, partition, _) in pending_offsets(ctx.stored) {
            pending.entry(group_id).or_default().insert((topic, partition));
        }
        // Skip share groups, which never expire.
        for (group_id, stored) in ctx.state.groups_from(first.clone()).filter(|(_, stored)| stored.share.is_none()) {
            if ctx.written().len() >= RECORDS_PER_PASS {
                return self.schedule_expiry(ctx, Some(group_id.clone()));
            }
            self.expire_group(ctx, group_id, stored, &pending.remove(group_id).unwrap_or_default());
        }
        self.schedule_expiry(ctx, None);
    }

    fn expire_group(
        &self,
        ctx: &mut EventContext<'_>,
        group_id: &Str,
        stored: &StoredGroup,
        pending: &BTreeSet<(&Str, i32)>,
    ) {
        // A redrive records its progress as the offsets of a journal group. These offsets never expire, because the
        // next redrive needs them if a redrive was killed. Deleting the dead-letter topic removes them.
        if group_id.ends_with(JOURNAL_SUFFIX) {
            return;
        }
        // A group with members keeps the offsets of its subscribed topics.
        let topics = match (&stored.consumer, &stored.streams) {
            (Some(group), _) if !group.is_empty() => Some(group.subscribed_topics()),
            (_, Some(group)) if !group.is_empty() => Some(group.input_topics()),
            _ => None,
        };
        let (retention, note) = match &topics {
            Some(topics) => (Retention::Subscribed(topics), Vec::new()),
            None => match empty_since(group_id, stored, ctx.now.wall) {
                Some((since_ms, note)) => (Retention::Empty { since_ms }, note),
                None => (retention(self.classic.get(group_id)), Vec::new()),
            },
        };
        let retention_ms = self.expiry.retention_ms(ctx.config.offsets_retention_ms);
        let expired = decide_expiry(retention_ms, ctx.now.wall, group_id, stored, &retention, pending);
        let offsets = expired.iter().filter(|record| matches!(record, Record::Offset { .. })).count();
        if offsets > 0 {
            ctx.report(Incident::OffsetsExpired { group: group_id.clone(), offsets });
        }
        let group_stays = offsets == expired.len();
        ctx.write(expired);
        if group_stays {
            ctx.write(note);
        }
    }
}

/// Returns the time since which a consumer or streams group is known to be empty, and any records that must be written
/// to store that time.
///
/// Kafka's records have no field for this time, so the target assignment's timestamp is used. When the last member
/// leaves, the group epoch moves ahead of the assignment epoch. The next expiry pass notices this, and advances the
/// assignment epoch with `now` as the timestamp.
fn empty_since(group_id: &Str, stored: &StoredGroup, now: WallTime) -> Option<(i64, Vec<Record>)> {
    if let Some(group) = stored.consumer.as_deref().filter(|group| group.exists()) {
        let mut draft = consumer::Draft::of(group_id, Some(group));
        if group.epoch() != group.assignment_epoch() {
            draft.finish_assignment(now);
        }
        return Some((draft.group.assigned_at_ms(), draft.records));
    }
    let group = stored.streams.as_deref().filter(|group| group.exists())?;
    let mut draft = streams::Draft::of(group_id, Some(group));
    if group.epoch() != group.assignment_epoch() {
        draft.finish_assignment(now);
    }
    Some((draft.group.assigned_at_ms(), draft.records))
}

fn retention(group: Option<&Group>) -> Retention<'_> {
    let Some(group) = group else { return Retention::Unmanaged };
    if group.protocol_type().is_none() {
        return if group.is_vacant() { Retention::Unmanaged } else { Retention::Kept };
    }
    match (group.state(), group.subscribed_topics()) {
        (GroupState::Empty, _) if group.is_vacant() => Retention::Empty { since_ms: group.state_since().0 },
        (GroupState::Stable, Some(topics)) => Retention::Subscribed(topics),
        _ => Retention::Kept,
    }
}
