//! LZ4's frame format, and the variant of message format 0: its clients also include the frame's
//! magic number in the header checksum (KAFKA-3160), and accept no other.

use std::cell::RefCell;
use std::io::{self, Write};

use ::lz4::{BlockMode, BlockSize, ContentChecksum, Decoder, EncoderBuilder, liblz4::BlockChecksum};
use twox_hash::XxHash32;

use super::read_bounded;

/// Kafka's default level. Its library uses the fast compressor for it (KIP-390).
const DEFAULT_LEVEL: i32 = 9;
/// From this level on, LZ4 searches longer for a better compression.
const SLOW_FROM: i32 = 3;
const MAGIC_BYTES: usize = 4;
const HAS_CONTENT_SIZE: u8 = 1 << 3;
const HAS_DICTIONARY: u8 = 1;
/// The frame header of Java's clients and librdkafka: independent blocks of up to 64 KiB, without checksums.
const USUAL_HEADER: [u8; 7] = [0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82];
const MAX_USUAL_BLOCK_BYTES: usize = 64 << 10;
const END_MARK: [u8; 4] = [0; 4];

thread_local! {
    static BLOCK_BUFFER: RefCell<Vec<u8>> = RefCell::new(vec![0; MAX_USUAL_BLOCK_BYTES]);
}

pub(super) fn compress(plain: &[u8], level: Option<i32>) -> io::Result<Vec<u8>> {
    let level = level.filter(|level| *level != DEFAULT_LEVEL).map_or(0, |level| level.max(SLOW_FROM));
    // Java's reader supports only independent blocks.
    let mut encoder = EncoderBuilder::new()
        .block_mode(BlockMode::Independent)
        .block_size(BlockSize::Max64KB)
        .block_checksum(BlockChecksum::NoBlockChecksum)
        .checksum(ContentChecksum::NoChecksum)
        .level(level.unsigned_abs())
        .build(Vec::new())?;
    encoder.write_all(plain)?;
    let (packed, finished) = encoder.finish();
    finished.map(|()| packed)
}

/// Returns at most `limit` + 1 bytes.
pub(super) fn decompress(packed: &[u8], limit: usize) -> io::Result<Vec<u8>> {
    // The frame decoder allocates 160 KiB and cannot be reused, which is too expensive for small batches.
    if let Some(block) = only_block(packed) {
        return BLOCK_BUFFER.with_borrow_mut(|buffer| {
            let length = ::lz4::block::decompress_to_buffer(block, Some(MAX_USUAL_BLOCK_BYTES as i32), buffer)?;
            Ok(buffer[..length.min(limit.saturating_add(1))].to_vec())
        });
    }
    let mut decoder = Decoder::new(packed)?;
    let plain = read_bounded(&mut decoder, packed.len(), limit)?;
    if plain.len() <= limit {
        // The decoder treats truncated data as the end. Only `finish` reports it.
        decoder.finish().1.map_err(|_| io::Error::other("the frame is truncated"))?;
    }
    Ok(plain)
}

/// The block of a frame that has the usual header and exactly one compressed block.
fn only_block(frame: &[u8]) -> Option<&[u8]> {
    let (length, block) = frame.strip_prefix(&USUAL_HEADER)?.strip_suffix(&END_MARK)?.split_first_chunk()?;
    let length = u32::from_le_bytes(*length) as usize;
    (length == block.len() && (1..=MAX_USUAL_BLOCK_BYTES).contains(&length)).then_some(block)
}

/// Like [`decompress`], for message format 0. Like Kafka, ignores the header checksum.
pub(super) fn decompress_magic_0(packed: &[u8], limit: usize) -> io::Result<Vec<u8>> {
    let at = checksum_at(packed).ok_or_else(|| io::Error::other("the frame's header is truncated"))?;
    let mut corrected = packed.to_vec();
    corrected[at] = checksum(&packed[MAGIC_BYTES..at]);
    decompress(&corrected, limit)
}

/// Sets the header checksum that clients of format 0 expect.
pub(super) fn set_checksum_of_magic_0(packed: &mut [u8]) {
    if let Some(at) = checksum_at(packed) {
        packed[at] = checksum(&packed[..at]);
    }
}

/// The position of the header checksum; `None` if the header is truncated.
fn checksum_at(packed: &[u8]) -> Option<usize> {
    let flags = *packed.get(MAGIC_BYTES)?;
    let content_size = if flags & HAS_CONTENT_SIZE == 0 { 0 } else { 8 };
    let dictionary = if flags & HAS_DICTIONARY == 0 { 0 } else { 4 };
    let at = MAGIC_BYTES + 2 + content_size + dictionary;
    (at < packed.len()).then_some(at)
}

fn checksum(header: &[u8]) -> u8 {
    (XxHash32::oneshot(0, header) >> 8) as u8
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_single_block_is_read_as_the_frame_decoder_reads_it() {
        let frame = compress(&b"a small record ".repeat(50), None).unwrap();
        assert!(only_block(&frame).is_some());
        assert_eq!(decompress(&frame, 10).unwrap().len(), 11);
        for bit in 0..frame.len() * 8 {
            let mut changed = frame.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            if only_block(&changed).is_some() {
                let expected = read_bounded(Decoder::new(&changed[..]).unwrap(), 0, 1 << 20);
                assert_eq!(decompress(&changed, 1 << 20).ok(), expected.ok(), "bit {bit}");
            }
        }
    }

    #[test]
    fn a_frame_of_format_0_has_its_own_checksum_and_both_are_read() {
        let plain = vec![7; 200_000];
        let good = compress(&plain, None).expect("memory does not fail");
        let mut old = good.clone();
        set_checksum_of_magic_0(&mut old);
        assert_ne!(old, good);
        assert!(decompress(&old[..], plain.len()).is_err(), "the true reader looks at the checksum");
        for frame in [&old, &good] {
            assert_eq!(decompress_magic_0(frame, plain.len()).expect("a frame"), plain);
        }
        for cut in [0, 3, 5, 6, 20, old.len() - 1] {
            assert!(decompress_magic_0(&old[..cut], plain.len()).is_err(), "{cut}");
        }
    }

    #[test]
    fn a_higher_level_compresses_better_and_the_default_is_fast() {
        let plain: Vec<u8> = (0..60_000u32).flat_map(|i| (i * i % 1_009).to_le_bytes()).collect();
        let size = |level| compress(&plain, level).expect("memory does not fail").len();
        assert_eq!(size(None), size(Some(DEFAULT_LEVEL)));
        assert!(size(Some(17)) < size(None), "{} {}", size(Some(17)), size(None));
        assert_eq!(decompress(&compress(&plain, Some(17)).expect("memory")[..], plain.len()).expect("a frame"), plain);
    }
}
