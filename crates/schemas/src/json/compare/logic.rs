//! `$ref`, `allOf`, `anyOf`, `oneOf`, `not` and `if`.

use super::{At, Compared, Comparison, KEYWORD_CHANGED, Problems, Writer, add_below, problem};
use crate::json::model::{Id, Types};

impl Comparison<'_> {
    pub(super) fn compare_logic(&mut self, reader: At, writer: &Writer, problems: &mut Problems) -> Compared {
        let node = self.node(reader);
        for id in &node.refs {
            add_below(problems, "", self.compare(reader.to(*id), writer)?);
        }
        self.compare_all_of(reader, writer, problems)?;
        for branches in [&node.any_of, &node.one_of].into_iter().filter(|branches| !branches.is_empty()) {
            self.compare_union(reader, branches, writer, problems)?;
        }
        self.compare_exclusiveness(reader, writer, problems);
        self.compare_not(reader, writer, problems)?;
        self.compare_condition(reader, writer, problems)
    }

    fn compare_all_of(&mut self, reader: At, writer: &Writer, problems: &mut Problems) -> Compared {
        let (parts, mut inner) = (&self.node(reader).all_of, Vec::new());
        for id in parts {
            add_below(&mut inner, "", self.compare(reader.to(*id), writer)?);
        }
        let written: usize = self.nodes(writer).iter().map(|node| node.all_of.len()).sum();
        if !inner.is_empty() && (1..parts.len()).contains(&written) {
            problems.push(problem("PRODUCT_TYPE_EXTENDED", "the reader's allOf demands more than the writer's".into()));
        }
        add_below(problems, "", inner);
        Ok(())
    }

    /// Returns the problems of the first branch of the writer's union that has some.
    pub(super) fn compare_branches(&mut self, reader: At, writer: &Writer, union: (Id, bool)) -> Compared<Problems> {
        let node = &self.graphs[writer.side][union.0];
        let mut rest = writer.clone();
        rest.unions.remove(&union);
        for branch in if union.1 { &node.one_of } else { &node.any_of } {
            let problems = self.compare_with(reader, &rest, &[*branch])?;
            if !problems.is_empty() {
                return Ok(problems);
            }
        }
        Ok(Vec::new())
    }

    /// For each of the writer's types, one branch must accept all its values.
    fn compare_union(&mut self, reader: At, branches: &[Id], writer: &Writer, problems: &mut Problems) -> Compared {
        for one_type in writer.types.each() {
            let Err(closest) = self.find_branch(reader, branches, &writer.only(one_type))? else { continue };
            problems.push(match closest.is_empty() {
                true => problem(
                    "SUM_TYPE_NARROWED",
                    format!("the writer allows {}, and no branch of the reader does", one_type.describe()),
                ),
                false => problem(
                    "COMBINED_TYPE_SUBSCHEMAS_CHANGED",
                    format!("no branch of the reader accepts every {} of the writer", one_type.describe()),
                ),
            });
            add_below(problems, "", closest);
            break;
        }
        Ok(())
    }

    /// Fails with the problems of the closest branch, or with none if no branch has the type.
    fn find_branch(&mut self, reader: At, branches: &[Id], writer: &Writer) -> Compared<Result<(), Problems>> {
        // Branches mostly keep their order, so the search goes on from the last one that fitted.
        let start = self.last_branch.get(&reader).map_or(0, |last| last + 1);
        let mut closest = Vec::new();
        for index in (start..start + branches.len()).map(|index| index % branches.len()) {
            self.budget.spend(1)?;
            let branch = reader.to(branches[index]);
            if !self.node(branch).possible.overlaps(writer.types) {
                continue;
            }
            let problems = self.compare(branch, writer)?;
            if problems.is_empty() {
                self.last_branch.insert(reader, index);
                return Ok(Ok(()));
            }
            if closest.is_empty() || distance(&problems) < distance(&closest) {
                closest = problems;
            }
        }
        Ok(Err(closest))
    }

    fn compare_exclusiveness(&self, reader: At, writer: &Writer, problems: &mut Problems) {
        let node = self.node(reader);
        let mut earlier = Types::NONE;
        let may_overlap = node.one_of.iter().any(|id| {
            let types = self.node(reader.to(*id)).possible & writer.types;
            let overlaps = earlier.overlaps(types);
            earlier = earlier | types;
            overlaps
        });
        if !may_overlap || !node.any_of.is_empty() {
            return;
        }
        let nodes = self.nodes(writer);
        if nodes.iter().any(|node| node.any_of.len() > 1) && nodes.iter().all(|node| node.one_of.is_empty()) {
            let why =
                "the writer's anyOf allows a value that matches several branches, and the reader's oneOf does not";
            problems.push(problem("COMBINED_TYPE_CHANGED", why.into()));
        }
    }

    fn compare_not(&mut self, reader: At, writer: &Writer, problems: &mut Problems) -> Compared {
        let Some(excluded) = self.node(reader).not else { return Ok(()) };
        if !self.node(reader.to(excluded)).possible.overlaps(writer.types) {
            return Ok(());
        }
        let of_written_types = Writer::any(reader.side, writer.types);
        for id in self.nodes(writer).iter().filter_map(|node| node.not) {
            if self.compare_with(At { side: writer.side, id }, &of_written_types, &[excluded])?.is_empty() {
                return Ok(());
            }
        }
        problems
            .push(problem("NOT_TYPE_EXTENDED", "the reader's \"not\" excludes values that the writer allows".into()));
        Ok(())
    }

    fn compare_condition(&mut self, reader: At, writer: &Writer, problems: &mut Problems) -> Compared {
        let Some([condition, then, otherwise]) = self.node(reader).condition else { return Ok(()) };
        let (mut if_true, mut if_false) = (Vec::new(), Vec::new());
        for written in self.nodes(writer).iter().filter_map(|node| node.condition) {
            if self.same(reader.to(condition), written[0])? {
                if_true.extend([written[0], written[1]]);
                if_false.push(written[2]);
            }
        }
        let mut inner = self.compare_with(reader.to(then), writer, &if_true)?;
        inner.extend(self.compare_with(reader.to(otherwise), writer, &if_false)?);
        if !inner.is_empty() && if_true.is_empty() {
            problems.push(problem(KEYWORD_CHANGED, "the reader has an \"if\" that the writer does not have".into()));
        }
        add_below(problems, "", inner);
        Ok(())
    }
}

/// A branch with another constant, such as the name of an event, is meant for other values.
fn distance(problems: &Problems) -> (bool, usize) {
    (problems.iter().any(|found| found.rule == "ENUM_ARRAY_CHANGED"), problems.len())
}
