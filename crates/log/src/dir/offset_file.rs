//! One `*-offset-checkpoint` file and its change log.
//!
//! Kafka's format has no checksum, and a wrong log start offset would delete records. Raftsman therefore stores a
//! checksum of the entries as an extra, last entry. The checksum entry names a partition that cannot exist, so Kafka
//! and earlier Raftsman releases ignore it, and drop it when they first write the file.
//!
//! An update of a few partitions does not rewrite a large checkpoint file. The new entries are appended to a change
//! log, `<name>.changes`, until the change log is about as large as the checkpoint file. Two rules make this safe:
//!
//! - The change log only raises offsets and removes deleted partitions. Lowering an offset, as a truncation or a
//!   recreated topic does, rewrites the file. A reader that misses changes therefore never gets too high an offset.
//! - Each change's checksum includes the checkpoint file's checksum, so the change becomes invalid once any program
//!   rewrites the file.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use raftsman_records::crc32c;
use raftsman_types::{Offset, TopicPartition};

use crate::atomic_file::{parent, read_rebuildable, remove_if_exists, write_atomically};
use crate::checkpoint::{checkpoint_lines, format_checkpoint};
use crate::error::{IoContext, LogError, StorageError};
use crate::fs::{FileSystem, OpenMode};

pub(super) type Offsets = BTreeMap<TopicPartition, Offset>;

/// The change log is used only while it is at least this many bytes smaller than the checkpoint file. A smaller saving
/// gains nothing, because every write costs a whole disk block.
const MIN_SAVED_BYTES: usize = 4096;
/// The special offset in a change log line that means that the partition's entry is removed.
const REMOVED: Offset = -1;
/// The fake topic and partition that identify the checksum line. The line's offset field holds the checksum as a
/// negative number. Raftsman 0.2.0 would treat a positive number as a recovery point, and would keep the then outdated
/// checksum line when it rewrites the file.
const CHECKSUM_PREFIX: &str = "__checksum -1 ";

fn checksum_line(lines: &[impl AsRef<str>]) -> String {
    let text: Vec<&str> = lines.iter().map(AsRef::as_ref).collect();
    format!("{CHECKSUM_PREFIX}{}", -1 - i64::from(crc32c(text.join("\n").as_bytes())))
}

fn format_offsets(mut lines: Vec<String>) -> String {
    if !lines.is_empty() {
        lines.push(checksum_line(&lines));
    }
    format_checkpoint(lines.into_iter())
}

/// Returns the lines of a checkpoint file. If the file has a checksum entry, verifies the lines against it.
fn checked_lines<'a>(path: &Path, bytes: &'a [u8]) -> Result<Vec<&'a str>, LogError> {
    let mut lines = checkpoint_lines(path, bytes)?;
    let malformed = |reason: &str| LogError::MalformedFile { path: path.to_owned(), reason: reason.to_owned() };
    match lines.pop_if(|line| line.starts_with(CHECKSUM_PREFIX)) {
        Some(stored) if stored != checksum_line(&lines) => Err(malformed("its checksum is wrong")),
        _ if !bytes.ends_with(b"\n") => Err(malformed("its last line is incomplete")),
        _ => Ok(lines),
    }
}

fn parse_entry(line: &str) -> Option<(TopicPartition, Offset)> {
    let mut words = line.split_ascii_whitespace();
    let topic = words.next()?.into();
    let partition = words.next()?.parse().ok().filter(|partition| *partition >= 0)?;
    let offset = words.next()?.parse().ok()?;
    words.next().is_none().then_some((TopicPartition { topic, partition }, offset))
}

fn format_entry(name: &TopicPartition, offset: Offset) -> String {
    format!("{} {} {offset}", name.topic, name.partition)
}

fn parse_offsets(path: &Path, bytes: &[u8]) -> Result<Offsets, LogError> {
    let invalid =
        |line| LogError::MalformedFile { path: path.to_owned(), reason: format!("line {line:?} is not a valid entry") };
    checked_lines(path, bytes)?.into_iter().map(|line| parse_entry(line).ok_or_else(|| invalid(line))).collect()
}

