//! Access to `meta.properties`, which has two writers. The node writes the cluster, node and directory ids. The journal
//! adds the mark `+journal` while journal files exist.
//!
//! The mark is a suffix of the `version` value. Kafka and Raftsman releases without a journal reject such a version, so
//! they cannot open a directory whose flushed records may exist only in the journal.

use std::path::Path;

use raftsman_env::process::PerProcess;
use raftsman_env::sync::Mutex;

use crate::atomic_file::{read_small, write_atomically};
use crate::error::StorageError;
use crate::fs::FileSystem;
use crate::state_file::StateFile;

pub(crate) const NAME: &str = "meta.properties";
const JOURNAL_MARK: &str = "+journal";
/// Instructions for the operator, appended to the `version` in `meta.properties` after `+journal`. Kafka and older
/// Raftsman releases cannot parse such a version, and quote it in their startup error, including these instructions.
const ADVICE: &str = " (start the Raftsman that wrote this, and stop it cleanly)";

/// Serializes all writes of `meta.properties`. The lock is global because the node writes the file without access to
/// the directory's `Journal`. Writes are rare, so contention does not matter.
static WRITING: PerProcess<Mutex<()>> = PerProcess::new(Mutex::default);

/// Replaces `meta.properties` durably, preserving the `+journal` mark on its version.
pub(crate) fn write_identity(fs: &dyn FileSystem, directory: &Path, text: &str) -> Result<(), StorageError> {
    let _guard = WRITING.lock();
    let path = directory.join(NAME);
    let is_marked = read_small(fs, &path)?.is_some_and(|old| has_mark(&old));
    write_atomically(fs, &path, with_mark(text, is_marked).as_bytes())
}

/// Sets or removes the `+journal` mark in `meta.properties` durably. The other lines stay as they are.
pub(crate) fn set_journal_mark(fs: &dyn FileSystem, directory: &Path, is_marked: bool) -> Result<(), StorageError> {
    let _guard = WRITING.lock();
    let path = directory.join(NAME);
    let old = match read_small(fs, &path) {
        // The startup has read the file and updated its backup, so the two have the same properties.
        Err(error) if error.is_unreadable() => {
            tracing::warn!("{error}; the file is rewritten from its backup");
            let text = StateFile::IDENTITY.read_text(fs, directory)?.ok_or(error)?;
            return write_atomically(fs, &path, with_mark(&text, is_marked).as_bytes());
        }
        read => read?.unwrap_or_default(),
    };
    let old = String::from_utf8_lossy(&old);
    let new = with_mark(&old, is_marked);
    if new == old { Ok(()) } else { write_atomically(fs, &path, new.as_bytes()) }
}

/// Returns whether the version in `meta.properties` has the `+journal` suffix, or `None` if there is no such file.
pub(crate) fn read_journal_mark(fs: &dyn FileSystem, directory: &Path) -> Result<Option<bool>, StorageError> {
    Ok(read_small(fs, &directory.join(NAME))?.map(|text| has_mark(&text)))
}

fn has_mark(text: &[u8]) -> bool {
    String::from_utf8_lossy(text).lines().any(|line| is_version(line) && line.contains(JOURNAL_MARK))
}

pub(crate) fn without_mark(version: &str) -> &str {
    version.strip_suffix(ADVICE).unwrap_or(version).trim_end_matches(JOURNAL_MARK)
}

pub(crate) fn with_mark(text: &str, is_marked: bool) -> String {
    let mark = if is_marked { [JOURNAL_MARK, ADVICE].concat() } else { String::new() };
    let changed = |line: &str| match is_version(line) {
        true => {
            let (content, end) = line.split_at(line.trim_end().len());
            format!("{}{mark}{end}", without_mark(content))
        }
        false => line.to_owned(),
    };
    text.split_inclusive('\n').map(changed).collect()
}

fn is_version(line: &str) -> bool {
    line.split_once('=').is_some_and(|(key, _)| key.trim() == "version")
}
