use std::collections::BTreeSet;
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_types::{Backoff, ErrorCode};

use super::activity::MarkerProgress;
use super::serve::Current;
use super::{Call, EventContext, Markers, Partition, Status, TopicIds, Transaction, Transactions};
use crate::runtime::TransactionEnd;

/// The backoff before resending the markers of a transaction that includes a deleted topic.
pub(super) const RETRY_BACKOFF: Duration = Duration::from_millis(100);

/// The delay before a failed write of markers is retried.
const BACKOFF: Backoff = Backoff { initial: Duration::from_millis(20), max: Duration::from_secs(1) };

impl Transactions {
    /// Asks the partition leaders to write the markers, once the PrepareCommit or PrepareAbort record is committed.
    pub(super) fn send_markers(
        &mut self,
        ctx: &mut EventContext<'_>,
        id: &Str,
        ending: &Transaction,
        end: TransactionEnd,
    ) {
        let again_at = Some(ctx.now.monotonic + BACKOFF.max);
        self.activity(id).markers =
            Some(MarkerProgress { left: None, again_at, pause: BACKOFF.initial, awaits_record: true });
        ctx.call_if_written(markers(id, ending, end, None));
    }

    /// Resends the marker request for the partitions in `left`, or for all of the transaction's partitions if `left` is
    /// `None`.
    pub(super) fn retry_markers(
        &mut self,
        ctx: &mut EventContext<'_>,
        id: &Str,
        ending: &Transaction,
        end: TransactionEnd,
        left: Option<Vec<Partition>>,
    ) {
        if ending.has_deleted_topic(&self.image) {
            let mut next = ending.clone();
            next.defer_markers(&self.image);
            self.schedule_deferred(ctx, id, &next);
            self.store(ctx, id, next);
            self.activity(id).markers = Some(MarkerProgress::lost(ctx.now.monotonic + RETRY_BACKOFF));
            return;
        }
        ctx.call(markers(id, ending, end, left.as_ref()));
        let last_pause = self.activity(id).markers.as_ref().map(|markers| markers.pause);
        let pause = BACKOFF.after(last_pause.unwrap_or_default());
        self.activity(id).markers = Some(MarkerProgress { left, again_at: None, pause, awaits_record: false });
    }

    /// Handles the per-partition results of a [`Call::Markers`], including failures to reach a leader.
    pub(super) fn on_markers_response(
        &mut self,
        ctx: &mut EventContext<'_>,
        asked: Markers,
        outcomes: &[(Partition, ErrorCode)],
    ) {
        let id = asked.transactional_id;
        ctx.depend_on([id.clone()]);
        let mut current = ctx.state.get(&id).cloned();
        let Some(stored) = &current else { return };
        if stored.status != Status::Ending(asked.end) || stored.producer != asked.producer {
            return;
        }
        let done: BTreeSet<&Partition> =
            outcomes.iter().filter(|(_, error)| is_done(*error)).map(|(partition, _)| partition).collect();
        let left: Vec<Partition> = asked.partitions.into_iter().filter(|partition| !done.contains(partition)).collect();
        let is_over = left.is_empty();
        let now = ctx.now.monotonic;
        let markers = self.activity(&id).markers.get_or_insert_with(|| MarkerProgress::lost(now));
        markers.again_at = Some(now + markers.pause);
        markers.left = Some(left);
        if is_over {
            self.end(ctx, &id, &mut current, asked.end);
        }
        self.finish_step(ctx, &id);
    }

    /// Writes the CompleteCommit or CompleteAbort record after all markers are written. If the log rejects that record,
    /// `Timer::Wake` retries the write.
    pub(super) fn end(&mut self, ctx: &mut EventContext<'_>, id: &Str, current: &mut Current, end: TransactionEnd) {
        if let Some(markers) = &mut self.activity(id).markers {
            markers.again_at = Some(ctx.now.monotonic + BACKOFF.max);
        }
        if let Some(ending) = current.clone() {
            self.write(ctx, id, current, ending.ended(end, ctx.now.wall));
            self.resume(ctx, id, current);
        }
    }
}

fn markers(id: &Str, ending: &Transaction, end: TransactionEnd, left: Option<&Vec<Partition>>) -> Call {
    Call::Markers(Markers {
        transactional_id: id.clone(),
        producer: ending.producer,
        end,
        partitions: left.cloned().unwrap_or_else(|| ending.partitions.iter().cloned().collect()),
        topic_ids: TopicIds(ending.topic_ids.iter().cloned().collect()),
        is_deferred: false,
        bumps_epoch: ending.bumps_epoch,
    })
}

/// Whether a marker write that returned `error` needs no retry.
pub(super) fn is_done(error: ErrorCode) -> bool {
    match error {
        ErrorCode::None => true,
        // The partition has already seen a higher producer epoch, which ended the transaction there.
        ErrorCode::InvalidProducerEpoch => true,
        // The partition's message format predates transactions, so the partition cannot store a marker.
        ErrorCode::UnsupportedForMessageFormat => true,
        _ => false,
    }
}
