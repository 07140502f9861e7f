//! Objects and arrays. Their content is open, closed, or partly open: it may have any undeclared
//! property or item, none, or those that fit a schema.

use std::collections::BTreeSet;

use super::{At, Compared, Comparison, KEYWORD_CHANGED, MAX_PROBLEMS, Problems, Writer, add_below, problem};
use crate::format::Incompatibility;
use crate::json::budget::Budget;
use crate::json::clip;
use crate::json::decimal::Decimal;
use crate::json::model::{ANY, Id, Node, Types};
use crate::json::pattern::Pattern;

/// The rules for properties, or those for items.
struct Content {
    noun: &'static str,
    keyword: &'static str,
    added_to_open: &'static str,
    added_not_covered: &'static str,
    removed_from_closed: &'static str,
    removed_not_covered: &'static str,
    closed: &'static str,
    narrowed: &'static str,
}

const PROPERTIES: Content = Content {
    noun: "property",
    keyword: "additionalProperties",
    added_to_open: "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
    added_not_covered: "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
    removed_from_closed: "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
    removed_not_covered: "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
    closed: "ADDITIONAL_PROPERTIES_REMOVED",
    narrowed: "ADDITIONAL_PROPERTIES_NARROWED",
};

const ITEMS: Content = Content {
    noun: "item",
    keyword: "additionalItems",
    added_to_open: "ITEM_ADDED_TO_OPEN_CONTENT_MODEL",
    added_not_covered: "ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
    removed_from_closed: "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL",
    removed_not_covered: "ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
    closed: "ADDITIONAL_ITEMS_REMOVED",
    narrowed: "ADDITIONAL_ITEMS_NARROWED",
};

/// A property or item, with the schemas that each side has for it.
struct Member {
    step: String,
    read: Vec<Id>,
    written: Vec<Id>,
    declared_by_reader: bool,
    declared_by_writer: bool,
}

impl<'a> Comparison<'a> {
    pub(super) fn compare_objects(&mut self, reader: At, writer: &Writer, problems: &mut Problems) -> Compared {
        let (node, nodes) = (self.node(reader), self.nodes(writer));
        // A branch of a union may still declare the property. Below `not`, the graphs have changed roles.
        let is_lenient = self.is_lenient && writer.unions.is_empty() && reader.side == 0;
        let is_open = nodes.iter().all(|node| node.additional_properties.is_none_or(|id| id == ANY));
        let graph = self.graphs[reader.side];
        let counts = |id: &Id| !(is_lenient && (is_open || graph[*id].possible == Types::NONE));
        for name in self.names_to_compare(node, &nodes)? {
            let member = self.property(node, &nodes, name)?;
            if !is_lenient || member.declared_by_reader == member.declared_by_writer {
                self.compare_member(reader, &member, &PROPERTIES, problems)?;
            }
        }
        for (pattern, id) in &node.pattern_properties {
            self.compare_undeclared(reader, *id, Some(pattern), &nodes, problems)?;
        }
        if let Some(id) = node.additional_properties.filter(counts) {
            self.compare_undeclared(reader, id, None, &nodes, problems)?;
        }
        compare_required(node, self.graphs[reader.side], &nodes, problems);
        self.compare_dependencies(reader, writer, problems)?;
        self.compare_names(reader, &nodes, problems)?;
        compare_unevaluated(node.unevaluated_properties.filter(|_| !is_lenient), "unevaluatedProperties", problems);
        Ok(())
    }

