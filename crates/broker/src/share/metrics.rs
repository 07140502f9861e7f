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
    pub(crate) fn count(&self, batches: &[AcknowledgedBatch]) {
        for batch in batches {
            let each = if batch.kinds.len() == 1 { batch.last.abs_diff(batch.first).saturating_add(1) } else { 1 };
            for ((kind, _), counter) in KINDS.iter().zip(&self.0) {
                counter.add(each * batch.kinds.iter().filter(|said| *said == kind).count() as u64);
            }
        }
    }

    pub fn by_kind(&self) -> impl Iterator<Item = (&'static str, u64)> {
        KINDS.iter().zip(&self.0).map(|((_, name), counter)| (*name, counter.get()))
    }
}
