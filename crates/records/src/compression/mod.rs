//! The five codecs of Kafka's batches. The caller always limits the decompressed size.

mod lz4;
mod snappy;
mod zstd;

use std::io::{self, Read, Write};

use bytes::Bytes;

/// The codec that the records of a batch are compressed with.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum Compression {
    #[default]
    None,
    /// RFC 1952.
    Gzip,
    /// Snappy in the xerial framing used by Java, or raw as from librdkafka. Both can be read; the
    /// first is written.
    Snappy,
    /// LZ4's frame format.
    Lz4,
    /// Zstandard (KIP-110).
    Zstd,
}

impl Compression {
    /// The number of the codec in a batch's attributes.
    pub fn id(self) -> u8 {
        match self {
            Compression::None => 0,
            Compression::Gzip => 1,
            Compression::Snappy => 2,
            Compression::Lz4 => 3,
            Compression::Zstd => 4,
        }
    }

    pub fn from_id(id: u8) -> Option<Compression> {
        match id {
            0 => Some(Compression::None),
            1 => Some(Compression::Gzip),
            2 => Some(Compression::Snappy),
            3 => Some(Compression::Lz4),
            4 => Some(Compression::Zstd),
            _ => None,
        }
    }

    /// Kafka's name for the codec in configurations.
    pub fn name(self) -> &'static str {
        match self {
            Compression::None => "none",
            Compression::Gzip => "gzip",
            Compression::Snappy => "snappy",
            Compression::Lz4 => "lz4",
            Compression::Zstd => "zstd",
        }
    }

    pub fn from_name(name: &str) -> Option<Compression> {
        let all = [Compression::None, Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd];
        all.into_iter().find(|codec| codec.name() == name)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CompressionError {
    /// The bytes are not valid output of the codec.
    #[error("{codec} data is corrupt: {reason}")]
    Corrupt { codec: &'static str, reason: String },
    /// The output exceeds the limit, which may be an attack or a limit that is too low.
    #[error("{codec} data decompresses to more than {limit} bytes")]
    TooLarge {
        codec: &'static str,
        /// The limit in bytes.
        limit: usize,
    },
}

/// Compresses the records of a batch. `level` is in the codec's own scale; `None` is its default
/// (KIP-390).
pub(crate) fn compress(codec: Compression, level: Option<i32>, plain: &[u8]) -> Vec<u8> {
    write_compressed(codec, level, plain).expect("codecs write to memory, which does not fail")
}

/// Compresses the messages for a wrapper of format 0 or 1.
pub(crate) fn compress_legacy(codec: Compression, magic: i8, plain: &[u8]) -> Vec<u8> {
    let mut packed = compress(codec, None, plain);
    if codec == Compression::Lz4 && magic == 0 {
        lz4::set_checksum_of_magic_0(&mut packed);
    }
    packed
}

fn write_compressed(codec: Compression, level: Option<i32>, plain: &[u8]) -> io::Result<Vec<u8>> {
    match codec {
        Compression::None => Ok(plain.to_vec()),
        Compression::Gzip => {
            // The library's default corresponds to Kafka's -1.
            let level = level.and_then(|level| u32::try_from(level).ok()).map(flate2::Compression::new);
            let mut encoder = flate2::write::GzEncoder::new(Vec::new(), level.unwrap_or_default());
            encoder.write_all(plain)?;
            encoder.finish()
        }
        Compression::Snappy => snappy::compress_xerial(plain),
        Compression::Lz4 => lz4::compress(plain, level),
        Compression::Zstd => ::zstd::stream::encode_all(plain, level.unwrap_or(::zstd::DEFAULT_COMPRESSION_LEVEL)),
    }
}

/// Decompresses the records of a batch to at most `limit` bytes. Allocates memory as output
/// appears, not by the size that a header claims.
pub fn decompress(codec: Compression, packed: &Bytes, limit: usize) -> Result<Bytes, CompressionError> {
    match codec {
        Compression::None => Ok(packed.clone()),
        Compression::Gzip => bounded(codec, limit, |limit| {
            read_bounded(flate2::bufread::MultiGzDecoder::new(&packed[..]), packed.len(), limit)
        }),
        Compression::Snappy => snappy::decompress(packed, limit),
        Compression::Lz4 => bounded(codec, limit, |limit| lz4::decompress(&packed[..], limit)),
        Compression::Zstd => bounded(codec, limit, |limit| zstd::decompress(packed, limit)),
    }
}

/// Decompresses the messages of a wrapper of format 0 or 1 to at most `limit` bytes.
pub(crate) fn decompress_legacy(
    codec: Compression,
    magic: i8,
    packed: &Bytes,
    limit: usize,
) -> Result<Bytes, CompressionError> {
    if codec == Compression::Lz4 && magic == 0 {
        return bounded(codec, limit, |limit| lz4::decompress_magic_0(packed, limit));
    }
    decompress(codec, packed, limit)
}

fn bounded(
    codec: Compression,
    limit: usize,
    read: impl FnOnce(usize) -> io::Result<Vec<u8>>,
) -> Result<Bytes, CompressionError> {
    let corrupt = |error: io::Error| CompressionError::Corrupt { codec: codec.name(), reason: error.to_string() };
    let plain = read(limit).map_err(corrupt)?;
    if plain.len() > limit {
        return Err(CompressionError::TooLarge { codec: codec.name(), limit });
    }
    Ok(Bytes::from(plain))
}

/// Reads at most `limit` + 1 bytes, so that the caller can detect a larger output.
fn read_bounded(reader: impl Read, packed_bytes: usize, limit: usize) -> io::Result<Vec<u8>> {
    const TYPICAL_RATIO: usize = 6;
    const MAX_INITIAL_BYTES: usize = 128 << 10;
    let mut plain = Vec::with_capacity(packed_bytes.saturating_mul(TYPICAL_RATIO).min(MAX_INITIAL_BYTES).min(limit));
    reader.take(limit as u64 + 1).read_to_end(&mut plain)?;
    Ok(plain)
}
