//! Rejects graphs that no value could be checked against, and derives what each node implies.

use std::collections::BTreeSet;

use super::Parser;
use crate::json::budget::Budget;
use crate::json::clip;
use crate::json::model::{ANY, Assertions, Id, Node, Property, Types};

/// How long a chain of schemas for one value may be.
const MAX_CHAIN: usize = 100;

/// How many schemas may apply to one value, if each is counted as often as it is reached.
const MAX_EXPANSION: usize = 100_000;

#[derive(Clone, Copy)]
enum Visit {
    Pending,
    Started,
    Done { chain: usize, expansion: usize },
}

impl Parser<'_> {
    pub(super) fn analyze(&mut self) -> Result<(), String> {
        let mut visits = vec![Visit::Pending; self.graph.len()];
        for id in 0..self.graph.len() {
            self.visit(id, &mut visits, &mut Vec::new())?;
        }
        Ok(())
    }

    /// Completes the schemas that apply to the same value, then `id`. Returns the longest chain
    /// and the expansion.
    fn visit(&mut self, id: Id, visits: &mut [Visit], trail: &mut Vec<Id>) -> Result<(usize, usize), String> {
        let too_long = || format!("more than {MAX_CHAIN} references and combinations in a row apply to one value");
        match visits[id] {
            Visit::Done { chain, expansion } => return Ok((chain, expansion)),
            Visit::Started => {
                let text = trail.iter().rev().find_map(|id| self.reference_texts.get(id)).unwrap_or(&"#");
                return Err(format!(
                    "the reference {} forms a cycle that passes through no property or item",
                    clip(text)
                ));
            }
            Visit::Pending if trail.len() > MAX_CHAIN => return Err(too_long()),
            Visit::Pending => visits[id] = Visit::Started,
        }
        let (mut chain, mut expansion) = (0, 1);
        trail.push(id);
        let targets: Vec<Id> = self.graph[id].links_in_place().iter().map(|link| link.2).collect();
        for target in targets {
            let inner = self.visit(target, visits, trail)?;
            (chain, expansion) = (chain.max(inner.0 + 1), expansion + inner.1);
            if expansion > MAX_EXPANSION {
                return Err(format!(
                    "its references and combinations apply more than {MAX_EXPANSION} schemas to one value"
                ));
            }
        }
        trail.pop();
        if chain > MAX_CHAIN {
            return Err(too_long());
        }
        visits[id] = Visit::Done { chain, expansion };
        self.complete(id)?;
        Ok((chain, expansion))
    }

    fn complete(&mut self, id: Id) -> Result<(), String> {
        self.replace_unevaluated(id)?;
        let node = &self.graph[id];
        let mut possible = node.conjuncts().fold(node.asserts.types, |types, id| types & self.graph[id].possible);
        for branches in [&node.any_of, &node.one_of].into_iter().filter(|branches| !branches.is_empty()) {
            possible = possible & branches.iter().fold(Types::NONE, |types, id| types | self.graph[*id].possible);
        }
        if let Some(values) = &node.asserts.values {
            possible = possible & values.values().fold(Types::NONE, |types, value| types | *value);
        }
        if node.not == Some(ANY) {
            possible = Types::NONE;
        }
        let has_default = node.has_default || node.refs.iter().any(|id| self.graph[*id].has_default);
        let links = node.links();
        let alias_of = match links[..] {
            [("$ref", _, target)] if node.asserts == Assertions::default() => {
                self.graph[target].alias_of.or(Some(target))
            }
            _ => None,
        };
        let size: usize = links.iter().map(|(_, name, _)| Budget::BYTES_PER_STEP + name.len()).sum();
        let below = node.links_in_place().iter().map(|link| self.graph[link.2].chain).max().unwrap_or(0);

        let node = &mut self.graph[id];
        node.chain = below + usize::from(alias_of.is_none());
        node.pattern_properties.sort_by(|a, b| a.0.text().cmp(b.0.text()));
        (node.possible, node.has_default, node.alias_of) = (possible, has_default, alias_of);
        node.size += size + node.asserts.pattern.as_ref().map_or(0, |pattern| pattern.text().len());
        Ok(())
    }

    /// Where the evaluated properties and items do not depend on the value, says the same with
    /// `additionalProperties` and `items`, which can be compared.
    fn replace_unevaluated(&mut self, id: Id) -> Result<(), String> {
        let node = &mut self.graph[id];
        if node.unevaluated_items.is_some() && node.contains.is_none() && node.links_in_place().is_empty() {
            node.additional_items = node.additional_items.or(node.unevaluated_items.take());
        }
        let Some(rest) = node.unevaluated_properties else { return Ok(()) };
        let (mut names, mut patterns) = (Vec::new(), Vec::new());
        let (mut pending, mut seen) = (vec![id], BTreeSet::new());
        while let Some(next) = pending.pop() {
            if !seen.insert(next) {
                continue;
            }
            if next != id {
                self.count_copy(self.graph[next].size)?;
            }
            let node = &self.graph[next];
            if !is_static(node) || (next != id && node.unevaluated_properties.is_some()) {
                return Ok(());
            }
            if node.additional_properties.is_some() {
                self.graph[id].unevaluated_properties = None;
                return Ok(());
            }
            names.extend(node.properties.iter().map(|(name, property)| (seen.len(), property.position, name.clone())));
            patterns.extend(node.pattern_properties.iter().map(|(pattern, _)| pattern.clone()));
            pending.extend(node.conjuncts());
        }
        names.sort();
        let node = &mut self.graph[id];
        for (position, (.., name)) in names.into_iter().enumerate() {
            node.properties.entry(name).or_insert(Property { schema: ANY, position });
        }
        let mut known: BTreeSet<_> = node.pattern_properties.iter().map(|(own, _)| own.text().to_owned()).collect();
        patterns.retain(|pattern| known.insert(pattern.text().to_owned()));
        node.pattern_properties.extend(patterns.into_iter().map(|pattern| (pattern, ANY)));
        (node.additional_properties, node.unevaluated_properties) = (Some(rest), None);
        Ok(())
    }
}

fn is_static(node: &Node) -> bool {
    node.any_of.is_empty() && node.one_of.is_empty() && node.condition.is_none() && node.dependent_schemas.is_empty()
}
