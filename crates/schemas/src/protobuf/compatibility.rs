//! Whether one schema reads what another writes. Messages are matched by name, fields by number.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};

use super::names::join;
use super::types::{Field, Message, Types, scalar_name};
use crate::format::Incompatibility;

pub fn problems(reader: &Types, writer: &Types) -> Vec<Incompatibility> {
    let mut comparison = Comparison { reader, writer, pending: Vec::new(), problems: Vec::new() };
    if reader.package != writer.package {
        let (new, old) = (&reader.package, &writer.package);
        let why = format!("the reader's package is \"{new}\" and the writer's \"{old}\"; keep the package");
        comparison.report("PACKAGE_CHANGED", "", why);
    }
    for written in writer.messages.iter().filter(|message| message.is_own) {
        let name = writer.local_name(written);
        match reader.message(&join(&reader.package, name)).filter(|message| message.is_own) {
            Some(read) => comparison.pending.push((read, written)),
            None => comparison.report("MESSAGE_REMOVED", name, "the reader lacks this message; keep it".to_owned()),
        }
    }
    // Fields add the imported messages and the groups that they use.
    let (mut next, mut compared) = (0, BTreeSet::new());
    while let Some(&(read, written)) = comparison.pending.get(next) {
        next += 1;
        if compared.insert((&read.full_name, &written.full_name)) {
            comparison.message(read, written);
        }
    }
    comparison.problems
}

struct Comparison<'a> {
    reader: &'a Types,
    writer: &'a Types,
    pending: Vec<(&'a Message, &'a Message)>,
    problems: Vec<Incompatibility>,
}

impl<'a> Comparison<'a> {
    fn report(&mut self, rule: &'static str, path: &str, explanation: String) {
        self.problems.push(Incompatibility { rule, path: path.to_owned(), explanation });
    }

    fn message(&mut self, read: &Message, written: &Message) {
        let name = self.reader.local_name(read);
        for field in &read.fields {
            let (path, old) = (join(name, &field.name), written.field(field.number));
            if field.label == Label::Required && old.is_none_or(|old| old.label != Label::Required) {
                let why = format!("the reader requires field {}, which the writer may leave out", field.number);
                self.report("REQUIRED_FIELD_ADDED", &path, why + "; make it optional");
            }
            if let Some(old) = old {
                self.field(&path, field, old);
            }
        }
        for old in written.fields.iter().filter(|old| old.label == Label::Required && read.field(old.number).is_none())
        {
            let why = format!("the reader lacks field {}, which the writer requires; keep it", old.number);
            self.report("REQUIRED_FIELD_REMOVED", &join(name, &old.name), why);
        }
        self.removed_from_oneofs(name, read, written);
        self.moved_into_oneofs(name, read, written);
    }

    fn field(&mut self, path: &str, read: &Field, written: &Field) {
        let (reader, writer) = (self.reader, self.writer);
        let rule = match (reader.target(read), writer.target(written)) {
            (Some(new), Some(old)) if read.is_map && written.is_map => {
                for (new, old) in new.fields.iter().zip(&old.fields) {
                    self.field(&join(path, &new.name), new, old);
                }
                return;
            }
            (Some(new), Some(old)) if (read.kind, read.is_map) == (written.kind, written.is_map) => {
                if new.full_name == old.full_name || reader.local_name(new) == writer.local_name(old) {
                    return self.pending.push((new, old));
                }
                "FIELD_NAMED_TYPE_CHANGED"
            }
            (None, None) if wire_group(read.kind) != wire_group(written.kind) => "FIELD_SCALAR_KIND_CHANGED",
            // A packed list cannot be read as one number.
            (None, None) if read.is_numeric() && read.is_repeated() != written.is_repeated() => {
                "FIELD_NUMERIC_LABEL_CHANGED"
            }
            (None, None) => return,
            _ => "FIELD_KIND_CHANGED",
        };
        let (new, old) = (describe(reader, read), describe(writer, written));
        self.report(rule, path, format!("the reader has {new} and the writer {old}; give the new field a new number"));
    }

    /// A oneof may go as a whole, or change its name. The members of one that stays may move out
    /// of it, but must remain in the message.
    fn removed_from_oneofs(&mut self, name: &str, read: &Message, written: &Message) {
        let by_name: BTreeMap<_, _> = read.oneofs.iter().zip(0..).collect();
        let new_oneof = |old: &Field| read.field(old.number).and_then(|field| field.oneof);
        for (oneof, members) in oneofs(written) {
            let successor = by_name.get(oneof).copied().or_else(|| members.iter().find_map(|old| new_oneof(old)));
            for old in members.iter().filter(|old| successor.is_some() && read.field(old.number).is_none()) {
                let why = format!("the reader's oneof {oneof} lacks the writer's field {}; keep it there", old.number);
                self.report("ONEOF_FIELD_REMOVED", &join(name, &old.name), why);
            }
        }
    }

    /// Of fields that the writer can set together, a oneof would keep only one.
    fn moved_into_oneofs(&mut self, name: &str, read: &Message, written: &Message) {
        for (oneof, members) in oneofs(read) {
            let old: Vec<_> = members.iter().filter_map(|field| written.field(field.number)).collect();
            let [first, rest @ ..] = &old[..] else { continue };
            let Some(other) = rest.iter().find(|other| other.oneof.is_none() || other.oneof != first.oneof) else {
                continue;
            };
            let rule = match old.iter().any(|old| old.oneof.is_some()) {
                true => "FIELD_MOVED_TO_EXISTING_ONEOF",
                false => "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
            };
            let why = format!(
                "the writer can set both {} and {}, but the reader keeps only one; leave one out of the oneof",
                first.name, other.name
            );
            self.report(rule, &join(name, oneof), why);
        }
    }
}

fn oneofs(message: &Message) -> BTreeMap<&String, Vec<&Field>> {
    let mut oneofs = BTreeMap::<_, Vec<_>>::new();
    for field in &message.fields {
        if let Some(index) = field.oneof {
            oneofs.entry(&message.oneofs[index]).or_default().push(field);
        }
    }
    oneofs
}

/// The first of the scalar types that read each other's values.
fn wire_group(kind: Type) -> Type {
    match kind {
        Type::Int64 | Type::Uint32 | Type::Uint64 | Type::Bool | Type::Enum => Type::Int32,
        Type::Sint64 => Type::Sint32,
        Type::Sfixed32 => Type::Fixed32,
        Type::Sfixed64 => Type::Fixed64,
        Type::Bytes => Type::String,
        other => other,
    }
}

fn describe(types: &Types, field: &Field) -> String {
    let name = match types.target(field) {
        Some(_) if field.is_map => return "a map".to_owned(),
        Some(group) if field.kind == Type::Group => format!("group {}", group.full_name),
        Some(message) => message.full_name.clone(),
        None if field.kind == Type::Enum => types.enums[field.target].full_name.clone(),
        None => scalar_name(field.kind),
    };
    if field.is_repeated() { format!("repeated {name}") } else { name }
}
