//! A sample value in the readable notation.

use super::AvroSchema;
use super::model::{Kind, Model, Type, TypeId, Union};
use crate::ordered::Json;
use crate::readable::logical::Logical;
use crate::readable::time::Temporal;
use crate::sample::{DATE, MAX_LENGTH, TIME, TIMESTAMP, UUID, Walk, number, string};

impl AvroSchema {
    pub(crate) fn sample(&self) -> Option<Json> {
        value(&self.model, self.model.root, &mut Walk::default())
    }
}

fn value(model: &Model, id: TypeId, walk: &mut Walk) -> Option<Json> {
    walk.enter(id, &|walk| model[id].logical.map(of_logical).or_else(|| of_type(model, &model[id], walk)))
}

fn of_logical(logical: Logical) -> Json {
    match logical {
        Logical::Decimal { scale: scale @ 1..=38, .. } => number(&format!("0.{}", "0".repeat(scale as usize))),
        Logical::Decimal { .. } | Logical::BigDecimal | Logical::VariableScaleDecimal => number("0"),
        Logical::Time(Temporal::Date) => string(DATE),
        Logical::Time(Temporal::TimeOfDay(_)) => string(TIME),
        Logical::Time(Temporal::Timestamp(_)) => string(TIMESTAMP),
        Logical::Time(Temporal::LocalTimestamp(_)) => string(TIMESTAMP.trim_end_matches('Z')),
        Logical::Uuid => string(UUID),
    }
}

fn of_type(model: &Model, of: &Type, walk: &mut Walk) -> Option<Json> {
    Some(match &of.kind {
        Kind::Null => Json::Null,
        Kind::Boolean => Json::Bool(false),
        Kind::Int | Kind::Long => number("0"),
        Kind::Float | Kind::Double => number("0.0"),
        Kind::Bytes | Kind::String => string("text"),
        Kind::Fixed(size @ ..=MAX_LENGTH) => Json::String(walk.copy(&"x".repeat(*size))?),
        Kind::Fixed(_) => return None,
        Kind::Enum(constants) => Json::String(walk.copy(constants.symbols.first()?)?),
        Kind::Array(item) => Json::Array(Vec::from_iter(value(model, *item, walk))),
        Kind::Map(item) => Json::Object(Vec::from_iter(value(model, *item, walk).map(|it| ("key".to_owned(), it)))),
        Kind::Union(union) => of_union(model, union, walk)?,
        Kind::Record(record) => {
            let mut members = Vec::new();
            for field in &record.fields {
                members.push((walk.copy(&field.name)?, value(model, field.type_id, walk)?));
            }
            Json::Object(members)
        }
    })
}

/// Prefers a branch other than `null`, which shows more of the schema.
fn of_union(model: &Model, union: &Union, walk: &mut Walk) -> Option<Json> {
    let mut branches = union.branches.iter().filter(|id| !matches!(model[**id].kind, Kind::Null));
    match branches.find_map(|id| Some((*id, value(model, *id, walk)?))) {
        Some((_, json)) if union.is_optional() => Some(json),
        Some((id, json)) => Some(Json::Object(vec![(walk.copy(model[id].tag())?, json)])),
        None => union.positions.contains_key("null").then_some(Json::Null),
    }
}
