//! Consumer lag in one partition. Brokers compute it from their logs and tools from fetched batches, both with this code.
//!
//! Offsets give an upper bound ([`ConsumerLag::of_offsets`]). A [`LagScan`] of the first unread batch headers then finds
//! the offsets that no consumer receives: transaction markers, aborted records and compaction gaps.

use std::ops::Range;
use std::time::Duration;

use raftsman_types::{Offset, ProducerId, WallTime};

use crate::BatchHeader;

/// A larger lag is scanned only up to its first record, and includes later markers.
const MAX_COUNTED_OFFSETS: i64 = 1_000;
const MAX_SCANNED_BATCHES: usize = 200;

/// What a consumer has not read yet in a partition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ConsumerLag {
    /// The unread records that the log still has. `None` if the consumer's offset is beyond the end of the log.
    pub records: Option<i64>,
    /// The age of the first unread record, or zero if there is none. `None` if it is unknown.
    pub age: Option<Duration>,
    /// The number of offsets between the consumer's offset and the start of the log.
    pub deleted: i64,
}

impl ConsumerLag {
    /// The lag of a consumer at `offset` if every offset of the log has a record. Groups may commit any number.
    pub fn of_offsets(offset: Offset, log: Range<Offset>) -> ConsumerLag {
        let records = (offset <= log.end).then(|| log.end.saturating_sub(offset.max(log.start)).max(0));
        let deleted = log.start.saturating_sub(offset.max(0)).max(0);
        ConsumerLag { records, age: (records == Some(0)).then_some(Duration::ZERO), deleted }
    }

    pub fn has_records(&self) -> bool {
        self.records.is_some_and(|records| records > 0)
    }

    /// Applies what a scan of the unread offsets has found.
    #[must_use]
    pub fn corrected(self, scanned: ScannedLag, now: WallTime) -> ConsumerLag {
        let records = self.records.map(|records| (records - scanned.skipped).max(0));
        let age_of = |time_ms| Duration::from_millis(now.0.saturating_sub(time_ms).max(0).unsigned_abs());
        let age = if records == Some(0) { Some(Duration::ZERO) } else { scanned.time_ms.map(age_of) };
        ConsumerLag { records, age, ..self }
    }
}

/// The result of a [`LagScan`]. It remains a valid correction when the log grows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ScannedLag {
    /// The number of scanned offsets that no consumer receives.
    pub skipped: i64,
    /// The timestamp of the first batch with unread records.
    pub time_ms: Option<i64>,
    /// Whether the result is the same for any later end of the log.
    pub is_final: bool,
}

/// Visits the headers of unread batches in order, until [`next_offset`](Self::next_offset) returns `None`. Without
/// transactions, that is after one batch.
#[derive(Debug)]
pub struct LagScan {
    unread: Range<Offset>,
    next: Offset,
    batches: usize,
    /// The producer and the first offset of each aborted transaction whose marker is still ahead.
    aborted: Vec<(ProducerId, Offset)>,
    has_record: bool,
    has_transaction: bool,
    scanned: ScannedLag,
}

impl LagScan {
    pub fn new(unread: Range<Offset>) -> LagScan {
        LagScan {
            next: unread.start,
            unread,
            batches: 0,
            aborted: Vec::new(),
            has_record: false,
            has_transaction: false,
            scanned: ScannedLag::default(),
        }
    }

    /// The offsets whose aborted transactions the scan should know. Other transactions count as committed.
    pub fn counted_offsets(&self) -> Range<Offset> {
        self.next..self.unread.end.min(self.next.saturating_add(MAX_COUNTED_OFFSETS))
    }

    /// Sets the aborted transactions that end at or after the next offset, as a Fetch response lists them.
    pub fn set_aborted(&mut self, aborted: Vec<(ProducerId, Offset)>) {
        self.aborted = aborted;
    }

    /// Where the scan continues, unless it is complete.
    pub fn next_offset(&self) -> Option<Offset> {
        let is_counting = self.has_transaction && self.unread.end - self.unread.start <= MAX_COUNTED_OFFSETS;
        let has_more = self.next < self.unread.end && self.batches < MAX_SCANNED_BATCHES;
        (has_more && (is_counting || !self.has_record)).then_some(self.next)
    }

