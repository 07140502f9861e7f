//! Snapshots of the metadata image: one checksummed file each, outside of the store.
//!
//! A file contains, in order: the magic bytes, a header (`raft.v1.SnapshotMeta`), one or more parts
//! (`controller.v1.SnapshotPart`), and the CRC-32C of all preceding bytes. The header and each part are prefixed with
//! their length. Lengths and the CRC are 32-bit big-endian integers. A controller that is too far behind receives a
//! snapshot in the same format.
//!
//! Each snapshot is stored twice, because a corrupt snapshot cannot be rebuilt once its entries are purged from the
//! log.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{Buf, Bytes};
use prost::Message;
use raftsman_env::disk;
use raftsman_env::sync::Mutex;
use raftsman_metadata::{MetadataImage, MetadataRecord};
use raftsman_rpc::controller::SnapshotPart;
use raftsman_rpc::{metadata, raft as pb};
use tokio::sync::watch;

use crate::raft::kv::{corruption, crc32c, is_unreadable, read_media};
use crate::raft::types::SnapshotMeta;
use crate::raft::types::convert::{snapshot_meta_from_pb, snapshot_meta_to_pb};

const MAGIC: &[u8; 8] = b"RAFTSNP1";
const SUFFIX: &str = "snapshot";
const COPY_SUFFIX: &str = "snapshot-copy";
/// The approximate size of the records in one part.
const PART_BYTES: usize = 192 << 10;

fn corrupt(what: impl std::fmt::Display) -> io::Error {
    corruption("snapshot", what)
}

/// Splits an image into snapshot parts. There is always at least one part, and the final part is flagged as the last.
pub(crate) fn parts(image: &MetadataImage) -> impl Iterator<Item = SnapshotPart> + '_ {
    let version = image.version;
    let mut records = image.to_records().peekable();
    let mut finished = false;
    std::iter::from_fn(move || {
        if finished {
            return None;
        }
        let mut part = SnapshotPart { version, records: Vec::new(), last: false };
        let mut bytes = 0;
        while bytes < PART_BYTES
            && let Some(record) = records.next()
        {
            let record = metadata::Record::from(&record);
            bytes += record.encoded_len() + 8;
            part.records.push(record);
        }
        finished = records.peek().is_none();
        part.last = finished;
        Some(part)
    })
}

pub(in crate::raft) fn encode(meta: &SnapshotMeta, image: &MetadataImage) -> Vec<u8> {
    let mut bytes = MAGIC.to_vec();
    push(&mut bytes, &snapshot_meta_to_pb(meta, image.version));
    for part in parts(image) {
        push(&mut bytes, &part);
    }
    let crc = crc32c(&[&bytes]);
    bytes.extend_from_slice(&crc.to_be_bytes());
    bytes
}

fn push(bytes: &mut Vec<u8>, message: &impl Message) {
    // The length fits in a `u32`: a snapshot part has a few hundred KiB, and the header holds little more than the
    // membership.
    bytes.extend_from_slice(&(message.encoded_len() as u32).to_be_bytes());
    bytes.extend_from_slice(&message.encode_to_vec());
}

fn pull<M: Message + Default>(bytes: &mut Bytes) -> io::Result<M> {
    let length = bytes.try_get_u32().map_err(corrupt)? as usize;
    if length > bytes.len() {
        return Err(corrupt("it ends early"));
    }
    M::decode(bytes.split_to(length)).map_err(corrupt)
}

/// Verifies a snapshot file's magic bytes and checksum, and returns the bytes between them.
fn checked_body(bytes: &[u8]) -> io::Result<&[u8]> {
    let body = bytes.strip_prefix(MAGIC).ok_or_else(|| corrupt("its header is invalid"))?;
    let (body, crc) = body.split_last_chunk::<4>().ok_or_else(|| corrupt("it ends early"))?;
    if u32::from_be_bytes(*crc) != crc32c(&[MAGIC, body]) {
        return Err(corrupt("its checksum is wrong"));
    }
    Ok(body)
}

/// Verifies a snapshot's checksum, and returns its decoded header and the still encoded parts that follow.
fn open(bytes: &[u8]) -> io::Result<(pb::SnapshotMeta, Bytes)> {
    let mut rest = Bytes::copy_from_slice(checked_body(bytes)?);
    let head = pull(&mut rest)?;
    Ok((head, rest))
}

