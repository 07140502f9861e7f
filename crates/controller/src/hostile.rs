//! Entry points for bytes from disks and peers, for fuzzing. Only built with the feature `fuzzing`.

use bytes::Bytes;

use crate::raft::hostile as raft;

/// Reads the file of a metadata snapshot. With `mend` the file gets a correct checksum first.
pub fn snapshot(bytes: &[u8], mend: bool) {
    raft::snapshot(bytes, mend);
}

/// Reads a log entry from the values in which the store keeps it. With `mend` the values get
/// correct checksums and positions first.
pub fn stored_values(values: &[&[u8]], mend: bool) {
    raft::stored_values(values, mend);
}

/// Handles a message from another controller.
pub fn raft_message(kind: u8, bytes: &[u8]) {
    raft::message(kind, Bytes::copy_from_slice(bytes));
}

/// Converts a message from a broker to the request that would be decided.
pub fn broker_message(kind: u8, bytes: &[u8]) {
    crate::service::hostile::message(kind, Bytes::copy_from_slice(bytes));
}

/// Returns seed inputs for fuzzing: a valid snapshot file, and the stored values of a valid log entry.
pub fn examples() -> (Vec<u8>, Vec<Vec<u8>>) {
    raft::examples()
}
