//! Avro schema resolution.
//!
//! Each pair of a reader's and a writer's type that can meet is examined once. A pair is readable
//! unless it breaks a rule itself or depends on a pair that does, so a cycle without a broken rule
//! is readable. Nothing here recurses: chains of named types can be very long.

use std::collections::{BTreeMap, VecDeque};

use raftsman_types::listed;

use super::fault::{self, MAX_LISTED};
use super::model::{Enum, Field, Kind, Model, Record, Type, TypeId};
use crate::format::Incompatibility;
use crate::readable::logical::Logical;

const MAX_STEPS: usize = 2_000_000;
const STEPS_PER_PAIR: usize = 5;
const MAX_PROBLEMS: usize = 100;

/// Avro's rules ignore logical types. With `compares_meaning`, a value that is read as another one is a problem too.
pub(super) fn problems(reader: &Model, writer: &Model, compares_meaning: bool) -> Vec<Incompatibility> {
    let mut graph = Graph { reader, writer, compares_meaning, pairs: Vec::new(), ids: BTreeMap::new(), steps: 0 };
    graph.pair(reader.root, writer.root);
    let mut next = 0;
    while next < graph.pairs.len() {
        graph.examine(next);
        next += 1;
        if graph.steps > MAX_STEPS {
            return vec![Incompatibility {
                rule: "SCHEMA_TOO_COMPLEX",
                path: reader[reader.root].simple_name().to_owned(),
                explanation: format!("comparing the reader with the writer takes more than {MAX_STEPS} steps"),
            }];
        }
    }
    graph.report(&graph.unreadable())
}

type PairId = usize;

struct Pair<'a> {
    reader: TypeId,
    writer: TypeId,
    broken: Vec<Broken<'a>>,
    needs: Vec<(Step<'a>, PairId)>,
    /// The reader is a union, so one of `needs` is enough.
    needs_any: bool,
}

#[derive(Clone, Copy)]
enum Step<'a> {
    Field(&'a Field),
    Item,
    Branch,
}

#[derive(Clone, Copy)]
enum Broken<'a> {
    Type,
    Name,
    Size(usize, usize),
    Symbols(&'a Enum, &'a Enum),
    NoDefault(&'a Field),
    SeveralSources(&'a Field),
    NoBranch,
    Scale(i32, i32),
    Time,
}

struct Graph<'a> {
    reader: &'a Model,
    writer: &'a Model,
    compares_meaning: bool,
    /// The first is the pair of the roots.
    pairs: Vec<Pair<'a>>,
    ids: BTreeMap<(TypeId, TypeId), PairId>,
    steps: usize,
}

impl<'a> Graph<'a> {
    fn pair(&mut self, reader: TypeId, writer: TypeId) -> PairId {
        self.steps += 1;
        *self.ids.entry((reader, writer)).or_insert_with(|| {
            self.steps += STEPS_PER_PAIR;
            self.pairs.push(Pair { reader, writer, broken: Vec::new(), needs: Vec::new(), needs_any: false });
            self.pairs.len() - 1
        })
    }

    fn need(&mut self, id: PairId, step: Step<'a>, reader: TypeId, writer: TypeId) {
        let needed = self.pair(reader, writer);
        self.pairs[id].needs.push((step, needed));
    }

    fn examine(&mut self, id: PairId) {
        let Pair { reader: reader_id, writer: writer_id, .. } = self.pairs[id];
        let (reader, writer) = (&self.reader[reader_id], &self.writer[writer_id]);
        match (&reader.kind, &writer.kind) {
            (_, Kind::Union(union)) => {
                union.branches.iter().for_each(|&branch| self.need(id, Step::Branch, reader_id, branch));
            }
            (Kind::Union(union), _) => {
                self.pairs[id].needs_any = true;
                for &branch in &union.branches {
                    let candidate = &self.reader[branch];
                    self.steps += 1 + candidate.aliases.len();
                    if kinds_match(&candidate.kind, &writer.kind) && names_match(candidate, writer) {
                        self.need(id, Step::Branch, branch, writer_id);
                    }
                }
            }
            (read, written) if !kinds_match(read, written) => self.pairs[id].broken.push(Broken::Type),
            _ => self.examine_alike(id, reader, writer),
        }
    }

