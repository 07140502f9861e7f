use bytes::Bytes;
use raftsman_metadata::RemoteLog;
use raftsman_types::{LeaderEpoch, Offset, WallTime};

use crate::encoding;
use crate::policy::Span;

const FORMAT: [u8; 4] = *b"RSM1";

/// The number of pieces in a page. A manifest lists at most about three times as many pieces outside its pages.
pub(crate) const PAGE_PIECES: usize = 128;

/// The objects of one partition. A *page* has the same format, with only pieces or only retired objects.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Manifest {
    /// Pieces and pages, ordered by offset. Their ranges do not overlap.
    #[prost(message, repeated, tag = "1")]
    pub(crate) pieces: Vec<Piece>,
    #[prost(message, repeated, tag = "2")]
    pub(crate) epochs: Vec<EpochStart>,
    /// The objects that earlier manifests listed and that may not have been deleted yet.
    #[prost(message, repeated, tag = "3")]
    pub(crate) retired: Vec<Retired>,
    /// The log start offset when the manifest was written.
    #[prost(int64, tag = "4")]
    pub(crate) start: Offset,
    /// The version of the tiered remote log that the manifest was written for; 0 for a backup.
    #[prost(uint64, tag = "5")]
    pub(crate) tiered_version: u64,
    /// The offset up to which the log was compacted when it was last copied in full.
    #[prost(int64, tag = "6")]
    pub(crate) compacted_upto: Offset,
    /// Whether the topic has had the cleanup policy `compact` since the last full copy.
    #[prost(bool, tag = "7")]
    pub(crate) was_compactable: bool,
    /// The first offsets of the pieces and pages that are known to be corrupt.
    #[prost(int64, repeated, tag = "8")]
    pub(crate) corrupt: Vec<Offset>,
}

/// A range of the log: the objects `NAME.log` and `NAME.meta`, or the page `NAME.manifest`.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Piece {
    #[prost(string, tag = "1")]
    pub name: String,
    /// The first offset of the range. The first batch may begin below this offset.
    #[prost(int64, tag = "2")]
    pub start: Offset,
    #[prost(int64, tag = "3")]
    pub end: Offset,
    #[prost(uint64, tag = "4")]
    pub bytes: u64,
    /// -1 if no record has a timestamp.
    #[prost(sint64, tag = "5")]
    pub max_timestamp: i64,
    /// The time from which retention is measured: `max_timestamp`, or the time of the copy if no record has a
    /// timestamp.
    #[prost(int64, tag = "6")]
    pub(crate) newest_ms: i64,
    #[prost(bool, tag = "7")]
    pub(crate) is_page: bool,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
pub(crate) struct EpochStart {
    #[prost(int32, tag = "1")]
    pub epoch: i32,
    #[prost(int64, tag = "2")]
    pub start: Offset,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Retired {
    /// The name of an object, with its suffix.
    #[prost(string, tag = "1")]
    pub object: String,
    /// Whether the object is a page whose listed objects are retired with it.
    #[prost(bool, tag = "2")]
    pub with_contents: bool,
    #[prost(int64, tag = "3")]
    pub at_ms: i64,
    /// A metadata version since which the object is unused. The value is 0 in the manifest that retires the object,
    /// because that manifest is written before its commit.
    #[prost(uint64, tag = "4")]
    pub unused_since: u64,
}

impl Retired {
    pub fn new(object: String, with_contents: bool, at: WallTime) -> Retired {
        Retired { object, with_contents, at_ms: at.0, unused_since: 0 }
    }
}

impl Piece {
    pub(crate) fn log_object(&self) -> String {
        format!("{}.log", self.name)
    }

    pub(crate) fn index_object(&self) -> String {
        format!("{}.meta", self.name)
    }

    pub(crate) fn page_object(&self) -> String {
        manifest_object(&self.name)
    }

    pub(crate) fn objects(&self) -> Vec<String> {
        if self.is_page { vec![self.page_object()] } else { vec![self.log_object(), self.index_object()] }
    }

    pub(crate) fn span(&self) -> Span {
        Span { end: self.end, bytes: self.bytes, newest_ms: self.newest_ms, is_active: false }
    }
}

pub(crate) fn manifest_object(name: &str) -> String {
    format!("{name}.manifest")
}

/// A name for a new object. `unique` must be unique within the leader epoch.
pub(crate) fn new_name(offset: Offset, epoch: LeaderEpoch, unique: &str) -> String {
    format!("{offset:020}-{epoch}-{unique}")
}

/// The epoch of the leader that wrote an object. `None` if the name is not in the format that leaders use.
pub(crate) fn epoch_in_name(object: &str) -> Option<LeaderEpoch> {
    let (offset, rest) = object.split_once('-').filter(|_| is_valid_name(object))?;
    offset.parse::<Offset>().ok()?;
    rest.split_once('-')?.0.parse().ok().map(LeaderEpoch)
}

/// Whether an object was named by a release before 0.3.0: offset, leader epoch, broker epoch, counter
/// and perhaps a time. Those releases store no writer marker, so the object may be another cluster's.
pub(crate) fn lacks_writer_id(object: &str) -> bool {
    matches!(object.split('-').count(), 4 | 5)
}

/// The first offset of a piece, or the end offset of a manifest.
pub(crate) fn offset_in_name(object: &str) -> Option<Offset> {
    object.split_once('-')?.0.parse().ok()
}

/// Whether a name is well-formed. A valid name cannot refer to a key outside its object prefix.
fn is_valid_name(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_digit())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.'))
}

impl Manifest {
    pub fn encode(&self) -> Bytes {
        encoding::encode(FORMAT, self)
    }