/// Reads a snapshot's Raft metadata: its last entry and membership.
pub(in crate::raft) fn decode_meta(bytes: &[u8]) -> io::Result<SnapshotMeta> {
    let (head, _) = open(bytes)?;
    snapshot_meta_from_pb(&head).map_err(corrupt)
}

/// Reads a snapshot's Raft metadata and image.
pub(in crate::raft) fn decode(bytes: &[u8]) -> io::Result<(SnapshotMeta, MetadataImage)> {
    let (head, mut rest) = open(bytes)?;
    let mut records: Vec<MetadataRecord> = Vec::new();
    loop {
        let part: SnapshotPart = pull(&mut rest)?;
        for record in &part.records {
            records.push(MetadataRecord::try_from(record).map_err(|e| io::Error::new(io::ErrorKind::InvalidData, e))?);
        }
        if part.last {
            break;
        }
    }
    let meta = snapshot_meta_from_pb(&head).map_err(corrupt)?;
    Ok((meta, MetadataImage::from_snapshot(head.metadata_version, records)))
}

/// Tracks the last log index that a snapshot on disk covers, so that the log is never purged beyond that index.
///
/// openraft purges a follower's log as soon as a snapshot is received, while the snapshot is still being installed. A
/// node killed in between would have neither the log nor the snapshot.
#[derive(Debug, Clone)]
pub(super) struct SnapshotProgress {
    covered: Arc<watch::Sender<Result<Option<u64>, String>>>,
    /// The error of the last attempt to write a snapshot, if it failed.
    failure: Arc<Mutex<Option<String>>>,
}

impl SnapshotProgress {
    fn new(index: Option<u64>) -> SnapshotProgress {
        SnapshotProgress { covered: Arc::new(watch::Sender::new(Ok(index))), failure: Arc::default() }
    }

    pub fn record_attempt(&self, outcome: io::Result<()>) -> io::Result<()> {
        *self.failure.lock() = outcome.as_ref().err().map(ToString::to_string);
        outcome
    }

    pub fn failure(&self) -> Option<String> {
        self.failure.lock().clone()
    }

    /// Waits until a snapshot on disk covers the log entry with this index.
    ///
    /// # Errors
    /// The snapshot could not be installed.
    pub async fn wait_for(&self, index: u64) -> io::Result<()> {
        let mut progress = self.covered.subscribe();
        let reached =
            progress.wait_for(|progress| progress.as_ref().map_or(true, |last| last.is_some_and(|last| last >= index)));
        // The channel cannot close, because `self` owns the sender.
        let reached = reached.await.map_err(io::Error::other)?;
        reached.as_ref().map(|_| ()).map_err(|reason| io::Error::other(reason.clone()))
    }

    fn advance(&self, index: Option<u64>) {
        self.covered.send_modify(|progress| {
            if let Ok(last) = progress {
                *last = index.max(*last);
            }
        });
    }
}

type OpenSnapshot = Arc<(PathBuf, File)>;

/// The directory with the current snapshot.
#[derive(Debug, Clone)]
pub(super) struct SnapshotDirectory {
    path: PathBuf,
    progress: SnapshotProgress,
    /// The newest snapshot is kept open, so that it survives its deletion.
    newest: Arc<Mutex<Option<OpenSnapshot>>>,
    writing: Arc<Mutex<()>>,
}

impl SnapshotDirectory {
    /// Opens or creates the directory, and removes the temporary files of interrupted writes.
    pub fn open(path: PathBuf) -> io::Result<SnapshotDirectory> {
        fs::create_dir_all(&path)?;
        let directory = SnapshotDirectory {
            path,
            progress: SnapshotProgress::new(None),
            newest: Arc::default(),
            writing: Arc::default(),
        };
        for entry in fs::read_dir(&directory.path)? {
            let file = entry?.path();
            if file.extension().is_some_and(|e| e == "tmp") {
                fs::remove_file(file)?;
            }
        }
        directory.sync()?;
        let newest = directory.files()?.pop();
        directory.progress.advance(newest.as_ref().and_then(|file| file.file_stem()?.to_str()?.parse().ok()));
        // A file that cannot be opened is reported when it is read.
        *directory.newest.lock() = newest.and_then(|path| Some(Arc::new((path.clone(), File::open(path).ok()?))));
        Ok(directory)
    }

