//! JSON Schema, in drafts 4, 6, 7, 2019-09 and 2020-12.
//!
//! `parse` turns a schema of any draft into the graph of `model`. `validator` has the `jsonschema`
//! crate check values against that graph, and `compare` checks whether one graph accepts all that
//! another does. Both count their steps, because a few references can describe an exponential
//! amount of work.

mod budget;
mod compare;
mod decimal;
mod model;
mod parse;
mod pattern;
mod sample;
mod validator;

use std::collections::BTreeSet;
use std::sync::OnceLock;

use crate::format::{Dialect, Import, Incompatibility, InvalidPayload, InvalidSchema, MAX_PAYLOAD_DEPTH};
use crate::memory::{admit_ordered, unreadable};
use crate::ordered::Json;
use budget::GaveUp;
use model::{Graph, Id, ROOT};
use validator::{Plan, Validator};

pub struct JsonSchema {
    document: Json,
    graph: Graph,
    /// Of the document and the graph.
    parsed_memory: usize,
    /// Compiled on first use, because most schemas are only compared and served.
    validator: OnceLock<Result<Validator, GaveUp>>,
}

impl JsonSchema {
    /// [`Dialect::validate`]. With `checks_formats`, strings must also satisfy the `format` keyword.
    pub fn check(&self, payload: &[u8], checks_formats: bool) -> Result<(), InvalidPayload> {
        let validator = self.validator.get_or_init(|| Validator::new(&Plan::new(&self.graph, ROOT)));
        let validator = validator.as_ref().map_err(validator::unchecked)?;
        validator.validate(utf8(payload)?, checks_formats)
    }

    pub(crate) fn is_compiled(&self) -> bool {
        self.validator.get().is_some()
    }

    pub(crate) fn has_field(&self, name: &str) -> bool {
        self.document.get("properties").is_some_and(|properties| properties.get(name).is_some())
    }

    /// [`Dialect::problems_reading`], but optional properties may be added and removed in any object.
    pub(crate) fn lenient_problems_reading(&self, writer: &Self) -> Vec<Incompatibility> {
        compare::problems(&self.graph, &writer.graph, true)
    }
}

impl Dialect for JsonSchema {
    fn parse(text: &str, imports: &[Import<'_>]) -> Result<Self, InvalidSchema> {
        let (document, graph, parsed_memory) = parse::parse(text, imports).map_err(InvalidSchema)?;
        Ok(Self { document, graph, parsed_memory, validator: OnceLock::new() })
    }

    fn memory(&self) -> usize {
        self.parsed_memory + Plan::new(&self.graph, ROOT).memory().unwrap_or(0)
    }

    fn canonical_text(&self) -> String {
        self.document.to_string()
    }

    fn normalized_text(&self) -> String {
        self.document.sorted().to_string()
    }

    fn record_name(&self, _: &[u8]) -> Option<String> {
        self.document.get("title")?.as_str().map(str::to_owned)
    }

    fn problems_reading(&self, writer: &Self) -> Vec<Incompatibility> {
        compare::problems(&self.graph, &writer.graph, false)
    }

    fn validate(&self, payload: &[u8]) -> Result<(), InvalidPayload> {
        self.check(payload, false)
    }

    /// Also shows JSON that breaks the schema, as most serializers write it without a check.
    fn decode(&self, payload: &[u8]) -> Result<String, InvalidPayload> {
        let text = utf8(payload)?;
        let _turn = admit_ordered(text)?;
        let mut value = Json::parse(text, MAX_PAYLOAD_DEPTH).map_err(unreadable)?;
        arrange(&self.graph, vec![ROOT], &mut value);
        Ok(value.to_string())
    }

    fn encode(&self, json: &str) -> Result<Vec<u8>, InvalidPayload> {
        self.validate(json.as_bytes())?;
        let _turn = admit_ordered(json)?;
        Ok(Json::parse(json, MAX_PAYLOAD_DEPTH).map_err(unreadable)?.to_string().into_bytes())
    }
}

fn utf8(payload: &[u8]) -> Result<&str, InvalidPayload> {
    str::from_utf8(payload).map_err(|error| InvalidPayload(format!("the value is not UTF-8: {error}")))
}

/// Puts the properties that the schemas declare first, in their order. The others keep theirs.
fn arrange(graph: &Graph, mut schemas: Vec<Id>, value: &mut Json) {
    /// How many schemas have a say in the order of one object.
    const MAX_SCHEMAS: usize = 16;

    if schemas.is_empty() || !matches!(value, Json::Array(_) | Json::Object(_)) {
        return;
    }
    let mut nodes = Vec::new();
    let mut seen = BTreeSet::new();
    schemas.reverse();
    while let Some(id) = schemas.pop().filter(|_| nodes.len() < MAX_SCHEMAS) {
        if seen.insert(id) {
            let node = &graph[id];
            let start = schemas.len();
            schemas.extend(node.conjuncts().chain(node.any_of.iter().chain(&node.one_of).copied()).take(MAX_SCHEMAS));
            schemas[start..].reverse();
            nodes.push(node);
        }
    }
    match value {
        Json::Object(members) => {
            members.sort_by_cached_key(|(name, _)| {
                let mut declared = nodes.iter().enumerate();
                let place = declared.find_map(|(index, node)| Some((index, node.properties.get(name)?.position)));
                place.unwrap_or((MAX_SCHEMAS, 0))
            });
            for (name, member) in members {
                let inner = nodes.iter().filter_map(|node| node.declared(name).or(node.additional_properties));
                arrange(graph, inner.collect(), member);
            }
        }
        Json::Array(items) => {
            for (index, item) in items.iter_mut().enumerate() {
                arrange(graph, nodes.iter().filter_map(|node| node.item(index)).collect(), item);
            }
        }
        _ => {}
    }
}

/// Shortens a name or value for a message.
fn clip(text: &str) -> String {
    match text.char_indices().nth(100) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// Joins two parts of a path such as `lines[0].price`. Either may be empty.
fn join_path(outer: &str, inner: &str) -> String {
    let dot = if outer.is_empty() || inner.is_empty() || inner.starts_with('[') { "" } else { "." };
    format!("{outer}{dot}{inner}")
}
