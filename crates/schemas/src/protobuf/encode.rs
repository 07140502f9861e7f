//! Makes a payload from Protobuf's JSON mapping. Fields are written in the order of their numbers.

use std::collections::BTreeMap;

use prost::Message as _;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{Duration, FieldMask, Timestamp};

use super::source::from_base64;
use super::types::{DURATION_SECONDS, Field, JsonForm, Message, TIMESTAMP_SECONDS, Types, scalar_name, snake_case};
use super::validate::{Fault, check_depth, check_required, message_at};
use super::wire::{Value, Wire, put_varint, zigzag};
use super::{brief, logical};
use crate::format::InvalidPayload;
use crate::memory::admit_ordered;
use crate::ordered::Json;

pub fn payload(types: &Types, indexes: &[usize], json: &str) -> Result<Vec<u8>, InvalidPayload> {
    let mut message = message_at(types, None, indexes.first().copied().unwrap_or_default())?;
    for index in indexes.iter().skip(1) {
        message = message_at(types, Some(message), *index)?;
    }
    let _turn = admit_ordered(json)?;
    let json =
        Json::parse(json, usize::MAX).map_err(|error| InvalidPayload(format!("the JSON is not valid: {error}")))?;
    let mut payload = Vec::new();
    let listed = if indexes == [0] { &[][..] } else { indexes };
    for number in std::iter::once(&listed.len()).chain(listed) {
        put_varint(zigzag(*number as i64), &mut payload);
    }
    payload.extend(Encoder { types }.message(message, &json, 1).map_err(|fault| fault.in_payload(message))?);
    Ok(payload)
}

fn expected(what: &str, found: &Json) -> Fault {
    format!("expected {what}, found {}", brief(&found.to_string())).into()
}

struct Encoder<'t> {
    types: &'t Types,
}

