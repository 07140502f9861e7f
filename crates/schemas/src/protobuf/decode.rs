//! Shows a payload in Protobuf's JSON mapping.
//!
//! A well-known type that the mapping cannot show, such as an `Any` of an unknown type or a
//! `Timestamp` after the year 9999, is shown as an ordinary message. `encode` takes that form too.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::{Duration, Timestamp};

use super::logical;
use super::types::{DURATION_SECONDS, Field, JsonForm, Message, TIMESTAMP_SECONDS, Types, camel_case, snake_case};
use super::validate::{self, Fault};
use super::wire::{Reader, Value, Wire, unzigzag};
use crate::memory::max_output_bytes;
use crate::readable::Notation;

/// How many occurrences of fields the messages that are open may have. Each takes up to 64 bytes.
const MAX_OCCURRENCES: usize = 1 << 20;
const OCCURRENCES_PER_MAP_ENTRY: usize = 3;

pub fn json(
    types: &Types,
    message: &Message,
    body: &[u8],
    shows_zeros: bool,
    notation: Notation,
) -> Result<String, Fault> {
    validate::message(types, message, body, 1)?;
    let mut decoder =
        Decoder { types, shows_zeros, notation, json: String::new(), max_bytes: max_output_bytes(body.len()), held: 0 };
    decoder.message(message, &[Value::bytes(body)], 1)?;
    Ok(decoder.json)
}

/// The occurrences of each field that is set, by the field's index.
type Fields<'a> = BTreeMap<usize, Vec<Value<'a>>>;

/// The parts of a message merge, and the last member of a oneof wins.
fn gather<'a>(message: &Message, parts: &[Value<'a>], held: &mut usize) -> Result<Fields<'a>, Fault> {
    let (mut fields, mut chosen) = (Fields::new(), BTreeMap::new());
    for part in parts {
        let mut reader = Reader(part.bytes);
        while let Some((number, value)) = reader.field()? {
            let Some(index) = message.index_of(number) else { continue };
            let earlier = message.fields[index].oneof.and_then(|oneof| chosen.insert(oneof, index));
            if let Some(earlier) = earlier.filter(|earlier| *earlier != index) {
                fields.remove(&earlier);
            }
            *held += if message.fields[index].is_map { OCCURRENCES_PER_MAP_ENTRY } else { 1 };
            if *held > MAX_OCCURRENCES {
                return Err("the message has too many repeated values to be decoded within the memory limit".into());
            }
            fields.entry(index).or_default().push(value);
        }
    }
    Ok(fields)
}

fn occurrences<'f, 'a>(fields: &'f Fields<'a>, index: usize) -> &'f [Value<'a>] {
    fields.get(&index).map(Vec::as_slice).unwrap_or_default()
}

fn last<'a>(values: &[Value<'a>]) -> Value<'a> {
    values.last().copied().unwrap_or(Value::ZERO)
}

fn string(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

struct Decoder<'t> {
    types: &'t Types,
    shows_zeros: bool,
    notation: Notation,
    json: String,
    max_bytes: usize,
    /// Counts towards [`MAX_OCCURRENCES`].
    held: usize,
}