    fn examine_alike(&mut self, id: PairId, reader: &'a Type, writer: &'a Type) {
        self.steps += reader.aliases.len();
        if !names_match(reader, writer) {
            self.pairs[id].broken.push(Broken::Name);
        }
        match reader.logical.zip(writer.logical).filter(|_| self.compares_meaning) {
            Some((Logical::Decimal { scale: read, .. }, Logical::Decimal { scale: written, .. }))
                if read != written =>
            {
                self.pairs[id].broken.push(Broken::Scale(read, written));
            }
            Some((Logical::Time(read), Logical::Time(written))) if read != written => {
                self.pairs[id].broken.push(Broken::Time);
            }
            _ => {}
        }
        match (&reader.kind, &writer.kind) {
            (Kind::Array(read), Kind::Array(written)) | (Kind::Map(read), Kind::Map(written)) => {
                self.need(id, Step::Item, *read, *written);
            }
            (Kind::Fixed(read), Kind::Fixed(written)) if read != written => {
                self.pairs[id].broken.push(Broken::Size(*read, *written));
            }
            (Kind::Enum(read), Kind::Enum(written)) if read.default.is_none() => {
                self.steps += written.symbols.len();
                if missing_symbols(read, written).next().is_some() {
                    self.pairs[id].broken.push(Broken::Symbols(read, written));
                }
            }
            (Kind::Record(read), Kind::Record(written)) => {
                read.fields.iter().for_each(|field| self.examine_field(id, field, written));
            }
            _ => {}
        }
    }

    fn examine_field(&mut self, id: PairId, field: &'a Field, written: &Record) {
        self.steps += 1 + field.aliases.len();
        let names = field.aliases.iter().filter(|alias| **alias != field.name).chain([&field.name]);
        let mut sources = names.filter_map(|name| written.positions.get(name));
        match (sources.next(), sources.next()) {
            (None, _) if field.default.is_some() => {}
            (None, _) => self.pairs[id].broken.push(Broken::NoDefault(field)),
            (Some(&source), None) => self.need(id, Step::Field(field), field.type_id, written.fields[source].type_id),
            (Some(_), Some(_)) => self.pairs[id].broken.push(Broken::SeveralSources(field)),
        }
    }

    /// Spreads failure from the pairs that break a rule to those that need them.
    fn unreadable(&self) -> Vec<bool> {
        let mut needed_by = vec![Vec::new(); self.pairs.len()];
        for (id, pair) in self.pairs.iter().enumerate() {
            pair.needs.iter().for_each(|&(_, needed)| needed_by[needed].push(id));
        }
        // How many of the pairs that it needs must fail before a pair fails.
        let margin = |pair: &Pair| if pair.needs_any { pair.needs.len() } else { usize::from(pair.broken.is_empty()) };
        let mut margins: Vec<usize> = self.pairs.iter().map(margin).collect();
        let mut failed: Vec<PairId> = (0..margins.len()).filter(|&id| margins[id] == 0).collect();
        while let Some(id) = failed.pop() {
            for &dependent in &needed_by[id] {
                if margins[dependent] == 1 {
                    failed.push(dependent);
                }
                margins[dependent] = margins[dependent].saturating_sub(1);
            }
        }
        margins.into_iter().map(|margin| margin == 0).collect()
    }

    /// Walks the unreadable pairs breadth first, so that each is reported with its shortest path.
    fn report(&self, unreadable: &[bool]) -> Vec<Incompatibility> {
        let mut problems = Vec::new();
        let mut reached_from: Vec<Option<(Step, PairId)>> = vec![None; self.pairs.len()];
        let mut visited = vec![false; self.pairs.len()];
        let mut queue = VecDeque::from_iter(unreadable[0].then_some((0, None)));
        while let Some((id, from)) = queue.pop_front() {
            let pair = &self.pairs[id];
            // A pair of primitives is shared, and is reported for each field that has it.
            if std::mem::replace(&mut visited[id], true) && !pair.needs.is_empty() {
                continue;
            }
            reached_from[id] = from;
            for &broken in pair.broken.iter().chain(pair.needs_any.then_some(&Broken::NoBranch)) {
                if problems.len() == MAX_PROBLEMS {
                    return problems;
                }
                let last = match broken {
                    Broken::NoDefault(field) | Broken::SeveralSources(field) => Some(Step::Field(field)),
                    _ => None,
                };
                let outer = std::iter::successors(from, |&(_, parent)| reached_from[parent]).map(|(step, _)| step);
                let steps = last.into_iter().chain(outer).filter_map(|step| match step {
                    Step::Field(field) => Some(format!(".{}", field.name)),
                    Step::Item => Some("[]".to_owned()),
                    Step::Branch => None,
                });
                let path = fault::path(self.reader[self.reader.root].simple_name(), steps);
                problems.push(Incompatibility {
                    rule: self.rule(broken),
                    path,
                    explanation: self.explain(pair, broken),
                });
            }
            let causes = pair.needs.iter().filter(|&&(_, needed)| unreadable[needed]);
            queue.extend(causes.map(|&(step, needed)| (needed, Some((step, id)))));
        }
        problems
    }

