//! The on-disk format of a journal file.
//!
//! A file is a sequence of frames, each at the start of a block. All numbers are big-endian.
//!
//! | part | fields |
//! |---|---|
//! | frame | salt (8), length of the entries (4), their CRC-32C (4), the entries, zeros up to the block's end |
//! | entry | kind (1), topic id (16), partition (4), offset (8) |
//! | after kind 1 | position (8), length (4), batches |
//!
//! A frame that is written while earlier ones are not durable yet begins with an *overlap marker*. That is an entry of
//! kind 2 for partition -1 of the topic ID 0, whose offset is the position of the first such frame. Releases up to 0.3.0
//! read it as an entry without effect, but report a missing frame before it as corruption.
//!
//! The salt is a random number in the file's name, and changes whenever the file is reused. A frame is valid only with
//! the current salt, so a replay never accepts a frame from an earlier use, or record data that looks like a frame.
//!
//! Unused blocks hold old frames or [`FILLER`], but never only zeros, and the last block always holds `FILLER`. A file
//! that was truncated or zeroed therefore differs from one with fewer frames.

use bytes::{Buf, BufMut, Bytes};
use raftsman_records::{Chunks, crc32c};
use raftsman_types::{Offset, TopicId, TopicIdPartition, Uuid};

/// Each frame starts at a multiple of this block size, so that a torn write cannot corrupt an earlier frame.
pub(super) const BLOCK_BYTES: usize = 4096;
pub(super) const FILLER: u8 = 0xff;
const FRAME_HEADER_BYTES: usize = 16;
const ENTRY_HEADER_BYTES: usize = 29;
const WRITE_HEADER_BYTES: usize = 12;
const WRITE: u8 = 1;
const FORGET: u8 = 2;
const OVERLAP_MARKER: TopicIdPartition = TopicIdPartition { topic_id: TopicId(Uuid([0; 16])), partition: -1 };
pub(super) const OVERLAP_MARKER_BYTES: usize = ENTRY_HEADER_BYTES;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Entry {
    /// A write of `chunks` at byte `position` of the segment with this base offset.
    Write { at: TopicIdPartition, base_offset: Offset, position: u64, chunks: Chunks },
    /// Cancels this partition's earlier `Write` entries for segments with a base offset less than `below`. Journal
    /// replay skips those entries.
    Forget { at: TopicIdPartition, below: Offset },
}

impl Entry {
    /// Returns the first entry of a frame that may become durable before the frames from `position` on.
    pub(super) fn overlap_marker(position: u64) -> Entry {
        Entry::Forget { at: OVERLAP_MARKER, below: position as Offset }
    }

    pub(super) fn encoded_bytes(&self) -> usize {
        match self {
            Entry::Write { chunks, .. } => ENTRY_HEADER_BYTES + WRITE_HEADER_BYTES + length_of(chunks),
            Entry::Forget { .. } => ENTRY_HEADER_BYTES,
        }
    }

    fn encode(&self, out: &mut &mut [u8]) {
        let (kind, at, offset) = match self {
            Entry::Write { at, base_offset, .. } => (WRITE, at, base_offset),
            Entry::Forget { at, below } => (FORGET, at, below),
        };
        out.put_u8(kind);
        out.put_slice(&at.topic_id.0.0);
        out.put_i32(at.partition);
        out.put_i64(*offset);
        if let Entry::Write { position, chunks, .. } = self {
            out.put_u64(*position);
            out.put_u32(length_of(chunks) as u32);
            chunks.iter().for_each(|chunk| out.put_slice(chunk));
        }
    }

    fn decode(bytes: &mut Bytes) -> Option<Entry> {
        let kind = bytes.try_get_u8().ok()?;
        let topic_id = TopicId(Uuid(bytes.try_get_u128().ok()?.to_be_bytes()));
        let at = TopicIdPartition { topic_id, partition: bytes.try_get_i32().ok()? };
        let offset = bytes.try_get_i64().ok()?;
        match kind {
            WRITE => {
                let position = bytes.try_get_u64().ok()?;
                let length = bytes.try_get_u32().ok()? as usize;
                let batches = (length <= bytes.len()).then(|| bytes.split_to(length))?;
                Some(Entry::Write { at, base_offset: offset, position, chunks: [batches].into() })
            }
            FORGET => Some(Entry::Forget { at, below: offset }),
            _ => None,
        }
    }
}

