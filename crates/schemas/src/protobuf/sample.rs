//! A sample value in Protobuf's JSON mapping.

use std::collections::BTreeSet;

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};

use super::ProtobufSchema;
use super::types::{Field, JsonForm, Message, Types};
use crate::ordered::Json;
use crate::sample::{DATE, TIME, TIMESTAMP, Walk, number, string};

impl ProtobufSchema {
    pub(crate) fn sample(&self) -> Option<Json> {
        of_message(&self.types, self.types.at_index(None, 0)?, &mut Walk::default())
    }

    /// An example for [`encode_message`](Self::encode_message). `None` if there is no such message, or no small value.
    pub fn sample_message(&self, name: &str) -> Option<String> {
        let mut message = None;
        for index in self.types.indexes_of(name)? {
            message = self.types.at_index(message, index);
        }
        of_message(&self.types, message?, &mut Walk::default()).map(|json| json.to_string())
    }
}

fn of_message(types: &Types, message: &Message, walk: &mut Walk) -> Option<Json> {
    Some(match (message.json, message.full_name.as_str()) {
        (JsonForm::Unwrapped, _) => of_field(types, message.fields.first()?, walk)?,
        (JsonForm::Value | JsonForm::FieldMask, _) => string("text"),
        (JsonForm::Any, _) => Json::Object(Vec::new()),
        (JsonForm::Timestamp, _) => string(TIMESTAMP),
        (JsonForm::Duration, _) => string("1.5s"),
        (_, "confluent.type.Decimal") => string("0.00"),
        (_, "google.type.Date") => string(DATE),
        (_, "google.type.TimeOfDay") => string(TIME),
        (JsonForm::Object, _) => {
            let mut members = Vec::new();
            let mut oneofs = BTreeSet::new();
            for field in message.fields.iter().filter(|field| field.oneof.is_none_or(|oneof| oneofs.insert(oneof))) {
                match of_field(types, field, walk) {
                    Some(json) => members.push((walk.copy(&field.json_name)?, json)),
                    None if field.label == Label::Required => return None,
                    None => {}
                }
            }
            Json::Object(members)
        }
    })
}

fn of_field(types: &Types, field: &Field, walk: &mut Walk) -> Option<Json> {
    if field.is_map {
        let entry = types.target(field)?;
        let key = of_field(types, entry.field(1)?, walk)?;
        let key = if key.as_str().is_some() { "key".to_owned() } else { key.to_string() };
        return Some(Json::Object(vec![(key, of_field(types, entry.field(2)?, walk)?)]));
    }
    let item = match field.kind {
        Type::Message | Type::Group => {
            walk.enter(field.target, &|walk| of_message(types, types.target(field)?, walk))?
        }
        Type::Enum => Json::String(walk.copy(types.enums[field.target].names.values().next()?)?),
        Type::Bool => Json::Bool(false),
        Type::String => string("text"),
        Type::Bytes => string("AA=="),
        Type::Float | Type::Double => number("0.0"),
        _ => number("0"),
    };
    Some(if field.is_repeated() { Json::Array(vec![item]) } else { item })
}
