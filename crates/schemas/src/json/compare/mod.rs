//! Whether a reader's schema accepts every value that a writer's schema allows.
//!
//! The reader is taken apart keyword by keyword, and each keyword must follow from the writer's.
//! What cannot be shown is a problem. There are two exceptions, which Confluent's registry makes
//! too: the branches of a reader's `oneOf` are taken not to overlap, and a reader may require a
//! new property if it has a default.

mod containers;
mod logic;
mod sameness;
mod scalars;

use std::collections::{BTreeMap, BTreeSet};

use super::budget::{Budget, GaveUp};
use super::join_path;
use super::model::{ANY, Graph, Id, Node, ROOT, Types};
use super::validator::Validator;
use crate::format::Incompatibility;

const MAX_STEPS: usize = 1_000_000;
/// For each of the writer's nodes in a pair that differs.
const STEPS_PER_NODE: usize = 20;
const MAX_DEPTH: usize = 200;
const MAX_PROBLEMS: usize = 20;

/// For keywords that other registries do not compare, and so have no rule for.
const KEYWORD_CHANGED: &str = "KEYWORD_ADDED_OR_CHANGED";

/// With paths from the pair that is being compared.
type Problems = Vec<Incompatibility>;
type Compared<T = ()> = Result<T, GaveUp>;

pub(super) fn problems(reader: &Graph, writer: &Graph, is_lenient: bool) -> Problems {
    let mut comparison = Comparison {
        graphs: [reader, writer],
        budget: Budget(MAX_STEPS),
        depth: 0,
        is_lenient,
        validators: BTreeMap::new(),
        outcomes: BTreeMap::new(),
        accepted: Vec::new(),
        sameness: BTreeMap::new(),
        last_branch: BTreeMap::new(),
    };
    let nothing_known = Writer::any(1, Types::ALL);
    comparison.compare_with(At { side: 0, id: ROOT }, &nothing_known, &[ROOT]).unwrap_or_else(|GaveUp(why)| {
        let advice = "simplify them, or set the subject's compatibility to NONE";
        vec![problem("SCHEMA_TOO_COMPLEX", format!("the schemas cannot be compared, because {why}; {advice}"))]
    })
}

fn problem(rule: &'static str, explanation: String) -> Incompatibility {
    Incompatibility { rule, path: String::new(), explanation }
}

fn add_below(problems: &mut Problems, step: &str, inner: Problems) {
    for found in inner.into_iter().take(MAX_PROBLEMS.saturating_sub(problems.len())) {
        problems.push(Incompatibility { path: join_path(step, &found.path), ..found });
    }
}

/// A node of one of the two graphs. Below `not`, the graphs change roles.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct At {
    side: usize,
    id: Id,
}

impl At {
    fn to(self, id: Id) -> At {
        At { id, ..self }
    }
}

/// The values that have one of `types` and satisfy all of `nodes`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Writer {
    side: usize,
    types: Types,
    nodes: BTreeSet<Id>,
    /// The unions among `nodes` of which no branch has been chosen yet: `true` for `oneOf`.
    unions: BTreeSet<(Id, bool)>,
}

impl Writer {
    fn any(side: usize, types: Types) -> Self {
        Self { side, types, nodes: BTreeSet::new(), unions: BTreeSet::new() }
    }

    fn only(&self, types: Types) -> Self {
        Self { types: self.types & types, ..self.clone() }
    }
}

enum Outcome {
    /// A recursive schema that meets the same pair again assumes that it is compatible.
    Running {
        assumed: bool,
    },
    Known(Problems),
}

struct Comparison<'a> {
    graphs: [&'a Graph; 2],
    budget: Budget,
    depth: usize,
    /// Whether a property that only one side declares is assumed to fit the other side.
    is_lenient: bool,
    /// `None` if the subschema cannot be compiled within the budget.
    validators: BTreeMap<At, Option<Validator>>,
    outcomes: BTreeMap<(At, Writer), Outcome>,
    /// The pairs found compatible, in that order. They may rest on assumptions.
    accepted: Vec<(At, Writer)>,
    /// By the ids in the first and the second graph.
    sameness: BTreeMap<(Id, Id), bool>,
    /// The branch of a reader's union that fitted last.
    last_branch: BTreeMap<At, usize>,
}

