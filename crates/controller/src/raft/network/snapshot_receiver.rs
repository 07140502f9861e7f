use bytes::Bytes;

/// Collects the chunks of a snapshot that the leader sends.
#[derive(Debug, Default)]
pub(in crate::raft) struct SnapshotReceiver {
    /// The id of the current transfer.
    id: String,
    bytes: Vec<u8>,
}

impl SnapshotReceiver {
    /// Stores a chunk, which may repeat an earlier one. Returns false if the sender has to start again.
    pub fn add(&mut self, id: &str, offset: u64, chunk: &[u8]) -> bool {
        if offset == 0 {
            id.clone_into(&mut self.id);
        } else if self.id != id || offset > self.bytes.len() as u64 {
            return false;
        }
        self.bytes.truncate(offset as usize);
        self.bytes.extend_from_slice(chunk);
        true
    }

    pub fn finish(&mut self) -> Bytes {
        std::mem::take(self).bytes.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunks_of_different_transfers_are_never_combined() {
        let mut receiver = SnapshotReceiver::default();
        assert!(receiver.add("old", 0, b"xxxx"));
        assert!(receiver.add("new", 0, b"ab"));
        assert!(!receiver.add("old", 2, b"xx"));
        assert!(!receiver.add("new", u64::MAX, b"ef"));
        assert!(receiver.add("new", 2, b"cd"));
        assert!(receiver.add("new", 2, b"cd"), "a retry");
        assert_eq!(receiver.finish(), "abcd");
        assert!(!receiver.add("new", 2, b"cd"));
    }
}