    fn names_to_compare(&mut self, node: &'a Node, nodes: &[&'a Node]) -> Compared<BTreeSet<&'a String>> {
        let mut names: BTreeSet<_> = node.properties.keys().collect();
        if node.additional_properties.is_some_and(|id| id != ANY) || !node.pattern_properties.is_empty() {
            self.budget.spend_bytes(nodes.iter().map(|node| node.size).sum())?;
            names.extend(nodes.iter().flat_map(|node| node.properties.keys()));
        }
        Ok(names)
    }

    fn property(&mut self, node: &Node, nodes: &[&Node], name: &str) -> Compared<Member> {
        Ok(Member {
            step: clip(name),
            read: property_schemas(node, name, &mut self.budget)?,
            written: self.written_schemas(nodes, name)?,
            declared_by_reader: node.properties.contains_key(name),
            declared_by_writer: nodes.iter().any(|node| node.properties.contains_key(name)),
        })
    }

    fn written_schemas(&mut self, nodes: &[&Node], name: &str) -> Compared<Vec<Id>> {
        let mut schemas = Vec::new();
        for node in nodes {
            schemas.extend(property_schemas(node, name, &mut self.budget)?);
        }
        Ok(schemas)
    }

    fn compare_member(&mut self, reader: At, member: &Member, content: &Content, problems: &mut Problems) -> Compared {
        for id in &member.read {
            let mut inner = self.compare_part(reader.to(*id), &member.written)?;
            if !inner.is_empty() && member.declared_by_reader != member.declared_by_writer {
                inner = explain(member, content, self.node(reader.to(*id)), inner);
            }
            add_below(problems, &member.step, inner);
        }
        Ok(())
    }

    /// Compares the reader's schema `id` for the undeclared names that match `pattern`, or without
    /// one for those that match none of its patterns.
    fn compare_undeclared(
        &mut self,
        reader: At,
        id: Id,
        pattern: Option<&Pattern>,
        nodes: &[&Node],
        problems: &mut Problems,
    ) -> Compared {
        let (certain, choices) = self.undeclared_schemas(self.node(reader), pattern, nodes)?;
        let mut inner = self.compare_part(reader.to(id), &certain)?;
        for choice in choices {
            if inner.is_empty() {
                break;
            }
            inner.clear();
            for schema in choice {
                add_below(&mut inner, "", self.compare_part(reader.to(id), &[&certain[..], &[schema]].concat())?);
            }
        }
        let step = pattern.map_or("*".to_owned(), |pattern| format!("/{}/", clip(pattern.text())));
        add_undeclared(problems, &step, &PROPERTIES, self.node(reader.to(id)), inner);
        Ok(())
    }

    /// The writer's schemas that apply to all such names, and lists of which at least one applies.
    fn undeclared_schemas(
        &mut self,
        reader: &Node,
        pattern: Option<&Pattern>,
        nodes: &[&Node],
    ) -> Compared<(Vec<Id>, Vec<Vec<Id>>)> {
        let (mut certain, mut choices) = (Vec::new(), Vec::new());
        for node in nodes {
            let patterns = &node.pattern_properties;
            self.budget.spend_bytes(node.size * (1 + reader.pattern_properties.len()))?;
            if let Some((_, id)) = patterns.iter().find(|(written, _)| Some(&**written) == pattern) {
                certain.push(*id);
                continue;
            }
            let may_match = patterns.iter().filter(|(written, _)| match pattern {
                Some(pattern) => !pattern.excludes(written),
                None => !reader.pattern_properties.iter().any(|(read, _)| read == written),
            });
            let choice: Vec<_> =
                may_match.map(|(_, id)| *id).chain([node.additional_properties.unwrap_or(ANY)]).collect();
            if choice.len() == 1 { certain.extend(choice) } else { choices.push(choice) }
        }
        Ok((certain, choices))
    }

    fn compare_dependencies(&mut self, reader: At, writer: &Writer, problems: &mut Problems) -> Compared {
        let (node, nodes) = (self.node(reader), self.nodes(writer));
        for (name, needed) in &node.asserts.dependent_required {
            if self.may_write(writer, &nodes, name)? {
                add_below(problems, &clip(name), Vec::from_iter(compare_dependency(name, needed, &nodes)));
            }
        }
        for (name, id) in &node.dependent_schemas {
            if !self.may_write(writer, &nodes, name)? {
                continue;
            }
            let written: Vec<_> = nodes.iter().filter_map(|node| node.dependent_schemas.get(name).copied()).collect();
            let inner = self.compare_with(reader.to(*id), &writer.only(Types::OBJECT), &written)?;
            if !inner.is_empty() && written.is_empty() {
                let why = "with this property the reader applies a further schema, and the writer does not";
                add_below(problems, &clip(name), vec![problem("DEPENDENCY_SCHEMA_ADDED", why.into())]);
            } else {
                add_below(problems, "", inner);
            }
        }
        Ok(())
    }

    fn may_write(&mut self, writer: &Writer, nodes: &[&Node], name: &str) -> Compared<bool> {
        let schemas = self.written_schemas(nodes, name)?;
        Ok(schemas.iter().all(|id| self.graphs[writer.side][*id].possible != Types::NONE))
    }

    fn compare_names(&mut self, reader: At, nodes: &[&Node], problems: &mut Problems) -> Compared {
        let Some(id) = self.node(reader).property_names else { return Ok(()) };
        let written: Vec<_> = nodes.iter().filter_map(|node| node.property_names).collect();
        let inner = self.compare_with(reader.to(id), &Writer::any(1 - reader.side, Types::STRING), &written)?;
        if let Some(first) = inner.first() {
            problems.push(problem(KEYWORD_CHANGED, format!("in propertyNames, {}", first.explanation)));
        }
        Ok(())
    }

    pub(super) fn compare_arrays(&mut self, reader: At, writer: &Writer, problems: &mut Problems) -> Compared {
        let (node, nodes) = (self.node(reader), self.nodes(writer));
        let declared = nodes.iter().map(|node| node.prefix_items.len()).max().unwrap_or(0);
        let tuple_length = declared.max(node.prefix_items.len());
        for index in 0..=tuple_length {
            let Some(id) = node.item(index) else { break };
            self.budget.spend(1 + nodes.len())?;
            let member = Member {
                step: if index == tuple_length { "[]".to_owned() } else { format!("[{index}]") },
                read: vec![id],
                written: nodes.iter().filter_map(|node| node.item(index)).collect(),
                declared_by_reader: index < node.prefix_items.len(),
                declared_by_writer: index < declared,
            };
            if index == tuple_length && index > 0 {
                let inner = self.compare_part(reader.to(id), &member.written)?;
                add_undeclared(problems, &member.step, &ITEMS, self.node(reader.to(id)), inner);
            } else {
                self.compare_member(reader, &member, &ITEMS, problems)?;
            }
        }
        if node.asserts.unique_items && !nodes.iter().any(|node| node.asserts.unique_items) {
            problems.push(problem("UNIQUE_ITEMS_ADDED", "the reader has uniqueItems, and the writer does not".into()));
        }
        compare_unevaluated(node.unevaluated_items, "unevaluatedItems", problems);
        self.compare_contains(reader, &nodes, problems)
    }

    fn compare_contains(&mut self, reader: At, nodes: &[&Node], problems: &mut Problems) -> Compared {
        let node = self.node(reader);
        let min = |node: &Node| node.asserts.min_contains.unwrap_or(Decimal::ONE);
        let Some(id) = node.contains else { return Ok(()) };
        let (mut enough, mut few_enough) = (min(node) == Decimal::ZERO, node.asserts.max_contains.is_none());
        for written in nodes {
            let Some(contained) = written.contains else { continue };
            enough |= min(written) >= min(node) && self.compare_part(reader.to(id), &[contained])?.is_empty();
            few_enough |= written.asserts.max_contains.is_some_and(|max| Some(max) <= node.asserts.max_contains)
                && self.same(reader.to(id), contained)?;
        }
        if !enough || !few_enough {
            problems.push(problem(KEYWORD_CHANGED, "the reader's \"contains\" demands more than the writer's".into()));
        }
        Ok(())
    }
}

