//! Checks a payload in one pass, without building its value.

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};

use super::names::split;
use super::types::{Field, Message, Types};
use super::wire::{Reader, Value, Wire, unzigzag};
use crate::format::{InvalidPayload, MAX_PAYLOAD_DEPTH};

/// What is wrong with a value. It gathers the names of its fields on the way out.
pub struct Fault {
    why: String,
    fields: Vec<String>,
}

impl<T: Into<String>> From<T> for Fault {
    fn from(why: T) -> Fault {
        Fault { why: why.into(), fields: Vec::new() }
    }
}

impl Fault {
    pub fn in_field(mut self, field: &Field) -> Fault {
        self.fields.push(field.name.clone());
        self
    }

    pub fn in_payload(mut self, message: &Message) -> InvalidPayload {
        self.fields.push(split(&message.full_name).1.to_owned());
        self.fields.reverse();
        InvalidPayload(format!("{}: {}", super::brief(&self.fields.join(".")), self.why))
    }
}

/// The message that a payload's indexes name, and the bytes after them.
pub fn split_payload<'t, 'p>(types: &'t Types, payload: &'p [u8]) -> Result<(&'t Message, &'p [u8]), InvalidPayload> {
    let mut reader = Reader(payload);
    let mut next = || {
        let index = reader.varint().ok().and_then(|bits| usize::try_from(unzigzag(bits)).ok());
        index.ok_or_else(|| InvalidPayload("the payload does not begin with message indexes".to_owned()))
    };
    let count = next()?;
    let mut message = message_at(types, None, if count == 0 { 0 } else { next()? })?;
    for _ in 1..count {
        message = message_at(types, Some(message), next()?)?;
    }
    Ok((message, reader.0))
}

pub fn message_at<'t>(types: &'t Types, outer: Option<&Message>, index: usize) -> Result<&'t Message, InvalidPayload> {
    types.at_index(outer, index).ok_or_else(|| {
        let outer = outer.map_or("the schema", |outer| &outer.full_name);
        InvalidPayload(format!("{outer} has no message at index {index}"))
    })
}

pub fn check_depth(depth: usize) -> Result<(), Fault> {
    if depth > MAX_PAYLOAD_DEPTH {
        return Err(format!("messages nest deeper than {MAX_PAYLOAD_DEPTH} levels").into());
    }
    Ok(())
}

/// `present` has the numbers of the required fields that are set.
pub fn check_required(message: &Message, mut present: Vec<u32>) -> Result<(), Fault> {
    present.sort_unstable();
    present.dedup();
    if present.len() == message.required_fields {
        return Ok(());
    }
    let mut required = message.fields.iter().filter(|field| field.label == Label::Required);
    let missing = required.find(|field| present.binary_search(&field.number).is_err());
    missing.map_or(Ok(()), |field| Err(Fault::from("this required field is missing").in_field(field)))
}

/// Unknown fields pass, as they do in every Protobuf reader.
pub fn message(types: &Types, message: &Message, body: &[u8], depth: usize) -> Result<(), Fault> {
    check_depth(depth)?;
    let mut required = Vec::new();
    let mut reader = Reader(body);
    while let Some((number, occurrence)) = reader.field()? {
        let Some(field) = message.field(number) else { continue };
        value(types, field, occurrence, depth).map_err(|fault| fault.in_field(field))?;
        if field.label == Label::Required {
            required.push(number);
        }
    }
    check_required(message, required)
}

fn value(types: &Types, field: &Field, value: Value<'_>, depth: usize) -> Result<(), Fault> {
    if value.wire == Wire::Bytes && field.is_repeated() && field.is_numeric() {
        let mut packed = Reader(value.bytes);
        while !packed.0.is_empty() {
            packed.value(field.wire())?;
        }
        return Ok(());
    }
    if value.wire != field.wire() {
        return Err(format!("the wire type is {:?}, and the schema says {:?}", value.wire, field.wire()).into());
    }
    if field.kind == Type::String && field.is_proto3 && str::from_utf8(value.bytes).is_err() {
        return Err("the string is not UTF-8".into());
    }
    types.target(field).map_or(Ok(()), |target| message(types, target, value.bytes, depth + 1))
}
