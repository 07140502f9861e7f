//! Replays the journal's entries into the segments after a crash.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::ops::Range;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use raftsman_types::{Offset, TopicIdPartition, shell_word};

use super::format::{
    BLOCK_BYTES, Entry, FILLER, count_ignored_frames, decode_file, has_lost_frames, is_torn, length_of,
};
use super::generation::Generation;
use super::head::{Head, JournalFiles};
use crate::atomic_file::write_renamed;
use crate::error::{IoContext, LogError, StorageError, is_media_error, is_unreadable, unreadable};
use crate::fs::{File, FileSystem, OpenMode, read_full_at};
use crate::log::segments_among;
use crate::meta_file::read_journal_mark;

/// A contiguous range of a segment's bytes.
#[derive(Debug)]
struct Run {
    position: u64,
    end: u64,
    pieces: Vec<Bytes>,
}

impl Run {
    /// Returns whether the run's bytes equal those of a file of `length` bytes, as far as the file has them.
    fn matches(&self, file: &dyn File, length: u64) -> std::io::Result<bool> {
        let mut stored = vec![0; (self.end.min(length) - self.position) as usize];
        read_full_at(file, &mut stored, self.position)?;
        Ok(self.pieces.iter().flatten().take(stored.len()).eq(&stored))
    }

    /// Returns the positions of the unreadable blocks that the run touches.
    fn unreadable_blocks(&self, file: &dyn File) -> impl Iterator<Item = u64> {
        let blocks = (self.position - self.position % BLOCK_BYTES as u64..self.end).step_by(BLOCK_BYTES);
        blocks
            .filter(move |at| read_full_at(file, &mut [0; BLOCK_BYTES], *at).is_err_and(|error| is_unreadable(&error)))
    }

    fn write(&self, file: &dyn File) -> std::io::Result<()> {
        file.write_pieces_at(&self.pieces, self.position).map_err(|error| {
            // The kernel reads a block before it changes a part of it, and reports a failed read as a write error.
            let is_read_error = is_media_error(&error) && self.unreadable_blocks(file).next().is_some();
            if is_read_error { unreadable(error) } else { error }
        })
    }
}

#[derive(Debug)]
struct ReadFile {
    path: PathBuf,
    /// The position where the valid frames end.
    end: u64,
    is_torn: bool,
}

#[derive(Debug, Default)]
pub(crate) struct JournalContent {
    /// The byte ranges to replay, by partition and segment base offset. Every partition has at least one segment.
    segments: BTreeMap<TopicIdPartition, BTreeMap<Offset, Vec<Run>>>,
    files: Vec<ReadFile>,
    /// Why the journal may lack entries or be older than the segments. Its entries may then have been revoked, so the
    /// replay only appends to logs, and never overwrites their bytes.
    pub(crate) defect: Option<&'static str>,
}

