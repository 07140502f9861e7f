//! Positions in a log, as `--from`, `--until` and `--to` take them.

use std::time::SystemTime;

use raftsman_client::{OffsetAt, ResetTo};
use raftsman_types::WallTime;

use crate::kafka::parse_datetime;

const UNITS_MS: [(char, f64); 5] = [('s', 1e3), ('m', 60e3), ('h', 3_600e3), ('d', 86_400e3), ('w', 604_800e3)];

pub fn position(text: &str) -> Result<ResetTo, &'static str> {
    parse(text, WallTime::from(SystemTime::now()).0).ok_or(
        "expected start, end, an offset such as 42, a number of records such as -5, an age such as -10m or -1h30m, \
         or a time such as 2025-05-17T08:30+02:00",
    )
}

fn parse(text: &str, now_ms: i64) -> Option<ResetTo> {
    let text = text.trim().to_ascii_lowercase().replace('\u{2212}', "-");
    let at = match (text.as_str(), text.parse()) {
        ("start" | "earliest" | "beginning", _) => OffsetAt::Earliest,
        ("end" | "latest" | "now", _) => OffsetAt::Latest,
        (_, Ok(count)) if text.starts_with(['-', '+']) => return Some(ResetTo::Shift(count)),
        (_, Ok(offset)) => return Some(ResetTo::Offset(offset)),
        // In ListOffsets, negative times have other meanings.
        _ => OffsetAt::Time(parse_datetime(&text).or_else(|| Some(now_ms.saturating_sub(age_ms(&text)?)))?.max(0)),
    };
    Some(ResetTo::Log(at))
}

fn age_ms(text: &str) -> Option<i64> {
    let text = Some(text.strip_prefix('-').unwrap_or(text)).filter(|it| !it.is_empty() && !it.contains(['-', '+']))?;
    let term = |term: &str| {
        UNITS_MS.iter().find_map(|(unit, ms)| Some(term.strip_suffix(*unit)?.trim().parse::<f64>().ok()? * ms))
    };
    // The conversion saturates.
    Some(text.split_inclusive(char::is_alphabetic).map(term).sum::<Option<f64>>()? as i64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_as_people_write_them() {
        let time = |ms| ResetTo::Log(OffsetAt::Time(ms));
        for (text, expected) in [
            ("Earliest", ResetTo::Log(OffsetAt::Earliest)),
            ("42", ResetTo::Offset(42)),
            ("-5", ResetTo::Shift(-5)),
            ("+5", ResetTo::Shift(5)),
            ("-10m", time(9_400_000)),
            ("1h 30m", time(4_600_000)),
            ("-1.5s", time(9_998_500)),
            ("-99999999999999999999w", time(0)),
            ("1970-01-01T01:00Z", time(3_600_000)),
        ] {
            assert_eq!(parse(text, 10_000_000), Some(expected), "{text}");
        }
        for text in ["", "-", "m", "+10m", "--10m", "10ms", "1h30", "infs", "2025-02-30"] {
            assert_eq!(parse(text, 0), None, "{text}");
        }
    }
}
