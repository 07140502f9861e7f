//! Replays the journal's entries into the segments after a crash.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use raftsman_types::{Offset, TopicIdPartition};

use super::file::{Generation, NAME_PREFIX};
use super::format::{Entry, decode_file, length_of};
use crate::atomic_file::write_renamed;
use crate::error::{IoContext, LogError, StorageError};
use crate::fs::{FileSystem, OpenMode, read_full_at};
use crate::meta_file::lacks_journal_mark;

/// A contiguous range of a segment's bytes.
#[derive(Debug)]
struct Run {
    position: u64,
    end: u64,
    pieces: Vec<Bytes>,
}

#[derive(Debug, Default)]
pub(crate) struct JournalContent {
    /// The byte ranges to replay, by partition and segment base offset. Every partition has at least one segment.
    segments: BTreeMap<TopicIdPartition, BTreeMap<Offset, Vec<Run>>>,
    /// The path of each journal file, and the position where its valid frames end.
    files: Vec<(PathBuf, u64)>,
}

impl JournalContent {
    /// Reads a directory's journal. Returns `None` if it has none.
    pub(crate) fn read(fs: &dyn FileSystem, directory: &Path) -> Result<Option<JournalContent>, LogError> {
        let mut content = JournalContent::default();
        let generations = Generation::list(fs, directory)?;
        for generation in &generations {
            let path = generation.path(directory);
            let file = fs.open(&path, OpenMode::Read).context("open", &path)?;
            let mut bytes = vec![0; file.length().context("read", &path)? as usize];
            let read = read_full_at(&*file, &mut bytes, 0).context("read", &path)?;
            let (entries, end) = decode_file(generation.salt, &Bytes::from(bytes).slice(..read)).map_err(|position| {
                // Tell the operator to set both files aside. Neither can be replayed alone, because the newer file may
                // revoke entries of the older file.
                let rename = |it: &Generation| format!("mv '{0}' '{0}.corrupt'", it.path(directory).display());
                let reason = format!(
                    "it is corrupt at byte {position}, and has the last records that were flushed here. Replicas copy \
                     those records from other brokers; a partition without another replica loses them. To continue, \
                     run `{}`, and start the node again",
                    generations.iter().map(rename).collect::<Vec<_>>().join(" && ")
                );
                LogError::MalformedFile { path: path.clone(), reason }
            })?;
            if !entries.is_empty() && lacks_journal_mark(fs, directory)? {
                let reason = format!(
                    "meta.properties does not mention a journal, so the segments may have changed since it was written. If \
                     another program has used the directory, remove all files named {NAME_PREFIX}*; otherwise append \
                     +journal to the version in meta.properties"
                );
                return Err(LogError::MalformedFile { path, reason });
            }
            entries.into_iter().for_each(|entry| content.add(entry));
            content.files.push((path, end as u64));
        }
        content.segments.retain(|_, segments| !segments.is_empty());
        Ok((!content.files.is_empty()).then_some(content))
    }

    pub(crate) fn partitions(&self) -> impl Iterator<Item = TopicIdPartition> {
        self.segments.keys().copied()
    }

    pub(crate) fn has(&self, at: TopicIdPartition) -> bool {
        self.segments.contains_key(&at)
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.segments.values().flat_map(BTreeMap::values).flatten().map(|run| run.end - run.position).sum()
    }

    /// Truncates each journal file after its last frame, to free the preallocated disk space.
    pub(crate) fn trim_files(&self, fs: &dyn FileSystem) -> Result<(), StorageError> {
        self.files.iter().try_for_each(|(path, end)| {
            let file = fs.open(path, OpenMode::ReadWrite).context("open", path)?;
            file.set_length(*end).and_then(|()| file.sync_data()).context("truncate", path)
        })
    }

    fn add(&mut self, entry: Entry) {
        match entry {
            Entry::Write { at, base_offset, position, chunks } => {
                let runs = self.segments.entry(at).or_default().entry(base_offset).or_default();
                let end = position.saturating_add(length_of(&chunks) as u64);
                match runs.last_mut().filter(|last| last.end == position) {
                    Some(last) => {
                        last.end = end;
                        last.pieces.extend(chunks);
                    }
                    None => runs.push(Run { position, end, pieces: chunks.into_vec() }),
                }
            }
            Entry::Forget { at, below } => {
                self.segments.entry(at).or_default().retain(|base_offset, _| *base_offset >= below);
            }
        }
    }

    /// Saves the entries of a missing replica to `unreplayed_*` files, so that an operator can restore the records.
    /// Each file name includes the segment and the byte position that the data belongs to.
    pub(crate) fn save(&self, fs: &dyn FileSystem, at: TopicIdPartition, directory: &Path) -> Result<(), StorageError> {
        for (base_offset, runs) in self.segments.get(&at).into_iter().flatten() {
            for run in runs {
                let path = directory
                    .join(format!("unreplayed_{}-{}_{base_offset:020}_{}", at.topic_id, at.partition, run.position));
                write_renamed(fs, &path, &run.pieces.concat(), true)?;
                tracing::error!(
                    file = %path.display(),
                    "saved the last records of a replica that is missing; unless another broker has them, write the file \
                     into {base_offset:020}.log at byte {} before you put the replica back",
                    run.position
                );
            }
        }
        fs.sync_directory(directory).sync_context(directory)
    }

    /// Writes a partition's entries into the segments in its directory. Returns the number of bytes written.
    pub(crate) fn write_into(
        &self,
        fs: &dyn FileSystem,
        at: TopicIdPartition,
        directory: &Path,
        sync_each: bool,
    ) -> Result<u64, StorageError> {
        let mut written = 0;
        for (base_offset, runs) in self.segments.get(&at).into_iter().flatten() {
            let path = directory.join(format!("{base_offset:020}.log"));
            let file = match fs.open(&path, OpenMode::ReadWrite) {
                // Skip the entries of a segment that retention has deleted.
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                opened => opened.context("open", &path)?,
            };
            let mut length = file.length().context("read", &path)?;
            for run in runs {
                if run.position > length {
                    tracing::error!(segment = %path.display(), length, "the segment has lost flushed records: the journal continues it at byte {}", run.position);
                    break;
                }
                file.write_pieces_at(&run.pieces, run.position).context("restore flushed records to", &path)?;
                length = length.max(run.end);
                written += run.end - run.position;
            }
            if sync_each {
                file.sync_data().sync_context(&path)?;
            }
        }
        Ok(written)
    }
}
