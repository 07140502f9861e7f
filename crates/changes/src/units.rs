//! Sizes and rates as people write them.

/// Reads `500`, `1.5GB`, `2 MiB` or `1Gi` as bytes. Units with an `i` are powers of 1024, and the others of 1000.
pub fn bytes(text: &str) -> Option<i64> {
    let text = text.trim().to_ascii_lowercase().replace(['_', '\''], "");
    let (number, unit) = text.split_at(text.find(|c: char| c.is_ascii_alphabetic()).unwrap_or(text.len()));
    let unit = ["bytes", "byte", "b"].iter().find_map(|end| unit.strip_suffix(end)).unwrap_or(unit);
    let (prefix, base) = unit.strip_suffix('i').filter(|it| !it.is_empty()).map_or((unit, 1000_f64), |it| (it, 1024.0));
    let (power, _) = (0..).zip(["", "k", "m", "g", "t"]).find(|(_, known)| *known == prefix)?;
    let bytes = number.trim().parse::<f64>().ok()? * base.powi(power);
    (bytes == 0.0 || (1.0..1e15).contains(&bytes)).then_some(bytes.round() as i64)
}

/// Reads `50MB` or `50 MiB/s`. A rate of 0 is rejected, because it would stop all traffic.
pub fn bytes_per_second(text: &str) -> Option<i64> {
    let text = text.trim().to_ascii_lowercase();
    bytes(text.strip_suffix("/s").unwrap_or(&text)).filter(|bytes| *bytes > 0)
}
