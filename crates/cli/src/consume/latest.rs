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
            return Ok(record.value.is_some() && self.offsets.get(key) == Some(&record.offset));
        }
        if self.offsets.insert(key.into(), record.offset).is_none() {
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

    pub fn finish_collecting(&mut self, at: &TopicPartition) {
        self.is_complete = true;
        if self.without_key > 0 {
            complain!("WARN --latest omits {} without a key in {at}", count(self.without_key, "record"));
        }
    }
}
