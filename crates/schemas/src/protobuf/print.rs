//! Writes a file in the layout of Confluent's registry and Karapace.
//!
//! It prints only what a descriptor also knows, so the text and the descriptor of a schema give the
//! same result. Messages keep their order, because payloads name them by index.

use std::collections::BTreeMap;

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, ServiceDescriptorProto};

use super::link::Linked;
use super::names::{join, split};
use super::options::quoted;
use super::source::{children, tag};
use super::types::{camel_case, scalar_name};
use super::wire::MAX_FIELD_NUMBER;

#[derive(Clone, Copy, PartialEq)]
pub enum Style {
    Canonical,
    Normalized,
    WithoutExtensions,
}

pub fn file(linked: &Linked, style: Style) -> String {
    let mut printer = Printer {
        linked,
        is_normalized: style == Style::Normalized,
        has_extensions: style != Style::WithoutExtensions,
        text: String::new(),
        depth: 0,
    };
    let file = &linked.file;
    printer.line(&format!("syntax = \"{}\";", file.syntax.as_deref().unwrap_or("proto2")));
    if !file.package().is_empty() {
        printer.line(&format!("package {};", file.package()));
    }
    printer.section(Printer::imports);
    printer.section(|printer| printer.option_lines(&[]));
    let scope = Scope::new(file.package().to_owned(), children(&[], tag::FILE_MESSAGE, &file.message_type));
    printer.section(|printer| printer.types(&scope, children(&[], tag::FILE_ENUM, &file.enum_type)));
    printer.section(|printer| printer.extends(&scope, children(&[], tag::FILE_EXTENSION, &file.extension)));
    printer.section(|printer| {
        for (path, service) in children(&[], tag::FILE_SERVICE, &file.service) {
            printer.service(&path, service);
        }
    });
    printer.text
}

/// Elements with their paths.
type List<'a, T> = Vec<(Vec<i32>, &'a T)>;

/// A package or a message, with the messages that it declares.
struct Scope<'a> {
    name: String,
    messages: List<'a, DescriptorProto>,
    by_name: BTreeMap<&'a str, usize>,
}

impl<'a> Scope<'a> {
    fn new(name: String, messages: List<'a, DescriptorProto>) -> Self {
        let by_name: BTreeMap<_, _> =
            messages.iter().enumerate().map(|(index, &(_, message))| (message.name(), index)).collect();
        Scope { name, messages, by_name }
    }
}

struct Printer<'a> {
    linked: &'a Linked,
    is_normalized: bool,
    has_extensions: bool,
    text: String,
    depth: usize,
}

