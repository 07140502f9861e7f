//! A custom keyword that limits a validation's steps and stack, and that checks patterns and numbers.
//!
//! Each subschema stands behind `"if": Check::Budget`. Once a limit is reached, these conditions
//! are false, so the validation ends quickly. Its result is then discarded.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use jsonschema::{Keyword, ValidationError, ValidationOptions};
use serde_json::Value;

use super::numbers::ExactNumbers;
use crate::json::budget::{Budget, GaveUp};
use crate::json::clip;
use crate::json::decimal::Decimal;
use crate::json::model::{Bound, Types};
use crate::json::pattern::Pattern;

/// Its value is an index into a list of [`Check`]s.
pub(super) const CHECK: &str = "check";

const MAX_STACK_BYTES: usize = 1 << 20;
const TOO_DEEP: &str = "it leads through too many nested schemas";
/// The crate may remember the result of a subschema that has several uses for each array and object.
const MAX_REMEMBERED: usize = 900_000;

thread_local! {
    /// The crate passes no state to custom keywords.
    static METER: RefCell<Meter> = RefCell::default();
}

#[derive(Default)]
pub(super) struct Meter {
    pub budget: Budget,
    pub gave_up: Option<GaveUp>,
    /// Whether a value has met a keyword such as `format`.
    pub met_unchecked: bool,
    checks_formats: bool,
    numbers: ExactNumbers,
    stack_start: usize,
    remembered: usize,
}

impl Meter {
    pub fn new(budget: Budget, numbers: ExactNumbers, checks_formats: bool) -> Self {
        Self { budget, checks_formats, numbers, stack_start: stack_position(), ..Self::default() }
    }

    pub fn run<T>(self, validate: impl FnOnce() -> T) -> (T, Self) {
        METER.set(self);
        (validate(), METER.take())
    }
}

fn stack_position() -> usize {
    let local = 0_u8;
    std::hint::black_box(&raw const local).addr()
}

/// False if a limit has been reached.
fn metered(check: impl FnOnce(&mut Meter) -> Result<bool, GaveUp>) -> bool {
    METER.with_borrow_mut(|meter| {
        if stack_position().abs_diff(meter.stack_start) > MAX_STACK_BYTES {
            meter.gave_up = Some(GaveUp(TOO_DEEP.to_owned()));
        }
        meter.gave_up.is_none()
            && check(meter).unwrap_or_else(|gave_up| {
                meter.gave_up = Some(gave_up);
                false
            })
    })
}

/// Whether the running validation may continue.
pub(super) fn spend(steps: usize) -> bool {
    metered(|meter| meter.budget.spend(steps).map(|()| true))
}

#[derive(Clone)]
pub(super) enum Check {
    Budget(Cost),
    Scalar(Scalar),
    /// Holds if the value is in a list, which the crate would search item by item.
    Listed(Arc<BTreeMap<String, Types>>),
    /// Holds if formats are checked.
    Formats,
}

#[derive(Clone)]
pub(super) struct Scalar {
    pub pattern: Option<Arc<Pattern>>,
    /// Those of numbers.
    pub bounds: Vec<Bound>,
    pub factor: Option<Decimal>,
}

impl Scalar {
    fn violation(&self, value: &Value, meter: &mut Meter) -> Result<Option<String>, GaveUp> {
        Ok(match (value, &self.pattern) {
            (Value::String(text), Some(pattern)) if !pattern.matches(text, &mut meter.budget)? => {
                Some(format!("does not match the pattern {}", clip(pattern.text())))
            }
            (Value::Number(number), _) => {
                let number = meter.numbers.get(number);
                match self.bounds.iter().find(|bound| !bound.admits(number)) {
                    Some(bound) => Some(format!("breaks {} {} with {number}", bound.limit.keyword, bound.value)),
                    None => self
                        .factor
                        .filter(|it| !number.is_multiple_of(*it))
                        .map(|it| format!("is not a multiple of {it}")),
                }
            }
            _ => None,
        })
    }
}

/// What applying one subschema costs, without the subschemas below it.
#[derive(Clone)]
pub(super) struct Cost {
    pub steps: usize,
    pub is_shared: bool,
    /// Whether the subschema compares whole values.
    pub is_deep: bool,
    /// The keys of `patternProperties`. The crate matches them without a budget, so they are tried here first.
    pub name_patterns: Vec<Arc<Pattern>>,
}

impl Cost {
    fn charge(&self, value: &Value, meter: &mut Meter) -> Result<(), GaveUp> {
        meter.budget.spend(self.steps + steps_to_read(value, self.is_deep))?;
        meter.remembered += usize::from(self.is_shared && (value.is_array() || value.is_object()));
        if meter.remembered > MAX_REMEMBERED {
            return Err(GaveUp(format!("it follows more than {MAX_REMEMBERED} references")));
        }
        let Value::Object(members) = value else { return Ok(()) };
        for pattern in &self.name_patterns {
            members.keys().try_for_each(|name| pattern.charge_name(name, &mut meter.budget))?;
        }
        Ok(())
    }
}

fn steps_to_read(value: &Value, is_deep: bool) -> usize {
    let part = |value| 1 + if is_deep { steps_to_read(value, true) } else { 0 };
    match value {
        Value::String(text) => text.len() / Budget::BYTES_PER_STEP,
        Value::Array(items) => items.iter().map(part).sum(),
        Value::Object(members) => members.iter().map(|(name, it)| name.len() / Budget::BYTES_PER_STEP + part(it)).sum(),
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
    }
}

impl<'i> Keyword<'i> for Check {
    fn is_valid(&self, value: &'i Value) -> bool {
        match self {
            Self::Budget(cost) => metered(|meter| cost.charge(value, meter).map(|()| true)),
            Self::Scalar(scalar) => metered(|meter| Ok(scalar.violation(value, meter)?.is_none())),
            Self::Listed(values) => metered(|meter| {
                meter.budget.spend(1 + steps_to_read(value, true))?;
                let mut identity = String::new();
                meter.numbers.write_identity(value, &mut identity);
                Ok(values.contains_key(&identity))
            }),
            Self::Formats => metered(|meter| {
                meter.met_unchecked = true;
                Ok(meter.checks_formats)
            }),
        }
    }

    /// The other checks are conditions, which have no errors.
    fn validate(&self, value: &'i Value) -> Result<(), ValidationError<'i>> {
        let Self::Scalar(scalar) = self else { return Ok(()) };
        let mut violation = None;
        metered(|meter| {
            violation = scalar.violation(value, meter)?;
            Ok(true)
        });
        violation.map_or(Ok(()), |why| Err(ValidationError::custom(why)))
    }
}

pub(super) fn with_checks(options: ValidationOptions<'_>, checks: Vec<Check>) -> ValidationOptions<'_> {
    let stack_start = stack_position();
    options.with_keyword(CHECK, move |_, index, _| {
        if stack_position().abs_diff(stack_start) > MAX_STACK_BYTES {
            return Err(ValidationError::schema(TOO_DEEP));
        }
        let check = index.as_u64().and_then(|index| checks.get(usize::try_from(index).ok()?));
        Ok(Box::new(check.ok_or_else(|| ValidationError::schema("unknown check"))?.clone()))
    })
}
