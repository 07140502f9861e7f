//! Validates values with the `jsonschema` crate.
//!
//! The crate does not get a schema's own text. `plan` writes the graph as one document of draft
//! 2020-12 without external references, so validation and the compatibility check agree on drafts,
//! imports and patterns. The crate has no limits on time or stack; the keywords of `meter` add
//! them. `numbers` keeps long numbers exact, and `failure` words the errors.

mod failure;
mod meter;
mod numbers;
mod plan;

use jsonschema::{Draft, PatternOptions, PatternSyntax};
use serde_json::{Map, Value};

use self::failure::Failure;
use self::meter::Meter;
use self::numbers::ExactNumbers;
pub(super) use self::plan::Plan;
use super::budget::{Budget, GaveUp};
use super::clip;
use super::model::Id;
use super::pattern::{DFA_BYTES, MAX_PATTERN_MEMORY};
use crate::format::InvalidPayload;
use crate::memory::{Turn, admit_value, unreadable};

const STEPS_OF_ANY_PAYLOAD: usize = 500_000;
const STEPS_PER_BYTE: usize = 16;
const STEPS_PER_FAILURE: usize = 100;

pub(super) struct Validator {
    /// Applies the subschema `ID` to the value in `{"ID": value}`. It knows the root and the branches of unions.
    compiled: jsonschema::Validator,
    root: Id,
}

pub(super) fn unchecked(GaveUp(why): &GaveUp) -> InvalidPayload {
    InvalidPayload(format!("the value cannot be checked against its schema: {why}"))
}

impl Validator {
    pub fn new(plan: &Plan<'_>) -> Result<Self, GaveUp> {
        let memory = plan.memory().ok_or_else(|| {
            let limit = plan::MAX_MEMORY >> 20;
            GaveUp(format!("compiling the schema would take more than {limit} MiB of memory; use fewer subschemas"))
        })?;
        let _turn = Turn::take(memory);
        let patterns = PatternOptions::fancy_regex().size_limit(MAX_PATTERN_MEMORY).dfa_size_limit(DFA_BYTES);
        let options = jsonschema::options()
            .with_draft(Draft::Draft202012)
            .offline()
            .should_validate_formats(true)
            .with_pattern_options(patterns.syntax(PatternSyntax::Engine));
        let (document, checks) = plan.write()?;
        let compiled = meter::with_checks(options, checks).build(&document);
        Ok(Self { compiled: compiled.map_err(|error| GaveUp(clip(&error.to_string())))?, root: plan.root })
    }

    pub fn validate(&self, json: &str, checks_formats: bool) -> Result<(), InvalidPayload> {
        let (_turn, numbers, mut value) = read(json)?;
        let (value, steps) = (&mut value, STEPS_OF_ANY_PAYLOAD + STEPS_PER_BYTE * json.len());
        let new_meter = || Meter::new(Budget(steps), numbers.clone(), checks_formats);
        let (is_valid, meter) = new_meter().run(|| self.is_valid(value));
        if let Some(gave_up) = &meter.gave_up {
            return Err(unchecked(gave_up));
        }
        if is_valid {
            return Ok(());
        }
        let (failure, meter) = new_meter().run(|| self.failure(self.root, value));
        let failure = failure.filter(|_| meter.gave_up.is_none());
        Err(InvalidPayload(failure.map_or("the value does not match the schema".to_owned(), |it| it.describe())))
    }

    /// Whether the value is valid also for a client that checks keywords such as `format`.
    pub fn certainly_accepts(&self, json: &str, budget: &mut Budget) -> bool {
        let (Ok(()), Ok((_turn, numbers, mut value))) = (budget.spend_bytes(json.len()), read(json)) else {
            return false;
        };
        let (is_valid, meter) = Meter::new(std::mem::take(budget), numbers, false).run(|| self.is_valid(&mut value));
        *budget = meter.budget;
        is_valid && meter.gave_up.is_none() && !meter.met_unchecked
    }

    fn is_valid(&self, value: &mut Value) -> bool {
        addressed(self.root, value, |instance| self.compiled.is_valid(instance))
    }

    /// For a union that matches no branch, this is the failure of the closest branch.
    fn failure(&self, id: Id, value: &mut Value) -> Option<Failure> {
        if !meter::spend(STEPS_PER_FAILURE) {
            return None;
        }
        let outer = addressed(id, value, |it| self.compiled.validate(it).err().map(|error| Failure::new(&error, it)))?;
        let mut closest: Option<Failure> = None;
        for branch in &outer.branches {
            match self.failure(*branch, value.pointer_mut(&outer.pointer)?) {
                None => return Some(outer),
                Some(found) if closest.as_ref().is_none_or(|it| found.rank() > it.rank()) => closest = Some(found),
                Some(_) => {}
            }
        }
        Some(match closest {
            Some(closest) => closest.below(outer),
            None => outer,
        })
    }
}

fn read(json: &str) -> Result<(Turn, ExactNumbers, Value), InvalidPayload> {
    let turn = admit_value(json)?;
    let (numbers, json) = ExactNumbers::extract(json).map_err(|why| unchecked(&why))?;
    Ok((turn, numbers, serde_json::from_str(&json).map_err(unreadable)?))
}

/// Lends the value to `check` as `{"ID": value}`.
fn addressed<T>(id: Id, value: &mut Value, check: impl FnOnce(&Value) -> T) -> T {
    let (name, mut instance) = (id.to_string(), Value::Object(Map::new()));
    instance[&name] = value.take();
    let result = check(&instance);
    *value = instance[&name].take();
    result
}