    pub fn progress(&self) -> &SnapshotProgress {
        &self.progress
    }

    /// Makes all current and future [`SnapshotProgress::wait_for`] calls fail. Called when a received snapshot cannot
    /// be installed.
    pub fn give_up(&self, reason: &io::Error) {
        let why = format!("the received snapshot cannot be installed: {reason}");
        self.progress.covered.send_modify(|progress| *progress = Err(why));
    }

    /// Reads the newest snapshot. If the file is missing or corrupt, it is restored from its backup copy.
    pub fn read_current(&self) -> io::Result<Option<Vec<u8>>> {
        let Some(newest) = self.files()?.pop() else { return Ok(None) };
        let (original, copy) = (newest.with_extension(SUFFIX), newest.with_extension(COPY_SUFFIX));
        let bytes = read_if_there(&original);
        let needs_copy = match &bytes {
            Ok(bytes) => bytes.as_ref().is_none_or(|bytes| checked_body(bytes).is_err()),
            Err(error) => is_unreadable(error),
        };
        if newest != copy || !needs_copy {
            return bytes;
        }
        let copied = read_if_there(&copy)?;
        let Some(intact) = copied.as_ref().filter(|bytes| checked_body(bytes).is_ok()) else {
            return Ok(bytes?.or(copied));
        };
        tracing::warn!(file = %original.display(), "replacing a missing or corrupt metadata snapshot with its copy");
        write_renamed(&original, intact)?;
        Ok(copied)
    }

    /// Writes and flushes a snapshot with its backup copy, and then deletes older snapshots. It is safe to retry after
    /// a failure.
    pub fn write(&self, meta: &SnapshotMeta, bytes: &[u8]) -> io::Result<()> {
        let index = meta.last_log_id.map(|log_id| log_id.index);
        let target = self.path.join(format!("{:020}.{SUFFIX}", index.unwrap_or(0)));
        let _writing = self.writing.lock();
        self.write_twice(&target, bytes)?;
        self.progress.advance(index);
        for older in self.files()?.into_iter().filter(|file| *file < target) {
            fs::remove_file(older)?;
        }
        Ok(())
    }

    fn write_twice(&self, target: &Path, bytes: &[u8]) -> io::Result<()> {
        let file = write_renamed(target, bytes)?;
        if let Err(error) = write_renamed(&target.with_extension(COPY_SUFFIX), bytes) {
            tracing::warn!(file = %target.display(), "the metadata snapshot has no copy: {error}");
        }
        self.sync()?;
        let mut newest = self.newest.lock();
        if newest.as_ref().is_none_or(|newest| newest.0.file_stem() <= target.file_stem()) {
            *newest = Some(Arc::new((target.to_owned(), file)));
        }
        Ok(())
    }

    /// Whether neither the directory nor the newest snapshot has been deleted.
    pub fn is_in_place(&self) -> bool {
        let newest = || self.newest.lock().as_ref().map_or(&self.path, |newest| &newest.0).clone();
        let path = newest();
        // A newer snapshot may have replaced it meanwhile.
        path.exists() || newest() != path
    }

    /// Writes the newest snapshot again, from its open file.
    pub fn restore(&self) -> io::Result<()> {
        let _writing = self.writing.lock();
        fs::create_dir_all(&self.path)?;
        disk::sync_all(&File::open(self.path.join(".."))?)?;
        let Some(newest) = self.newest.lock().clone() else { return Ok(()) };
        let (path, file) = &*newest;
        let mut bytes = vec![0; file.metadata()?.len() as usize];
        file.read_exact_at(&mut bytes, 0)?;
        self.write_twice(&path.with_extension(SUFFIX), &bytes)
    }

    /// Lists the snapshot files in ascending order of log index. Each backup copy comes after its original.
    fn files(&self) -> io::Result<Vec<PathBuf>> {
        let mut files = Vec::new();
        for entry in fs::read_dir(&self.path)? {
            let file = entry?.path();
            if file.extension().is_some_and(|e| e == SUFFIX || e == COPY_SUFFIX) {
                files.push(file);
            }
        }
        files.sort();
        Ok(files)
    }

