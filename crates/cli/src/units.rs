//! Rates, sizes and durations on the command line.

use raftsman_changes::values::typed_value;
use raftsman_cli_support::kafka::key_value;
pub use raftsman_types::{size, span};

/// Reads `KEY=VALUE` of a topic or group, and converts a duration or size.
pub fn setting_with_units(text: &str) -> Result<(String, String), String> {
    let (key, value) = key_value(text)?;
    let value = typed_value(&key, &value)?;
    Ok((key, value))
}

/// Reads `50000000`, `50MB`, `50 MiB/s` and the like as bytes per second.
pub fn rate(text: &str) -> Result<i64, String> {
    raftsman_changes::units::bytes_per_second(text)
        .ok_or_else(|| "expected bytes per second, like 50000000 or 50MB".to_owned())
}

/// A rate of bytes.
pub fn per_second(bytes: u64) -> String {
    format!("{}/s", size(bytes))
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
        for (text, bytes) in [("50000000", 50_000_000), (" 50 MB/s", 50_000_000), ("1.5k", 1_500), ("2MiB", 2 << 20)] {
            assert_eq!(rate(text), Ok(bytes), "{text}");
        }
        for text in ["", "0", "-5", "fast", "5 apples", "NaN", "inf", "1e99"] {
            assert!(rate(text).is_err(), "{text}");
        }
    }
}
