//! Types, listed values, bounds and patterns.

use super::{At, Compared, Comparison, KEYWORD_CHANGED, Problems, Writer, problem};
use crate::format::Incompatibility;
use crate::json::budget::Budget;
use crate::json::clip;
use crate::json::decimal::Decimal;
use crate::json::model::{Assertions, Bound, Types};
use crate::json::validator::{Plan, Validator};

/// A deeper comparison leaves too little stack for the validator.
const MAX_VALIDATED_DEPTH: usize = 60;

impl Comparison<'_> {
    pub(super) fn compare_types(&self, reader: At, writer: &Writer) -> Option<Incompatibility> {
        let allowed = self.node(reader).asserts.types;
        if !writer.types.overlaps(!allowed) {
            return None;
        }
        let rule = if allowed.overlaps(writer.types) { "TYPE_NARROWED" } else { "TYPE_CHANGED" };
        let (written, allowed) = (writer.types.describe(), allowed.describe());
        Some(problem(rule, format!("the writer allows {written}, and the reader only {allowed}")))
    }

    pub(super) fn compare_assertions(&mut self, reader: At, writer: &Writer) -> Compared<Problems> {
        let (node, nodes) = (self.node(reader), self.nodes(writer));
        self.budget.spend_bytes(node.size.saturating_mul(nodes.len().max(1)))?;
        let asserts = &node.asserts;
        let written: Vec<_> = nodes.iter().map(|node| &node.asserts).collect();
        let mut problems = Vec::from_iter(compare_values(asserts, &written));
        for bound in asserts.bounds.iter().filter(|bound| bound.limit.types.overlaps(writer.types)) {
            problems.extend(compare_bound(*bound, &written));
        }
        if writer.types.overlaps(Types::NUMBER) {
            problems.extend(compare_multiples(asserts, &written, writer.types));
        }
        if writer.types.overlaps(Types::STRING) {
            problems.extend(compare_patterns(asserts, &written));
        }
        for (keyword, text) in &asserts.unchecked {
            let applies = *keyword != "format" || writer.types != Types::NULL;
            let mut texts = written.iter().filter_map(|written| written.unchecked.get(keyword));
            if applies && !texts.any(|written| written == text || (*keyword == "format" && is_wider(text, written))) {
                let text = clip(text);
                problems.push(problem(
                    KEYWORD_CHANGED,
                    format!("the reader has {keyword} {text}, and the writer does not"),
                ));
            }
        }
        Ok(problems)
    }

    /// Whether the writer has a list of values, and the reader accepts all of them.
    pub(super) fn accepts_each_value(&mut self, reader: At, writer: &Writer) -> Compared<bool> {
        let mut values = match self.nodes(writer).into_iter().find_map(|node| node.asserts.values.as_ref()) {
            Some(listed) => listed.iter().map(|(text, types)| (text.as_str(), *types)).collect(),
            None if writer.types.overlaps(!(Types::NULL | Types::BOOLEAN)) => return Ok(false),
            None => vec![("null", Types::NULL), ("false", Types::BOOLEAN), ("true", Types::BOOLEAN)],
        };
        self.budget.spend(values.len())?;
        values.retain(|(_, types)| writer.types.overlaps(*types));
        // Most calls compare the constants of a union's branches, which needs no validator.
        let allowed = self.node(reader).asserts.values.as_ref();
        if self.depth > MAX_VALIDATED_DEPTH
            || allowed.is_some_and(|allowed| values.iter().any(|(text, _)| !allowed.contains_key(*text)))
        {
            return Ok(false);
        }
        if !self.validators.contains_key(&reader) {
            let plan = Plan::new(self.graphs[reader.side], reader.id);
            self.budget.spend(plan.links)?;
            let memory = plan.memory().filter(|memory| memory / Budget::BYTES_PER_STEP < self.budget.0 / 2);
            self.budget.spend_bytes(memory.unwrap_or(0))?;
            self.validators.insert(reader, memory.and_then(|_| Validator::new(&plan).ok()));
        }
        // A value that cannot be checked leaves the problems that the keywords have shown.
        let Some(validator) = &self.validators[&reader] else { return Ok(false) };
        Ok(values.iter().all(|(text, _)| validator.certainly_accepts(text, &mut self.budget)))
    }
}

/// OpenAPI's formats of numbers, each with its quotes.
fn is_wider(read: &str, written: &str) -> bool {
    matches!((read, written), ("\"int64\"", "\"int32\"") | ("\"double\"", "\"float\""))
}

fn compare_values(reader: &Assertions, written: &[&Assertions]) -> Option<Incompatibility> {
    let allowed = reader.values.as_ref()?;
    let lists: Vec<_> = written.iter().filter_map(|written| written.values.as_ref()).collect();
    let Some(shortest) = lists.iter().min_by_key(|list| list.len()) else {
        return Some(problem(
            "TYPE_NARROWED",
            "the reader allows only listed values, and the writer others too".into(),
        ));
    };
    let lost = shortest.keys().find(|value| !allowed.contains_key(*value))?;
    let narrowed = allowed.keys().all(|value| shortest.contains_key(value));
    let rule = if narrowed { "ENUM_ARRAY_NARROWED" } else { "ENUM_ARRAY_CHANGED" };
    Some(problem(rule, format!("the writer allows the value {}, and the reader does not", clip(lost))))
}

fn compare_bound(bound: Bound, written: &[&Assertions]) -> Option<Incompatibility> {
    let Bound { limit, value } = bound;
    let mut bounds = written.iter().flat_map(|written| &written.bounds);
    let always_holds = limit.types != Types::NUMBER && !limit.upper && value == Decimal::ZERO;
    if always_holds || bounds.clone().any(|written| written.implies(bound)) {
        return None;
    }
    let reader = format!("the reader has {} {value}", limit.keyword);
    Some(match bounds.find(|written| written.limit == limit) {
        Some(written) => {
            problem(limit.tightened, format!("{reader}, which is tighter than the writer's {}", written.value))
        }
        None => problem(limit.added, format!("{reader}, and the writer does not")),
    })
}

fn compare_multiples(reader: &Assertions, written: &[&Assertions], types: Types) -> Option<Incompatibility> {
    let factor = reader.multiple_of?;
    let mut factors = written.iter().filter_map(|written| written.multiple_of);
    let implied = (!types.overlaps(Types::FRACTION)).then_some(Decimal::ONE);
    if factors.clone().chain(implied).any(|written| written.is_multiple_of(factor)) {
        return None;
    }
    let reader = format!("the reader has multipleOf {factor}");
    let Some(written) = factors.next() else {
        return Some(problem("MULTIPLE_OF_ADDED", format!("{reader}, and the writer does not")));
    };
    let rule = if factor.is_multiple_of(written) { "MULTIPLE_OF_EXPANDED" } else { "MULTIPLE_OF_CHANGED" };
    Some(problem(rule, format!("{reader}, which does not divide the writer's {written}")))
}

fn compare_patterns(reader: &Assertions, written: &[&Assertions]) -> Option<Incompatibility> {
    let pattern = reader.pattern.as_ref()?;
    let mut patterns = written.iter().filter_map(|written| written.pattern.as_ref());
    if patterns.clone().any(|written| written == pattern) {
        return None;
    }
    let reader = format!("the reader has the pattern {}", clip(pattern.text()));
    Some(match patterns.next() {
        Some(written) => problem("PATTERN_CHANGED", format!("{reader}, and the writer {}", clip(written.text()))),
        None => problem("PATTERN_ADDED", format!("{reader}, and the writer has none")),
    })
}
