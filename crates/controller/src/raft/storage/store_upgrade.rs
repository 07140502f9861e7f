//! Upgrades stores written by earlier releases. Those stores contain values of up to 8 KiB, which cause sled to move
//! tree pages to files that it never flushes. Such a store is copied to a new store, which then replaces it.

use std::fs::{self, File};
use std::io;
use std::ops::ControlFlow;
use std::path::Path;

use super::log_store::{read_entries, write_entries};
use super::shortage::shortage;
use crate::raft::kv::{MetaStore, SledStore, Write};

/// The approximate total size of the log entries that are copied in one batch.
const COPIED_BYTES: usize = 256 << 10;

/// Opens the store in a directory, or creates it.
///
/// # Errors
/// Fails on a sled error or an I/O error, or if corruption is found while an old store is copied.
pub(super) fn open_store(path: &Path) -> io::Result<SledStore> {
    let (copy, original) = (path.with_extension("copy"), path.with_extension("original"));
    restore_interrupted(path, &copy, &original)?;
    let store = SledStore::open(path)?;
    if !store.has_large_pages()? {
        return Ok(store);
    }
    if let Err(error) = copy_store(&store, &copy) {
        remove_if_exists(&copy)?;
        if shortage(&error).is_none() {
            return Err(error);
        }
        tracing::warn!(
            "the metadata store of an earlier release is used as it is, because there is not enough disk space to \
             rewrite it: {error}"
        );
        return Ok(store);
    }
    fs::rename(path, &original)?;
    sync_parent(path)?;
    fs::rename(&copy, path)?;
    sync_parent(path)?;
    let rewritten = SledStore::open(path)?;
    drop(store);
    fs::remove_dir_all(&original)?;
    tracing::info!(path = %path.display(), "rewrote the metadata store of an earlier release");
    Ok(rewritten)
}

/// Cleans up after an interrupted rewrite. The original is kept until the copy has replaced it, so one complete store
/// always exists.
fn restore_interrupted(path: &Path, copy: &Path, original: &Path) -> io::Result<()> {
    if original.exists() {
        if !path.exists() {
            fs::rename(original, path)?;
        }
        // The copy's rename may not be durable yet either.
        sync_parent(path)?;
    }
    remove_if_exists(original)?;
    remove_if_exists(copy)
}

pub(super) fn copy_store(from: &SledStore, path: &Path) -> io::Result<()> {
    let to = SledStore::open(path)?;
    let mut settings = Vec::new();
    // Copy the keys with the prefix `m`, which is everything except the log. Their values are small and need no
    // splitting.
    from.scan(b"m", b"n", &mut |key, value| {
        settings.push(Write::Put(key.to_vec(), value.to_vec()));
        ControlFlow::Continue(())
    })?;
    to.write(settings)?;
    let mut next = 0;
    loop {
        let entries = read_entries(from, next, u64::MAX, COPIED_BYTES)?;
        let Some(last) = entries.last() else { break };
        next = last.log_id.index + 1;
        write_entries(&to, entries.into_iter())?;
    }
    to.sync()
}

pub(super) fn remove_if_exists(path: &Path) -> io::Result<()> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

fn sync_parent(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), |parent| File::open(parent)?.sync_all())
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;
    use prost::Message;

    use super::*;
    use crate::raft::kv::seal_pieces;
    use crate::raft::storage::log_store::log_key;
    use crate::raft::types::convert::entry_to_pb;
    use crate::raft::types::{EncodedEntry, Entry, log_id_at};

    const VALUE_BYTES_BEFORE: usize = 8 << 10;
    const HEAD_BYTES: usize = 24;
    const FIRST: u64 = 3;

    fn entry(index: u64) -> Entry {
        let data = vec![index as u8; 130_000 + 999 * (index as usize % 20)];
        let log_id = log_id_at(1, 1, index);
        Entry { log_id, payload: EntryPayload::Normal(EncodedEntry(data.into())) }
    }

    fn files_in(path: &Path) -> usize {
        fs::read_dir(path).unwrap().count()
    }

    /// Creates a store in the format of earlier releases, which split entries into values of 8 KiB. Returns the index
    /// after the last entry.
    fn old_store(path: &Path) -> u64 {
        let store = SledStore::open(path).unwrap();
        store.apply(vec![Write::Put(b"mvote".to_vec(), b"a vote".to_vec())]).unwrap();
        let mut index = FIRST;
        while files_in(&path.join("blobs")) == 0 {
            assert!(index < FIRST + 20, "sled moves pages of such values out of its file");
            let bytes = entry_to_pb(&entry(index)).encode_to_vec();
            let values = seal_pieces(index, 1, &bytes, VALUE_BYTES_BEFORE - HEAD_BYTES).unwrap();
            for (value, number) in values.into_iter().zip(0..) {
                // The test needs a page so large that sled moves it to `blobs`. sled rewrites a page only after ten
                // changes, so write every eighth value twice to cause a rewrite when the page is full.
                if number % 8 == 0 {
                    store.apply(vec![Write::Put(log_key(index, number), Vec::new())]).unwrap();
                }
                store.apply(vec![Write::Put(log_key(index, number), value)]).unwrap();
            }
            index += 1;
        }
        store.sync().unwrap();
        index
    }

    fn assert_whole(store: &SledStore, end: u64) {
        assert_eq!(store.get(b"mvote").unwrap().as_deref(), Some(&b"a vote"[..]));
        let entries = read_entries(store, 0, u64::MAX, usize::MAX).unwrap();
        assert_eq!(entries, (FIRST..end).map(entry).collect::<Vec<_>>());
        assert!(!store.has_large_pages().unwrap());
    }

    #[test]
    fn a_store_with_pages_in_blobs_opens_and_has_none_afterwards() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("store");
        let end = old_store(&path);
        assert_whole(&open_store(&path).unwrap(), end);
        assert_whole(&open_store(&path).unwrap(), end);
        assert_eq!(files_in(home.path()), 1, "neither the copy nor the original is left over");
    }

    #[test]
    fn an_interrupted_copy_is_begun_again() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("store");
        let end = old_store(&path);
        fs::create_dir(home.path().join("store.copy")).unwrap();
        assert_whole(&open_store(&path).unwrap(), end);
        // Simulate a rewrite that was interrupted between its two renames.
        fs::rename(&path, home.path().join("store.original")).unwrap();
        assert_whole(&open_store(&path).unwrap(), end);
        // Simulate a rewrite that was interrupted before it removed the original store.
        old_store(&home.path().join("store.original"));
        assert_whole(&open_store(&path).unwrap(), end);
        assert_eq!(files_in(home.path()), 1);
    }
}
