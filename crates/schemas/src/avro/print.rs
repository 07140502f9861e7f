//! Writes a schema's text. A named type is defined where it is first used, unless it is imported.

use super::model::{Attributes, Field, Kind, Model, Name, Type, TypeId, primitive};
use crate::format::MAX_SCHEMA_DEPTH;
use crate::ordered::Json;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Style {
    /// As `Schema.toString()` of Java's Avro, which is what other registries have stored.
    Java,
    /// With full names, and with aliases, other attributes and the keys in their values sorted.
    Normalized,
}

/// A result that is deeper than [`MAX_SCHEMA_DEPTH`] may be incomplete.
pub(super) fn print(model: &Model, style: Style) -> Json {
    print_from(model, style, model.first_own)
}

/// Defines the named types from `first` on, and only names the others.
pub(super) fn print_from(model: &Model, style: Style, first: TypeId) -> Json {
    let defined = (0..model.types.len()).map(|id| id < first).collect();
    Printer { model, style, defined }.any_type(model.root, "", 0)
}

struct Printer<'a> {
    model: &'a Model,
    style: Style,
    defined: Vec<bool>,
}

#[derive(Default)]
struct Members(Vec<(String, Json)>);

impl Members {
    fn put(&mut self, key: &str, value: Json) {
        self.0.push((key.to_owned(), value));
    }

    fn put_text(&mut self, key: &str, text: Option<&str>) {
        self.0.extend(text.map(|text| (key.to_owned(), string(text))));
    }
}

fn string(text: &str) -> Json {
    Json::String(text.to_owned())
}

impl Printer<'_> {
    fn any_type(&mut self, id: TypeId, namespace: &str, depth: usize) -> Json {
        if depth > MAX_SCHEMA_DEPTH {
            return Json::Null;
        }
        let this = &self.model[id];
        let mut members = Members::default();
        let is_error = matches!(&this.kind, Kind::Record(record) if record.is_error);
        members.put("type", string(if is_error { "error" } else { this.kind.name() }));
        if let Some(name) = &this.name {
            if std::mem::replace(&mut self.defined[id], true) {
                return string(self.spelling(name, namespace));
            }
            self.put_name(&mut members, this, name, namespace);
        }
        let namespace = this.name.as_ref().map_or(namespace, Name::namespace);
        match &this.kind {
            Kind::Union(union) => {
                return Json::Array(union.branches.iter().map(|&id| self.any_type(id, namespace, depth + 1)).collect());
            }
            Kind::Array(item) => members.put("items", self.any_type(*item, namespace, depth + 1)),
            Kind::Map(item) => members.put("values", self.any_type(*item, namespace, depth + 1)),
            Kind::Record(record) => {
                let fields = record.fields.iter().map(|field| self.field(field, namespace, depth + 2));
                members.put("fields", Json::Array(fields.collect()));
            }
            Kind::Enum(choice) => {
                members.put("symbols", Json::Array(choice.symbols.iter().map(|symbol| string(symbol)).collect()));
                members.put_text("default", choice.default.as_deref());
            }
            Kind::Fixed(size) => members.put("size", Json::Number(size.to_string())),
            primitive if this.attributes.is_empty() => return string(primitive.name()),
            _ => {}
        }
        self.put_attributes(&mut members, &this.attributes);
        self.put_aliases(&mut members, this.aliases.iter().map(|alias| self.spelling(alias, namespace)).collect());
        Json::Object(members.0)
    }

    fn field(&mut self, field: &Field, namespace: &str, depth: usize) -> Json {
        let mut members = Members::default();
        members.put("name", string(&field.name));
        members.put("type", self.any_type(field.type_id, namespace, depth + 1));
        members.put_text("doc", field.doc.as_deref());
        if let Some(default) = &field.default {
            members.put("default", self.value(default));
        }
        members.put_text("order", field.order);
        self.put_aliases(&mut members, field.aliases.iter().map(String::as_str).collect());
        self.put_attributes(&mut members, &field.attributes);
        Json::Object(members.0)
    }

    fn put_name(&self, members: &mut Members, this: &Type, name: &Name, enclosing: &str) {
        let is_full = self.style == Style::Normalized && !name.namespace().is_empty();
        members.put("name", string(if is_full { name.full() } else { name.simple() }));
        if !is_full && name.namespace() != enclosing {
            members.put("namespace", string(name.namespace()));
        }
        members.put_text("doc", this.doc.as_deref());
    }

    fn spelling<'n>(&self, name: &'n Name, namespace: &str) -> &'n str {
        let is_keyword = primitive(name.simple()).is_some()
            || ["record", "enum", "fixed", "array", "map", "union"].contains(&name.simple());
        let is_short = self.style == Style::Java && name.namespace() == namespace && !is_keyword;
        if is_short { name.simple() } else { name.full() }
    }

    fn put_aliases(&self, members: &mut Members, mut aliases: Vec<&str>) {
        if self.style == Style::Normalized {
            aliases.sort_unstable();
        }
        if !aliases.is_empty() {
            members.put("aliases", Json::Array(aliases.into_iter().map(string).collect()));
        }
    }

    fn put_attributes(&self, members: &mut Members, attributes: &Attributes) {
        let first = members.0.len();
        members.0.extend(attributes.iter().map(|(key, value)| (key.clone(), self.value(value))));
        if self.style == Style::Normalized {
            members.0[first..].sort_by(|a, b| a.0.cmp(&b.0));
        }
    }

    fn value(&self, value: &Json) -> Json {
        if self.style == Style::Normalized { value.sorted() } else { value.clone() }
    }
}
