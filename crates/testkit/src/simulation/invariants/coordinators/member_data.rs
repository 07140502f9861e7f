//! The formats in which simulated members write commits and assignments. The rules read them back
//! from the log.

use raftsman_protocol::Str;

/// The metadata string that a member sends with a commit. It is unique, and so identifies the
/// commit.
pub(crate) fn commit_text(generation: i32, client: i32, number: u64) -> Str {
    Str::from(format!("{generation} by {client}, {number}"))
}

/// The generation in the text of a commit.
pub(crate) fn generation_of(text: &Str) -> Option<i32> {
    text.as_str().split(' ').next()?.parse().ok()
}

/// The client in the text of a commit, and the commit's serial number in that client.
pub(crate) fn sender_of(text: &str) -> Option<(i32, u64)> {
    let (client, number) = text.split_once("by ")?.1.split_once(", ")?;
    client.parse().ok().zip(number.parse().ok())
}

/// Decodes an assignment: the partitions of the group's only topic.
pub(crate) fn assigned(assignment: &[u8]) -> Vec<i32> {
    assignment
        .chunks_exact(4)
        .map(|bytes| bytes.iter().rev().fold(0, |all, byte| all << 8 | i32::from(*byte)))
        .collect()
}

/// Encodes an assignment.
pub(crate) fn assignment(partitions: impl Iterator<Item = i32>) -> bytes::Bytes {
    partitions.flat_map(i32::to_le_bytes).collect()
}
