//! Writes a part of a graph as the document that the `jsonschema` crate compiles.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use super::meter::{CHECK, Check, Cost, Scalar};
use super::numbers::needs_placeholders;
use crate::json::budget::{Budget, GaveUp};
use crate::json::decimal::Decimal;
use crate::json::model::{ANY, Assertions, Graph, Id, NEVER, Node, Types};
use crate::memory::json_memory;

/// For the document and the compiled validator together.
pub(super) const MAX_MEMORY: usize = 96 << 20;
/// The same with the graph, which stays in memory beside them.
const MAX_MEMORY_WITH_GRAPH: usize = 112 << 20;
const MEMORY_PER_NODE: usize = 1 << 10;
const MAX_SEARCHED_VALUES: usize = 16;
const MAX_TRIVIAL_CONSTANT_BYTES: usize = 64;
const MEMORY_PER_DEFINITION: usize = 5 << 10;
const MEMORY_PER_LINK: usize = 1600;
const MEMORY_PER_NAME: usize = 200;
/// The crate compiles the subschemas beside an `unevaluated` keyword recursively.
const MAX_EVALUATED_CHAIN: usize = 16;

/// The annotation in which a union's error carries the ids of the branches.
pub(super) const BRANCHES: &str = "default";

pub(in crate::json) struct Plan<'a> {
    graph: &'a Graph,
    pub(super) root: Id,
    /// For each subschema that the root reaches, the equal one that is compiled in its place.
    compiled_as: BTreeMap<Id, Id>,
    /// The subschemas that are compiled, each with the number of links to it.
    uses: BTreeMap<Id, usize>,
    /// Includes those of the subschemas that are not compiled.
    pub links: usize,
}

/// The subschemas that the root reaches if each link is followed to `target(id)`, and the number of links to each.
fn count_uses(graph: &Graph, root: Id, target: &dyn Fn(Id) -> Id) -> BTreeMap<Id, usize> {
    let (mut uses, mut pending) = (BTreeMap::new(), vec![root]);
    while let Some(id) = pending.pop().map(target) {
        if *uses.entry(id).and_modify(|count| *count += 1).or_insert(1) == 1 {
            pending.extend(graph[id].links().iter().map(|link| link.2));
        }
    }
    uses
}

impl<'a> Plan<'a> {
    /// Generated schemas repeat a few kinds of fields thousands of times, so equal subschemas are compiled once.
    pub fn new(graph: &'a Graph, root: Id) -> Self {
        let reached = count_uses(graph, root, &|id| graph[id].alias_of.unwrap_or(id));
        let mut plan =
            Self { graph, root, compiled_as: BTreeMap::new(), uses: BTreeMap::new(), links: reached.values().sum() };
        let mut distinct = BTreeMap::new();
        // A subschema has a lower id than those written inside it.
        for id in reached.into_keys().rev().filter(|id| *id > NEVER) {
            let mut links = graph[id].links();
            for link in &mut links {
                link.2 = plan.target(link.2);
            }
            plan.compiled_as.insert(id, *distinct.entry((links, &graph[id].asserts)).or_insert(id));
        }
        plan.uses = count_uses(graph, root, &|id| plan.target(id));
        plan
    }

    fn target(&self, id: Id) -> Id {
        let id = self.graph[id].alias_of.unwrap_or(id);
        self.compiled_as.get(&id).copied().unwrap_or(id)
    }

    /// An upper estimate, or `None` above [`MAX_MEMORY`].
    pub fn memory(&self) -> Option<usize> {
        let links: usize = self.uses.values().sum();
        let (mut memory, mut patterns) = (MEMORY_PER_DEFINITION + MEMORY_PER_LINK * links, BTreeMap::new());
        for node in self.uses.keys().map(|id| &self.graph[*id]).filter(|node| !is_trivial(node)) {
            let asserts = &node.asserts;
            let parts = [node.any_of.len(), node.one_of.len(), asserts.unchecked.len(), node.contains.as_slice().len()];
            memory += MEMORY_PER_DEFINITION
                * (1 + usize::from(is_looked_up(asserts)) + parts.iter().filter(|length| **length > 0).count());
            memory += MEMORY_PER_LINK * (node.any_of.len() + node.one_of.len() + asserts.dependent_required.len());
            memory += MEMORY_PER_NAME * required_names(asserts) + 8 * node.size;
            for (text, _) in asserts.values.iter().flatten() {
                memory += MEMORY_PER_NAME + 3 * json_memory(text.as_bytes());
            }
            if has_unevaluated(node) && memory <= MAX_MEMORY {
                memory += self.evaluated_memory(node);
            }
            patterns.extend(node.pattern_properties.iter().map(|(pattern, _)| (pattern.text(), pattern.memory())));
        }
        let limit = MAX_MEMORY.min(MAX_MEMORY_WITH_GRAPH.saturating_sub(MEMORY_PER_NODE * self.graph.len()));
        Some(patterns.into_values().fold(memory, usize::saturating_add)).filter(|memory| *memory <= limit)
    }