impl JournalContent {
    /// Reads a directory's journal. Returns `None` if the segments need none. `is_clean` says whether the directory has
    /// a clean shutdown marker.
    pub(crate) fn read(
        fs: &dyn FileSystem,
        directory: &Path,
        is_clean: bool,
    ) -> Result<Option<(JournalContent, JournalFiles)>, LogError> {
        let generations = Generation::list(fs, directory)?;
        let is_marked = read_journal_mark(fs, directory)?.unwrap_or(!generations.is_empty());
        if !is_marked && (is_clean || generations.is_empty()) {
            if !generations.is_empty() {
                tracing::warn!(directory = %directory.display(), "removing a journal that is older than the last clean shutdown");
            }
            return Ok(None);
        }
        let heads = Head::list(fs, directory)?;
        let mut content = JournalContent::default();
        let mut lacks_frames = false;
        for generation in &generations {
            let path = generation.path(directory);
            let bytes = read_file(fs, &path)?;
            let (entries, end) = decode_file(generation.salt, &bytes).map_err(|position| corrupt(&path, position))?;
            entries.into_iter().for_each(|entry| content.add(entry));
            let rest = bytes.get(end..).unwrap_or_default();
            if is_torn(generation.salt, rest) {
                log_ignored_frames(&path, end, count_ignored_frames(generation.salt, &bytes.slice(end..)));
            }
            lacks_frames |= has_lost_frames(generation.salt, rest, !heads.is_empty());
            content.files.push(ReadFile { path, end: end as u64, is_torn: is_torn(generation.salt, rest) });
        }
        content.segments.retain(|_, segments| !segments.is_empty());
        if heads == [Head::Closed] || (!is_marked && content.segments.is_empty()) {
            // A crash has interrupted the journal's removal or creation.
            return Ok(None);
        }
        Ok(Some((content, JournalFiles { is_marked, generations, heads, has_lost_frames: lacks_frames })))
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

    /// Truncates each journal file one block after its last frame, to free the preallocated disk space.
    pub(crate) fn trim_files(&self, fs: &dyn FileSystem) -> Result<(), StorageError> {
        // Keep the evidence of a defect for the next replay.
        for ReadFile { path, end, is_torn } in self.files.iter().filter(|_| self.defect.is_none()) {
            let file = fs.open(path, OpenMode::ReadWrite).context("open", path)?;
            if *is_torn {
                file.write_all_at(&[FILLER; BLOCK_BYTES], *end)
                    .and_then(|()| file.sync_data())
                    .context("write", path)?;
            }
            file.set_length(end + BLOCK_BYTES as u64).and_then(|()| file.sync_data()).context("truncate", path)?;
        }
        Ok(())
    }

    pub(super) fn entries_of(&self, at: TopicIdPartition) -> Vec<Entry> {
        let mut entries = Vec::new();
        for (&base_offset, runs) in self.segments.get(&at).into_iter().flatten() {
            for run in runs {
                entries.push(Entry::Write {
                    at,
                    base_offset,
                    position: run.position,
                    chunks: run.pieces.clone().into(),
                });
            }
        }
        entries
    }

    /// Replaces the unreadable blocks that a partition's entries touch with invalid bytes. Writing a whole block needs
    /// no read.
    pub(super) fn overwrite_unreadable(
        &self,
        fs: &dyn FileSystem,
        at: TopicIdPartition,
        directory: &Path,
    ) -> Result<(), StorageError> {
        for (base_offset, runs) in self.segments.get(&at).into_iter().flatten() {
            let path = directory.join(format!("{base_offset:020}.log"));
            let file = match fs.open(&path, OpenMode::ReadWrite) {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                opened => opened.context("open", &path)?,
            };
            let length = file.length().context("read", &path)?;
            for position in runs.iter().flat_map(|run| run.unreadable_blocks(&*file)) {
                tracing::error!(segment = %path.display(), position, "overwriting an unreadable block");
                file.write_all_at(&[FILLER; BLOCK_BYTES], position).context("write", &path)?;
                file.set_length(length).context("truncate", &path)?;
            }
        }
        Ok(())
    }

    pub(super) fn add(&mut self, entry: Entry) {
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
                    "saved the last records of a replica that is missing; if no other broker has them, \
                     see `raftsman docs disk-failures recover-unreplayed-records`"
                );
            }
        }
        fs.sync_directory(directory).sync_context(directory)
    }

    /// Returns the byte ranges that the journal has of each of a partition's segments.
    pub(crate) fn ranges_of(&self, at: TopicIdPartition) -> BTreeMap<Offset, Vec<Range<u64>>> {
        let ranges = |runs: &[Run]| runs.iter().map(|run| run.position..run.end).collect();
        self.segments.get(&at).into_iter().flatten().map(|(base_offset, runs)| (*base_offset, ranges(runs))).collect()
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
        // Compaction may have replaced any segment but the newest.
        let newest = match self.defect {
            Some(_) => segments_among(&fs.list(directory).context("list", directory)?).into_keys().next_back(),
            None => None,
        };
        for (base_offset, runs) in
            self.segments.get(&at).into_iter().flatten().filter(|(base, _)| Some(**base) >= newest)
        {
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
                if self.defect.is_some() && !run.matches(&*file, length).context("read", &path)? {
                    continue;
                }
                run.write(&*file).context("restore flushed records to", &path)?;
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

pub(super) fn read_file(fs: &dyn FileSystem, path: &Path) -> Result<Bytes, StorageError> {
    let file = fs.open(path, OpenMode::Read).context("open", path)?;
    let mut bytes = vec![0; file.length().context("read", path)? as usize];
    let read = read_full_at(&*file, &mut bytes, 0).context("read", path)?;
    Ok(Bytes::from(bytes).slice(..read))
}

fn log_ignored_frames(path: &Path, position: usize, count: usize) {
    if count > 0 {
        tracing::info!(
            journal = %path.display(),
            "ignoring an incomplete write at byte {position} and the {count} writes that overlapped it, as is expected \
             after a power failure"
        );
    }
}

/// Returns the error for a corrupt frame. Its remedy keeps the frames before that one.
fn corrupt(path: &Path, position: usize) -> LogError {
    let file = shell_word(&path.to_string_lossy()).into_owned();
    let reason = format!(
        "it is corrupt at byte {position}, and has the last records that were flushed here. Replicas copy those records \
         from other brokers; a partition without another replica loses them. To continue, run \
         `cp {file} {file}.corrupt && dd if=/dev/null of={file} bs=1 seek={position}`, and start the node again"
    );
    LogError::MalformedFile { path: path.to_owned(), reason }
}
