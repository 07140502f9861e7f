//! Random schemas and values over so few names and numbers that they often fit each other.

use rand::RngExt;
use rand::rngs::StdRng;
use serde_json::{Map, Value, json};

const NAMES: [&str; 3] = ["a", "b", "ab"];
const TYPES: [&str; 7] = ["null", "boolean", "integer", "number", "string", "array", "object"];
const PATTERNS: [&str; 3] = ["^a", "^b", "b$"];
const COUNTS: [&str; 8] =
    ["maxLength", "minLength", "maxItems", "minItems", "maxProperties", "minProperties", "minContains", "maxContains"];
const BOUNDS: [&str; 4] = ["maximum", "minimum", "exclusiveMaximum", "exclusiveMinimum"];
const FOR_PARTS: [&str; 6] =
    ["items", "additionalProperties", "contains", "unevaluatedProperties", "unevaluatedItems", "additionalProperties"];

pub fn pick<T: Copy>(rng: &mut StdRng, choices: &[T]) -> T {
    choices[rng.random_range(0..choices.len())]
}

fn some<T>(rng: &mut StdRng, least: usize, mut make: impl FnMut(&mut StdRng) -> T) -> Vec<T> {
    (0..rng.random_range(least..=least + 2)).map(|_| make(rng)).collect()
}

pub fn value(rng: &mut StdRng, depth: usize) -> Value {
    match rng.random_range(0..if depth == 0 { 5 } else { 10 }) {
        0 => Value::Null,
        1 => json!(rng.random::<bool>()),
        2 => json!(rng.random_range(-1..5)),
        3 => json!(pick(rng, &[0.5, 1.5, 2.25])),
        4 => json!(pick(rng, &["", "a", "b", "ab", "bab"])),
        5 | 6 => json!(some(rng, 0, |rng| value(rng, depth - 1))),
        _ => Value::from_iter(some(rng, 0, |rng| (pick(rng, &["a", "b", "ab", "ba", "c"]), value(rng, depth - 1)))),
    }
}

/// A schema of 2020-12, without `$schema`. It has no defaults, and the branches of its `oneOf`s
/// overlap only if `overlap` is set: those are the two exceptions of a comparison.
pub fn schema(rng: &mut StdRng, depth: usize, overlap: bool) -> Map<String, Value> {
    let mut keywords = Map::new();
    for _ in 0..rng.random_range(1..=3) {
        let (keyword, value) =
            if depth > 0 && rng.random_bool(0.6) { applicator(rng, depth, overlap) } else { assertion(rng) };
        keywords.insert(keyword.to_owned(), value);
    }
    keywords
}

fn assertion(rng: &mut StdRng) -> (&'static str, Value) {
    match rng.random_range(0..12) {
        0..3 => ("type", json!(pick(rng, &TYPES))),
        3 => ("type", json!([pick(rng, &TYPES[..3]), pick(rng, &TYPES[3..])])),
        4 => ("enum", json!([value(rng, 0), json!([value(rng, 0)])])),
        5 => (pick(rng, &BOUNDS), json!(rng.random_range(0..4))),
        6 => (pick(rng, &COUNTS), json!(rng.random_range(0..3))),
        7 => ("multipleOf", json!(pick(rng, &[0.5, 1.0, 2.0, 4.0]))),
        8 => ("pattern", json!(pick(rng, &PATTERNS))),
        9 => ("required", json!([pick(rng, &NAMES)])),
        10 => ("uniqueItems", json!(true)),
        _ => ("dependentRequired", json!({pick(rng, &NAMES): [pick(rng, &NAMES)]})),
    }
}

fn applicator(rng: &mut StdRng, depth: usize, overlap: bool) -> (&'static str, Value) {
    let inner = |rng: &mut StdRng| Value::Object(schema(rng, depth - 1, overlap));
    let part = |rng: &mut StdRng| match rng.random_range(0..8) {
        0 => json!({"$ref": "#"}),
        1 | 2 => json!(false),
        _ => inner(rng),
    };
    match rng.random_range(0..14) {
        0..3 => ("properties", Value::from_iter(some(rng, 1, |rng| (pick(rng, &NAMES), part(rng))))),
        3 => ("patternProperties", json!({pick(rng, &PATTERNS): part(rng), pick(rng, &PATTERNS): part(rng)})),
        4..7 => (pick(rng, &FOR_PARTS), part(rng)),
        7 => ("prefixItems", json!(some(rng, 1, part))),
        8 | 9 => (pick(rng, &["allOf", "anyOf"]), json!([inner(rng), inner(rng)])),
        10 if overlap => ("oneOf", json!([inner(rng), inner(rng)])),
        10 => {
            let mut branch = |types| json!({"type": pick(rng, types), "allOf": [inner(rng)]});
            ("oneOf", json!([branch(&TYPES[..5]), branch(&TYPES[5..])]))
        }
        11 => ("allOf", json!([{"if": inner(rng), "then": inner(rng), "else": inner(rng)}])),
        12 => (pick(rng, &["not", "propertyNames"]), inner(rng)),
        _ => ("dependentSchemas", json!({pick(rng, &NAMES): inner(rng)})),
    }
}

/// Adds, replaces or removes keywords somewhere in a schema.
pub fn evolve(rng: &mut StdRng, keywords: &mut Map<String, Value>) {
    let names: Vec<String> = keywords.keys().cloned().collect();
    let name = names.get(rng.random_range(0..names.len().max(1))).map_or("", String::as_str);
    let inner = match (name, keywords.get_mut(name)) {
        ("enum" | "dependentRequired", _) | (_, None) => None,
        ("oneOf", Some(branches)) => branches[rng.random_range(0..2)].pointer_mut("/allOf/0"),
        ("properties" | "patternProperties" | "dependentSchemas", Some(Value::Object(map))) => {
            map.values_mut().next_back()
        }
        (_, Some(Value::Array(list))) => list.first_mut(),
        (_, value) => value,
    };
    match inner.and_then(Value::as_object_mut) {
        Some(inner) if rng.random_bool(0.7) => evolve(rng, inner),
        _ if rng.random_bool(0.3) => drop(keywords.remove(name)),
        _ => keywords.extend(schema(rng, 1, false).into_iter().take(1)),
    }
}
