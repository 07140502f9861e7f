use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use raftsman_types::ProducerId;

/// Detects that a transaction has ended while its offset commit was being verified with the transaction coordinator
/// (KIP-890). The verification becomes void if the transaction's marker reaches the partition before the offsets. The
/// commit is then rejected, because no later marker would follow its offsets (a hanging transaction).
#[derive(Debug, Clone)]
pub struct Verification {
    is_void: Arc<AtomicBool>,
}

impl Verification {
    pub(super) fn is_void(&self) -> bool {
        self.is_void.load(Ordering::Relaxed)
    }
}

/// The pending verifications of one partition, by producer.
#[derive(Debug, Default)]
pub(super) struct Verifications {
    open: HashMap<ProducerId, Weak<AtomicBool>>,
}

impl Verifications {
    pub fn begin(&mut self, producer: ProducerId) -> Verification {
        // Remove the entries of dropped verifications only when the map has reached its allocated capacity. This keeps
        // the amortized cost of `begin` constant.
        if self.open.len() == self.open.capacity() {
            self.open.retain(|_, asked| asked.strong_count() > 0);
            self.open.reserve(self.open.len());
        }
        let is_void = self.open.get(&producer).and_then(Weak::upgrade).unwrap_or_default();
        self.open.insert(producer, Arc::downgrade(&is_void));
        Verification { is_void }
    }

    /// Voids the producer's verifications, because a marker has ended its transaction.
    pub fn transaction_ended(&mut self, producer: ProducerId) {
        if let Some(asked) = self.open.remove(&producer).and_then(|asked| asked.upgrade()) {
            asked.store(true, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_marker_voids_earlier_verifications_of_its_producer() {
        let mut asked = Verifications::default();
        let (first, second, other) =
            (asked.begin(ProducerId(1)), asked.begin(ProducerId(1)), asked.begin(ProducerId(2)));
        asked.transaction_ended(ProducerId(1));
        let later = asked.begin(ProducerId(1));
        assert_eq!([&first, &second, &other, &later].map(Verification::is_void), [true, true, false, false]);
        drop((first, second, other, later));
        (3..1_000).for_each(|id| drop(asked.begin(ProducerId(id))));
        assert!(asked.open.len() < 10, "answered questions are forgotten");
    }
}
