use raftsman_types::Offset;
use siphasher::sip128::SipHasher13;

/// Maps each key to the offset of its newest record, in bounded memory. The open-addressing table stores a keyed
/// 128-bit hash instead of each key, because keys can have any length. The probability that two of a hundred million
/// keys collide is 1 in 10²².
#[derive(Debug)]
pub(crate) struct KeyOffsets {
    hasher: SipHasher13,
    slots: Vec<KeySlot>,
    keys: usize,
    max_keys: usize,
}

/// A key's hash, and the offset of its newest record plus one. A free slot is all zeros. `vec!` allocates such tuples
/// without writing them, so a log with few keys takes little memory, however many records it has.
type KeySlot = ([u64; 2], Offset);

const SLOT_BYTES: usize = size_of::<KeySlot>();

impl KeyOffsets {
    /// Creates a table of at most `bytes` that is filled up to `load_factor`. The table is smaller if that suffices for
    /// `max_records` keys.
    pub(crate) fn new(bytes: usize, load_factor: f64, max_records: u64, hash_key: &[u8; 16]) -> KeyOffsets {
        let load_factor = load_factor.clamp(0.1, 0.95);
        // One more slot makes up for rounding, which would leave the last key to another pass.
        let wanted = ((max_records as f64 / load_factor).ceil() + 1.0).min((bytes / SLOT_BYTES) as f64) as usize;
        // Linear probing stops only at a free slot, so at least one slot must always stay free.
        let count = wanted.max(16);
        KeyOffsets {
            hasher: SipHasher13::new_with_key(hash_key),
            slots: vec![KeySlot::default(); count],
            keys: 0,
            max_keys: ((count as f64 * load_factor) as usize).min(count - 1),
        }
    }

    /// Records that `key` occurs at `offset`. Returns false and changes nothing if the key is new and the table is
    /// full.
    pub(crate) fn put(&mut self, key: &[u8], offset: Offset) -> bool {
        let (at, is_new) = self.find(key);
        if is_new {
            if self.keys >= self.max_keys {
                return false;
            }
            self.keys += 1;
            self.slots[at].0 = self.hash(key);
        }
        let (_, next_offset) = &mut self.slots[at];
        *next_offset = (offset + 1).max(*next_offset);
        true
    }

    /// Returns the offset of the key's newest record, if the key was added.
    pub(crate) fn newest(&self, key: &[u8]) -> Option<Offset> {
        let (at, is_new) = self.find(key);
        (!is_new).then(|| self.slots[at].1 - 1)
    }

    pub(crate) fn len(&self) -> usize {
        self.keys
    }

    fn hash(&self, key: &[u8]) -> [u64; 2] {
        let hash = self.hasher.hash(key);
        [hash.h1, hash.h2]
    }

    /// Returns the index of the key's slot, and whether that slot is still free because the key is new.
    fn find(&self, key: &[u8]) -> (usize, bool) {
        let hash = self.hash(key);
        let count = self.slots.len();
        let mut at = ((u128::from(hash[0]) * count as u128) >> 64) as usize;
        loop {
            let (stored, next_offset) = self.slots[at];
            if next_offset == 0 {
                return (at, true);
            }
            if stored == hash {
                return (at, false);
            }
            at = if at + 1 == count { 0 } else { at + 1 };
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_full_table_rejects_new_keys_and_updates_known_keys() {
        let mut keys = KeyOffsets::new(100 * SLOT_BYTES, 0.9, u64::MAX, &[1; 16]);
        let taken = (0..200u32).take_while(|i| keys.put(&i.to_be_bytes(), i64::from(*i))).count();
        assert_eq!((taken, keys.len()), (90, 90));
        assert!(keys.put(&5u32.to_be_bytes(), 500), "a known key needs no room");
        assert_eq!(keys.newest(&5u32.to_be_bytes()), Some(500));
        assert_eq!(keys.newest(&199u32.to_be_bytes()), None);
    }

    #[test]
    fn takes_no_more_memory_than_the_records_can_need() {
        assert!(KeyOffsets::new(1 << 30, 0.9, 1_000, &[1; 16]).slots.len() < 1_200);
        let mut tiny = KeyOffsets::new(0, 0.9, 0, &[1; 16]);
        assert!(tiny.put(b"a", 0), "some room there always is, or a pass would get nowhere");
    }

    #[test]
    fn distinct_keys_fit_into_a_table_for_their_number() {
        for records in [17, 100, 1_001, 9_999u32] {
            let mut keys = KeyOffsets::new(1 << 30, 0.9, records.into(), &[1; 16]);
            assert!((0..records).all(|i| keys.put(&i.to_be_bytes(), i.into())), "{records}");
        }
    }

    proptest! {
        #[test]
        fn agrees_with_a_map(puts in proptest::collection::vec((proptest::collection::vec(any::<u8>(), 0..3), 0i64..1_000), 0..300)) {
            let mut keys = KeyOffsets::new(1 << 20, 0.9, 300, &[7; 16]);
            let mut model: HashMap<Vec<u8>, i64> = HashMap::new();
            for (key, offset) in puts {
                prop_assert!(keys.put(&key, offset));
                let newest = model.entry(key).or_insert(offset);
                *newest = (*newest).max(offset);
            }
            prop_assert_eq!(keys.len(), model.len());
            for (key, offset) in model {
                prop_assert_eq!(keys.newest(&key), Some(offset));
            }
        }
    }
}
