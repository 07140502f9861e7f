//! Checks a value against a schema, within a budget of steps and a bounded stack.

use std::collections::BTreeSet;

use super::decimal::Decimal;
use super::model::{ANY, Bound, Budget, GaveUp, Graph, Id, NEVER, Node, ROOT, Types, identity};
use super::pattern::Pattern;
use super::{clip, join_path};
use crate::format::InvalidPayload;
use crate::ordered::Json;

const STEPS_OF_ANY_PAYLOAD: usize = 500_000;
const STEPS_PER_BYTE: usize = 16;

/// How many schemas may be in use at once: five for each level of the deepest payload.
pub(super) const MAX_DEPTH: usize = 500;

pub(super) fn validate(graph: &Graph, value: &Json, bytes: usize) -> Result<(), InvalidPayload> {
    let mut budget = Budget(STEPS_OF_ANY_PAYLOAD + STEPS_PER_BYTE * bytes);
    match Validator::new(graph, &mut budget, 0).check_whole(ROOT, value) {
        Ok(()) => Ok(()),
        Err(Stop::Invalid(failure)) => Err(InvalidPayload(failure.describe())),
        Err(Stop::GaveUp(why)) => Err(InvalidPayload(format!("the value cannot be checked against its schema: {why}"))),
    }
}

enum Stop<'a> {
    Invalid(Box<Failure<'a>>),
    GaveUp(String),
}

impl From<GaveUp> for Stop<'_> {
    fn from(GaveUp(why): GaveUp) -> Self {
        Stop::GaveUp(why)
    }
}

type Checked<'a, T = ()> = Result<T, Stop<'a>>;

/// Has no text yet, because most failures are those of a union's other branches.
struct Failure<'a> {
    /// From the inside out.
    path: Vec<Step<'a>>,
    reason: Reason<'a>,
}

enum Step<'a> {
    Property(&'a str),
    Item(usize),
}

enum Reason<'a> {
    Type { found: Types, allowed: Types },
    NotListed,
    Bound(Bound, Decimal),
    MultipleOf(Decimal),
    Pattern(&'a Pattern),
    Other(&'static str),
}

impl Failure<'_> {
    fn describe(&self) -> String {
        let path = self.path.iter().rev().fold(String::new(), |path, step| match step {
            Step::Property(name) => join_path(&path, &clip(name)),
            Step::Item(index) => format!("{path}[{index}]"),
        });
        let reason = match &self.reason {
            Reason::Type { allowed: Types::NONE, .. } => "is not allowed".to_owned(),
            Reason::Type { found, allowed } => format!("must be {}, not {}", allowed.describe(), found.describe()),
            Reason::NotListed => "is none of the values that enum or const allows".to_owned(),
            Reason::Bound(bound, found) => format!("breaks {} {} with {found}", bound.limit.keyword, bound.value),
            Reason::MultipleOf(factor) => format!("is not a multiple of {factor}"),
            Reason::Pattern(pattern) => format!("does not match the pattern {}", clip(pattern.text())),
            Reason::Other(text) => (*text).to_owned(),
        };
        if self.path.is_empty() { format!("the value {reason}") } else { format!("the field {path} {reason}") }
    }

    /// Among a union's branches, the one that the value was meant for tends to rank highest.
    fn rank(&self) -> (usize, u8) {
        let kind = match self.reason {
            Reason::Type { .. } if self.path.is_empty() => 0,
            Reason::NotListed => 1,
            _ => 2,
        };
        (self.path.len(), kind)
    }
}

