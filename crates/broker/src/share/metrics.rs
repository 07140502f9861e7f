use raftsman_coordinator::share_partition::{AcknowledgedBatch, Acknowledgement};
use raftsman_types::Counter;

/// The acknowledgement types that are counted, with their names in Kafka's metrics.
const KINDS: [(Acknowledgement, &str); 4] = [
    (Acknowledgement::Accept, "Accept"),
    (Acknowledgement::Release, "Release"),
    (Acknowledgement::Reject, "Reject"),
    (Acknowledgement::Renew, "Renew"),
];

/// The number of records that share group members have acknowledged, by acknowledgement type.
#[derive(Debug, Default)]
pub struct AcknowledgedRecords([Counter; KINDS.len()]);

impl AcknowledgedRecords {
    /// Returns the number of accepted records.
    pub(super) fn count(&self, batches: &[AcknowledgedBatch]) -> u64 {
        let mut accepted = 0_u64;
        for batch in batches {
            let each = if batch.kinds.len() == 1 { batch.last.abs_diff(batch.first).saturating_add(1) } else { 1 };
            for ((kind, _), counter) in KINDS.iter().zip(&self.0) {
                let records = each * batch.kinds.iter().filter(|said| *said == kind).count() as u64;
                counter.add(records);
                if *kind == Acknowledgement::Accept {
                    accepted = accepted.saturating_add(records);
                }
            }
        }
        accepted
    }

    pub fn by_kind(&self) -> impl Iterator<Item = (&'static str, u64)> {
        KINDS.iter().zip(&self.0).map(|((_, name), counter)| (*name, counter.get()))
    }
}
