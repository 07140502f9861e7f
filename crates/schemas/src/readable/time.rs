//! Dates and times that are stored as integers, and their ISO 8601 text.

use chrono::{DateTime, Datelike, FixedOffset, NaiveDate, NaiveTime, Timelike};

const SECOND: i128 = 1_000_000_000;
pub(super) const DAY: i128 = 86_400 * SECOND;

/// The discriminant is the length in nanoseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unit {
    Millis = 1_000_000,
    Micros = 1_000,
    Nanos = 1,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Temporal {
    Date,
    TimeOfDay(Unit),
    Timestamp(Unit),
    /// A date and time without a time zone.
    LocalTimestamp(Unit),
}

/// Milliseconds since 1970 as ISO 8601 in UTC. `None` outside the years 1 to 9999.
pub fn timestamp_text(timestamp_ms: i64) -> Option<String> {
    Temporal::Timestamp(Unit::Millis).show(timestamp_ms)
}

/// Parses an ISO 8601 time from 1970 on, such as `2024-05-17T08:30:00.000`, into milliseconds since 1970. The time is in
/// UTC unless it ends with a zone like `+02:00`. A space may replace the `T`, and the time of day may be omitted.
pub fn parse_datetime(text: &str) -> Option<i64> {
    let (nanos, _) = moment(text).filter(|(nanos, _)| *nanos >= 0)?;
    nanos.div_euclid(Unit::Millis as i128).try_into().ok()
}

impl Temporal {
    fn unit_ns(self) -> i128 {
        match self {
            Self::Date => DAY,
            Self::TimeOfDay(unit) | Self::Timestamp(unit) | Self::LocalTimestamp(unit) => unit as i128,
        }
    }

    /// `None` for values such as PostgreSQL's `infinity` and MySQL's times beyond 24 hours.
    pub fn show(self, count: i64) -> Option<String> {
        let nanos = i128::from(count) * self.unit_ns();
        let (seconds, fraction) =
            (nanos.div_euclid(SECOND).try_into().ok()?, nanos.rem_euclid(SECOND).try_into().ok()?);
        let at = DateTime::from_timestamp(seconds, fraction).filter(|at| (1..=9999).contains(&at.year()))?;
        let (date, time) = (at.date_naive(), at.time());
        match self {
            Self::Date => Some(date.to_string()),
            Self::TimeOfDay(_) => (0..DAY).contains(&nanos).then(|| time.to_string()),
            Self::Timestamp(_) => Some(format!("{date}T{time}Z")),
            Self::LocalTimestamp(_) => Some(format!("{date}T{time}")),
        }
    }

    pub fn parse(self, text: &str) -> Result<i64, String> {
        let moment =
            |fits: fn(Option<i32>) -> bool| moment(text).filter(|(_, zone)| fits(*zone)).map(|(nanos, _)| nanos);
        let (nanos, expected) = match self {
            Self::Date => (moment(|zone| zone.is_none()), r#"a date such as "2024-05-01""#),
            Self::TimeOfDay(_) => (time_of_day(text), r#"a time such as "14:30:00""#),
            Self::Timestamp(_) => {
                (moment(|zone| zone.is_some()), r#"a timestamp with a time zone, such as "2024-05-01T14:30:00Z""#)
            }
            Self::LocalTimestamp(_) => (
                moment(|zone| zone.unwrap_or(0) == 0),
                r#"a timestamp without a time zone, such as "2024-05-01T14:30:00""#,
            ),
        };
        let nanos = nanos.ok_or_else(|| format!("expected {expected}"))?;
        if nanos % self.unit_ns() != 0 {
            return Err("the time is more precise than the field; round it".to_owned());
        }
        (nanos / self.unit_ns()).try_into().map_err(|_| "the time is outside the field's range".to_owned())
    }
}

/// Nanoseconds since midnight. Leap seconds cannot be stored.
pub(super) fn time_of_day(text: &str) -> Option<i128> {
    let time: NaiveTime = text.trim().parse().ok()?;
    let fraction = i128::from(time.nanosecond());
    (fraction < SECOND).then(|| i128::from(time.num_seconds_from_midnight()) * SECOND + fraction)
}

/// chrono alone would take `01-05-24` for a day in the year 1.
pub(crate) fn date(text: &str) -> Option<NaiveDate> {
    text.parse().ok().filter(|_| text.find('-') == Some(4))
}

/// Nanoseconds since 1970, and the zone's offset in seconds if the text has one. The time defaults
/// to midnight and the zone to UTC.
pub(super) fn moment(text: &str) -> Option<(i128, Option<i32>)> {
    let text = text.trim();
    let (day, rest) = text.split_once(['T', 't', ' ']).unwrap_or((text, "00:00"));
    let midnight = date(day)?.and_time(NaiveTime::MIN).and_utc().timestamp();
    let (time, zone) = rest.split_at(rest.find(['Z', 'z', 'U', '+', '-']).unwrap_or(rest.len()));
    let offset = match zone {
        "" => None,
        "Z" | "z" | "UTC" => Some(0),
        // PostgreSQL prints only the hours.
        _ if matches!(zone.len(), 3 | 5 | 6) => {
            Some(format!("{zone:0<5}").parse::<FixedOffset>().ok()?.local_minus_utc())
        }
        _ => return None,
    };
    Some((i128::from(midnight - i64::from(offset.unwrap_or(0))) * SECOND + time_of_day(time)?, offset))
}
