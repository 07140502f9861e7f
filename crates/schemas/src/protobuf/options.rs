//! Brings an element's options into one form, however they were written or encoded.
//!
//! An option that is declared is encoded by its type and printed from there. One that is not stays
//! an `UninterpretedOption`. A descriptor's option that is only an unknown number has no name to
//! print, and is dropped.

use std::collections::BTreeSet;
use std::fmt::Debug;

use prost::Message as _;
use prost_reflect::prost_types::UninterpretedOption;
use prost_reflect::{DescriptorPool, DynamicMessage, Kind, MessageDescriptor, Value};

use super::names::Names;
use super::scan;
use super::source::UNINTERPRETED_OPTION;
use super::wire::{self, Reader};

pub struct Options {
    pub encoded: Vec<u8>,
    /// Names and values as text: the standard options by number, then custom ones by name, then
    /// those that are not declared.
    pub settings: Vec<(String, String)>,
}

pub struct Interpreter<'a> {
    pub pool: &'a DescriptorPool,
    pub names: &'a Names,
    pub map_entries: &'a BTreeSet<String>,
}

impl Interpreter<'_> {
    pub fn read(&self, kind: &MessageDescriptor, scope: &str, raw: &[u8]) -> Result<Options, String> {
        let (mut declared, mut undeclared) = (Vec::new(), Vec::new());
        let mut reader = Reader(raw);
        while let Some((number, value)) = reader.field()? {
            if number != UNINTERPRETED_OPTION {
                value.put_field(number, &mut declared);
                continue;
            }
            let option = UninterpretedOption::decode(value.bytes).map_err(|error| error.to_string())?;
            let interpreted = self.interpret(kind, scope, &option);
            match interpreted.map_err(|why| format!("{why}, in the option {}", name_of(&option)))? {
                Some(encoded) => declared.extend(encoded),
                None => undeclared.push(option),
            }
        }
        let message = DynamicMessage::decode(kind.clone(), declared.as_slice())
            .map_err(|error| format!("the options are not valid: {error}"))?;

        let mut settings = Vec::new();
        for (field, value) in message.fields() {
            settings.extend(self.values(&field.kind(), value, 0).into_iter().map(|text| (field.name().into(), text)));
        }
        let standard = settings.len();
        for (extension, value) in message.extensions() {
            let name = format!("({})", self.names.full(scope, extension.full_name()));
            settings.extend(self.values(&extension.kind(), value, 0).into_iter().map(|text| (name.clone(), text)));
        }
        settings[standard..].sort_by(|left, right| left.0.cmp(&right.0));
        let mut encoded = message.encode_to_vec();
        for option in undeclared {
            settings.push((name_of(&option), value_of(&option)));
            wire::Value::bytes(&option.encode_to_vec()).put_field(UNINTERPRETED_OPTION, &mut encoded);
        }
        Ok(Options { encoded, settings })
    }

    /// Encodes a declared option, by way of the text format: `(a).b = 1` is `[a] { b: 1 }`.
    fn interpret(
        &self,
        kind: &MessageDescriptor,
        scope: &str,
        option: &UninterpretedOption,
    ) -> Result<Option<Vec<u8>>, String> {
        let (mut parts, mut scopes) = (Vec::new(), vec![scope.to_owned()]);
        for part in &option.name {
            if part.is_extension {
                let full_name = self.names.resolve(scope, &part.name_part);
                let extension = full_name.and_then(|full_name| self.pool.get_extension_by_name(&full_name));
                let Some(extension) = extension else { return Ok(None) };
                scopes.splice(..0, extension.kind().as_message().map(|message| message.full_name().to_owned()));
                parts.push(format!("[{}]", extension.full_name()));
            } else {
                let field = kind.get_field_by_name(&part.name_part);
                if parts.is_empty() && field.is_none_or(|field| field.number() == UNINTERPRETED_OPTION) {
                    return Ok(None);
                }
                parts.push(part.name_part.clone());
            }
        }
        let text = format!("{}: {}{}", parts.join(" { "), value_of(option), " }".repeat(parts.len().max(1) - 1));
        let text = scan::without_comments(&text).map_err(|(_, why)| why)?;
        let text = self.with_full_names(&scopes, &text);
        let message = DynamicMessage::parse_text_format(kind.clone(), &text).map_err(|error| error.to_string())?;
        Ok(Some(message.encode_to_vec()))
    }

    /// The text format needs the full name of an extension in `[name]: value`, and `protoc` also takes a relative one.
    fn with_full_names(&self, scopes: &[String], mut rest: &str) -> String {
        let (mut text, mut name_start) = (String::new(), None);
        while let Some(first) = rest.chars().next() {
            let token;
            (token, rest) = rest.split_at(scan::token_length(rest, first));
            if token == "[" {
                name_start = Some(text.len() + 1);
            } else if let Some(start) = name_start.take_if(|_| token == "]")
                && rest.trim_start().starts_with([':', '{', '<'])
            {
                let name: String = text[start..].split_whitespace().collect();
                let resolved = scopes.iter().filter_map(|scope| self.names.resolve(scope, &name));
                let mut meanings = [name.clone()].into_iter().chain(resolved);
                if let Some(extension) = meanings.find_map(|name| self.pool.get_extension_by_name(&name)) {
                    text.replace_range(start.., extension.full_name());
                }
            }
            text.push_str(token);
        }
        text
    }

    /// The text of a value, or of each element of a list.
    fn values(&self, kind: &Kind, value: &Value, depth: usize) -> Vec<String> {
        let elements = value.as_list().unwrap_or(std::slice::from_ref(value));
        let mut texts: Vec<_> = elements.iter().map(|element| self.value(kind, element, depth)).collect();
        if kind.as_message().is_some_and(|entry| self.map_entries.contains(entry.full_name())) {
            texts.sort();
        }
        texts
    }

    fn value(&self, kind: &Kind, value: &Value, depth: usize) -> String {
        // `protox` takes no sign before a word, except in a default.
        let signed = |text: String| if text == "-inf" { "-1e999".to_owned() } else { text };
        match value {
            Value::Bool(value) => value.to_string(),
            Value::I32(value) => value.to_string(),
            Value::I64(value) => value.to_string(),
            Value::U32(value) => value.to_string(),
            Value::U64(value) => value.to_string(),
            Value::F32(value) => signed(float(value)),
            Value::F64(value) => signed(float(value)),
            Value::String(text) => quoted(text.as_bytes()),
            Value::Bytes(bytes) => quoted(bytes),
            Value::EnumNumber(number) => match kind.as_enum().and_then(|constants| constants.get_value(*number)) {
                Some(constant) => constant.name().to_owned(),
                None => number.to_string(),
            },
            Value::Message(message) => self.message(message, depth),
            Value::List(_) => bracketed('[', &self.values(kind, value, depth + 1), ']', depth),
            Value::Map(_) => unreachable!("the pool has no maps: see check::take_map_entries"),
        }
    }

    fn message(&self, message: &DynamicMessage, depth: usize) -> String {
        let mut members = Vec::new();
        for (field, value) in message.fields() {
            let kind = field.kind();
            let name = kind.as_message().filter(|_| field.is_group()).map_or(field.name(), |group| group.name());
            members.push(format!("{name}: {}", self.value(&kind, value, depth + 1)));
        }
        for (extension, value) in message.extensions() {
            members.push(format!("[{}]: {}", extension.full_name(), self.value(&extension.kind(), value, depth + 1)));
        }
        bracketed('{', &members, '}', depth)
    }
}