impl Decoder<'_> {
    /// Begins a member of the object or array that is open.
    fn separate(&mut self) -> Result<(), Fault> {
        if self.json.len() > self.max_bytes {
            return Err(format!("the value takes more than {} bytes as JSON", self.max_bytes).into());
        }
        if !self.json.ends_with(['{', '[']) {
            self.json.push(',');
        }
        Ok(())
    }

    fn key(&mut self, name: &str) -> Result<(), Fault> {
        self.separate()?;
        self.json += &string(name);
        self.json.push(':');
        Ok(())
    }

    fn message(&mut self, message: &Message, parts: &[Value<'_>], depth: usize) -> Result<(), Fault> {
        let fields = gather(message, parts, &mut self.held)?;
        let special = match message.json {
            JsonForm::Object if self.notation == Notation::Readable => {
                let field =
                    |number| message.index_of(number).map_or(Value::ZERO, |index| last(occurrences(&fields, index)));
                logical::show(&message.full_name, &field).map(|text| string(&text))
            }
            JsonForm::Object => None,
            JsonForm::Unwrapped => return self.field(&message.fields[0], occurrences(&fields, 0), depth),
            JsonForm::Value => match fields.first_key_value() {
                Some((index, values)) => return self.field(&message.fields[*index], values, depth),
                None => Some("null".to_owned()),
            },
            JsonForm::Any if self.any(&fields, depth)? => return Ok(()),
            JsonForm::Any => None,
            JsonForm::Timestamp | JsonForm::Duration => time(message.json, &fields),
            JsonForm::FieldMask => field_mask(occurrences(&fields, 0)),
        };
        if let Some(text) = special {
            self.json += &text;
            return Ok(());
        }
        self.json.push('{');
        self.members(message, &fields, depth)?;
        self.json.push('}');
        Ok(())
    }

    fn members(&mut self, message: &Message, fields: &Fields<'_>, depth: usize) -> Result<(), Fault> {
        let zeros = if self.shows_zeros { &message.without_presence[..] } else { &[] };
        for index in BTreeSet::from_iter(fields.keys().chain(zeros)) {
            let (field, values) = (&message.fields[*index], occurrences(fields, *index));
            let is_unset = match field.is_repeated() {
                true => field.is_numeric() && values.iter().all(|value| value.wire == Wire::Bytes && value.is_zero()),
                false => !field.has_presence && last(values).is_zero(),
            };
            if !is_unset || self.shows_zeros {
                self.key(&field.json_name)?;
                self.field(field, values, depth).map_err(|fault| fault.in_field(field))?;
            }
        }
        Ok(())
    }

    /// Whether the schema has the type and the bytes fit it. If not, nothing is written.
    fn any(&mut self, fields: &Fields<'_>, depth: usize) -> Result<bool, Fault> {
        let (url, body) = (String::from_utf8_lossy(last(occurrences(fields, 0)).bytes), last(occurrences(fields, 1)));
        let types = self.types;
        let packed = url.rsplit_once('/').and_then(|(_, name)| types.message(name));
        let Some(packed) = packed.filter(|packed| validate::message(types, packed, body.bytes, depth + 1).is_ok())
        else {
            return Ok(false);
        };
        self.json += &format!("{{\"@type\":{}", string(&url));
        if packed.json == JsonForm::Object {
            let fields = gather(packed, &[body], &mut self.held)?;
            self.members(packed, &fields, depth + 1)?;
        } else {
            self.key("value")?;
            self.message(packed, &[body], depth + 1)?;
        }
        self.json.push('}');
        Ok(true)
    }

    fn field(&mut self, field: &Field, values: &[Value<'_>], depth: usize) -> Result<(), Fault> {
        let types = self.types;
        if field.is_map {
            return self.map(&types.messages[field.target], values, depth + 1);
        }
        if !field.is_repeated() {
            return self.single(field, values, depth);
        }
        self.json.push('[');
        for value in values {
            if value.wire == field.wire() {
                self.separate()?;
                self.single(field, &[*value], depth)?;
                continue;
            }
            let mut packed = Reader(value.bytes);
            while !packed.0.is_empty() {
                self.separate()?;
                self.single(field, &[packed.value(field.wire())?], depth)?;
            }
        }
        self.json.push(']');
        Ok(())
    }

    /// Sorted by the keys' text. Of entries with the same key, the last wins.
    fn map(&mut self, entry: &Message, values: &[Value<'_>], depth: usize) -> Result<(), Fault> {
        let mut entries = BTreeMap::new();
        for value in values {
            let mut fields = gather(entry, &[*value], &mut self.held)?;
            let key = self.scalar(&entry.fields[0], last(occurrences(&fields, 0)));
            let key = if key.starts_with('"') { key } else { string(&key) };
            entries.insert(key, fields.remove(&1).unwrap_or_default());
        }
        self.json.push('{');
        for (key, parts) in entries {
            self.separate()?;
            self.json += &key;
            self.json.push(':');
            self.single(&entry.fields[1], &parts, depth)?;
        }
        self.json.push('}');
        Ok(())
    }

    fn single(&mut self, field: &Field, parts: &[Value<'_>], depth: usize) -> Result<(), Fault> {
        let types = self.types;
        if let Some(message) = types.target(field) {
            let held = self.held;
            return self.message(message, parts, depth + 1).map(|()| self.held = held);
        }
        let text = self.scalar(field, last(parts));
        self.json += &text;
        Ok(())
    }

    fn scalar(&self, field: &Field, Value { bits, bytes, .. }: Value<'_>) -> String {
        let float = |text: String| match text.as_str() {
            "NaN" => string("NaN"),
            "inf" => string("Infinity"),
            "-inf" => string("-Infinity"),
            _ => text,
        };
        match field.kind {
            Type::Double => float(format!("{:?}", f64::from_bits(bits))),
            Type::Float => float(format!("{:?}", f32::from_bits(bits as u32))),
            Type::Int32 | Type::Sfixed32 => (bits as i32).to_string(),
            Type::Uint32 | Type::Fixed32 => (bits as u32).to_string(),
            Type::Sint32 => unzigzag(u64::from(bits as u32)).to_string(),
            Type::Int64 | Type::Sfixed64 => format!("\"{}\"", bits as i64),
            Type::Uint64 | Type::Fixed64 => format!("\"{bits}\""),
            Type::Sint64 => format!("\"{}\"", unzigzag(bits)),
            Type::Bool => (bits != 0).to_string(),
            Type::String => string(&String::from_utf8_lossy(bytes)),
            Type::Bytes | Type::Message | Type::Group => format!("\"{}\"", BASE64_STANDARD.encode(bytes)),
            Type::Enum if self.types.is_null_value(field) => "null".to_owned(),
            Type::Enum => match self.types.enums[field.target].names.get(&(bits as i32)) {
                Some(name) => format!("\"{name}\""),
                None => (bits as i32).to_string(),
            },
        }
    }
}

fn time(form: JsonForm, fields: &Fields<'_>) -> Option<String> {
    let (seconds, nanos) = (last(occurrences(fields, 0)).bits as i64, last(occurrences(fields, 1)).bits as i32);
    if nanos.unsigned_abs() >= 1_000_000_000 {
        return None;
    }
    if form == JsonForm::Timestamp {
        return (TIMESTAMP_SECONDS.contains(&seconds) && nanos >= 0)
            .then(|| format!("\"{}\"", Timestamp { seconds, nanos }));
    }
    let signs_agree = seconds.signum() * i64::from(nanos.signum()) >= 0;
    (DURATION_SECONDS.contains(&seconds) && signs_agree).then(|| format!("\"{}\"", Duration { seconds, nanos }))
}

fn field_mask(paths: &[Value<'_>]) -> Option<String> {
    let convert = |path: &Value<'_>| {
        let path = str::from_utf8(path.bytes).ok().filter(|path| !path.is_empty() && !path.contains(','))?;
        Some(camel_case(path)).filter(|converted| snake_case(converted) == path)
    };
    Some(string(&paths.iter().map(convert).collect::<Option<Vec<_>>>()?.join(",")))
}
