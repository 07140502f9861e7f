//! Generates `to_value` for messages that are stored and not sent. It returns the fields with
//! Kafka's names, for tools that print them.

use super::condition;
use super::definition::name;
use super::encode::differs;
use super::schema::{Field, File, Kind, Struct, Type};

/// Tags from this one on are Raftsman's own. They are left out, so that tools print what Kafka's do.
const FIRST_OWN_TAG: u32 = 10_000;

/// Implements `Data` for a stored message, and adds the same method to its parts. Other structs get
/// nothing.
pub fn source(s: &Struct, file: &File) -> String {
    let is_stored = |message: &super::schema::Message| message.name == s.message && message.kind == Kind::Data;
    let is_own = |field: &&Field| field.tag.is_some_and(|tag| tag >= FIRST_OWN_TAG);
    let mut own_fields = file.structs.iter().flat_map(|outer| &outer.fields).filter(is_own);
    if !file.messages.iter().any(is_stored) || own_fields.any(|field| field.ty.struct_name() == Some(&s.name)) {
        return String::new();
    }
    let fields: String = s.fields.iter().filter(|field| !is_own(field)).map(|field| listed(field, s)).collect();
    let body = format!("Value::of_fields([{fields}])\n");
    let implemented = if s.name == s.message { format!("Data for {}", s.name) } else { s.name.clone() };
    // A field may have the parameter's name.
    let uses = ["(version", "&version", "&& version"].iter().any(|mark| body.contains(mark));
    let version = if uses { "version" } else { "_version" };
    format!("\nimpl {implemented} {{\nfn to_value(&self, {version}: i16) -> Value {{\n{body}}}\n}}\n")
}

/// An expression for a field with its name, if the version has it. As in Kafka, a tagged field is
/// left out if it has its default.
fn listed(field: &Field, s: &Struct) -> String {
    let pair = format!("(\"{}\", {})", camel_case(&field.name), value(field));
    let present = condition(field.versions, s.versions).into_iter().chain(field.tag.map(|_| differs(field)));
    match present.collect::<Vec<_>>().join(" && ") {
        always if always.is_empty() => format!("Some({pair}),\n"),
        condition => format!("({condition}).then(|| {pair}),\n"),
    }
}

/// Turns `leader_epoch` into `leaderEpoch`.
fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let first = words.next().unwrap_or_default().to_owned();
    words.fold(first, |text, word| text + &word[..1].to_uppercase() + &word[1..])
}

fn value(field: &Field) -> String {
    let place = format!("self.{}", name(field));
    if field.null.is_none() {
        return match &field.ty {
            Type::Primitive(_) => format!("Value::from(&{place})"),
            _ => composed(&field.ty, &place),
        };
    }
    match &field.ty {
        Type::Primitive(_) => format!("{place}.as_ref().map_or(Value::Null, Value::from)"),
        _ => format!("{place}.as_ref().map_or(Value::Null, |value| {})", composed(&field.ty, "value")),
    }
}

fn composed(ty: &Type, place: &str) -> String {
    match ty {
        Type::Array(element) if element.struct_name().is_none() => {
            format!("Value::List({place}.iter().map(Value::from).collect())")
        }
        Type::Array(_) => format!("Value::List({place}.iter().map(|part| part.to_value(version)).collect())"),
        _ => format!("{place}.to_value(version)"),
    }
}