    /// # Errors
    /// The reason why the bytes are not a valid manifest.
    pub fn decode(bytes: &[u8]) -> Result<Manifest, String> {
        let manifest: Manifest = encoding::decode(FORMAT, bytes)?;
        let is_sane = |piece: &Piece| is_valid_name(&piece.name) && (0..piece.end).contains(&piece.start);
        let is_valid = manifest.pieces.iter().all(is_sane)
            && manifest.pieces.is_sorted_by(|first, second| first.end <= second.start)
            && manifest.retired.iter().all(|retired| is_valid_name(&retired.object));
        if is_valid { Ok(manifest) } else { Err("it lists impossible names or offsets".to_owned()) }
    }

    /// Restores an encoded manifest that has one flipped bit. `None` if the bytes are intact or cannot be corrected.
    pub(crate) fn correct(bytes: &[u8]) -> Option<Bytes> {
        encoding::correct(FORMAT, bytes)
            .filter(|corrected| corrected[..] != *bytes && Manifest::decode(corrected).is_ok())
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.pieces.iter().fold(0, |sum, piece| sum.saturating_add(piece.bytes))
    }

    pub(crate) fn newest_ms(&self) -> i64 {
        self.pieces.iter().map(|piece| piece.newest_ms).max().unwrap_or(-1)
    }

    /// Returns `log`, updated to describe this manifest and to refer to it as `name`.
    pub(crate) fn summary(&self, name: &str, log: RemoteLog) -> RemoteLog {
        let last_epoch = self.epochs.last().map_or(LeaderEpoch::NONE, |last| LeaderEpoch(last.epoch));
        RemoteLog {
            last_epoch,
            bytes: self.bytes(),
            max_timestamp: self.newest_ms(),
            manifest: Some(name.into()),
            ..log
        }
    }

    /// The pieces and pages that end after `offset`.
    pub(crate) fn pieces_from(&self, offset: Offset) -> &[Piece] {
        &self.pieces[self.pieces.partition_point(|piece| piece.end <= offset)..]
    }

    /// Adds a piece at the end, with the leader epochs of its batches.
    pub(crate) fn push(&mut self, piece: Piece, epochs: Vec<EpochStart>) {
        self.append(Manifest { pieces: vec![piece], epochs, ..Manifest::default() });
    }

    /// Adds the pieces of another manifest at the end.
    pub(crate) fn append(&mut self, later: Manifest) {
        self.pieces.extend(later.pieces);
        self.epochs.extend(later.epochs);
        self.epochs.dedup_by_key(|entry| entry.epoch);
    }

    /// Retires the first piece or page.
    pub(crate) fn retire_first(&mut self, now: WallTime) {
        let piece = self.pieces.remove(0);
        let retired = |object| Retired::new(object, piece.is_page, now);
        self.retired.extend(piece.objects().into_iter().map(retired));
        let start = self.pieces.first().map(|first| first.start);
        let current = |start| self.epochs.partition_point(|entry| entry.start <= start).saturating_sub(1);
        let obsolete = start.map_or(self.epochs.len(), current);
        self.epochs.drain(..obsolete);
    }

    pub(crate) fn retire_all(&mut self, now: WallTime) {
        while !self.pieces.is_empty() {
            self.retire_first(now);
        }
    }

    /// Retires a manifest or a page, but not the objects that it lists.
    pub(crate) fn retire_manifest(&mut self, name: &str, now: WallTime) {
        self.retired.push(Retired::new(manifest_object(name), false, now));
    }

    /// Replaces the entry at `position`, which refers to `page`, with the page's pieces, and retires the page.
    pub(crate) fn inline_page(&mut self, position: usize, page: Manifest, now: WallTime) {
        let name = self.pieces[position].name.clone();
        self.pieces.splice(position..=position, page.pieces);
        self.retire_manifest(&name, now);
    }

    /// If too many pieces follow the last page, moves the oldest [`PAGE_PIECES`] of them to a new page. The manifest's
    /// first piece is never moved, because retention checks it. Returns the name and the page.
    pub(crate) fn split_off_page(&mut self, name_at: impl FnOnce(Offset) -> String) -> Option<(String, Manifest)> {
        let first = self.pieces.iter().rposition(|piece| piece.is_page).unwrap_or(0) + 1;
        if self.pieces.len() < first + 2 * PAGE_PIECES {
            return None;
        }
        let page = Manifest { pieces: self.pieces.drain(first..first + PAGE_PIECES).collect(), ..Manifest::default() };
        let (start, end) = (page.pieces[0].start, page.pieces[PAGE_PIECES - 1].end);
        let max_timestamp = page.pieces.iter().map(|piece| piece.max_timestamp).max().unwrap_or(-1);
        let (name, bytes, newest_ms) = (name_at(start), page.bytes(), page.newest_ms());
        let entry = Piece { name: name.clone(), start, end, bytes, max_timestamp, newest_ms, is_page: true };
        self.pieces.insert(first, entry);
        Some((name, page))
    }

    /// If there are too many retired objects, moves them to a separate page. Otherwise each manifest that is kept for
    /// the deletion delay would list all the others.
    pub(crate) fn split_off_retired_page(&mut self, name: impl FnOnce() -> String) -> Option<(String, Manifest)> {
        if self.retired.iter().filter(|retired| !retired.with_contents).count() < PAGE_PIECES {
            return None;
        }
        let retired: Vec<Retired> = self.retired.extract_if(.., |retired| !retired.with_contents).collect();
        let (name, at_ms) = (name(), retired.iter().map(|retired| retired.at_ms).max()?);
        self.retired.push(Retired::new(manifest_object(&name), true, WallTime(at_ms)));
        Some((name, Manifest { retired, ..Manifest::default() }))
    }
}