pub(super) fn length_of(chunks: &[Bytes]) -> usize {
    chunks.iter().map(Bytes::len).sum()
}

/// Returns the size of a frame with this many bytes of entries.
pub(super) fn frame_bytes(entry_bytes: usize) -> usize {
    (FRAME_HEADER_BYTES + entry_bytes).next_multiple_of(BLOCK_BYTES)
}

/// Encodes `entries` as one frame. The length of `frame` must be their [`frame_bytes`].
pub(super) fn encode_frame(salt: u64, entries: &[Entry], frame: &mut [u8]) {
    let (mut header, body) = frame.split_at_mut(FRAME_HEADER_BYTES);
    let mut rest = &mut *body;
    entries.iter().for_each(|entry| entry.encode(&mut rest));
    rest.fill(0);
    let padding = rest.len();
    let length = body.len() - padding;
    header.put_u64(salt);
    header.put_u32(length as u32);
    header.put_u32(crc32c(&body[..length]));
}

/// Decodes a journal file up to the first frame that is torn or left from an earlier use of the file. Returns the
/// entries and the position where decoding stopped.
///
/// # Errors
/// Returns the position of a corrupt frame. An invalid frame is corrupt rather than torn if a later frame was written
/// after it had become durable. Other later frames are ignored, because a commit waits for all earlier frames. Like the
/// last frame, those that overlap it therefore look torn even if they were corrupted after their commit.
pub(super) fn decode_file(salt: u64, file: &Bytes) -> Result<(Vec<Entry>, usize), usize> {
    let mut entries = Vec::new();
    let mut position = 0;
    while let Some(mut body) = frame_at(salt, file, position) {
        let next = position + frame_bytes(body.len());
        take_overlap_marker(&mut body);
        while !body.is_empty() {
            entries.push(Entry::decode(&mut body).ok_or(position)?);
        }
        position = next;
    }
    let mut later_frames = (position..file.len()).step_by(BLOCK_BYTES).filter_map(|later| frame_at(salt, file, later));
    let was_durable =
        later_frames.any(|mut body| take_overlap_marker(&mut body).is_none_or(|pending| pending > position as u64));
    if was_durable { Err(position) } else { Ok((entries, position)) }
}

/// Counts the valid frames in `rest`, the part of a file after the frames that are replayed.
pub(super) fn count_ignored_frames(salt: u64, rest: &Bytes) -> usize {
    (0..rest.len()).step_by(BLOCK_BYTES).filter_map(|position| frame_at(salt, rest, position)).count()
}

/// Removes the overlap marker from the start of a frame's entries, if there is one, and returns its position.
fn take_overlap_marker(body: &mut Bytes) -> Option<u64> {
    let mut rest = body.clone();
    let Entry::Forget { at: OVERLAP_MARKER, below } = Entry::decode(&mut rest)? else { return None };
    *body = rest;
    Some(below as u64)
}

pub(super) fn is_zeroed(block: &[u8]) -> bool {
    block.iter().all(|byte| *byte == 0)
}

/// Returns whether `rest`, the part of a file after its valid frames, begins with an incomplete frame.
pub(super) fn is_torn(salt: u64, rest: &[u8]) -> bool {
    rest.starts_with(&salt.to_be_bytes())
}

/// Returns whether `rest`, the part of a file after its valid frames, shows that the file was truncated or zeroed.
/// Releases up to 0.3.0 have filled their files with zeros.
pub(super) fn has_lost_frames(salt: u64, rest: &[u8], has_filler: bool) -> bool {
    let Some((next, last)) = rest.first_chunk::<BLOCK_BYTES>().zip(rest.last_chunk::<BLOCK_BYTES>()) else {
        return true;
    };
    has_filler && (is_zeroed(next) || (is_torn(salt, rest) && *last != [FILLER; BLOCK_BYTES]))
}

fn frame_at(salt: u64, file: &Bytes, position: usize) -> Option<Bytes> {
    let mut header = file.get(position..position + FRAME_HEADER_BYTES)?;
    let found = header.get_u64();
    let length = header.get_u32() as usize;
    let crc = header.get_u32();
    let body = file[position + FRAME_HEADER_BYTES..].get(..length)?;
    (found == salt && crc32c(body) == crc).then(|| file.slice_ref(body))
}