    /// For an `unevaluated` keyword, the crate may compile all that applies to the same value again.
    fn evaluated_memory(&self, node: &'a Node) -> usize {
        let (mut memory, mut pending, mut seen) = (0, vec![node], BTreeSet::new());
        while let Some(node) = pending.pop() {
            memory += MEMORY_PER_LINK + 4 * node.size;
            let targets = node.links_in_place().into_iter().map(|link| link.2);
            pending.extend(targets.filter(|id| seen.insert(*id)).map(|id| &self.graph[id]));
        }
        memory
    }

    pub(super) fn write(&self) -> Result<(Value, Vec<Check>), GaveUp> {
        let mut writer = Writer { plan: self, checks: Vec::new() };
        let (mut definitions, mut entries) = (Map::new(), vec![self.root]);
        for (id, uses) in self.uses.iter().filter(|(id, _)| !is_trivial(&self.graph[**id])) {
            let node = &self.graph[*id];
            if has_unevaluated(node) && node.chain > MAX_EVALUATED_CHAIN {
                return Err(GaveUp(format!(
                    "an unevaluated keyword depends on more than {MAX_EVALUATED_CHAIN} nested schemas"
                )));
            }
            let mut definition = json!({"if": {CHECK: writer.add(Check::Budget(cost(node, *uses)))}});
            definition["then"] = writer.keywords(node)?;
            definitions.insert(id.to_string(), definition);
            entries.extend(node.any_of.iter().chain(&node.one_of));
        }
        let mut document = json!({});
        document["$defs"] = definitions.into();
        document["properties"] = entries.into_iter().map(|id| (id.to_string(), writer.link(id))).collect();
        Ok((document, writer.checks))
    }
}

/// Whether applying the subschema takes constant time. Such a subschema is written where it is used.
fn is_trivial(node: &Node) -> bool {
    let Assertions { values, pattern, unique_items, bounds, .. } = &node.asserts;
    let counts_characters = bounds.iter().any(|bound| bound.limit.types == Types::STRING);
    let is_plain = match constant(&node.asserts) {
        // The size of a listed value is its text and 8.
        Some(text) => node.size == text.len() + 8,
        None => node.size == 0 && values.is_none(),
    };
    is_plain && pattern.is_none() && !unique_items && !counts_characters
}

/// The JSON of the only allowed value, if that is a short string without escapes.
fn constant(asserts: &Assertions) -> Option<&str> {
    let (text, types) = asserts.values.as_ref().filter(|values| values.len() == 1)?.first_key_value()?;
    (*types == Types::STRING && text.len() <= MAX_TRIVIAL_CONSTANT_BYTES && !text.contains('\\')).then_some(text)
}

/// The crate hashes a list of strings, and searches any other list.
fn searched_values(asserts: &Assertions) -> Option<&BTreeMap<String, Types>> {
    asserts.values.as_ref().filter(|values| values.values().any(|types| *types != Types::STRING))
}

/// Whether [`Check::Listed`] replaces the crate's `enum`.
fn is_looked_up(asserts: &Assertions) -> bool {
    searched_values(asserts)
        .is_some_and(|values| values.len() > MAX_SEARCHED_VALUES || values.keys().any(|text| needs_placeholders(text)))
}

fn has_unevaluated(node: &Node) -> bool {
    node.unevaluated_properties.or(node.unevaluated_items).is_some()
}

fn required_names(asserts: &Assertions) -> usize {
    asserts.required.len() + asserts.dependent_required.values().map(|names| 1 + names.len()).sum::<usize>()
}

fn cost(node: &Node, uses: usize) -> Cost {
    let searched = searched_values(&node.asserts).filter(|_| !is_looked_up(&node.asserts));
    let compared: usize = searched.into_iter().flatten().map(|(text, _)| text.len()).sum();
    Cost {
        steps: 1
            + node.links_in_place().len()
            + node.pattern_properties.len()
            + required_names(&node.asserts)
            + compared / Budget::BYTES_PER_STEP / 4,
        is_shared: uses > 1,
        is_deep: node.asserts.unique_items,
        name_patterns: node.pattern_properties.iter().map(|(pattern, _)| pattern.clone()).collect(),
    }
}

struct Writer<'a> {
    plan: &'a Plan<'a>,
    checks: Vec<Check>,
}

