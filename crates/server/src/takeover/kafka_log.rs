//! Kafka's files in `__cluster_metadata-0`. Raftsman's own files are in subdirectories of it.

use std::fs::{self, File};
use std::io::{self, BufReader, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use raftsman_controller::METADATA_DIRECTORIES;
use raftsman_log::dir::create_durably;
use raftsman_log::fs::RealFs;
use raftsman_takeover::kraft::{KafkaMetadata, LogReader, Position, ReadError, SegmentEnd};

use super::TakeoverError;

const BUFFER_BYTES: usize = 256 << 10;
/// The name of Raftsman's store while it is being deleted.
const DISCARDED: &str = "store.discarded";

/// The snapshots and segments of a directory, each in ascending order.
#[derive(Default)]
struct Files {
    snapshots: Vec<(Position, PathBuf)>,
    segments: Vec<(i64, PathBuf)>,
}

impl Files {
    fn list(directory: &Path) -> io::Result<Files> {
        let mut files = Files::default();
        for entry in fs::read_dir(directory)? {
            let path = entry?.path();
            let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
            if let Some(position) = Position::of_snapshot(name) {
                files.snapshots.push((position, path));
            } else if let Some(base_offset) = name.strip_suffix(".log").and_then(|offset| offset.parse().ok()) {
                files.segments.push((base_offset, path));
            }
        }
        files.snapshots.sort();
        files.segments.sort();
        Ok(files)
    }
}

/// Whether the directory has a log. `kafka-storage format` writes at most a snapshot at offset 0.
pub(super) fn exists(directory: &Path) -> bool {
    let has_log = |files: Files| !files.segments.is_empty() || files.snapshots.iter().any(|(it, _)| it.end_offset > 0);
    Files::list(directory).is_ok_and(has_log)
}

/// Reads Kafka's metadata. `end` says whether the last segment may end in a torn batch.
///
/// # Errors
/// A file cannot be read. The message names the file and the cause.
pub(super) fn read(directory: &Path, end: SegmentEnd) -> Result<KafkaMetadata, TakeoverError> {
    let Files { mut snapshots, segments } = Files::list(directory).map_err(TakeoverError::at(directory))?;
    let mut reader = LogReader::default();
    let mut start = 0;
    if let Some((position, path)) = snapshots.pop() {
        read_file(&path, |file| reader.read_snapshot(position, file))?;
        start = position.end_offset;
    }
    let first = segments.iter().rposition(|(base_offset, _)| *base_offset <= start).unwrap_or(0);
    for (index, (_, path)) in segments.iter().enumerate().skip(first) {
        let end = if index + 1 == segments.len() { end } else { SegmentEnd::Whole };
        let torn = read_file(path, |file| reader.read_segment(file, end))?;
        if torn > 0 {
            tracing::warn!(
                "takeover: the last {torn} bytes of {} are an incomplete batch, and are ignored",
                path.display()
            );
        }
    }
    let metadata = reader.finish();
    match segments.last() {
        Some((base_offset, path)) if *base_offset > metadata.position.end_offset => Err(TakeoverError(format!(
            "Kafka's metadata file {} begins at offset {base_offset}, but those before it end at {}: one is missing \
             or truncated",
            path.display(),
            metadata.position.end_offset
        ))),
        _ => Ok(metadata),
    }
}

fn read_file<T>(path: &Path, read: impl FnOnce(BufReader<File>) -> Result<T, ReadError>) -> Result<T, TakeoverError> {
    let file = File::open(path).map_err(|error| error.to_string());
    let read =
        file.and_then(|file| read(BufReader::with_capacity(BUFFER_BYTES, file)).map_err(|error| error.to_string()));
    read.map_err(|cause| TakeoverError(format!("Kafka's metadata file {} cannot be read: {cause}", path.display())))
}

/// Replaces all of Kafka's files in the directory with a snapshot. The snapshot is written before the other files
/// are deleted, and supersedes them from then on.
pub(super) fn replace(directory: &Path, position: Position, snapshot: &[u8]) -> io::Result<()> {
    create_durably(&RealFs::new(), directory).map_err(io::Error::other)?;
    let (target, temporary) = (directory.join(position.snapshot_name()), directory.join("returned.tmp"));
    let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&temporary)?;
    file.write_all(snapshot)?;
    file.sync_all()?;
    fs::rename(&temporary, &target)?;
    sync(directory)?;
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path != target && !path.is_dir() {
            fs::remove_file(path)?;
        }
    }
    sync(directory)?;
    directory.parent().map_or(Ok(()), sync)
}

/// Deletes Raftsman's metadata. The store is renamed first, so that no part of it is ever read.
pub(super) fn discard_raftsman_log(directory: &Path) -> io::Result<()> {
    let unless_missing =
        |done: io::Result<()>| done.or_else(|e| if e.kind() == ErrorKind::NotFound { Ok(()) } else { Err(e) });
    let [store, snapshots] = METADATA_DIRECTORIES.map(|name| directory.join(name));
    unless_missing(fs::remove_dir_all(directory.join(DISCARDED)))?;
    unless_missing(fs::rename(store, directory.join(DISCARDED)))?;
    unless_missing(sync(directory))?;
    unless_missing(fs::remove_dir_all(snapshots))?;
    unless_missing(fs::remove_dir_all(directory.join(DISCARDED)))?;
    unless_missing(sync(directory))
}

fn sync(directory: &Path) -> io::Result<()> {
    File::open(directory)?.sync_all()
}