impl Encoder<'_> {
    fn message(&self, message: &Message, json: &Json, depth: usize) -> Result<Vec<u8>, Fault> {
        check_depth(depth)?;
        // The index of a field: in `Value`, each kind of JSON has its own.
        let only_field = match (message.json, json) {
            (JsonForm::Unwrapped, _) | (JsonForm::Value, Json::Null) => 0,
            (JsonForm::Value, Json::Number(_)) => 1,
            (JsonForm::Value, Json::String(_)) => 2,
            (JsonForm::Value, Json::Bool(_)) => 3,
            (JsonForm::Value, Json::Object(_)) => 4,
            (JsonForm::Value, Json::Array(_)) => 5,
            (JsonForm::Any, Json::Object(members)) if json.get("@type").is_some() => {
                return self.any(json, members, depth);
            }
            (_, Json::Object(members)) => return self.members(message, &mut members.iter(), depth),
            (JsonForm::Timestamp, _) => {
                let time = json.as_str().and_then(|text| text.parse::<Timestamp>().ok());
                let time = time.filter(|time| TIMESTAMP_SECONDS.contains(&time.seconds));
                return Ok(time.ok_or_else(|| expected("a time like \"2024-05-01T12:00:00Z\"", json))?.encode_to_vec());
            }
            (JsonForm::Duration, _) => {
                let time = json.as_str().and_then(|text| text.parse::<Duration>().ok());
                let time = time.filter(|time| DURATION_SECONDS.contains(&time.seconds));
                return Ok(time.ok_or_else(|| expected("a duration like \"1.5s\"", json))?.encode_to_vec());
            }
            (JsonForm::FieldMask, Json::String(text)) => {
                let paths = text.split(',').filter(|path| !path.is_empty()).map(snake_case).collect();
                return Ok(FieldMask { paths }.encode_to_vec());
            }
            _ => {
                let text = if let Json::String(text) | Json::Number(text) = json { text.as_str() } else { "" };
                let fields = logical::fields(&message.full_name, text);
                let fields = fields.map_err(|what| expected(what, json))?.to_string();
                return self.message(message, &Json::parse(&fields, 1).map_err(|error| error.to_string())?, depth);
            }
        };
        let mut out = Vec::new();
        self.field(&message.fields[only_field], json, depth, &mut out)?;
        Ok(out)
    }

    fn members(
        &self,
        message: &Message,
        members: &mut dyn Iterator<Item = &(String, Json)>,
        depth: usize,
    ) -> Result<Vec<u8>, Fault> {
        let (mut fields, mut chosen) = (BTreeMap::new(), BTreeMap::new());
        for (name, json) in members {
            let field = message.field_named(name).ok_or_else(|| format!("there is no field \"{}\"", brief(name)))?;
            let is_value = self.types.target(field).is_some_and(|target| target.json == JsonForm::Value);
            if *json == Json::Null && (field.is_repeated() || !(is_value || self.types.is_null_value(field))) {
                continue;
            }
            if fields.insert(field.number, (field, json)).is_some() {
                return Err(Fault::from("the field is given under both of its names").in_field(field));
            }
            if let Some(other) = field.oneof.and_then(|oneof| chosen.insert(oneof, &field.name)) {
                return Err(format!("{other} and {} are in one oneof; give only one", field.name).into());
            }
        }
        let required = fields.values().filter(|(field, _)| field.label == Label::Required);
        check_required(message, required.map(|(field, _)| field.number).collect())?;
        let mut out = Vec::new();
        for (field, json) in fields.into_values() {
            self.field(field, json, depth, &mut out).map_err(|fault| fault.in_field(field))?;
        }
        Ok(out)
    }

    fn any(&self, object: &Json, members: &[(String, Json)], depth: usize) -> Result<Vec<u8>, Fault> {
        let url = object.get("@type").unwrap_or(&Json::Null);
        let text = url.as_str().unwrap_or_default();
        let packed = text.rsplit_once('/').and_then(|(_, name)| self.types.message(name));
        let packed = packed.ok_or_else(|| expected("the URL of a message that the schema has or imports", url))?;
        check_depth(depth + 1)?;
        let body = match object.get("value") {
            _ if packed.json == JsonForm::Object => {
                self.members(packed, &mut members.iter().filter(|(name, _)| *name != "@type"), depth + 1)?
            }
            Some(json) if members.len() == 2 => self.message(packed, json, depth + 1)?,
            _ => return Err(format!("an Any of {} has the members @type and value", packed.full_name).into()),
        };
        Ok(prost_reflect::prost_types::Any { type_url: text.to_owned(), value: body }.encode_to_vec())
    }

    fn field(&self, field: &Field, json: &Json, depth: usize, out: &mut Vec<u8>) -> Result<(), Fault> {
        let mut buffer = Vec::new();
        if field.is_map {
            let entry = &self.types.messages[field.target];
            let Json::Object(members) = json else { return Err(expected("an object", json)) };
            // Equal maps must give equal bytes, because the bytes of a key choose its partition.
            let mut members: Vec<_> = members.iter().collect();
            members.sort_by_key(|(key, _)| key);
            for (key, json) in members {
                check_depth(depth + 1)?;
                let key = match key.parse::<bool>() {
                    Ok(key) if entry.fields[0].kind == Type::Bool => Json::Bool(key),
                    _ => Json::String(key.clone()),
                };
                let mut body = Vec::new();
                self.single(&entry.fields[0], &key, depth + 1, &mut buffer)?.put_field(1, &mut body);
                self.single(&entry.fields[1], json, depth + 1, &mut buffer)?.put_field(2, &mut body);
                Value::bytes(&body).put_field(field.number, out);
            }
        } else if field.is_repeated() {
            let mut packed = Vec::new();
            let Json::Array(items) = json else { return Err(expected("an array", json)) };
            for json in items {
                let value = self.single(field, json, depth, &mut buffer)?;
                if field.is_packed && field.is_numeric() {
                    value.put(&mut packed);
                } else {
                    value.put_field(field.number, out);
                }
            }
            if !packed.is_empty() {
                Value::bytes(&packed).put_field(field.number, out);
            }
        } else {
            let value = self.single(field, json, depth, &mut buffer)?;
            if field.has_presence || !value.is_zero() {
                value.put_field(field.number, out);
            }
        }
        Ok(())
    }

    /// `buffer` holds the bytes of the result.
    fn single<'b>(
        &self,
        field: &Field,
        json: &Json,
        depth: usize,
        buffer: &'b mut Vec<u8>,
    ) -> Result<Value<'b>, Fault> {
        *buffer = match (self.types.target(field), field.kind) {
            (Some(message), _) => self.message(message, json, depth + 1)?,
            (_, Type::String) => json.as_str().ok_or_else(|| expected("a string", json))?.into(),
            (_, Type::Bytes) => json.as_str().and_then(from_base64).ok_or_else(|| expected("base64", json))?,
            (_, kind) => {
                let bits = self.number(field, json).ok_or_else(|| match kind {
                    Type::Enum => {
                        expected(&format!("a constant of {}", self.types.enums[field.target].full_name), json)
                    }
                    _ => expected(&scalar_name(kind), json),
                })?;
                return Ok(Value::number(field.wire(), bits));
            }
        };
        let wire = if field.kind == Type::Group { Wire::Group } else { Wire::Bytes };
        Ok(Value { wire, bits: 0, bytes: buffer })
    }

    fn number(&self, field: &Field, json: &Json) -> Option<u64> {
        Some(match (field.kind, json) {
            (Type::Bool, Json::Bool(value)) => (*value).into(),
            (Type::Bool, _) => return None,
            (Type::Double, _) => float(json)?.to_bits(),
            (Type::Float, _) => {
                let wide = float(json).filter(|wide| wide.is_finite() == (*wide as f32).is_finite())?;
                (wide as f32).to_bits().into()
            }
            (Type::Enum, Json::Null) if self.types.is_null_value(field) => 0,
            (Type::Enum, Json::String(name)) => i64::from(*self.types.enums[field.target].numbers.get(name)?) as u64,
            (Type::Enum | Type::Int32 | Type::Sfixed32, _) => i64::from(integer::<i32>(json)?) as u64,
            (Type::Int64 | Type::Sfixed64, _) => integer::<i64>(json)? as u64,
            (Type::Sint32, _) => zigzag(integer::<i32>(json)?.into()),
            (Type::Sint64, _) => zigzag(integer(json)?),
            (Type::Uint32 | Type::Fixed32, _) => integer::<u32>(json)?.into(),
            _ => integer(json)?,
        })
    }
}

fn float(json: &Json) -> Option<f64> {
    let (Json::String(text) | Json::Number(text)) = json else { return None };
    match text.as_str() {
        "NaN" => Some(f64::NAN),
        "Infinity" => Some(f64::INFINITY),
        "-Infinity" => Some(f64::NEG_INFINITY),
        _ => text.parse().ok().filter(|number: &f64| number.is_finite()),
    }
}

/// A number or a string. It may have a fraction or an exponent, as long as it is whole and exact.
fn integer<T: TryFrom<i128>>(json: &Json) -> Option<T> {
    let (Json::String(text) | Json::Number(text)) = json else { return None };
    let plain = text.parse::<i128>().ok();
    let is_exact = |number: &f64| number.fract() == 0.0 && number.abs() < (1u64 << 53) as f64;
    plain.or_else(|| float(json).filter(is_exact).map(|number| number as i128))?.try_into().ok()
}