    fn rule(&self, broken: Broken) -> &'static str {
        match broken {
            Broken::Type => "TYPE_MISMATCH",
            Broken::Name => "NAME_MISMATCH",
            Broken::Size(..) => "FIXED_SIZE_MISMATCH",
            Broken::Symbols(..) => "MISSING_ENUM_SYMBOLS",
            Broken::NoDefault(field) => match &self.reader[field.type_id].kind {
                // Java names it so.
                Kind::Enum(Enum { default: Some(_), .. }) => "TYPE_MISMATCH",
                _ => "READER_FIELD_MISSING_DEFAULT_VALUE",
            },
            Broken::SeveralSources(_) => "AMBIGUOUS_FIELD_ALIAS",
            Broken::NoBranch => "MISSING_UNION_BRANCH",
            Broken::Scale(..) | Broken::Time => "LOGICAL_TYPE_MISMATCH",
        }
    }

    fn explain(&self, pair: &Pair, broken: Broken) -> String {
        let (reader, writer) = (self.reader[pair.reader].describe(), self.writer[pair.writer].describe());
        match broken {
            Broken::Type => format!("the reader's {reader} cannot read the writer's {writer}; keep the type"),
            Broken::Name => format!(
                "the reader's {reader} has another name than the writer's {writer}; keep the name, or add the \
                 writer's full name to the reader's aliases"
            ),
            Broken::Size(read, written) => {
                format!("the reader's {reader} has {read} bytes and the writer's has {written}; keep the size")
            }
            Broken::Symbols(read, written) => format!(
                "the reader's {reader} lacks the writer's symbols {}; add them, or give the reader's enum a default",
                listed(missing_symbols(read, written), MAX_LISTED)
            ),
            Broken::NoDefault(field) => {
                format!("the reader's field {} has no default, and the writer lacks it; give it a default", field.name)
            }
            Broken::SeveralSources(field) => {
                format!("the reader's field {} matches several fields of the writer; remove an alias", field.name)
            }
            Broken::Scale(read, written) => format!(
                "the reader's decimal has the scale {read} and the writer's has {written}, so it reads other numbers; \
                 keep the scale"
            ),
            Broken::Time => {
                "the reader's time has another unit or logical type, so it reads other times; keep the type".to_owned()
            }
            Broken::NoBranch if pair.needs.is_empty() => {
                format!("the reader's union has no branch for the writer's {writer}; add one")
            }
            Broken::NoBranch => format!("the branch of the reader's union for the writer's {writer} cannot read it"),
        }
    }
}

fn kinds_match(reader: &Kind, writer: &Kind) -> bool {
    std::mem::discriminant(reader) == std::mem::discriminant(writer)
        || matches!(
            (reader, writer),
            (Kind::Long, Kind::Int)
                | (Kind::Float, Kind::Int | Kind::Long)
                | (Kind::Double, Kind::Int | Kind::Long | Kind::Float)
                | (Kind::String, Kind::Bytes)
                | (Kind::Bytes, Kind::String)
        )
}

/// Namespaces count only for aliases.
fn names_match(reader: &Type, writer: &Type) -> bool {
    reader.simple_name() == writer.simple_name() || reader.aliases.iter().any(|alias| alias.full() == writer.tag())
}

fn missing_symbols<'a>(reader: &'a Enum, writer: &'a Enum) -> impl Iterator<Item = &'a str> {
    writer.symbols.iter().map(String::as_str).filter(|symbol| !reader.positions.contains_key(*symbol))
}
