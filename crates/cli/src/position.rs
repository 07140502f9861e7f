//! Parses log positions (`--from`, `--until`, `--to`), times and durations.

use std::time::SystemTime;

use raftsman_changes::ChangeError;
use raftsman_cli_support::failure::Failure;
use raftsman_client::{OffsetAt, ResetTo};
use raftsman_schemas::readable::parse_datetime;
use raftsman_schemas::readable::{age_ms, may_mean_months, relative_time_ms, unix_time_ms};
use raftsman_types::WallTime;

pub fn now_ms() -> i64 {
    WallTime::from(SystemTime::now()).0
}

fn check_units(text: &str) -> Result<(), &'static str> {
    if may_mean_months(text) { Err("M may mean months or minutes: use d for days, or m for minutes") } else { Ok(()) }
}

pub fn position(text: &str) -> Result<ResetTo, &'static str> {
    check_units(text)?;
    parse(text, now_ms()).ok_or(
        "expected start, end, an offset such as 42, a number of records such as -5, an age such as -10m or -1h30m, \
         or a time such as 2025-05-17T08:30+02:00 or @1747463400",
    )
}

pub fn time_ms(text: &str) -> Result<i64, &'static str> {
    let text = text.trim().to_ascii_lowercase();
    parse_datetime(text.strip_suffix("utc").unwrap_or(&text))
        .or_else(|| unix_time_ms(text.strip_prefix('@').unwrap_or(&text)))
        .ok_or("expected a time such as 2025-05-17T08:30+02:00 or @1747463400")
}

pub fn time_or_age_ms(text: &str) -> Result<i64, &'static str> {
    check_units(text)?;
    let time = time_ms(text).ok().or_else(|| relative_time_ms(text, now_ms()));
    time.ok_or("expected a time such as 2026-05-17T08:30, or an age such as -1h")
}

pub fn duration_ms(text: &str) -> Result<i64, &'static str> {
    check_units(text)?;
    let duration = if text.trim() == "0" { Some(0) } else { age_ms(text) };
    duration.ok_or("expected a duration with a unit, such as 500ms, 30s, 5m, 1h30m or 7d")
}

fn parse(text: &str, now_ms: i64) -> Option<ResetTo> {
    let text = text.trim().to_ascii_lowercase().replace('\u{2212}', "-");
    let at = match (text.as_str(), text.parse()) {
        ("start" | "earliest" | "beginning", _) => OffsetAt::Earliest,
        ("end" | "latest" | "now", _) => OffsetAt::Latest,
        (_, Ok(count)) if text.starts_with(['-', '+']) => return Some(ResetTo::Shift(count)),
        (_, Ok(offset)) => return Some(ResetTo::Offset(offset)),
        _ => {
            let time = time_ms(&text).ok().or_else(|| relative_time_ms(&text, now_ms))?;
            // In ListOffsets, negative times have other meanings.
            OffsetAt::Time(time.max(0))
        }
    };
    Some(ResetTo::Log(at))
}

/// Whether a range ends before it starts, whatever the log contains.
pub fn is_reversed(from: ResetTo, until: ResetTo) -> bool {
    match (from, until) {
        (ResetTo::Log(OffsetAt::Time(from)), ResetTo::Log(OffsetAt::Time(until))) => from > until,
        // Large numbers can be Unix times in different units.
        (ResetTo::Offset(from), ResetTo::Offset(until)) => from > until && (from < 1 << 30 || from / 10 < until),
        (ResetTo::Shift(from), ResetTo::Shift(until)) => from.signum() == until.signum() && from > until,
        (ResetTo::Log(OffsetAt::Latest), ResetTo::Log(OffsetAt::Earliest)) => true,
        _ => false,
    }
}

/// For `map_err`: adds the command's `advice` if an offset is beyond every partition.
pub fn beyond_end(advice: &str) -> impl FnOnce(ChangeError) -> Failure {
    move |error| match error {
        ChangeError::BeyondEnd { .. } => Failure::Message(format!("{error}. {advice}")),
        error => error.into(),
    }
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
            ("10 minutes ago", time(9_400_000)),
            ("1h 30m", time(4_600_000)),
            ("-1.5s", time(9_998_500)),
            ("now-10ms", time(9_999_990)),
            ("-9999w", time(0)),
            ("1970-01-01T01:00Z", time(3_600_000)),
            ("1970-01-01 01:00:00 UTC", time(3_600_000)),
            ("@1700000000", time(1_700_000_000_000)),
            ("1700000000.25", time(1_700_000_000_250)),
        ] {
            assert_eq!(parse(text, 10_000_000), Some(expected), "{text}");
        }
        for text in ["", "-", "m", "+10m", "--10m", "1 5d", "1h30", "infs", "2025-02-30", "@5", "1.5"] {
            assert_eq!(parse(text, 0), None, "{text}");
        }
    }

    #[test]
    fn a_capital_m_is_neither_months_nor_minutes() {
        assert!(position("-1M").is_err() && time_or_age_ms("-1M").is_err() && duration_ms("1 M").is_err());
        assert_eq!(relative_time_ms("now-1M", 0), None);
        assert_eq!([duration_ms("1MIN"), duration_ms("1H")], [Ok(60_000), Ok(3_600_000)]);
    }

    #[test]
    fn a_reversed_range_is_recognized() {
        let at = |text| parse(text, 1_800_000_000_000).unwrap();
        for (early, late) in [("yesterday", "today"), ("3", "70"), ("-10", "-5"), ("start", "end")] {
            assert!(is_reversed(at(late), at(early)) && !is_reversed(at(early), at(late)), "{early}");
        }
        assert!(!is_reversed(at("+5"), at("-5")) && !is_reversed(at("1700000000000"), at("1700000001")));
    }
}
