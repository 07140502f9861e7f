//! Sizes and rates as people write them.

/// Reads `500`, `1.5GB`, `2 MiB` or `1Gi` as bytes. Units with an `i` are powers of 1024, and the others of 1000.
pub fn bytes(text: &str) -> Option<i64> {
    let text = text.trim().to_ascii_lowercase().replace("bytes", "b").replace("byte", "b");
    let bytes = text.parse::<bytesize::ByteSize>().ok()?.as_u64();
    // A fraction of a byte is a typing error, and 0 would delete all records.
    let is_fraction = bytes == 0 && text.contains(|digit| matches!(digit, '1'..='9'));
    i64::try_from(bytes).ok().filter(|bytes| !is_fraction && *bytes < 10_i64.pow(15))
}

/// Reads `50MB` or `50 MiB/s`. A rate of 0 is rejected, because it would stop all traffic.
pub fn bytes_per_second(text: &str) -> Option<i64> {
    let text = text.trim().to_ascii_lowercase();
    bytes(text.strip_suffix("/s").unwrap_or(&text)).filter(|bytes| *bytes > 0)
}
