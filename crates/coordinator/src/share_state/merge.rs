use raftsman_types::Offset;

use super::record::Update;
use super::{ACKNOWLEDGED, ARCHIVED, ARCHIVING, EpochHistory, NOT_BEGUN, StateBatch, Stored};

/// Merges a leader's batches (`written`) into the stored batches (`known`), and drops offsets below `start`. Each
/// record keeps its most advanced state (see [`progress`]), because the network may reorder writes. The result is
/// sorted, and adjacent batches with equal state are combined.
pub(super) fn merge(known: &[StateBatch], written: &[StateBatch], start: Offset) -> Vec<StateBatch> {
    merge_by(known, written, start, progress)
}

/// Applies a ShareUpdate record as Kafka does: -1 leaves a field unchanged. If two batches cover the same record, the
/// higher delivery count takes precedence, and then the higher state code.
pub(super) fn updated(before: &Stored, update: &Update) -> Stored {
    let start = if update.start < 0 { before.start } else { update.start };
    let batches = merge_by(&before.batches, &update.batches, start.max(0), precedence);
    Stored {
        leader_epoch: before.leader_epoch.max(update.leader_epoch),
        history: if update.keeps_history { before.history.clone() } else { EpochHistory::default() },
        start,
        finished_count: if start == NOT_BEGUN { -1 } else { finished_count(&batches) },
        batches,
        updates: Some(since_snapshot(before, &update.batches, start)),
        ..*before
    }
}

/// Returns all batches that have changed since the last snapshot: `before.updates` merged with `written`.
pub(super) fn since_snapshot(before: &Stored, written: &[StateBatch], start: Offset) -> Vec<StateBatch> {
    merge_by(before.updates.as_deref().unwrap_or_default(), written, start.max(0), precedence)
}

/// Orders delivery states. If two batches cover the same record, the merge keeps the state with the higher rank.
type Rank = (i8, i16, i8);

/// Merges `written` into `known`, which must be sorted. Where batches overlap, the batch with the higher `rank` wins.
fn merge_by(
    mut known: &[StateBatch],
    written: &[StateBatch],
    start: Offset,
    rank: fn(&StateBatch) -> Rank,
) -> Vec<StateBatch> {
    let mut written = written.to_vec();
    written.sort_by_key(|batch| batch.first);
    let mut merged = Merged { batches: Vec::with_capacity(known.len() + written.len()), next: start };
    for new in &written {
        while let Some((old, rest)) = known.split_first().filter(|(old, _)| old.first <= new.last) {
            merged.append(old, new.first.saturating_sub(1));
            if old.last >= new.first {
                merged.append(new, old.first.saturating_sub(1));
                merged.append(if rank(old) > rank(new) { old } else { new }, old.last.min(new.last));
            }
            if old.last > new.last {
                break;
            }
            known = rest;
        }
        merged.append(new, new.last);
    }
    known.iter().for_each(|old| merged.append(old, old.last));
    merged.batches
}

struct Merged {
    batches: Vec<StateBatch>,
    /// The offset after the last batch in `batches`, or the start offset while there is none. `append` skips offsets
    /// below it, so that batches never overlap.
    next: Offset,
}

impl Merged {
    /// Appends the part of a batch that lies in `next..=to`.
    fn append(&mut self, batch: &StateBatch, to: Offset) {
        let first = batch.first.max(self.next);
        let last = batch.last.min(to).min(Offset::MAX - 1);
        if first > last {
            return;
        }
        self.next = last + 1;
        match self.batches.last_mut() {
            Some(previous) if previous.last + 1 == first && precedence(previous) == precedence(batch) => {
                previous.last = last
            }
            _ => self.batches.push(StateBatch { first, last, ..*batch }),
        }
    }
}

/// Ranks a batch as Kafka does: by delivery count, then by state code.
fn precedence(batch: &StateBatch) -> Rank {
    (0, batch.deliveries, batch.state)
}

/// Ranks a batch by delivery progress: available, then archiving, then finished. A record only ever moves to a higher
/// rank, so the higher rank is the newer state.
fn progress(batch: &StateBatch) -> Rank {
    let stage = match batch.state {
        ACKNOWLEDGED | ARCHIVED => 2,
        ARCHIVING => 1,
        _ => 0,
    };
    (stage, batch.deliveries, batch.state)
}

/// Counts the acknowledged and archived records in `batches`.
pub(super) fn finished_count(batches: &[StateBatch]) -> i32 {
    let finished = batches.iter().filter(|batch| matches!(batch.state, ACKNOWLEDGED | ARCHIVED));
    let count = finished.fold(0i64, |count, batch| count.saturating_add(batch.last - batch.first).saturating_add(1));
    i32::try_from(count).unwrap_or(i32::MAX)
}