/// The schemas that `node` has for the property `name`.
fn property_schemas(node: &Node, name: &str, budget: &mut Budget) -> Compared<Vec<Id>> {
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

/// Names the rule for a member that only one side declares.
fn explain(member: &Member, content: &Content, read: &Node, inner: Problems) -> Problems {
    let Content { noun, keyword, .. } = content;
    let detail = inner.first().map_or("", |first| &first.explanation);
    let (rule, explanation) = match member.declared_by_reader {
        true if member.written.iter().all(|id| *id == ANY) => (
            content.added_to_open,
            format!(
                "only the reader declares this {noun}, and the writer allows any value there; \
                 \"{keyword}\": false in the writer would leave room for it"
            ),
        ),
        true => (content.added_not_covered, format!("only the reader declares this {noun}: {detail}")),
        false if read.possible == Types::NONE => {
            (content.removed_from_closed, format!("the writer declares this {noun}, and the reader forbids it"))
        }
        false => (content.removed_not_covered, format!("only the writer declares this {noun}: {detail}")),
    };
    vec![problem(rule, explanation)]
}

fn add_undeclared(problems: &mut Problems, step: &str, content: &Content, read: &Node, mut inner: Problems) {
    if inner.is_empty() {
        return;
    }
    let noun = content.noun;
    if read.possible == Types::NONE {
        inner =
            vec![problem(content.closed, format!("the writer allows an undeclared {noun}, and the reader does not"))];
    } else {
        let why = format!("the reader accepts fewer values for an undeclared {noun} than the writer allows");
        inner.insert(0, problem(content.narrowed, why));
    }
    add_below(problems, step, inner);
}

fn compare_required(reader: &Node, graph: &[Node], nodes: &[&Node], problems: &mut Problems) {
    let has_default = |name: &str| reader.declared(name).is_some_and(|id| graph[id].has_default);
    let new = reader.asserts.required.iter().filter(|name| !is_required(name, nodes) && !has_default(name));
    let is_open = |node: &&Node| node.additional_properties.is_none_or(|id| id == ANY);
    for name in new.take(MAX_PROBLEMS) {
        let rule = match nodes.iter().any(|node| node.properties.contains_key(name)) || nodes.iter().all(is_open) {
            true => "REQUIRED_ATTRIBUTE_ADDED",
            false => "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL",
        };
        let why = "the reader requires this property, and the writer does not; make it optional or give it a default";
        add_below(problems, &clip(name), vec![problem(rule, why.into())]);
    }
}

fn is_required(name: &str, nodes: &[&Node]) -> bool {
    nodes.iter().any(|node| node.asserts.required.contains(name))
}

fn compare_dependency(name: &str, needed: &BTreeSet<String>, nodes: &[&Node]) -> Option<Incompatibility> {
    let lists: Vec<_> = nodes.iter().filter_map(|node| node.asserts.dependent_required.get(name)).collect();
    let is_written =
        |other: &str| other == name || is_required(other, nodes) || lists.iter().any(|list| list.contains(other));
    let missing = needed.iter().find(|other| !is_written(other))?;
    let rule = match lists.first() {
        None => "DEPENDENCY_ARRAY_ADDED",
        Some(written) if written.is_subset(needed) => "DEPENDENCY_ARRAY_EXTENDED",
        Some(_) => "DEPENDENCY_ARRAY_CHANGED",
    };
    Some(problem(rule, format!("with this property the reader requires {}, and the writer does not", clip(missing))))
}

/// Is not reached if both sides have the same subschema.
fn compare_unevaluated(schema: Option<Id>, keyword: &str, problems: &mut Problems) {
    if schema.is_some_and(|id| id != ANY) {
        let why = format!("the reader's {keyword} depends on other keywords here, so nothing beside it may change");
        problems.push(problem(KEYWORD_CHANGED, why));
    }
}