    fn sync(&self) -> io::Result<()> {
        disk::sync_all(&File::open(&self.path)?)
    }
}

fn read_if_there(path: &Path) -> io::Result<Option<Vec<u8>>> {
    match read_media(path, |path| fs::read(path)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some),
    }
}

fn write_renamed(target: &Path, bytes: &[u8]) -> io::Result<File> {
    let temporary = target.with_extension("tmp");
    // If the removal fails, the next startup removes the temporary file.
    let file = write_and_sync(&temporary, bytes).inspect_err(|_| drop(fs::remove_file(&temporary)))?;
    fs::rename(&temporary, target)?;
    Ok(file)
}

fn write_and_sync(path: &Path, bytes: &[u8]) -> io::Result<File> {
    let mut file = File::options().read(true).write(true).create(true).truncate(true).mode(0o600).open(path)?;
    file.write_all(bytes)?;
    disk::sync_all(&file)?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn some_image() -> MetadataImage {
        let settings = (0..20_000).map(|i| MetadataRecord::SetConfig {
            resource: raftsman_metadata::ConfigResource::topic(format!("topic-{i}")),
            key: "retention.ms".into(),
            value: Some("604800000".into()),
        });
        MetadataImage::from_snapshot(41, settings)
    }

    #[test]
    fn an_image_comes_back_from_its_snapshot_in_bounded_parts() {
        let image = some_image();
        assert!(parts(&image).count() > 2);
        assert!(parts(&image).all(|part| part.encoded_len() <= 256 << 10));
        assert_eq!(parts(&MetadataImage::default()).count(), 1, "an empty image has a last part too");
        let meta = SnapshotMeta::default();
        let (meta_back, image_back) = decode(&encode(&meta, &image)).unwrap();
        assert_eq!((meta_back, image_back), (meta, image));
    }

    #[test]
    fn any_corruption_is_found() {
        let bytes = encode(&SnapshotMeta::default(), &MetadataImage::default());
        for position in 0..bytes.len() {
            let mut corrupt = bytes.clone();
            corrupt[position] ^= 0x10;
            assert!(decode(&corrupt).is_err(), "byte {position}");
            assert!(decode(&bytes[..position]).is_err(), "cut at {position}");
        }
    }

    #[test]
    fn the_newest_snapshot_is_the_only_one_kept() {
        let home = tempfile::tempdir().unwrap();
        let directory = SnapshotDirectory::open(home.path().join("snapshots")).unwrap();
        assert_eq!(directory.read_current().unwrap(), None);
        directory.write(&SnapshotMeta::default(), b"first").unwrap();
        let log_id = crate::raft::types::log_id_at(1, 1, 12);
        let later = SnapshotMeta { last_log_id: Some(log_id), ..SnapshotMeta::default() };
        directory.write(&later, b"second").unwrap();
        let path = home.path().join("snapshots");
        fs::write(path.join("00000000000000000099.tmp"), b"torn").unwrap();
        let reopened = SnapshotDirectory::open(path.clone()).unwrap();
        assert_eq!(reopened.read_current().unwrap().as_deref(), Some(&b"second"[..]));
        assert_eq!(fs::read_dir(path).unwrap().count(), 2, "the snapshot and its copy");
    }

    #[test]
    fn the_copy_replaces_a_missing_or_corrupt_snapshot() {
        let home = tempfile::tempdir().unwrap();
        let directory = SnapshotDirectory::open(home.path().to_owned()).unwrap();
        let bytes = encode(&SnapshotMeta::default(), &MetadataImage::default());
        directory.write(&SnapshotMeta::default(), &bytes).unwrap();
        let original = home.path().join("00000000000000000000.snapshot");
        for corrupt in [|path: &Path| fs::remove_file(path), |path: &Path| fs::write(path, b"corrupt")] {
            corrupt(&original).unwrap();
            assert_eq!(directory.read_current().unwrap().as_ref(), Some(&bytes));
            assert_eq!(fs::read(&original).unwrap(), bytes);
        }
    }
}