impl<'a> Comparison<'a> {
    fn node(&self, at: At) -> &'a Node {
        &self.graphs[at.side][at.id]
    }

    fn nodes(&self, writer: &Writer) -> Vec<&'a Node> {
        writer.nodes.iter().map(|id| &self.graphs[writer.side][*id]).collect()
    }

    /// The values of `writer` that also satisfy `schemas`.
    fn narrow(&mut self, writer: &Writer, schemas: &[Id]) -> Compared<Writer> {
        self.budget.spend(writer.nodes.len())?;
        let (mut writer, mut pending) = (writer.clone(), schemas.to_vec());
        while let Some(id) = pending.pop() {
            self.budget.spend(1)?;
            let id = self.graphs[writer.side][id].alias_of.unwrap_or(id);
            if id != ANY && writer.nodes.insert(id) {
                let node = &self.graphs[writer.side][id];
                writer.types = writer.types & node.possible;
                writer.unions.extend((!node.any_of.is_empty()).then_some((id, false)));
                writer.unions.extend((!node.one_of.is_empty()).then_some((id, true)));
                pending.extend(node.conjuncts());
            }
        }
        Ok(writer)
    }

    fn compare_with(&mut self, reader: At, writer: &Writer, schemas: &[Id]) -> Compared<Problems> {
        let writer = self.narrow(writer, schemas)?;
        self.compare(reader, &writer)
    }

    /// Compares schemas of a property, an item, or another value than the present one.
    fn compare_part(&mut self, reader: At, schemas: &[Id]) -> Compared<Problems> {
        self.compare_with(reader, &Writer::any(1 - reader.side, Types::ALL), schemas)
    }

    fn compare(&mut self, reader: At, writer: &Writer) -> Compared<Problems> {
        let reader = reader.to(self.node(reader).alias_of.unwrap_or(reader.id));
        if let Some(problems) = self.recall(reader, writer)? {
            return Ok(problems);
        }
        let accepted_before = self.accepted.len();
        self.depth += 1;
        let problems = self.compare_cases(reader, writer)?;
        self.depth -= 1;
        self.remember((reader, writer.clone()), problems, accepted_before)
    }

    /// Without a result, the pair is marked as running.
    fn recall(&mut self, reader: At, writer: &Writer) -> Compared<Option<Problems>> {
        self.budget.spend(1 + writer.nodes.len())?;
        if reader.id == ANY || writer.types == Types::NONE {
            return Ok(Some(Vec::new()));
        }
        let pair = (reader, writer.clone());
        match self.outcomes.get_mut(&pair) {
            Some(Outcome::Known(problems)) => {
                self.budget.spend_bytes(bytes_of(problems))?;
                return Ok(Some(problems.clone()));
            }
            Some(Outcome::Running { assumed }) => {
                *assumed = true;
                return Ok(Some(Vec::new()));
            }
            None => {}
        }
        for id in &writer.nodes {
            if self.same(reader, *id)? {
                return Ok(Some(Vec::new()));
            }
        }
        self.budget.spend(STEPS_PER_NODE * writer.nodes.len().max(1))?;
        if self.depth == MAX_DEPTH {
            return Err(GaveUp(format!("they differ more than {MAX_DEPTH} schemas deep")));
        }
        self.outcomes.insert(pair, Outcome::Running { assumed: false });
        Ok(None)
    }

    fn remember(&mut self, pair: (At, Writer), mut problems: Problems, accepted_before: usize) -> Compared<Problems> {
        self.budget.spend_bytes(bytes_of(&problems))?;
        let mut distinct = BTreeSet::new();
        problems.retain(|found| distinct.len() < MAX_PROBLEMS && distinct.insert((found.rule, found.path.clone())));
        let before = self.outcomes.insert(pair.clone(), Outcome::Known(problems.clone()));
        if problems.is_empty() {
            self.accepted.push(pair);
        } else if matches!(before, Some(Outcome::Running { assumed: true })) {
            for doubtful in self.accepted.drain(accepted_before..) {
                self.outcomes.remove(&doubtful);
            }
        }
        Ok(problems)
    }

    /// Tries the writer as a whole, then each branch of one of its unions.
    fn compare_cases(&mut self, reader: At, writer: &Writer) -> Compared<Problems> {
        if let Some(found) = self.compare_types(reader, writer) {
            return Ok(vec![found]);
        }
        let problems = self.compare_keywords(reader, writer)?;
        if problems.is_empty() || self.accepts_each_value(reader, writer)? {
            return Ok(Vec::new());
        }
        match writer.unions.first() {
            Some(union) => self.compare_branches(reader, writer, *union),
            None => Ok(problems),
        }
    }

    fn compare_keywords(&mut self, reader: At, writer: &Writer) -> Compared<Problems> {
        let mut problems = self.compare_assertions(reader, writer)?;
        if writer.types.overlaps(Types::OBJECT) {
            self.compare_objects(reader, writer, &mut problems)?;
        }
        if writer.types.overlaps(Types::ARRAY) {
            self.compare_arrays(reader, writer, &mut problems)?;
        }
        self.compare_logic(reader, writer, &mut problems)?;
        Ok(problems)
    }
}

fn bytes_of(problems: &Problems) -> usize {
    problems.iter().map(|found| found.path.len() + found.explanation.len()).sum()
}
