//! Timestamps in the formats of Kafka's tools.

use std::str::FromStr;

use chrono::{NaiveDate, NaiveTime};

/// Parses an ISO 8601 time, such as `2024-05-17T08:30:00.000`, into milliseconds since 1970. The time is in UTC unless
/// it ends with a zone like `+02:00` or `Z`. A space may replace the `T`. The time of day may be shortened or omitted.
pub fn parse_datetime(text: &str) -> Option<i64> {
    let text = text.trim();
    let (date, time) = text.split_once(['T', 't', ' ']).unwrap_or((text, ""));
    let time = time.trim();
    let zone_at = time.find(['Z', 'z', '+', '-', '\u{2212}']).unwrap_or(time.len());
    let (clock, zone) = time.split_at(zone_at);
    let clock = if clock.trim().is_empty() { NaiveTime::MIN } else { parse_clock(clock.trim())? };
    Some(parse_date(date)?.and_time(clock).and_utc().timestamp_millis() - parse_zone(zone)?)
}

/// Reads `2024-05-17`.
fn parse_date(text: &str) -> Option<NaiveDate> {
    match text.split('-').map(digits).collect::<Option<Vec<u32>>>()?[..] {
        [year @ 1970..=9999, month, day] => NaiveDate::from_ymd_opt(year.cast_signed(), month, day),
        _ => None,
    }
}

/// Reads `08:30`, `08:30:15` or `08:30:15.250`.
fn parse_clock(text: &str) -> Option<NaiveTime> {
    let (whole, fraction) = text.split_once(['.', ',']).unwrap_or((text, ""));
    digits::<u64>(&format!("{fraction}0"))?;
    let millis = digits(&format!("{fraction:0<3.3}"))?;
    match whole.split(':').map(digits).collect::<Option<Vec<u32>>>()?[..] {
        [hours, minutes] => NaiveTime::from_hms_milli_opt(hours, minutes, 0, millis),
        [hours, minutes, seconds] => NaiveTime::from_hms_milli_opt(hours, minutes, seconds, millis),
        _ => None,
    }
}

/// Milliseconds that a zone is ahead of UTC: `Z`, `+02`, `+0200` or `-02:30`.
fn parse_zone(text: &str) -> Option<i64> {
    let mut rest = text.chars();
    let sign = match rest.next() {
        None => return Some(0),
        Some('Z' | 'z') => return rest.as_str().is_empty().then_some(0),
        Some('+') => 1,
        Some(_) => -1,
    };
    let plain: String = rest.filter(|c| *c != ':').collect();
    let (hours, minutes): (i64, i64) = match plain.len() {
        2 => (digits(&plain)?, 0),
        4 => (digits(plain.get(..2)?)?, digits(plain.get(2..)?)?),
        _ => return None,
    };
    (hours < 24 && minutes < 60).then_some(sign * (hours * 60 + minutes) * 60_000)
}

fn digits<T: FromStr>(text: &str) -> Option<T> {
    (!text.is_empty() && text.len() <= 18 && text.bytes().all(|byte| byte.is_ascii_digit()))
        .then(|| text.parse().ok())
        .flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_letters_than_ascii_are_rejected() {
        assert_eq!(parse_datetime("2024-01-01T10:00:00.éé"), None);
        assert_eq!(parse_datetime("2024-01-01T10:00+0é0"), None);
    }

    #[test]
    fn points_in_time() {
        for (text, ms) in [
            ("1970-01-01T00:00:00.000", 0),
            ("2024-02-29T12:00:00.500Z", 1_709_208_000_500),
            ("2024-02-29T14:00:00.500+02:00", 1_709_208_000_500),
            ("2024-02-29 12:00", 1_709_208_000_000),
            ("2024-02-29T07:30-0430", 1_709_208_000_000),
            ("2024-02-29", 1_709_164_800_000),
            ("2000-03-01T00:00:00", 951_868_800_000),
        ] {
            assert_eq!(parse_datetime(text), Some(ms), "{text}");
        }
        for text in ["", "nonsense", "2023-02-29", "2024-13-01", "2024-01-01T25:00", "29.02.2024", "2024-01-01T10:00+2"]
        {
            assert_eq!(parse_datetime(text), None, "{text}");
        }
    }
}
