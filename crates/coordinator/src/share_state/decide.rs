use std::sync::Arc;

use raftsman_types::{ErrorCode, WallTime};

use super::merge::{finished_count, merge, since_snapshot, updated};
use super::{Action, Change, EpochHistory, Key, Record, Reply, Request, State, Stored, Update, Value};

/// A share state with fewer batches than this is always written as a ShareSnapshot, because a ShareUpdate would save
/// little space.
const MIN_BATCHES_FOR_UPDATE: usize = 8;

/// Returns the records to write for a request, and the response.
pub(super) fn decide(state: &State, now: WallTime, request: &Request) -> (Vec<Record>, Reply) {
    let stored = state.get(&request.key);
    let next = match &request.action {
        Action::Initialize { state_epoch, start, history } => decide_initialize(stored, *state_epoch, *start, history),
        Action::Read { leader_epoch } => read(stored, *leader_epoch),
        Action::Write(change) => decide_write(stored, change, now),
        Action::Summarize => return (Vec::new(), Ok(stored.cloned())),
        Action::Rewrite => match stored {
            Some(stored) => Ok((**stored).clone()),
            None => return (Vec::new(), Ok(None)),
        },
        Action::Delete => {
            let gone = stored.map(|_| replace(state, &request.key, Value::Tombstone));
            return (gone.unwrap_or_default(), Ok(None));
        }
    };
    let mut next = match next {
        Ok(next) => next,
        Err(error) => return (Vec::new(), Err(error)),
    };
    if let Some(stored) = stored
        && **stored == next
        && request.action != Action::Rewrite
    {
        return (Vec::new(), Ok(Some(Arc::clone(stored))));
    }
    if let (Some(stored), Action::Write(change)) = (stored, &request.action)
        && let Some((update, next)) = as_update(stored, change, &next)
    {
        return (vec![Record { key: request.key.clone(), value: Value::Update(update) }], Ok(Some(Arc::new(next))));
    }
    next.updates = None;
    next.snapshot_epoch = stored.map_or(0, |stored| stored.snapshot_epoch.wrapping_add(1));
    next.created_ms = stored.map_or(now.0, |stored| stored.created_ms);
    next.written_ms = now.0;
    let next = Arc::new(next);
    (replace(state, &request.key, Value::Snapshot(Arc::clone(&next))), Ok(Some(next)))
}

/// Returns the records that replace a state with a snapshot or a tombstone.
///
/// If the state has ShareUpdate records, an empty update is also written to overwrite the last update. Updates have
/// their own record key and Kafka has no tombstones for them, so compaction would keep the last update forever. Kafka
/// and older Raftsman releases would restore a deleted state from it.
pub(super) fn replace(state: &State, key: &Key, value: Value) -> Vec<Record> {
    let empty = state.get(key).filter(|stored| stored.updates.is_some()).map(|stored| {
        let snapshot_epoch = stored.snapshot_epoch;
        Value::Update(Update {
            snapshot_epoch,
            leader_epoch: -1,
            start: -1,
            finished_count: -1,
            keeps_history: false,
            batches: Vec::new(),
        })
    });
    // The empty update erases the previous update. It must follow a snapshot, because the previous update is needed
    // until the snapshot is in the log. It must precede a tombstone, which has to be the share partition's last record.
    let values = if value == Value::Tombstone { [empty, Some(value)] } else { [Some(value), empty] };
    values.into_iter().flatten().map(|value| Record { key: key.clone(), value }).collect()
}

/// Returns the update that turns `before` into `next`, and the state after its replay. `None` if a snapshot is needed.
fn as_update(before: &Stored, change: &Change, next: &Stored) -> Option<(Update, Stored)> {
    if next.batches.len() < MIN_BATCHES_FOR_UPDATE || change.replaces_all() || next.state_epoch != before.state_epoch {
        return None;
    }
    // Only a snapshot has the number of removed records, and the history.
    if next.removed_count != before.removed_count || next.history != before.history {
        return None;
    }
    let batches = since_snapshot(before, &change.batches, next.start);
    // Write a snapshot instead once the updates since the last snapshot are together as large as a snapshot. Earlier
    // updates are not kept, so their total size is an estimate. It assumes that each update was larger than the one
    // before by as many batches as this change has.
    let update_count = batches.len().div_ceil(change.batches.len().max(1));
    if batches.len() * (update_count + 1) / 2 >= next.batches.len() {
        return None;
    }
    let Stored { snapshot_epoch, leader_epoch, start, finished_count, .. } = *next;
    let keeps_history = next.history.epoch().is_some();
    let update = Update { snapshot_epoch, leader_epoch, start, finished_count, keeps_history, batches };
    // Write a ShareUpdate record only if replaying it reproduces the state `next`. It does not if `next` has a lower
    // delivery count, because replay, as in Kafka, never lowers one.
    let replayed = updated(before, &update);
    (replayed.batches == next.batches).then_some((update, replayed))
}

fn decide_initialize(
    stored: Option<&Arc<Stored>>,
    state_epoch: i32,
    start: i64,
    history: &EpochHistory,
) -> Result<Stored, ErrorCode> {
    let before = stored.map_or_else(Stored::default, |stored| (**stored).clone());
    if before.state_epoch > state_epoch {
        return Err(ErrorCode::FencedStateEpoch);
    }
    let finished_count = if start < 0 { -1 } else { 0 };
    Ok(Stored {
        state_epoch,
        history: history.clone(),
        start,
        finished_count,
        batches: Vec::new(),
        removed_count: 0,
        removed_ms: 0,
        ..before
    })
}

fn read(stored: Option<&Arc<Stored>>, leader_epoch: i32) -> Result<Stored, ErrorCode> {
    let before = stored.map_or_else(Stored::default, |stored| (**stored).clone());
    if before.leader_epoch > leader_epoch {
        return Err(ErrorCode::FencedLeaderEpoch);
    }
    Ok(Stored { leader_epoch, ..before })
}

fn decide_write(stored: Option<&Arc<Stored>>, change: &Change, now: WallTime) -> Result<Stored, ErrorCode> {
    // A partition leader sends `Action::Read` before it writes, and that creates the share state. If the state is
    // missing now, it has been deleted since.
    let before = stored.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    if before.leader_epoch > change.leader_epoch {
        return Err(ErrorCode::FencedLeaderEpoch);
    }
    if before.state_epoch > change.state_epoch {
        return Err(ErrorCode::FencedStateEpoch);
    }
    let is_earlier = change.history.epoch().is_some_and(|epoch| before.history.is_before(epoch));
    let truncated = change.lost_from.filter(|_| is_earlier).map(|end| before.truncated(end));
    let before = truncated.as_ref().unwrap_or(before);
    let (start, batches, history) = match change.replaces_all() {
        true => (change.start, merge(&[], &change.batches, change.start), change.history.clone()),
        // Merge the change instead of replacing the stored state, because writes may arrive out of order.
        false => {
            let start = change.start.max(before.start);
            (start, merge(&before.batches, &change.batches, start), before.history.merged(&change.history))
        }
    };
    let removed = before.unfinished_below(change.log_start.min(start));
    Ok(Stored {
        removed_count: before.removed_count.saturating_add(removed),
        removed_ms: if removed > 0 { now.0 } else { before.removed_ms },
        state_epoch: change.state_epoch,
        leader_epoch: change.leader_epoch,
        history,
        start,
        finished_count: finished_count(&batches),
        batches,
        updates: before.updates.clone(),
        ..*before
    })
}
