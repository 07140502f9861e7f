//! Checks the defaults of fields as far as Java does: any string passes for an enum or a fixed
//! type, and a union's default may be of any branch.

use super::fault::summary;
use super::model::{Kind, Model, Record, TypeId};
use super::text;
use crate::ordered::Json;

/// Unions of similar records make the search exponential.
const MAX_STEPS: usize = 2_000_000;

pub(super) fn check(model: &Model) -> Result<(), String> {
    let mut checker = Checker { model, steps: 0 };
    for owner in &model.types {
        let Kind::Record(record) = &owner.kind else { continue };
        for field in &record.fields {
            let Some(default) = &field.default else { continue };
            let expected = &model[field.type_id];
            let is_non_finite = matches!(expected.kind, Kind::Float | Kind::Double)
                && default.as_str().is_some_and(text::is_non_finite);
            if is_non_finite || checker.fits(field.type_id, default) {
                continue;
            }
            let problem = if checker.steps > MAX_STEPS {
                format!("checking the defaults takes more than {MAX_STEPS} steps")
            } else {
                format!("the default is {}, which does not fit the field's {}", summary(default), expected.describe())
            };
            return Err(format!("{}.{}: {problem}", owner.simple_name(), field.name));
        }
    }
    Ok(())
}

struct Checker<'a> {
    model: &'a Model,
    steps: usize,
}

impl Checker<'_> {
    fn fits(&mut self, id: TypeId, value: &Json) -> bool {
        self.steps += 1;
        if self.steps > MAX_STEPS {
            return false;
        }
        match (&self.model[id].kind, value) {
            (Kind::Null, Json::Null)
            | (Kind::Boolean, Json::Bool(_))
            | (Kind::Float | Kind::Double, Json::Number(_))
            | (Kind::String | Kind::Bytes | Kind::Enum(_) | Kind::Fixed(_), Json::String(_)) => true,
            (Kind::Int, Json::Number(digits)) => digits.parse::<i32>().is_ok(),
            (Kind::Long, Json::Number(digits)) => digits.parse::<i64>().is_ok(),
            (Kind::Array(item), Json::Array(items)) => items.iter().all(|value| self.fits(*item, value)),
            (Kind::Map(item), Json::Object(members)) => members.iter().all(|(_, value)| self.fits(*item, value)),
            (Kind::Union(union), _) => union.branches.iter().any(|&branch| self.fits(branch, value)),
            (Kind::Record(record), Json::Object(members)) => self.fits_record(record, members),
            _ => false,
        }
    }

    fn fits_record(&mut self, record: &Record, members: &[(String, Json)]) -> bool {
        self.steps += record.fields.len() + members.len();
        let mut missing = record.fields.iter().filter(|field| field.default.is_none()).count();
        for (key, value) in members {
            let Some(field) = record.positions.get(key).map(|&position| &record.fields[position]) else { continue };
            if !self.fits(field.type_id, value) {
                return false;
            }
            missing -= usize::from(field.default.is_none());
        }
        missing == 0
    }
}
