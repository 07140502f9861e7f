//! The target of a `$dynamicRef` or `$recursiveRef` depends on the resources through which
//! evaluation has reached it. The graph has only fixed links, so a subschema is copied for each
//! set of dynamic anchors under which it can be reached.

use std::collections::{BTreeMap, BTreeSet};

use super::Parser;
use crate::json::model::{Id, ROOT};

/// The outermost subschema with each dynamic anchor.
type Anchors<'a> = BTreeMap<&'a str, Id>;

impl<'a> Parser<'a> {
    pub(super) fn resolve_dynamic_references(&mut self) -> Result<(), String> {
        let names = self.dynamic_references.values().flatten().map(|(_, name)| *name);
        let ambiguous: BTreeSet<_> = names.filter(|name| self.dynamic_anchors[name] > 1).collect();
        if ambiguous.is_empty() {
            return Ok(());
        }
        let (mut graph, mut texts) = (self.graph[..ROOT].to_vec(), BTreeMap::new());
        let (mut originals, mut copies) = (vec![(ROOT, Anchors::new())], BTreeMap::new());
        while let Some((id, anchors)) = originals.get(graph.len() - ROOT).cloned() {
            let mut node = self.graph[id].clone();
            self.count_copy(node.memory() + node.links().iter().map(|link| link.1.len()).sum::<usize>())?;
            for (index, name) in self.dynamic_references.get(&id).into_iter().flatten() {
                node.refs[*index] = anchors.get(name).copied().unwrap_or(node.refs[*index]);
            }
            for target in node.targets_mut() {
                self.count_copy(64 * ambiguous.len())?;
                if *target >= ROOT {
                    let original = (*target, self.enter(*target, anchors.clone(), &ambiguous));
                    *target = *copies.entry(original.clone()).or_insert_with(|| {
                        originals.push(original);
                        ROOT + originals.len() - 1
                    });
                }
            }
            texts.extend(self.reference_texts.get(&id).map(|text| (graph.len(), *text)));
            graph.push(node);
        }
        (self.graph, self.reference_texts) = (graph, texts);
        Ok(())
    }

    /// Adds the anchors of the subschema's resource that no outer resource has.
    fn enter(&self, id: Id, mut anchors: Anchors<'a>, names: &BTreeSet<&'a str>) -> Anchors<'a> {
        let own = &self.resources[self.resource_of[&id]].dynamic_anchors;
        for (name, target) in names.iter().filter_map(|name| own.get_key_value(name)) {
            anchors.entry(name).or_insert(*target);
        }
        anchors
    }
}