fn format_change(entry: &str, file_checksum: u32) -> String {
    format!("{entry} {:08x}\n", crc32c(entry.as_bytes()) ^ file_checksum)
}

fn parse_change(line: &str, file_checksum: u32) -> Option<(TopicPartition, Offset)> {
    let (entry, _) = line.rsplit_once(' ')?;
    parse_entry(entry).filter(|_| format_change(entry, file_checksum) == line)
}

#[derive(Debug)]
pub(super) struct OffsetFile {
    path: PathBuf,
    pub(super) offsets: Offsets,
    /// The entries that were removed since the last rewrite. The checkpoint file on disk still contains them.
    removed: Offsets,
    /// The changes that the next [`OffsetFile::write`] stores.
    pending: Vec<(TopicPartition, Offset)>,
    /// The size and checksum of the file as this process last wrote it, or `None` if the next write has to rewrite the
    /// file.
    written: Option<WrittenFile>,
    /// The size of the change log, or 0 if it has no valid change.
    change_bytes: usize,
}

#[derive(Debug, Clone, Copy)]
struct WrittenFile {
    bytes: usize,
    checksum: u32,
}

impl OffsetFile {
    /// Reads the file and applies its change log. A missing, corrupt or empty file has no entries. Kafka creates an
    /// empty file long before its first checkpoint.
    pub(super) fn read(fs: &dyn FileSystem, path: PathBuf) -> Result<OffsetFile, StorageError> {
        let mut file = OffsetFile {
            path,
            offsets: Offsets::new(),
            removed: Offsets::new(),
            pending: Vec::new(),
            written: None,
            change_bytes: 0,
        };
        let Some(bytes) = read_rebuildable(fs, &file.path)?.filter(|bytes| !bytes.is_empty()) else { return Ok(file) };
        match parse_offsets(&file.path, &bytes) {
            Ok(offsets) => file.offsets = offsets,
            Err(error) => tracing::warn!("{error}; the file is rebuilt from the logs"),
        }
        if let Some(changes) = read_rebuildable(fs, &file.change_log())? {
            file.replay(&changes, crc32c(&bytes));
        }
        Ok(file)
    }

    fn replay(&mut self, changes: &[u8], file_checksum: u32) {
        let mut skipped = 0;
        for line in String::from_utf8_lossy(changes).split_inclusive('\n') {
            let Some((name, offset)) = parse_change(line, file_checksum) else {
                skipped += 1;
                continue;
            };
            self.change_bytes = changes.len();
            match offset {
                REMOVED => self.offsets.remove(&name),
                _ => self.offsets.insert(name, offset),
            };
        }
        if skipped > 0 {
            tracing::info!(file = %self.change_log().display(), skipped, "ignoring checkpoint changes that are incomplete or outdated");
        }
    }

    /// Sets the entry of an existing partition in memory. `None` removes the entry, which is equivalent to offset 0.
    pub(super) fn set(&mut self, name: &TopicPartition, offset: Option<Offset>) {
        let previous = match offset {
            Some(offset) => self.offsets.insert(name.clone(), offset),
            None => self.offsets.remove(name),
        };
        let on_disk = previous.or_else(|| self.removed.remove(name));
        if on_disk.is_some_and(|on_disk| on_disk > offset.unwrap_or(0)) {
            self.written = None;
        } else if previous != offset {
            self.pending.push((name.clone(), offset.unwrap_or(REMOVED)));
        }
    }

    /// Removes the entry of a deleted partition in memory. Returns whether the entry existed.
    pub(super) fn remove(&mut self, name: &TopicPartition) -> bool {
        let Some(offset) = self.offsets.remove(name) else { return false };
        self.removed.insert(name.clone(), offset);
        self.pending.push((name.clone(), REMOVED));
        true
    }

