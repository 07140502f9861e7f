//! Points in time that are no dates: ages such as `-1h30m`, and Unix times in any common unit.

const SECOND: i128 = 1_000_000_000;
const DAY_MS: i64 = 86_400_000;

/// From 1973 to 2128. The range spans less than a factor of 1,000, so a number has at most one plausible unit.
const PLAUSIBLE: std::ops::Range<i128> = 100_000_000 * SECOND..5_000_000_000 * SECOND;

/// Reads `-10m`, `1h30m`, `now-2d`, `3 hours ago`, `now`, `today` or `yesterday` as milliseconds since 1970.
/// Days begin at midnight in UTC.
pub fn relative_time_ms(text: &str, now_ms: i64) -> Option<i64> {
    if may_mean_months(text) {
        return None;
    }
    let text = text.trim().to_ascii_lowercase().replace('\u{2212}', "-");
    let midnight = now_ms - now_ms.rem_euclid(DAY_MS);
    match text.as_str() {
        "now" => Some(now_ms),
        "today" => Some(midnight),
        "yesterday" => Some(midnight - DAY_MS),
        text => {
            let age = text.strip_prefix("now").unwrap_or(text).trim_start().strip_prefix('-');
            Some(now_ms.saturating_sub(age_ms(age.or(text.strip_suffix("ago")).unwrap_or(text))?))
        }
    }
}

/// Whether the text has the unit `M`, which is months in some programs and minutes in others.
pub fn may_mean_months(text: &str) -> bool {
    text.split(|it: char| !it.is_alphabetic()).any(|unit| unit == "M")
}

/// Reads a duration such as `1h30m`, in either case, unless it [may mean months](may_mean_months).
pub fn age_ms(text: &str) -> Option<i64> {
    // The library would read `0` without a unit, and `1 5d` as 15 days.
    let has_units = text
        .split_inclusive(char::is_alphabetic)
        .all(|part| !part.trim_end_matches(char::is_alphabetic).trim().contains(char::is_whitespace))
        && text.contains(char::is_alphabetic);
    let text = (has_units && !may_mean_months(text)).then(|| text.to_ascii_lowercase())?;
    let age = humantime::parse_duration(&text).ok().filter(|age| age.is_zero() || age.as_millis() > 0)?;
    age.as_millis().try_into().ok()
}

/// Reads a Unix time in seconds, milliseconds, microseconds or nanoseconds as milliseconds.
pub fn unix_time_ms(text: &str) -> Option<i64> {
    (unix_time_ns(text)? / 1_000_000).try_into().ok()
}

pub(super) fn unix_time_ns(text: &str) -> Option<i128> {
    let (whole, fraction) = text.trim().split_once('.').unwrap_or((text.trim(), ""));
    if whole.len() > 19 || !whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let as_seconds = whole.parse::<i128>().ok()? * SECOND + format!("{fraction:0<9.9}").parse::<i128>().ok()?;
    [1, 1_000, 1_000_000, SECOND]
        .into_iter()
        .map(|per_second| as_seconds / per_second)
        .find(|it| PLAUSIBLE.contains(it))
}
