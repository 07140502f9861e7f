//! Zstandard decompression. Creating a context costs more than decompressing a small batch, so each thread keeps one.

use std::cell::Cell;
use std::io;

use ::zstd::stream::read::Decoder;
use ::zstd::zstd_safe::DCtx;

use super::read_bounded;

/// A context grows with the window of a frame. This limit covers the default compression level.
const MAX_KEPT_CONTEXT_BYTES: usize = 4 << 20;

thread_local! {
    static CONTEXT: Cell<Option<DCtx<'static>>> = const { Cell::new(None) };
}

/// Returns at most `limit` + 1 bytes.
pub(super) fn decompress(packed: &[u8], limit: usize) -> io::Result<Vec<u8>> {
    let mut context = CONTEXT.take().or_else(DCtx::try_create).ok_or(io::ErrorKind::OutOfMemory)?;
    let plain = read_bounded(Decoder::with_context(packed, &mut context), packed.len(), limit)?;
    // After an error or at the limit, the context is in the middle of a frame.
    if plain.len() <= limit && context.sizeof() <= MAX_KEPT_CONTEXT_BYTES {
        CONTEXT.set(Some(context));
    }
    Ok(plain)
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    fn compress(plain: &[u8], window_log: u32) -> Vec<u8> {
        let mut encoder = ::zstd::Encoder::new(Vec::new(), 1).unwrap();
        encoder.window_log(window_log).unwrap();
        encoder.write_all(plain).unwrap();
        encoder.finish().unwrap()
    }

    #[test]
    fn a_rejected_frame_does_not_affect_the_next_one() {
        let plain: Vec<u8> = (0..100_000u32).flat_map(u32::to_le_bytes).collect();
        let packed = compress(&plain, 21);
        for length in [1, 5, packed.len() / 2, packed.len() - 1] {
            assert!(decompress(&packed[..length], plain.len()).is_err(), "{length}");
            assert_eq!(decompress(&packed, plain.len()).unwrap(), plain);
            assert_eq!(decompress(&packed, length).unwrap().len(), length + 1);
            assert_eq!(decompress(&packed, plain.len()).unwrap(), plain);
        }
    }

    #[test]
    fn only_a_small_context_is_kept() {
        for (window_log, is_kept) in [(21, true), (23, false)] {
            assert_eq!(decompress(&compress(b"record", window_log), 100).unwrap(), b"record");
            assert_eq!(CONTEXT.take().is_some(), is_kept);
        }
    }
}
