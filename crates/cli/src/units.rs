//! Rates, sizes and durations on the command line.

pub use raftsman_types::{size, span};

/// Reads `50000000`, `50MB`, `50 MiB/s` and the like as bytes per second.
pub fn rate(text: &str) -> Result<i64, String> {
    const UNITS: [(&str, f64); 10] = [
        ("", 1.0),
        ("b", 1.0),
        ("k", 1e3),
        ("kb", 1e3),
        ("kib", 1024.0),
        ("m", 1e6),
        ("mb", 1e6),
        ("mib", 1_048_576.0),
        ("g", 1e9),
        ("gb", 1e9),
    ];
    let lower = text.trim().to_ascii_lowercase().replace(['_', '\''], "");
    let lower = lower.strip_suffix("/s").unwrap_or(&lower);
    let (number, unit) = lower.split_at(lower.find(|c: char| c.is_ascii_alphabetic()).unwrap_or(lower.len()));
    let factor = UNITS.iter().find(|(name, _)| *name == unit.trim()).map(|(_, factor)| *factor);
    let bytes = number.trim().parse::<f64>().ok().zip(factor).map(|(number, factor)| number * factor);
    // A rate of 0 would never let a move end.
    bytes
        .filter(|bytes| (1.0..1e15).contains(bytes))
        .map(|bytes| bytes as i64)
        .ok_or_else(|| "expected bytes per second, like 50000000 or 50MB".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_short() {
        for (bytes, text) in
            [(0, "0 B"), (999, "999 B"), (1_000, "1.0 kB"), (999_960, "1.0 MB"), (4_250_000_000, "4.2 GB")]
        {
            assert_eq!(size(bytes), text);
        }
    }

    #[test]
    fn rates_as_people_write_them() {
        for (text, bytes) in
            [("50000000", 50_000_000), (" 50 MB/s", 50_000_000), ("1.5k", 1_500), ("2MiB", 2 << 20), ("1_000", 1_000)]
        {
            assert_eq!(rate(text), Ok(bytes), "{text}");
        }
        for text in ["", "0", "-5", "fast", "5 apples", "NaN", "inf", "1e99"] {
            assert!(rate(text).is_err(), "{text}");
        }
    }
}
