//! Points in time as Kafka's tools take them.

/// Reads a time in ISO 8601 as milliseconds since 1970: `2024-05-17T08:30:00.000`, in UTC unless it
/// ends with a zone like `+02:00` or `Z`. A blank may stand for the `T`, and the end of the time,
/// or all of it, may be left out.
pub fn parse_datetime(text: &str) -> Option<i64> {
    let text = text.trim();
    let (date, time) = text.split_once(['T', 't', ' ']).unwrap_or((text, ""));
    let days = parse_date(date)?;
    let time = time.trim();
    let zone_at = time.find(['Z', 'z', '+', '-', '\u{2212}']).unwrap_or(time.len());
    let (clock, zone) = time.split_at(zone_at);
    let time_ms = if clock.trim().is_empty() { 0 } else { parse_clock(clock.trim())? };
    Some(days * 86_400_000 + time_ms - parse_zone(zone)?)
}

/// Days since 1970 of `2024-05-17`.
fn parse_date(text: &str) -> Option<i64> {
    let mut parts = text.split('-');
    let [year, month, day] = [parts.next()?, parts.next()?, parts.next()?].map(digits);
    let (year, month, day) = (year?, month?, day?);
    let is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    let lengths = [31, if is_leap { 29 } else { 28 }, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
    let length = *lengths.get(usize::try_from(month).ok()?.checked_sub(1)?)?;
    if parts.next().is_some() || !(1970..=9999).contains(&year) || !(1..=length).contains(&day) {
        return None;
    }
    let leap_days = |year: i64| year / 4 - year / 100 + year / 400;
    let before = lengths.iter().take(usize::try_from(month).ok()? - 1).sum::<i64>();
    Some((year - 1970) * 365 + leap_days(year - 1) - leap_days(1969) + before + day - 1)
}

/// Milliseconds since midnight of `08:30`, `08:30:15` or `08:30:15.250`.
fn parse_clock(text: &str) -> Option<i64> {
    let (whole, fraction) = text.split_once(['.', ',']).unwrap_or((text, ""));
    let mut parts = whole.split(':');
    let (hours, minutes) = (digits(parts.next()?)?, digits(parts.next()?)?);
    let seconds = parts.next().map_or(Some(0), digits)?;
    if parts.next().is_some() || hours > 23 || minutes > 59 || seconds > 59 {
        return None;
    }
    let millis = if fraction.is_empty() { 0 } else { digits(&format!("{fraction:0<3}")[..3])? };
    digits(&format!("{fraction}0"))?;
    Some(((hours * 60 + minutes) * 60 + seconds) * 1_000 + millis)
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
    let (hours, minutes) = match plain.len() {
        2 => (digits(&plain)?, 0),
        4 => (digits(&plain[..2])?, digits(&plain[2..])?),
        _ => return None,
    };
    (hours < 24 && minutes < 60).then_some(sign * (hours * 60 + minutes) * 60_000)
}

fn digits(text: &str) -> Option<i64> {
    (!text.is_empty() && text.len() <= 18 && text.bytes().all(|byte| byte.is_ascii_digit()))
        .then(|| text.parse().ok())
        .flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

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
