//! The encoding of manifests and indexes: a four-byte format identifier, a CRC-32C of the rest, and a protobuf message.
//! Field numbers are never reused, because they are stored in object storage.

use bytes::Bytes;
use prost::Message;
use raftsman_records::{crc32c, find_flipped_bit};

pub(crate) fn encode(format: [u8; 4], message: &impl Message) -> Bytes {
    let body = message.encode_to_vec();
    [&format[..], &crc32c(&body).to_be_bytes(), &body].concat().into()
}

/// Corrects one flipped bit. The last byte of the format identifier is never changed, because it may identify a later
/// version.
pub(crate) fn correct(format: [u8; 4], bytes: &[u8]) -> Option<Bytes> {
    let mut corrected = [&format[..3], bytes.get(3..)?].concat();
    let checked = corrected.get_mut(format.len()..)?;
    if let Some((position, mask)) = find_flipped_bit(checked) {
        checked[position] ^= mask;
    }
    Some(corrected.into())
}

pub(crate) fn decode<M: Message + Default>(format: [u8; 4], bytes: &[u8]) -> Result<M, String> {
    let rest = bytes.strip_prefix(&format).ok_or("its format is unknown to this version")?;
    let (crc, body) = rest.split_first_chunk().ok_or("it is truncated")?;
    if u32::from_be_bytes(*crc) != crc32c(body) {
        return Err("its checksum does not match".to_owned());
    }
    M::decode(body).map_err(|error| error.to_string())
}