/// One item on each line. Lines within an item have their indentation already.
fn bracketed(open: char, items: &[String], close: char, depth: usize) -> String {
    if items.is_empty() {
        return format!("{open}{close}");
    }
    let indent = "  ".repeat(depth);
    format!("{open}\n{indent}  {}\n{indent}{close}", items.join(&format!(",\n{indent}  ")))
}

fn name_of(option: &UninterpretedOption) -> String {
    let parts = option.name.iter().map(|part| match part.is_extension {
        true => format!("({})", part.name_part),
        false => part.name_part.clone(),
    });
    parts.collect::<Vec<_>>().join(".")
}

fn value_of(option: &UninterpretedOption) -> String {
    match option {
        UninterpretedOption { positive_int_value: Some(number), .. } => number.to_string(),
        UninterpretedOption { negative_int_value: Some(number), .. } => number.to_string(),
        UninterpretedOption { double_value: Some(number), .. } => format!("{number:?}").replace("inf", "1e999"),
        UninterpretedOption { string_value: Some(bytes), .. } => quoted(bytes),
        UninterpretedOption { aggregate_value: Some(tokens), .. } => format!("{{ {tokens} }}"),
        _ => option.identifier_value().to_owned(),
    }
}

/// The shortest text of an `f32` or `f64`.
pub fn float(value: &impl Debug) -> String {
    let text = format!("{value:?}").to_ascii_lowercase();
    text.strip_suffix(".0").filter(|whole| *whole != "-0").unwrap_or(&text).to_owned()
}

pub fn quoted(bytes: &[u8]) -> String {
    let mut text = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            match letter {
                '"' | '\'' | '\\' | '\n' | '\r' | '\t' => text.extend(letter.escape_default()),
                _ if letter.is_ascii_control() => text += &format!("\\{:03o}", u32::from(letter)),
                _ => text.push(letter),
            }
        }
        text.extend(chunk.invalid().iter().map(|byte| format!("\\{byte:03o}")));
    }
    text + "\""
}
