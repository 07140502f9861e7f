//! The messages in which Kafka Connect stores decimals, dates and times of day, as strings.

use base64::prelude::{BASE64_STANDARD, Engine};
use chrono::{Datelike, NaiveDate, NaiveTime, Timelike};
use serde_json::json;

use super::wire::Value;
use crate::readable::decimal::Decimal;
use crate::readable::time;

/// `field` returns the value of a field by its number.
pub fn show<'a>(message: &str, field: &dyn Fn(u32) -> Value<'a>) -> Option<String> {
    let int = |number| field(number).bits as u32;
    Some(match message {
        "confluent.type.Decimal" => Decimal::from_bytes(field(1).bytes, int(3).cast_signed())?.to_string(),
        "google.type.Date" if (1..=9999).contains(&int(1)) => {
            NaiveDate::from_ymd_opt(int(1).cast_signed(), int(2), int(3))?.to_string()
        }
        "google.type.TimeOfDay" => NaiveTime::from_hms_nano_opt(int(1), int(2), int(3), int(4))?.to_string(),
        _ => return None,
    })
}

/// The fields that a string stands for, or else what the message expects.
pub fn fields(message: &str, text: &str) -> Result<serde_json::Value, &'static str> {
    match message {
        "confluent.type.Decimal" => Decimal::parse(text)
            .and_then(|it| {
                let value = BASE64_STANDARD.encode(it.to_bytes(it.scale, None).ok()?);
                Some(json!({ "value": value, "precision": it.precision(), "scale": it.scale }))
            })
            .ok_or(Decimal::EXPECTED),
        "google.type.Date" => time::date(text)
            .map(|it| json!({ "year": it.year(), "month": it.month(), "day": it.day() }))
            .ok_or("a date like \"2024-05-01\""),
        "google.type.TimeOfDay" => {
            let it = text.parse::<NaiveTime>().map_err(|_| "a time like \"14:30:00\"")?;
            Ok(json!({ "hours": it.hour(), "minutes": it.minute(), "seconds": it.second(), "nanos": it.nanosecond() }))
        }
        _ => Err("an object"),
    }
}
