use crc_fast::CrcAlgorithm;

/// CRC-32C (Castagnoli), the checksum of record batches and of producer snapshots.
pub fn crc32c(bytes: &[u8]) -> u32 {
    // The crate returns checksums of all widths as 64 bits; this one uses the lower half.
    crc_fast::checksum(CrcAlgorithm::Crc32Iscsi, bytes) as u32
}

/// For a big-endian CRC-32C followed by its data: the first of the ascending `lengths` at which they match.
pub fn find_checksummed_length(bytes: &[u8], mut lengths: impl Iterator<Item = usize>) -> Option<usize> {
    let crc = u32::from_be_bytes(*bytes.first_chunk()?);
    let mut digest = crc_fast::Digest::new(CrcAlgorithm::Crc32Iscsi);
    let mut start = size_of::<u32>();
    lengths.find(|&end| {
        digest.update(&bytes[std::mem::replace(&mut start, end)..end]);
        digest.finalize() as u32 == crc
    })
}

/// For a big-endian CRC-32C followed by its data: the position and mask of the one bit that explains a mismatch.
pub fn find_flipped_bit(bytes: &[u8]) -> Option<(usize, u8)> {
    const POLYNOMIAL: u32 = 0x82f6_3b78;
    let (crc, data) = bytes.split_first_chunk()?;
    let syndrome = u32::from_be_bytes(*crc) ^ crc32c(data);
    if syndrome.count_ones() <= 1 {
        return syndrome.to_be_bytes().into_iter().enumerate().find(|(_, mask)| *mask != 0);
    }
    // A CRC is linear, so a bit's effect depends only on its distance from the end.
    let mut effect = 1_u32;
    let bit = (0..8 * data.len()).rfind(|_| {
        effect = (effect >> 1) ^ ((effect & 1) * POLYNOMIAL);
        effect == syndrome
    })?;
    Some((crc.len() + bit / 8, 1 << (bit % 8)))
}

/// CRC-32 (IEEE 802.3), the checksum of message formats 0 and 1.
pub fn crc32(bytes: &[u8]) -> u32 {
    crc_fast::checksum(CrcAlgorithm::Crc32IsoHdlc, bytes) as u32
}

#[cfg(test)]
mod tests {
    use super::{crc32, crc32c};

    #[test]
    fn give_the_published_check_values() {
        assert_eq!(crc32c(b"123456789"), 0xe306_9283);
        assert_eq!(crc32c(b""), 0);
        assert_eq!(crc32(b"123456789"), 0xcbf4_3926);
    }
}