    /// Replaces all entries durably, and leaves no change log. Returns whether anything had to be written.
    pub(super) fn replace(&mut self, fs: &dyn FileSystem, offsets: &Offsets) -> Result<bool, StorageError> {
        if self.has_changes() || self.offsets != *offsets {
            self.offsets.clone_from(offsets);
            self.written = None;
        }
        self.write(fs)
    }

    /// Rewrites the checkpoint file if there are changes to merge into it, or if it has become corrupt or was removed.
    pub(super) fn consolidate(&mut self, fs: &dyn FileSystem) -> Result<(), StorageError> {
        if self.has_changes() {
            self.written = None;
        } else if let Some(written) = self.written
            && read_rebuildable(fs, &self.path)?.is_none_or(|bytes| crc32c(&bytes) != written.checksum)
        {
            tracing::warn!(file = %self.path.display(), "rewriting a missing or corrupt checkpoint file");
            self.written = None;
        }
        self.write(fs).map(drop)
    }

    /// Makes the entries durable. Returns whether anything had to be written. After an error, the next call rewrites
    /// the file.
    pub(super) fn write(&mut self, fs: &dyn FileSystem) -> Result<bool, StorageError> {
        let pending = std::mem::take(&mut self.pending);
        if self.written.is_some() && pending.is_empty() {
            return Ok(false);
        }
        self.written = Some(match self.written.take() {
            Some(written) if self.append(fs, written, &pending)? => written,
            _ => self.rewrite(fs)?,
        });
        Ok(true)
    }

    /// Appends to the change log durably. Returns false if the file has to be rewritten instead.
    fn append(
        &mut self,
        fs: &dyn FileSystem,
        written: WrittenFile,
        changes: &[(TopicPartition, Offset)],
    ) -> Result<bool, StorageError> {
        let position = self.change_bytes;
        let mut text = String::new();
        for (name, offset) in changes {
            text += &format_change(&format_entry(name, *offset), written.checksum);
            if position + text.len() + MIN_SAVED_BYTES > written.bytes {
                return Ok(false);
            }
        }
        let path = self.change_log();
        let file = fs.open(&path, OpenMode::Create).context("open", &path)?;
        if file.length().context("read", &path)? != position as u64 {
            // Another program has removed or truncated the change log.
            return Ok(false);
        }
        self.change_bytes += text.len();
        file.write_all_at(text.as_bytes(), position as u64).context("write", &path)?;
        // A failed sync is normally a permanent error (`sync_context`), because the file's content is then unknown.
        // Here a full disk may be treated as transient: after an error, the next `write` rewrites the checkpoint file
        // and does not rely on this change log.
        file.sync_data().context("write out", &path)?;
        if position == 0 {
            fs.sync_directory(parent(&path)).sync_context(parent(&path))?;
        }
        Ok(true)
    }

    fn rewrite(&mut self, fs: &dyn FileSystem) -> Result<WrittenFile, StorageError> {
        if self.change_bytes == 0 {
            // Remove an outdated change log before rewriting the checkpoint file. Each change is valid only for a
            // checkpoint file with a certain checksum. If the new file happened to equal that earlier file, the
            // outdated changes would apply again.
            self.remove_change_log(fs)?;
        }
        let text = format_offsets(self.offsets.iter().map(|(name, offset)| format_entry(name, *offset)).collect());
        write_atomically(fs, &self.path, text.as_bytes())?;
        self.remove_change_log(fs)?;
        self.change_bytes = 0;
        self.removed.clear();
        Ok(WrittenFile { bytes: text.len(), checksum: crc32c(text.as_bytes()) })
    }

    fn remove_change_log(&self, fs: &dyn FileSystem) -> Result<(), StorageError> {
        let path = self.change_log();
        if self.change_bytes > 0 || fs.exists(&path).context("check", &path)? {
            remove_if_exists(fs, &path)?;
            fs.sync_directory(parent(&path)).sync_context(parent(&path))?;
        }
        Ok(())
    }

    pub(super) fn has_changes(&self) -> bool {
        self.change_bytes > 0 || !self.pending.is_empty()
    }

    fn change_log(&self) -> PathBuf {
        self.path.with_extension("changes")
    }
}