impl Printer<'_> {
    fn line(&mut self, lines: &str) {
        for line in lines.split('\n') {
            self.text.extend(std::iter::repeat_n("  ", self.depth));
            self.text.push_str(line);
            self.text.push('\n');
        }
    }

    /// Sets what `body` prints off by an empty line, unless it comes first in a block.
    fn section(&mut self, body: impl FnOnce(&mut Self)) {
        let before = self.text.len();
        if !self.text.ends_with("{\n") {
            self.text.push('\n');
        }
        let start = self.text.len();
        body(self);
        if self.text.len() == start {
            self.text.truncate(before);
        }
    }

    fn block(&mut self, head: &str, body: impl FnOnce(&mut Self)) {
        self.line(&format!("{head} {{"));
        let start = self.text.len();
        self.depth += 1;
        body(self);
        self.depth -= 1;
        if self.text.len() == start {
            self.text.insert(start - 1, '}');
        } else {
            self.line("}");
        }
    }

    fn imports(&mut self) {
        let file = &self.linked.file;
        let modifier = |index| match (file.public_dependency.contains(&index), file.weak_dependency.contains(&index)) {
            (true, _) => "public ",
            (_, true) => "weak ",
            _ => "",
        };
        let mut imports: Vec<_> = (0..).zip(&file.dependency).map(|(index, name)| (modifier(index), name)).collect();
        imports.sort_by_key(|&(modifier, name)| (modifier, self.is_normalized.then_some(name)));
        for (modifier, name) in imports {
            self.line(&format!("import {modifier}{};", quoted(name.as_bytes())));
        }
    }

    /// The options of an element and `more`, each as `name = value`.
    fn settings(&self, path: &[i32], more: Vec<(String, String)>) -> Vec<String> {
        let mut settings = self.linked.options.get(path).map(|options| options.settings.clone()).unwrap_or_default();
        settings.retain(|(name, _)| self.has_extensions || !name.starts_with('(') || name.starts_with("(confluent."));
        settings.extend(more);
        if self.is_normalized {
            settings.sort_by(|left, right| left.0.trim_start_matches('(').cmp(right.0.trim_start_matches('(')));
        }
        settings.into_iter().map(|(name, value)| format!("{name} = {value}")).collect()
    }

    fn option_lines(&mut self, path: &[i32]) {
        for setting in self.settings(path, Vec::new()) {
            self.line(&format!("option {setting};"));
        }
    }

    fn option_list(&self, path: &[i32], more: Vec<(String, String)>) -> String {
        match &self.settings(path, more)[..] {
            [] => String::new(),
            [only] => format!(" [{only}]"),
            several => format!(" [\n  {}\n]", several.join(",\n").replace('\n', "\n  ")),
        }
    }

    /// `name` is full, after a dot.
    fn type_name(&self, scope: &str, name: &str) -> String {
        match self.is_normalized {
            true => name.to_owned(),
            false => self.linked.names.usual(self.linked.file.package(), scope, name.trim_start_matches('.')),
        }
    }

    fn field_type(&self, scope: &str, field: &FieldDescriptorProto) -> String {
        match field.type_name() {
            "" => scalar_name(field.r#type()),
            name => self.type_name(scope, name),
        }
    }

    fn types(&mut self, scope: &Scope<'_>, enums: List<'_, EnumDescriptorProto>) {
        for (path, message) in &scope.messages {
            if !self.linked.inline.contains_key(&join(&scope.name, message.name())) {
                self.message(&format!("message {}", message.name()), path, &scope.name, message);
            }
        }
        for (path, proto) in enums {
            self.enumeration(&path, proto);
        }
    }

    fn message(&mut self, head: &str, path: &[i32], outer: &str, proto: &DescriptorProto) {
        let scope = Scope::new(join(outer, proto.name()), children(path, tag::NESTED_MESSAGE, &proto.nested_type));
        let mut fields = children(path, tag::MEMBER, &proto.field);
        let mut extension_ranges = children(path, tag::EXTENSION_RANGE, &proto.extension_range);
        extension_ranges.retain(|_| self.has_extensions);
        if self.is_normalized {
            fields.sort_by_key(|(_, field)| field.number());
            extension_ranges.sort_by_key(|(_, range)| range.start());
        }
        let oneofs = children(path, tag::ONEOF, &proto.oneof_decl);
        let mut oneofs: Vec<_> = oneofs.into_iter().map(|(path, oneof)| (path, oneof, Vec::new())).collect();
        let mut plain = Vec::new();
        for (path, field) in fields {
            let index = field.oneof_index.filter(|_| !field.proto3_optional());
            match index.and_then(|index| oneofs.get_mut(index as usize)) {
                Some((_, _, members)) => members.push((path, field)),
                None => plain.push((path, field)),
            }
        }
        oneofs.retain(|(_, _, members)| !members.is_empty());
        if self.is_normalized {
            oneofs.sort_by_key(|(_, _, members)| members[0].1.number());
        }
        let max = MAX_FIELD_NUMBER as i32;
        self.block(head, |printer| {
            let reserved =
                proto.reserved_range.iter().map(|range| (range.start(), range.end().saturating_sub(1))).collect();
            printer.section(|printer| printer.reserved(reserved, max, &proto.reserved_name));
            printer.section(|printer| printer.option_lines(path));
            printer.section(|printer| printer.fields(&scope, &plain));
            printer.section(|printer| {
                for (path, oneof, members) in &oneofs {
                    printer.block(&format!("oneof {}", oneof.name()), |printer| {
                        printer.option_lines(path);
                        printer.section(|printer| printer.fields(&scope, members));
                    });
                }
            });
            printer.section(|printer| {
                for (path, range) in &extension_ranges {
                    let options = printer.option_list(path, Vec::new());
                    printer.line(&format!(
                        "extensions {}{options};",
                        span(range.start(), range.end().saturating_sub(1), max)
                    ));
                }
            });
            printer.section(|printer| printer.extends(&scope, children(path, tag::NESTED_EXTENSION, &proto.extension)));
            printer.section(|printer| printer.types(&scope, children(path, tag::NESTED_ENUM, &proto.enum_type)));
        });
    }

    fn reserved(&mut self, mut ranges: Vec<(i32, i32)>, max: i32, names: &[String]) {
        let mut names: Vec<_> = names.iter().map(|name| quoted(name.as_bytes())).collect();
        if self.is_normalized {
            ranges.sort_unstable();
            names.sort_unstable();
        }
        let ranges = ranges.into_iter().map(|(start, end)| span(start, end, max)).collect();
        for list in [ranges, names].into_iter().filter(|list: &Vec<String>| !list.is_empty()) {
            self.line(&format!("reserved {};", list.join(", ")));
        }
    }

    fn fields(&mut self, scope: &Scope<'_>, fields: &[(Vec<i32>, &FieldDescriptorProto)]) {
        for (path, field) in fields {
            let label = match field.label() {
                Label::Repeated => "repeated ",
                Label::Required => "required ",
                Label::Optional if field.proto3_optional() => "optional ",
                Label::Optional if field.oneof_index.is_some() || self.linked.file.syntax() == "proto3" => "",
                Label::Optional => "optional ",
            };
            let tail = format!("= {}{}", field.number(), self.option_list(path, pseudo_options(field)));
            let target = field.type_name().trim_start_matches('.');
            let inline = self.linked.inline.get(target).filter(|kind| **kind == field.r#type());
            let inline = inline.and_then(|_| scope.by_name.get(split(target).1)).map(|index| &scope.messages[*index]);
            match inline {
                Some((path, group)) if field.r#type() == Type::Group => {
                    self.message(&format!("{label}group {} {tail}", group.name()), path, &scope.name, group);
                }
                Some((_, entry)) => {
                    let types: Vec<_> = entry.field.iter().map(|part| self.field_type(&scope.name, part)).collect();
                    self.line(&format!("map<{}> {} {tail};", types.join(", "), field.name()));
                }
                None => self.line(&format!("{label}{} {} {tail};", self.field_type(&scope.name, field), field.name())),
            }
        }
    }

    fn extends(&mut self, scope: &Scope<'_>, mut fields: List<'_, FieldDescriptorProto>) {
        fields.retain(|_| self.has_extensions);
        if self.is_normalized {
            fields.sort_by_key(|&(_, field)| (field.extendee(), field.number()));
        }
        for block in fields.chunk_by(|left, right| left.1.extendee == right.1.extendee) {
            let head = format!("extend {}", self.type_name(&scope.name, block[0].1.extendee()));
            self.block(&head, |printer| printer.fields(scope, block));
        }
    }

    fn enumeration(&mut self, path: &[i32], proto: &EnumDescriptorProto) {
        let mut constants = children(path, tag::MEMBER, &proto.value);
        // The first constant is the default, so it stays first.
        if let Some((_, rest)) = constants.split_first_mut().filter(|_| self.is_normalized) {
            rest.sort_by_key(|(_, constant)| constant.number());
        }
        self.block(&format!("enum {}", proto.name()), |printer| {
            let reserved = proto.reserved_range.iter().map(|range| (range.start(), range.end())).collect();
            printer.reserved(reserved, i32::MAX, &proto.reserved_name);
            printer.section(|printer| {
                printer.option_lines(path);
                for (path, constant) in &constants {
                    let options = printer.option_list(path, Vec::new());
                    printer.line(&format!("{} = {}{options};", constant.name(), constant.number()));
                }
            });
        });
    }

    fn service(&mut self, path: &[i32], proto: &ServiceDescriptorProto) {
        let scope = join(self.linked.file.package(), proto.name());
        let stream = |is_stream| if is_stream { "stream " } else { "" };
        self.block(&format!("service {}", proto.name()), |printer| {
            printer.option_lines(path);
            printer.section(|printer| {
                for (path, method) in children(path, tag::MEMBER, &proto.method) {
                    let input = [stream(method.client_streaming()), &printer.type_name(&scope, method.input_type())];
                    let output = [stream(method.server_streaming()), &printer.type_name(&scope, method.output_type())];
                    let head = format!("rpc {} ({}) returns ({})", method.name(), input.concat(), output.concat());
                    if !printer.settings(&path, Vec::new()).is_empty() {
                        printer.block(&head, |printer| printer.option_lines(&path));
                        printer.text.insert(printer.text.len() - 1, ';');
                    } else {
                        printer.line(&format!("{head};"));
                    }
                }
            });
        });
    }
}

fn span(start: i32, end: i32, max: i32) -> String {
    match end {
        _ if end == start => start.to_string(),
        _ if end >= max => format!("{start} to max"),
        _ => format!("{start} to {end}"),
    }
}

/// `default` and `json_name`, which are written like options but are not stored as such.
fn pseudo_options(field: &FieldDescriptorProto) -> Vec<(String, String)> {
    let default = field.default_value.as_deref().map(|text| match field.r#type() {
        Type::String => quoted(text.as_bytes()),
        Type::Bytes => format!("\"{text}\""),
        _ => text.to_owned(),
    });
    let json_name = (field.json_name() != camel_case(field.name())).then(|| quoted(field.json_name().as_bytes()));
    let named = [("default", default), ("json_name", json_name)];
    named.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
}
