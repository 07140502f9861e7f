use raftsman_types::Offset;

use super::record::Update;
use super::{ACKNOWLEDGED, ARCHIVED, ARCHIVING, NOT_BEGUN, StateBatch, Stored};

/// Merges a leader's batches into the stored batches, from offset `start`. Each record keeps its most advanced state,
/// because the network may reorder writes. The result is sorted, and adjacent batches with equal state are combined.
pub(super) fn merge(known: &[StateBatch], written: &[StateBatch], start: Offset) -> Vec<StateBatch> {
    merge_by(known, written, start, progress)
}

/// Applies a ShareUpdate record as Kafka does: -1 leaves a field unchanged. Of two states of a record, the higher
/// delivery count takes precedence, and then the higher state code.
pub(super) fn updated(before: &Stored, update: &Update) -> Stored {
    let start = if update.start < 0 { before.start } else { update.start };
    let batches = merge_by(&before.batches, &update.batches, start.max(0), |batch| (batch.deliveries, batch.state));
    Stored {
        leader_epoch: before.leader_epoch.max(update.leader_epoch),
        start,
        finished_count: if start == NOT_BEGUN { -1 } else { finished_count(&batches) },
        batches,
        ..*before
    }
}

fn merge_by<K: Ord>(
    known: &[StateBatch],
    written: &[StateBatch],
    start: Offset,
    rank: impl Fn(&StateBatch) -> K,
) -> Vec<StateBatch> {
    let mut written = written.to_vec();
    written.sort_by_key(|batch| batch.first);
    let ends = known.iter().chain(&written).flat_map(|batch| [batch.first, batch.last.saturating_add(1)]);
    let mut edges: Vec<Offset> = ends.chain([start]).filter(|edge| *edge >= start).collect();
    edges.sort_unstable();
    edges.dedup();
    let mut merged: Vec<StateBatch> = Vec::with_capacity(edges.len());
    for (first, next) in edges.iter().zip(edges.iter().skip(1)) {
        let both = [at(known, *first), at(&written, *first)];
        let Some(furthest) = both.into_iter().flatten().max_by_key(|batch| rank(batch)) else { continue };
        let batch = StateBatch { first: *first, last: next - 1, ..*furthest };
        match merged.last_mut() {
            Some(last)
                if last.last + 1 == batch.first && (last.state, last.deliveries) == (batch.state, batch.deliveries) =>
            {
                last.last = batch.last;
            }
            _ => merged.push(batch),
        }
    }
    merged
}

/// The batch that contains the offset. `batches` must be sorted.
fn at(batches: &[StateBatch], offset: Offset) -> Option<&StateBatch> {
    let next = batches.partition_point(|batch| batch.last < offset);
    batches.get(next).filter(|batch| batch.first <= offset)
}

/// Ranks a batch by delivery progress. A record's rank never decreases.
fn progress(batch: &StateBatch) -> (i8, i16) {
    match batch.state {
        ACKNOWLEDGED | ARCHIVED => (2, 0),
        ARCHIVING => (1, 0),
        _ => (0, batch.deliveries),
    }
}

/// Counts the acknowledged and archived records in `batches`.
pub(super) fn finished_count(batches: &[StateBatch]) -> i32 {
    let finished = batches.iter().filter(|batch| matches!(batch.state, ACKNOWLEDGED | ARCHIVED));
    let count = finished.fold(0i64, |count, batch| count.saturating_add(batch.last - batch.first).saturating_add(1));
    i32::try_from(count).unwrap_or(i32::MAX)
}
