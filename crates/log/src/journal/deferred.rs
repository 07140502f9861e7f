//! Keeps a replica's journal entries in its own directory while an unreadable block prevents their replay.
//!
//! The log does not open until the entries are replayed, so it never passes for complete without them. The file has one
//! journal frame.

use std::path::Path;

use raftsman_types::TopicIdPartition;

use super::format::{Entry, decode_file, encode_frame, frame_bytes};
use super::replay::{JournalContent, read_file};
use crate::atomic_file::{remove_if_exists, write_renamed};
use crate::error::{IoContext, LogError, StorageError};
use crate::fs::FileSystem;

/// An older release removes a file with this suffix before it changes the log, which would invalidate the entries.
pub(crate) const DEFERRED_NAME: &str = "unreplayed-journal.tmp";
/// The frame's salt records whether the journal had a [defect](JournalContent::defect).
const INTACT_SALT: u64 = 1;
const DEFECTIVE_SALT: u64 = 2;

impl JournalContent {
    /// Durably saves a partition's entries in its replica's directory.
    pub(crate) fn defer(
        &self,
        fs: &dyn FileSystem,
        at: TopicIdPartition,
        directory: &Path,
    ) -> Result<(), StorageError> {
        let path = directory.join(DEFERRED_NAME);
        if !fs.exists(&path).context("open", &path)? {
            let entries = self.entries_of(at);
            let mut frame = vec![0; frame_bytes(entries.iter().map(Entry::encoded_bytes).sum())];
            encode_frame(if self.defect.is_some() { DEFECTIVE_SALT } else { INTACT_SALT }, &entries, &mut frame);
            write_renamed(fs, &path, &frame, true)?;
        }
        fs.sync_directory(directory).sync_context(directory)
    }
}

/// Replays and removes the deferred entries in a replica's directory, if there are any. With `may_lose_data`, first
/// overwrites the unreadable blocks that prevent the replay.
pub(crate) fn replay_deferred(fs: &dyn FileSystem, directory: &Path, may_lose_data: bool) -> Result<(), LogError> {
    let path = directory.join(DEFERRED_NAME);
    if !fs.exists(&path).context("open", &path)? {
        return Ok(());
    }
    let frame = read_file(fs, &path)?;
    let salt = if frame.starts_with(&INTACT_SALT.to_be_bytes()) { INTACT_SALT } else { DEFECTIVE_SALT };
    let Some((entries, _)) = decode_file(salt, &frame).ok().filter(|(entries, _)| !entries.is_empty()) else {
        let reason = "it is corrupt; remove it to give up the replica's last records".to_owned();
        return Err(LogError::MalformedFile { path, reason });
    };
    let mut content = JournalContent::default();
    entries.into_iter().for_each(|entry| content.add(entry));
    content.defect = (salt == DEFECTIVE_SALT).then_some("the entries come from a defective journal");
    for at in content.partitions() {
        if may_lose_data {
            content.overwrite_unreadable(fs, at, directory)?;
        }
        content.write_into(fs, at, directory, true).map_err(|mut error| {
            // An error that names a segment would make recovery mask the block, which does not help a write.
            if error.is_unreadable() {
                error.operation = "replay";
                error.path = path.as_path().into();
            }
            error
        })?;
    }
    remove_if_exists(fs, &path)?;
    Ok(fs.sync_directory(directory).sync_context(directory)?)
}
