//! Whether two subschemas are equivalent, apart from annotations and the names of definitions.

use std::collections::BTreeSet;

use super::{At, Compared, Comparison};
use crate::json::model::Id;

impl Comparison<'_> {
    /// `other` is in the other graph. The search has no recursion, so that a part without changes
    /// may be of any depth.
    pub(super) fn same(&mut self, at: At, other: Id) -> Compared<bool> {
        let start = if at.side == 0 { (at.id, other) } else { (other, at.id) };
        if let Some(known) = self.sameness.get(&start) {
            return Ok(*known);
        }
        // Each pair with the index of the one that led to it.
        let mut pairs = vec![(start, None)];
        let mut seen = BTreeSet::from([start]);
        let mut next = 0;
        while let Some(&(pair, _)) = pairs.get(next) {
            let inner = match self.sameness.get(&pair) {
                Some(known) => known.then(Vec::new),
                None => self.paired_links(pair)?,
            };
            let Some(inner) = inner else {
                for index in std::iter::successors(Some(next), |index| pairs[*index].1) {
                    self.sameness.insert(pairs[index].0, false);
                }
                return Ok(false);
            };
            pairs.extend(inner.into_iter().filter(|pair| seen.insert(*pair)).map(|pair| (pair, Some(next))));
            next += 1;
        }
        self.sameness.extend(seen.into_iter().map(|pair| (pair, true)));
        Ok(true)
    }

    /// `None` if the two nodes themselves differ.
    fn paired_links(&mut self, (first, second): (Id, Id)) -> Compared<Option<Vec<(Id, Id)>>> {
        let (first, second) = (&self.graphs[0][first], &self.graphs[1][second]);
        self.budget.spend(2)?;
        if first.size != second.size {
            return Ok(None);
        }
        self.budget.spend_bytes(first.size)?;
        if first.asserts != second.asserts {
            return Ok(None);
        }
        let (first, second) = (first.links(), second.links());
        if first.len() != second.len() {
            return Ok(None);
        }
        Ok(first.iter().zip(second).map(|(a, b)| ((a.0, a.1) == (b.0, b.1)).then_some((a.2, b.2))).collect())
    }
}