impl Writer<'_> {
    fn add(&mut self, check: Check) -> usize {
        self.checks.push(check);
        self.checks.len() - 1
    }

    fn link(&mut self, id: Id) -> Value {
        let graph = self.plan.graph;
        match self.plan.target(id) {
            ANY => true.into(),
            NEVER => false.into(),
            id if is_trivial(&graph[id]) => self.scalar_keywords(&graph[id].asserts),
            id => json!({"$ref": format!("#/$defs/{id}")}),
        }
    }

    fn list(&mut self, ids: &[Id]) -> Value {
        ids.iter().map(|id| self.link(*id)).collect()
    }

    fn keywords(&mut self, node: &Node) -> Result<Value, GaveUp> {
        let asserts = &node.asserts;
        let read = |text: &String| text.parse::<Value>().map_err(|error| GaveUp(error.to_string()));
        let mut schema = self.scalar_keywords(asserts);
        let mut all_of: Vec<_> = node.conjuncts().map(|id| self.link(id)).collect();
        match &asserts.values {
            Some(values) if is_looked_up(asserts) => {
                let check = self.add(Check::Listed(values.clone().into()));
                all_of.push(json!({"if": {CHECK: check}, "else": {"enum": []}}));
            }
            Some(values) if constant(asserts).is_none() => {
                schema["enum"] = values.keys().map(read).collect::<Result<_, _>>()?
            }
            _ => {}
        }
        if !asserts.unchecked.is_empty() {
            let format = asserts.unchecked.get("format").filter(|text| text.starts_with('"')).map(read).transpose()?;
            let format = format.unwrap_or("".into());
            all_of.push(json!({"if": {CHECK: self.add(Check::Formats)}, "then": {"format": format}}));
        }
        // The crate's own error for a union has a copy of the value for each error in each branch.
        for (keyword, branches) in [("anyOf", &node.any_of), ("oneOf", &node.one_of)] {
            if !branches.is_empty() {
                let mut union = json!({"else": {"not": {BRANCHES: branches}}});
                union["if"][keyword] = self.list(branches);
                all_of.push(union);
            }
        }
        for (keyword, id) in ["if", "then", "else"].into_iter().zip(node.condition.into_iter().flatten()) {
            schema[keyword] = self.link(id);
        }
        for (keyword, id) in [
            ("not", node.not),
            ("additionalProperties", node.additional_properties),
            ("unevaluatedProperties", node.unevaluated_properties),
            ("propertyNames", node.property_names),
            ("items", node.additional_items),
            ("unevaluatedItems", node.unevaluated_items),
        ] {
            if let Some(id) = id {
                schema[keyword] = self.link(id);
            }
        }
        self.add_properties(node, &mut schema)?;
        self.add_items(node, &mut schema, &mut all_of);
        if !all_of.is_empty() {
            schema["allOf"] = all_of.into();
        }
        Ok(schema)
    }

    fn add_properties(&mut self, node: &Node, schema: &mut Value) -> Result<(), GaveUp> {
        if node.additional_properties.is_some() {
            // Without `properties`, the crate's error does not name the additional property.
            schema["properties"] = json!({});
        }
        for (name, property) in &node.properties {
            schema["properties"][name] = self.link(property.schema);
        }
        for (pattern, id) in &node.pattern_properties {
            // Two patterns can have the same translation.
            let mut key = pattern.for_names()?;
            while schema["patternProperties"].get(&key).is_some() {
                key.push_str("x{0}");
            }
            schema["patternProperties"][key] = self.link(*id);
        }
        for (name, id) in &node.dependent_schemas {
            schema["dependentSchemas"][name] = self.link(*id);
        }
        for (name, needed) in &node.asserts.dependent_required {
            schema["dependentRequired"][name] = json!(needed);
        }
        if !node.asserts.required.is_empty() {
            schema["required"] = json!(node.asserts.required);
        }
        Ok(())
    }

    fn add_items(&mut self, node: &Node, schema: &mut Value, all_of: &mut Vec<Value>) {
        let Assertions { unique_items, min_contains, max_contains, .. } = node.asserts;
        if unique_items {
            schema["uniqueItems"] = true.into();
        }
        if !node.prefix_items.is_empty() {
            schema["prefixItems"] = self.list(&node.prefix_items);
        }
        let Some(id) = node.contains else { return };
        let mut contains = json!({"contains": self.link(id), "minContains": min_contains.map_or(1, count)});
        if let Some(max) = max_contains {
            contains["maxContains"] = count(max).into();
        }
        // Below `not`, the matching items stay unevaluated, as they do before 2020-12.
        all_of.push(if node.contains_evaluates {
            contains
        } else {
            json!({"if": {"not": contains}, "then": contains})
        });
    }

    fn scalar_keywords(&mut self, asserts: &Assertions) -> Value {
        let mut schema = json!({});
        match asserts.types.names()[..] {
            _ if asserts.types == Types::ALL => {}
            [only] => schema["type"] = only.into(),
            ref several => schema["type"] = several.into(),
        }
        if let Some(text) = constant(asserts) {
            schema["const"] = text.trim_matches('"').into();
        }
        let mut scalar = Scalar { pattern: asserts.pattern.clone(), bounds: Vec::new(), factor: asserts.multiple_of };
        for bound in &asserts.bounds {
            match bound.limit.types {
                Types::NUMBER => scalar.bounds.push(*bound),
                _ => schema[bound.limit.keyword] = count(bound.value).into(),
            }
        }
        if scalar.pattern.is_some() || scalar.factor.is_some() || !scalar.bounds.is_empty() {
            schema[CHECK] = self.add(Check::Scalar(scalar)).into();
        }
        schema
    }
}

fn count(value: Decimal) -> u64 {
    value.to_string().parse().unwrap_or(u64::MAX)
}
