//! Fuzzing entry points for the code that parses bytes from disks and peers.

use bytes::Bytes;

use crate::raft::hostile as raft;

/// Decodes `bytes` as a metadata snapshot file. If `mend` is set, the checksum is corrected first.
pub fn snapshot(bytes: &[u8], mend: bool) {
    raft::snapshot(bytes, mend);
}

/// Decodes `values` as the stored chunks of one log entry. If `mend` is set, each chunk's checksum, log index and chunk
/// numbers are corrected first.
pub fn stored_values(values: &[&[u8]], mend: bool) {
    raft::stored_values(values, mend);
}

/// Decodes `bytes` as a message from another controller. `kind` selects the message type.
pub fn raft_message(kind: u8, bytes: &[u8]) {
    raft::message(kind, Bytes::copy_from_slice(bytes));
}

/// Decodes a message from a broker and converts it to the controller's own type, without acting on it.
pub fn broker_message(kind: u8, bytes: &[u8]) {
    crate::service::hostile::message(kind, Bytes::copy_from_slice(bytes));
}

/// Returns seed inputs for fuzzing: a valid snapshot file, and the stored values of a valid log entry.
pub fn examples() -> (Vec<u8>, Vec<Vec<u8>>) {
    raft::examples()
}