    pub fn visit(&mut self, header: &BatchHeader) {
        if self.next_offset().is_none_or(|next| header.last_offset() < next) {
            return;
        }
        let from = header.base_offset.clamp(self.next, self.unread.end);
        let upto = header.next_offset().clamp(from, self.unread.end);
        let contains_batch =
            |(producer, first): &(ProducerId, Offset)| *producer == header.producer_id && *first <= header.base_offset;
        let is_aborted = header.is_transactional() && self.aborted.iter().any(contains_batch);
        if header.is_control() {
            self.aborted.retain(|transaction| !contains_batch(transaction));
        }
        let is_delivered = from < upto && header.record_count > 0 && !header.is_control() && !is_aborted;
        if is_delivered && !self.has_record {
            self.has_record = true;
            self.scanned.time_ms = Some(first_timestamp(header)).filter(|time_ms| *time_ms >= 0);
        }
        self.scanned.skipped += if is_delivered { from } else { upto } - self.next;
        self.has_transaction |= header.is_transactional() || header.is_control();
        self.next = upto;
        self.batches += 1;
    }

    /// Visits the whole batches at the start of `bytes`.
    pub fn visit_batches(&mut self, mut bytes: &[u8]) {
        while self.next_offset().is_some()
            && let Ok(header) = BatchHeader::parse(bytes)
            && header.has_sane_offsets()
            && let Some(rest) = bytes.get(header.size_in_bytes()..)
        {
            self.visit(&header);
            bytes = rest;
        }
    }

    pub fn result(&self) -> ScannedLag {
        ScannedLag { is_final: self.has_record && !self.has_transaction, ..self.scanned }
    }
}

fn first_timestamp(header: &BatchHeader) -> i64 {
    // If compaction has set a delete horizon, `base_timestamp` holds that horizon instead of a record's timestamp.
    if header.has_delete_horizon() || header.is_log_append_time() {
        header.max_timestamp
    } else {
        header.base_timestamp
    }
}

#[cfg(test)]
mod tests {
    use raftsman_types::LeaderEpoch;

    use super::*;
    use crate::{BatchBuilder, Compression};

    /// Each word is a batch: `3` has three plain records, `a3` three records in a transaction of producer a, `a!` and
    /// `a.` abort and commit it, and `-3` is a compaction gap. A batch's timestamp is its base offset.
    fn lag(log: &str, offset: Offset) -> (Option<i64>, Option<Offset>) {
        let mut builder = BatchBuilder::new(Compression::None);
        builder.append(0, None, None, &[]);
        let template = BatchHeader::parse(&builder.build(0, LeaderEpoch::NONE)).unwrap();
        let (mut end, mut headers, mut aborted, mut open) = (0, Vec::new(), Vec::new(), [None; 2]);
        for word in log.split(' ') {
            let producer = ["a", "b"].iter().position(|name| word.starts_with(name));
            let count = word.trim_start_matches(['a', 'b', '-']).parse::<i32>().ok();
            let producer_id = ProducerId(producer.map_or(-1, |index| index as i64));
            if let Some(index) = producer {
                let first = *open[index].get_or_insert(end);
                aborted.extend((word.ends_with('!') && end >= offset).then_some((producer_id, first)));
                open[index].take_if(|_| count.is_none());
            }
            let record_count = count.unwrap_or(1);
            headers.extend((!word.starts_with('-')).then_some(BatchHeader {
                base_offset: end,
                base_timestamp: end,
                last_offset_delta: record_count - 1,
                attributes: i16::from(producer.is_some()) << 4 | i16::from(count.is_none()) << 5,
                producer_id,
                record_count,
                ..template
            }));
            end += i64::from(record_count);
        }
        let mut scan = LagScan::new(offset..end);
        scan.set_aborted(aborted);
        headers.iter().for_each(|header| scan.visit(header));
        (ConsumerLag::of_offsets(offset, 0..end).corrected(scan.result(), WallTime(0)).records, scan.result().time_ms)
    }

    #[test]
    fn only_records_that_a_consumer_receives_are_lag() {
        for (log, offset, records, first) in [
            ("3 2", 1, 4, Some(0)),
            ("a1 a.", 1, 0, None),
            ("a2 a. a3 a.", 0, 5, Some(0)),
            ("a2 a. a3 a.", 2, 3, Some(3)),
            ("a1 a. a5000 a!", 1, 0, None),
            ("a2 b1 a! b. a1 a.", 0, 2, Some(2)),
            ("a1 a. a2 a! a4", 0, 5, Some(0)),
            ("1 -7 2", 1, 2, Some(8)),
            ("a1 a. a2000 a.", 1, 2001, Some(2)),
        ] {
            assert_eq!(lag(log, offset), (Some(records), first), "{log} at {offset}");
        }
    }

    #[test]
    fn an_offset_outside_of_the_log_is_reported() {
        for (offset, records, deleted) in
            [(7, Some(2), 0), (9, Some(0), 0), (1, Some(4), 4), (i64::MIN, Some(4), 5), (10, None, 0)]
        {
            let lag = ConsumerLag::of_offsets(offset, 5..9);
            assert_eq!((lag.records, lag.deleted, lag.age.is_some()), (records, deleted, offset == 9), "{offset}");
        }
    }
}