fn invalid(reason: Reason<'_>) -> Stop<'_> {
    Stop::Invalid(Box::new(Failure { path: Vec::new(), reason }))
}

fn ensure(holds: bool, reason: Reason<'_>) -> Checked<'_> {
    if holds { Ok(()) } else { Err(invalid(reason)) }
}

fn at<'a>(step: Step<'a>, mut result: Checked<'a>) -> Checked<'a> {
    if let Err(Stop::Invalid(failure)) = &mut result {
        failure.path.push(step);
    }
    result
}

/// The indexes of the properties or items that have met a schema. `None` unless an `unevaluated`
/// keyword needs them.
type Evaluated = Option<Vec<usize>>;

fn mark(evaluated: &mut Evaluated, index: usize) {
    if let Some(indexes) = evaluated {
        indexes.push(index);
    }
}

pub(super) struct Validator<'a, 'b> {
    graph: &'a Graph,
    budget: &'b mut Budget,
    depth: usize,
    /// Whether a value has met a keyword that is not checked, such as `format`.
    pub met_unchecked: bool,
}

impl<'a, 'b> Validator<'a, 'b> {
    /// `depth` is the part of [`MAX_DEPTH`] that the caller's own stack takes.
    pub(super) fn new(graph: &'a Graph, budget: &'b mut Budget, depth: usize) -> Self {
        Self { graph, budget, depth, met_unchecked: false }
    }

    pub(super) fn accepts(&mut self, id: Id, value: &'a Json) -> Result<bool, GaveUp> {
        Ok(self.attempt(id, value, &mut None)?.is_none())
    }

    fn attempt(&mut self, id: Id, value: &'a Json, seen: &mut Evaluated) -> Result<Option<Box<Failure<'a>>>, GaveUp> {
        let before = seen.as_ref().map_or(0, Vec::len);
        match self.check(id, value, seen) {
            Ok(()) => Ok(None),
            Err(Stop::GaveUp(why)) => Err(GaveUp(why)),
            Err(Stop::Invalid(failure)) => {
                seen.iter_mut().for_each(|indexes| indexes.truncate(before));
                Ok(Some(failure))
            }
        }
    }

    fn check_whole(&mut self, id: Id, value: &'a Json) -> Checked<'a> {
        self.check(id, value, &mut None)
    }

    fn check(&mut self, id: Id, value: &'a Json, seen: &mut Evaluated) -> Checked<'a> {
        self.budget.spend(1)?;
        if id == ANY {
            return Ok(());
        }
        if self.depth >= MAX_DEPTH {
            return Err(Stop::GaveUp(format!("it leads through more than {MAX_DEPTH} nested schemas")));
        }
        let node = &self.graph[id];
        self.check_assertions(node, value)?;
        let unevaluated = match value {
            Json::Object(_) => node.unevaluated_properties,
            Json::Array(_) => node.unevaluated_items,
            _ => None,
        };
        self.depth += 1;
        let result = match unevaluated {
            Some(rest) => self.check_with_unevaluated(node, rest, value, seen),
            None => self.check_links(node, value, seen),
        };
        self.depth -= 1;
        result
    }

    fn check_assertions(&mut self, node: &'a Node, value: &Json) -> Checked<'a> {
        let asserts = &node.asserts;
        if let Json::Number(text) = value {
            self.budget.spend(text.len() / 8)?;
        }
        let found = Types::of(value);
        if !node.possible.overlaps(found) {
            return Err(invalid(Reason::Type { found, allowed: node.possible }));
        }
        self.met_unchecked |= !asserts.unchecked.is_empty();
        if let Some(values) = &asserts.values {
            ensure(values.contains_key(&self.identity(value)?), Reason::NotListed)?;
        }
        for bound in asserts.bounds.iter().filter(|bound| bound.limit.types.overlaps(found)) {
            let measure = match value {
                Json::Number(text) => Decimal::parse(text),
                Json::String(text) => {
                    self.budget.spend_bytes(text.len()).map(|()| Decimal::count(text.chars().count()))?
                }
                Json::Array(items) => Decimal::count(items.len()),
                Json::Object(members) => Decimal::count(members.len()),
                Json::Null | Json::Bool(_) => continue,
            };
            ensure(bound.admits(measure), Reason::Bound(*bound, measure))?;
        }
        match (value, asserts.multiple_of, &asserts.pattern) {
            (Json::Number(text), Some(factor), _) => {
                self.budget.spend(4)?;
                ensure(Decimal::parse(text).is_multiple_of(factor), Reason::MultipleOf(factor))
            }
            (Json::String(text), _, Some(pattern)) => {
                ensure(pattern.matches(text, self.budget)?, Reason::Pattern(pattern))
            }
            (Json::Array(items), ..) if asserts.unique_items => {
                let mut earlier = BTreeSet::new();
                for (index, item) in items.iter().enumerate() {
                    let is_new = earlier.insert(self.identity(item)?);
                    at(Step::Item(index), ensure(is_new, Reason::Other("repeats an item, against uniqueItems")))?;
                }
                Ok(())
            }
            (Json::Object(members), ..) => self.check_required(node, members),
            _ => Ok(()),
        }
    }

    fn identity(&mut self, value: &Json) -> Result<String, GaveUp> {
        let text = identity(value);
        let bytes_per_step = if matches!(value, Json::String(_)) { 16 } else { 2 };
        self.budget.spend(1 + text.len() / bytes_per_step)?;
        Ok(text)
    }

    fn check_required(&mut self, node: &'a Node, members: &[(String, Json)]) -> Checked<'a> {
        let asserts = &node.asserts;
        if asserts.required.is_empty() && asserts.dependent_required.is_empty() {
            return Ok(());
        }
        self.budget.spend(members.iter().map(|(name, _)| 1 + name.len() / Budget::BYTES_PER_STEP).sum())?;
        let present: BTreeSet<_> = members.iter().map(|(name, _)| name).collect();
        let dependent = present.iter().filter_map(|name| asserts.dependent_required.get(*name)).flatten();
        for name in asserts.required.iter().chain(dependent) {
            self.budget.spend_bytes(name.len())?;
            at(Step::Property(name), ensure(present.contains(name), Reason::Other("is required and missing")))?;
        }
        Ok(())
    }

    fn check_links(&mut self, node: &'a Node, value: &'a Json, seen: &mut Evaluated) -> Checked<'a> {
        match value {
            Json::Object(members) => self.check_properties(node, value, members, seen),
            Json::Array(items) => self.check_items(node, items, seen),
            _ => Ok(()),
        }?;
        for id in node.conjuncts() {
            self.check(id, value, seen)?;
        }
        self.check_union(&node.any_of, false, value, seen)?;
        self.check_union(&node.one_of, true, value, seen)?;
        if node.not.is_some() || node.condition.is_some() {
            return self.check_conditions(node, value, seen);
        }
        Ok(())
    }

    fn check_conditions(&mut self, node: &Node, value: &'a Json, seen: &mut Evaluated) -> Checked<'a> {
        if self.accepts(node.not.unwrap_or(NEVER), value)? {
            return Err(invalid(Reason::Other("matches the schema under \"not\"")));
        }
        let Some([condition, then, otherwise]) = node.condition else { return Ok(()) };
        let holds = self.attempt(condition, value, seen)?.is_none();
        self.check(if holds { then } else { otherwise }, value, seen)
    }

    fn check_union(&mut self, branches: &[Id], only_one: bool, value: &'a Json, seen: &mut Evaluated) -> Checked<'a> {
        let mut closest: Option<Box<Failure<'a>>> = None;
        let mut matched = false;
        for branch in branches {
            match self.attempt(*branch, value, seen)? {
                None if matched && only_one => return Err(invalid(Reason::Other("matches several branches of oneOf"))),
                None if !only_one && seen.is_none() => return Ok(()),
                None => matched = true,
                Some(failure) if closest.as_ref().is_none_or(|closest| failure.rank() > closest.rank()) => {
                    closest = Some(failure);
                }
                Some(_) => {}
            }
        }
        closest.filter(|_| !matched).map_or(Ok(()), |failure| Err(Stop::Invalid(failure)))
    }

    fn check_properties(
        &mut self,
        node: &'a Node,
        object: &'a Json,
        members: &'a [(String, Json)],
        seen: &mut Evaluated,
    ) -> Checked<'a> {
        for (index, (name, member)) in members.iter().enumerate() {
            for id in property_schemas(node, name, self.budget)? {
                at(Step::Property(name), self.check_whole(id, member))?;
                mark(seen, index);
            }
            if let Some(id) = node.property_names {
                at(Step::Property(name), self.check_name(id, name))?;
            }
            if let Some(id) = node.dependent_schemas.get(name) {
                self.check(*id, object, seen)?;
            }
        }
        Ok(())
    }

    fn check_name(&mut self, id: Id, name: &str) -> Checked<'a> {
        let name = Json::String(name.to_owned());
        let mut validator = Validator::new(self.graph, self.budget, self.depth);
        let accepted = validator.accepts(id, &name)?;
        self.met_unchecked |= validator.met_unchecked;
        ensure(accepted, Reason::Other("has a name that propertyNames does not allow"))
    }

    fn check_items(&mut self, node: &Node, items: &'a [Json], seen: &mut Evaluated) -> Checked<'a> {
        for (index, item) in items.iter().enumerate() {
            let Some(id) = node.item(index) else { break };
            at(Step::Item(index), self.check_whole(id, item))?;
            mark(seen, index);
        }
        node.contains.map_or(Ok(()), |id| self.check_contains(node, id, items, seen))
    }

    fn check_contains(&mut self, node: &Node, id: Id, items: &'a [Json], seen: &mut Evaluated) -> Checked<'a> {
        let mut count = 0;
        for (index, item) in items.iter().enumerate() {
            if self.accepts(id, item)? {
                count += 1;
                if node.contains_evaluates {
                    mark(seen, index);
                }
            }
        }
        let count = Decimal::count(count);
        let (min, max) =
            (node.asserts.min_contains.unwrap_or(Decimal::ONE), node.asserts.max_contains.unwrap_or(count));
        ensure(count >= min, Reason::Other("has too few items that match \"contains\""))?;
        ensure(count <= max, Reason::Other("has too many items that match \"contains\""))
    }

    fn check_with_unevaluated(
        &mut self,
        node: &'a Node,
        rest: Id,
        value: &'a Json,
        seen: &mut Evaluated,
    ) -> Checked<'a> {
        let mut own = Some(Vec::new());
        self.check_links(node, value, &mut own)?;
        let own: BTreeSet<usize> = own.into_iter().flatten().collect();
        for (index, (step, part)) in parts(value).into_iter().enumerate() {
            at(step, self.check_whole(if own.contains(&index) { ANY } else { rest }, part))?;
            mark(seen, index);
        }
        Ok(())
    }
}

fn parts(value: &Json) -> Vec<(Step<'_>, &Json)> {
    match value {
        Json::Object(members) => members.iter().map(|(name, member)| (Step::Property(name), member)).collect(),
        Json::Array(items) => items.iter().enumerate().map(|(index, item)| (Step::Item(index), item)).collect(),
        _ => Vec::new(),
    }
}

/// The schemas that `node` has for the property `name`.
pub(super) fn property_schemas(node: &Node, name: &str, budget: &mut Budget) -> Result<Vec<Id>, GaveUp> {
    budget.spend_bytes(name.len())?;
    let mut schemas = Vec::from_iter(node.declared(name));
    for (pattern, id) in &node.pattern_properties {
        if pattern.matches(name, budget)? {
            schemas.push(*id);
        }
    }
    if schemas.is_empty() {
        schemas.extend(node.additional_properties);
    }
    Ok(schemas)
}
