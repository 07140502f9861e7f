//! `consume --latest`. A partition is read twice, so that only its keys have to fit into memory.

use std::collections::BTreeMap;

use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{complain, count};
use raftsman_client::ConsumerRecord;
use raftsman_types::TopicPartition;

const MAX_BYTES: usize = 512 << 20;
/// The memory overhead of a key, in addition to its bytes.
const ENTRY_BYTES: usize = 72;

#[derive(Default)]
pub struct Latest {
    /// The newest offset of each key that has a value and has not been printed yet.
    offsets: BTreeMap<Box<[u8]>, i64>,
    bytes: usize,
    without_key: usize,
    is_complete: bool,
}

impl Latest {
    /// Whether to print the record. In the first pass, it is only noted.
    pub fn admit(&mut self, record: &ConsumerRecord) -> Result<bool, Failure> {
        let Some(key) = record.key.as_deref() else {
            self.without_key += 1;
            return Ok(false);
        };
        if self.is_complete {
            // If compaction has removed the noted record, the key's next one takes its place.
            let is_due = self.offsets.get(key).is_some_and(|noted| record.offset >= *noted);
            return Ok(is_due && self.offsets.remove(key).is_some() && record.value.is_some());
        }
        if record.value.is_none() {
            self.bytes -= self.offsets.remove(key).map_or(0, |_| key.len() + ENTRY_BYTES);
        } else if self.offsets.insert(key.into(), record.offset).is_none() {
            self.bytes += key.len() + ENTRY_BYTES;
        }
        if self.bytes > MAX_BYTES {
            return Err(Failure::Message(format!(
                "the keys of partition {} need more than {} MiB; narrow the range with --from",
                record.partition,
                MAX_BYTES >> 20
            )));
        }
        Ok(false)
    }

    pub fn unprinted(&self) -> usize {
        self.offsets.len()
    }

    pub fn finish_collecting(&mut self, at: &TopicPartition) {
        self.is_complete = true;
        if self.without_key > 0 {
            complain!("WARN --latest omits {} without a key in {at}", count(self.without_key, "record"));
        }
    }
}
