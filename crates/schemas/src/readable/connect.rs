//! JSON as Kafka Connect's `JsonConverter` writes it: `{"schema": …, "payload": …}`, with decimals
//! in base64 and times as integers.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine};

use super::decimal::Decimal;
use super::logical::{Logical, integer};
use crate::MAX_PAYLOAD_DEPTH;
use crate::ordered::Json;

/// Larger records are left as they are, because their parsed form takes many times their size.
const MAX_BYTES: usize = 1 << 20;

/// The readable payload, or `None` if the data is not such an envelope.
pub fn decode(data: &[u8]) -> Option<String> {
    let (schema, mut payload) = envelope(data)?;
    let mut convert = |logical, value: &Json| Ok(show(logical, value));
    Shape::of(&schema).convert(&mut payload, &mut convert).ok()?;
    Some(payload.to_string())
}

/// Puts a readable payload into the envelope of another record.
pub fn encode(original: &[u8], json: &str) -> Result<Vec<u8>, String> {
    let (schema, mut earlier) = envelope(original).ok_or("the original has no Kafka Connect schema")?;
    if json.len() > MAX_BYTES {
        return Err(format!("the JSON has more than {MAX_BYTES} bytes"));
    }
    let mut payload =
        Json::parse(json, MAX_PAYLOAD_DEPTH).map_err(|error| format!("the JSON is not valid: {error}"))?;
    // With `decimal.format=NUMERIC`, the converter writes decimals as numbers.
    let (shape, mut is_numeric) = (Shape::of(&schema), false);
    shape.convert(&mut earlier, &mut |logical, value| {
        is_numeric |= matches!((logical, value), (Logical::Decimal { .. }, Json::Number(_)));
        Ok(None)
    })?;
    // A short decimal such as 1e900 takes hundreds of bytes.
    let mut space = MAX_BYTES;
    shape.convert(&mut payload, &mut |logical, value| {
        let stored = store(logical, value, is_numeric)?;
        let size = stored.as_ref().map_or(0, |json| json.to_string().len());
        space = space.checked_sub(size).ok_or_else(|| format!("the record has more than {MAX_BYTES} bytes"))?;
        Ok(stored)
    })?;
    Ok(format!(r#"{{"schema":{schema},"payload":{payload}}}"#).into_bytes())
}

fn envelope(data: &[u8]) -> Option<(Json, Json)> {
    let start = data.trim_ascii_start().strip_prefix(b"{")?.trim_ascii_start();
    if data.len() > MAX_BYTES || !start.starts_with(b"\"schema\"") {
        return None;
    }
    let Json::Object(members) = Json::parse(str::from_utf8(data).ok()?, MAX_PAYLOAD_DEPTH).ok()? else { return None };
    let [(_, schema), (name, payload)] = <[_; 2]>::try_from(members).ok()?;
    let is_connect = schema.get("type")?.as_str()? == "struct" || schema.get("optional").is_some();
    (is_connect && name == "payload").then_some((schema, payload))
}

/// Where a schema has logical types.
enum Shape<'a> {
    Logical(Logical),
    Struct(BTreeMap<&'a str, Shape<'a>>),
    Array(Box<Shape<'a>>),
    /// The keys and the values.
    Map(Box<[Shape<'a>; 2]>),
    Other,
}

/// Returns the replacement for a value, if it has one.
type Conversion<'a> = &'a mut dyn FnMut(Logical, &Json) -> Result<Option<Json>, String>;

impl<'a> Shape<'a> {
    fn of(schema: &'a Json) -> Self {
        let text = |name| schema.get(name).and_then(Json::as_str).unwrap_or_default();
        let inner = |name| schema.get(name).map_or(Self::Other, Self::of);
        match (Logical::of_connect(text("name"), schema.get("parameters")), text("type"), schema.get("fields")) {
            (Some(logical), ..) => Self::Logical(logical),
            (_, "struct", Some(Json::Array(fields))) => {
                Self::Struct(fields.iter().filter_map(|it| Some((it.get("field")?.as_str()?, Self::of(it)))).collect())
            }
            (_, "array", _) => Self::Array(Box::new(inner("items"))),
            (_, "map", _) => Self::Map(Box::new([inner("keys"), inner("values")])),
            _ => Self::Other,
        }
    }

    fn convert(&self, value: &mut Json, conversion: Conversion<'_>) -> Result<(), String> {
        match (self, value) {
            (Self::Logical(logical), value) => {
                if let Some(converted) = conversion(*logical, value)? {
                    *value = converted;
                }
                Ok(())
            }
            (Self::Struct(fields), Json::Object(members)) => members.iter_mut().try_for_each(|(name, value)| {
                let Some(field) = fields.get(name.as_str()) else { return Ok(()) };
                field.convert(value, conversion).map_err(|why| format!("{name}: {why}"))
            }),
            (Self::Array(item), Json::Array(items)) => items.iter_mut().try_for_each(|it| item.convert(it, conversion)),
            (Self::Map(entry), Json::Object(members)) => {
                members.iter_mut().try_for_each(|(_, it)| entry[1].convert(it, conversion))
            }
            // A map whose keys are not strings is a list of pairs.
            (Self::Map(entry), Json::Array(pairs)) => pairs.iter_mut().try_for_each(|pair| {
                let Json::Array(pair) = pair else { return Ok(()) };
                entry.iter().zip(pair).try_for_each(|(shape, it)| shape.convert(it, conversion))
            }),
            _ => Ok(()),
        }
    }
}

fn show(logical: Logical, value: &Json) -> Option<Json> {
    let (unscaled, scale) = match logical {
        Logical::Time(temporal) => return temporal.show(integer(value)?).map(Json::String),
        Logical::Decimal { scale, .. } => (value, scale),
        Logical::VariableScaleDecimal => (value.get("value")?, integer(value.get("scale")?)?),
        Logical::BigDecimal | Logical::Uuid => return None,
    };
    Some(Json::Number(Decimal::from_bytes(&BASE64_STANDARD.decode(unscaled.as_str()?).ok()?, scale)?.to_string()))
}

fn store(logical: Logical, value: &Json, is_numeric: bool) -> Result<Option<Json>, String> {
    let (Json::Number(text) | Json::String(text)) = value else { return Ok(None) };
    let decimal = || Decimal::parse(text).ok_or_else(|| format!("expected {}", Decimal::EXPECTED));
    let base64 = |bytes: Vec<u8>| Json::String(BASE64_STANDARD.encode(bytes));
    Ok(match (logical, value) {
        (Logical::Time(temporal), Json::String(_)) => Some(Json::Number(temporal.parse(text)?.to_string())),
        (Logical::Decimal { scale, precision }, _) => {
            let stored = base64(decimal()?.to_bytes(scale, precision)?);
            if is_numeric { show(logical, &stored) } else { Some(stored) }
        }
        (Logical::VariableScaleDecimal, _) => {
            let decimal = decimal()?;
            let (scale, unscaled) =
                (Json::Number(decimal.scale.to_string()), base64(decimal.to_bytes(decimal.scale, None)?));
            Some(Json::Object(vec![("scale".to_owned(), scale), ("value".to_owned(), unscaled)]))
        }
        _ => None,
    })
}
