//! Builds the graph of a schema: `keywords` reads each subschema, `references` links them,
//! `dynamic` resolves dynamic references, and `analysis` checks and completes the whole.

mod analysis;
mod dynamic;
mod keywords;
mod references;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use super::clip;
use super::model::{Assertions, Graph, Id, Node, ROOT, Types};
use super::pattern::Pattern;
use crate::format::{Import, MAX_SCHEMA_BYTES};
use crate::memory::read_document;
use crate::ordered::Json;
use references::{Reference, Resource};

const MAX_SUBSCHEMAS: usize = 50_000;

/// A part of the text is copied more than once only if references lead into values.
const MAX_COPIED_BYTES: usize = 4 * MAX_SCHEMA_BYTES;

#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Draft {
    V4,
    V6,
    /// Draft 7 with the keywords of later ones, because pydantic writes 2020-12 without `$schema`.
    Unnamed,
    V7,
    V2019,
    V2020,
}

impl Draft {
    /// `None` also for a metaschema that is not one of the drafts. It is never fetched.
    fn declared_in(schema: &Json) -> Option<Self> {
        let (_, name) = schema.get("$schema")?.as_str()?.trim_end_matches('#').split_once("://json-schema.org/")?;
        match name {
            "draft-04/schema" => Some(Self::V4),
            "draft-06/schema" => Some(Self::V6),
            "draft-07/schema" => Some(Self::V7),
            "draft/2019-09/schema" => Some(Self::V2019),
            "draft/2020-12/schema" => Some(Self::V2020),
            _ => None,
        }
    }
}

#[derive(Default)]
struct Parser<'a> {
    graph: Graph,
    /// The subschemas that have been read, by their addresses.
    known: BTreeMap<*const Json, Id>,
    /// The keys of the objects that pointers have led through, by the objects' addresses.
    keys: BTreeMap<*const Json, BTreeMap<&'a str, &'a Json>>,
    /// The first is the schema itself.
    resources: Vec<Resource<'a>>,
    /// Resources by `$id`, each with the document that has it.
    ids: BTreeMap<String, BTreeMap<usize, usize>>,
    /// Resources by the names of imports.
    imports: BTreeMap<String, usize>,
    /// How many resources have each dynamic anchor.
    dynamic_anchors: BTreeMap<&'a str, usize>,
    /// The dynamic references that can have several targets: a node, an index in its `refs`, and the anchor.
    dynamic_references: BTreeMap<Id, Vec<(usize, &'a str)>>,
    resource_of: BTreeMap<Id, usize>,
    unresolved: VecDeque<Reference<'a>>,
    /// The text of a node's reference, for messages.
    reference_texts: BTreeMap<Id, &'a str>,
    patterns: BTreeMap<&'a str, Arc<Pattern>>,
    copied_bytes: usize,
    /// Leads to what is being read. An error leaves it as it is.
    location: Vec<String>,
}

/// Returns the document, the graph, and the memory that they hold.
pub(super) fn parse(text: &str, imports: &[Import<'_>]) -> Result<(Json, Graph, usize), String> {
    let mut memory = 0;
    let mut read = |text: &str, what: &str| read_document(text, &mut memory, &format!("{what} cannot be read as JSON"));
    let document = read(text, "the schema")?;
    let mut documents = Vec::new();
    for import in imports {
        documents.push((import.name, read(import.text, &format!("the reference {}", clip(import.name)))?));
    }

    let never = Node { asserts: Assertions { types: Types::NONE, ..Assertions::default() }, ..Node::default() };
    let mut parser = Parser { graph: vec![Node::default(), never], ..Parser::default() };
    parser.read_all(&document, &documents).map_err(|error| match parser.location.join("/") {
        location if location.is_empty() => error,
        location => format!("at {location}: {error}"),
    })?;
    let mut graph = parser.graph;
    graph.shrink_to_fit();
    memory += graph.iter().map(Node::memory).sum::<usize>();
    Ok((document, graph, memory))
}

impl<'a> Parser<'a> {
    fn read_all(&mut self, document: &'a Json, imports: &'a [(&'a str, Json)]) -> Result<(), String> {
        // `ROOT` is a node of its own, because the document may be just `true`.
        self.graph.push(Node::default());
        let root = self.read_document("", document)?;
        self.graph[ROOT].refs.push(root);
        for (name, import) in imports {
            self.name_next_resource(name)?;
            self.read_document(name, import)?;
        }
        while let Some(reference) = self.unresolved.pop_front() {
            self.resolve(&reference)?;
        }
        self.resolve_dynamic_references()?;
        self.analyze()
    }

    fn count_copy(&mut self, bytes: usize) -> Result<(), String> {
        self.copied_bytes += bytes;
        if self.copied_bytes > MAX_COPIED_BYTES {
            return Err("the schema is too large when its references are written out".to_owned());
        }
        Ok(())
    }
}
