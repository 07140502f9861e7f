use std::sync::Arc;

use raftsman_types::{ErrorCode, WallTime};

use super::merge::{finished_count, merge};
use super::{Action, Change, Record, Reply, Request, State, Stored, Value};

/// Returns the records to write for a request, and the response.
pub(super) fn decide(state: &State, now: WallTime, request: &Request) -> (Vec<Record>, Reply) {
    let stored = state.get(&request.key);
    let next = match &request.action {
        Action::Initialize { state_epoch, start } => decide_initialize(stored, *state_epoch, *start),
        Action::Read { leader_epoch } => read(stored, *leader_epoch),
        Action::Write(change) => decide_write(stored, change),
        Action::Summarize => return (Vec::new(), Ok(stored.cloned())),
        Action::Rewrite => match stored {
            Some(stored) => Ok((**stored).clone()),
            None => return (Vec::new(), Ok(None)),
        },
        Action::Delete => {
            let gone = stored.map(|_| Record { key: request.key.clone(), value: Value::Tombstone });
            return (gone.into_iter().collect(), Ok(None));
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
    next.snapshot_epoch = stored.map_or(0, |stored| stored.snapshot_epoch.wrapping_add(1));
    next.created_ms = stored.map_or(now.0, |stored| stored.created_ms);
    next.written_ms = now.0;
    let next = Arc::new(next);
    (vec![Record { key: request.key.clone(), value: Value::Snapshot(Arc::clone(&next)) }], Ok(Some(next)))
}

fn decide_initialize(stored: Option<&Arc<Stored>>, state_epoch: i32, start: i64) -> Result<Stored, ErrorCode> {
    let before = stored.map_or_else(Stored::default, |stored| (**stored).clone());
    if before.state_epoch > state_epoch {
        return Err(ErrorCode::FencedStateEpoch);
    }
    Ok(Stored { state_epoch, start, finished_count: if start < 0 { -1 } else { 0 }, batches: Vec::new(), ..before })
}

fn read(stored: Option<&Arc<Stored>>, leader_epoch: i32) -> Result<Stored, ErrorCode> {
    let before = stored.map_or_else(Stored::default, |stored| (**stored).clone());
    if before.leader_epoch > leader_epoch {
        return Err(ErrorCode::FencedLeaderEpoch);
    }
    Ok(Stored { leader_epoch, ..before })
}

fn decide_write(stored: Option<&Arc<Stored>>, change: &Change) -> Result<Stored, ErrorCode> {
    // If there is no stored state, it was deleted after the partition leader read it.
    let before = stored.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    if before.leader_epoch > change.leader_epoch {
        return Err(ErrorCode::FencedLeaderEpoch);
    }
    if before.state_epoch > change.state_epoch {
        return Err(ErrorCode::FencedStateEpoch);
    }
    let (start, batches) = match change.replaces_all() {
        true => (change.start, merge(&[], &change.batches, change.start)),
        // The change is merged into the stored state, because writes may arrive out of order.
        false => {
            let start = change.start.max(before.start);
            (start, merge(&before.batches, &change.batches, start))
        }
    };
    Ok(Stored {
        state_epoch: change.state_epoch,
        leader_epoch: change.leader_epoch,
        start,
        finished_count: finished_count(&batches),
        batches,
        ..(**before).clone()
    })
}
