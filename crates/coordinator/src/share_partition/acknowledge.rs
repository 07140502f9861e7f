use raftsman_types::{ErrorCode, MonotonicTime, Offset};

use super::{Limits, SharePartition, Span, Status, given_up, released};

/// The acknowledgement type of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acknowledgement {
    /// There is no record at this offset.
    Gap,
    /// The record was processed.
    Accept,
    /// The record should be delivered again.
    Release,
    /// The record cannot be processed.
    Reject,
    /// The member renews its acquisition lock, because it needs more time to process the record.
    Renew,
}

/// An acknowledged range of offsets. `kinds` has either one entry for the whole range, or one entry for each offset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcknowledgedBatch {
    pub first: Offset,
    pub last: Offset,
    pub kinds: Vec<Acknowledgement>,
}

impl Acknowledgement {
    /// Decodes Kafka's code for an acknowledgement type.
    pub fn from_number(number: i8) -> Option<Acknowledgement> {
        Some(match number {
            0 => Acknowledgement::Gap,
            1 => Acknowledgement::Accept,
            2 => Acknowledgement::Release,
            3 => Acknowledgement::Reject,
            4 => Acknowledgement::Renew,
            _ => return None,
        })
    }
}

impl AcknowledgedBatch {
    /// Returns each run of equal acknowledgements with the first and last offset that it applies to.
    fn ranges(&self) -> impl Iterator<Item = (Offset, Offset, Acknowledgement)> {
        let is_one = self.kinds.len() == 1;
        let mut next = self.first;
        self.kinds.chunk_by(PartialEq::eq).map(move |run| {
            let first = next;
            next += run.len() as i64;
            (first, if is_one { self.last } else { next - 1 }, run[0])
        })
    }

    fn check(&self) -> Result<(), ErrorCode> {
        let count = self.last.checked_sub(self.first).and_then(|more| more.checked_add(1)).unwrap_or(-1);
        let fits = self.kinds.len() == 1 || i64::try_from(self.kinds.len()).is_ok_and(|kinds| kinds == count);
        if self.first >= 0 && count > 0 && fits { Ok(()) } else { Err(ErrorCode::InvalidRequest) }
    }
}

impl SharePartition {
    /// Applies a member's acknowledgements: all of them, or none.
    ///
    /// # Errors
    /// INVALID_RECORD_STATE if the member does not hold the lock on one of the records. INVALID_REQUEST if a batch is
    /// malformed, or the batches are out of order or overlap.
    pub fn acknowledge(
        &mut self,
        now: MonotonicTime,
        limits: &Limits,
        member: &str,
        batches: &[AcknowledgedBatch],
    ) -> Result<(), ErrorCode> {
        let mut previous = -1;
        for batch in batches {
            batch.check()?;
            // Overlapping batches are rejected, because only the first acknowledgement of each record would apply.
            if previous >= batch.first {
                return Err(ErrorCode::InvalidRequest);
            }
            previous = batch.last;
            // Offsets below `log_start` were deleted from the log, and are ignored. Offsets from there up to `start`,
            // the share partition's start offset, are rejected: their records are finished, so no member holds them.
            let first = batch.first.max(self.log_start);
            let is_held = first >= self.start
                && batch.last < self.end
                && self.spans.overlapping(first..=batch.last).all(|(_, span)| span.status.is_held_by(member));
            if batch.last >= self.log_start && !is_held {
                return Err(ErrorCode::InvalidRecordState);
            }
        }
        for (first, last, kind) in batches.iter().flat_map(AcknowledgedBatch::ranges) {
            let next = |span: &Span| {
                let Status::Acquired { member, .. } = &span.status else { return None };
                Some(match kind {
                    Acknowledgement::Accept => Status::Acknowledged,
                    Acknowledgement::Gap => Status::Archived,
                    Acknowledgement::Reject => given_up(limits, true),
                    Acknowledgement::Release => released(now, span, limits),
                    Acknowledgement::Renew => Status::Acquired { member: member.clone(), until: now + limits.lock },
                })
            };
            match kind {
                Acknowledgement::Reject | Acknowledgement::Release => self.fail(first, last, &next),
                _ => self.transition(first, last, &next),
            }
        }
        self.advance();
        Ok(())
    }
}
