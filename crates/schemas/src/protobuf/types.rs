//! The messages and enums of a schema and its imports, as far as payloads depend on them.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{DescriptorProto, FieldDescriptorProto};
use prost_reflect::{EnumDescriptor, FileDescriptor, MessageDescriptor, Syntax};

use super::names::{join, within};
use super::wire::Wire;

pub const TIMESTAMP_SECONDS: std::ops::RangeInclusive<i64> = -62_135_596_800..=253_402_300_799;

pub const DURATION_SECONDS: std::ops::RangeInclusive<i64> = -315_576_000_000..=315_576_000_000;

pub struct Types {
    pub package: String,
    pub messages: Vec<Message>,
    pub enums: Vec<Enum>,
    by_name: BTreeMap<String, usize>,
    top_level: Nested,
}

pub struct Message {
    pub full_name: String,
    /// As declared, then the extensions.
    pub fields: Vec<Field>,
    pub oneofs: Vec<String>,
    pub required_fields: usize,
    /// The indexes of the fields that are zero or empty unless they are set.
    pub without_presence: Vec<usize>,
    pub json: JsonForm,
    /// Whether the schema's own file declares it with the word `message`.
    pub is_own: bool,
    by_number: BTreeMap<u32, usize>,
    by_name: BTreeMap<String, usize>,
    nested: Nested,
}

/// The messages in a scope, which payloads name by their index.
struct Nested {
    declared: Vec<usize>,
    /// How many maps and groups declare a message there too.
    inline: usize,
}

/// How the JSON mapping shows a message.
#[derive(Clone, Copy, PartialEq)]
pub enum JsonForm {
    Object,
    /// As its only field: the wrappers, `Struct` and `ListValue`.
    Unwrapped,
    Value,
    Any,
    Timestamp,
    Duration,
    FieldMask,
}

pub struct Field {
    pub name: String,
    pub json_name: String,
    pub number: u32,
    pub kind: Type,
    /// The index of its message or enum in `Types`.
    pub target: usize,
    pub label: Label,
    pub is_map: bool,
    pub is_packed: bool,
    pub is_proto3: bool,
    /// Whether a zero differs from no value.
    pub has_presence: bool,
    pub oneof: Option<usize>,
}

pub struct Enum {
    pub full_name: String,
    /// Of several names for a number, the first.
    pub names: BTreeMap<i32, String>,
    pub numbers: BTreeMap<String, i32>,
}

impl Types {
    pub fn new(
        own: &FileDescriptor,
        inline: &BTreeMap<String, Type>,
        google_files: &BTreeSet<String>,
    ) -> Result<Types, String> {
        let pool = own.parent_pool();
        let messages = pool.all_messages().enumerate().map(|(index, message)| (message.full_name().to_owned(), index));
        let enums = pool.all_enums().enumerate().map(|(index, constants)| (constants.full_name().to_owned(), index));
        let builder = Builder { own, inline, google_files, messages: messages.collect(), enums: enums.collect() };
        Ok(Types {
            package: own.package_name().to_owned(),
            messages: pool.all_messages().map(|message| builder.message(&message)).collect::<Result<_, _>>()?,
            enums: pool.all_enums().map(|constants| Enum::new(&constants)).collect(),
            top_level: builder.nested(own.package_name(), &own.file_descriptor_proto().message_type),
            by_name: builder.messages,
        })
    }

    pub fn message(&self, full_name: &str) -> Option<&Message> {
        self.by_name.get(full_name).map(|index| &self.messages[*index])
    }

    /// A message's name without the schema's package.
    pub fn local_name<'a>(&self, message: &'a Message) -> &'a str {
        within(&self.package, &message.full_name).unwrap_or(&message.full_name)
    }

    /// The message at an index in `outer`, or at the top of the file.
    ///
    /// Java's serializer counts only what is declared as a `message`. Those that count in the
    /// descriptor also count the entries of maps, so an index past the end is read in their way.
    pub fn at_index(&self, outer: Option<&Message>, index: usize) -> Option<&Message> {
        let Nested { declared, inline } = outer.map_or(&self.top_level, |outer| &outer.nested);
        let found = declared.get(index).or_else(|| declared.get(index.checked_sub(*inline)?))?;
        Some(&self.messages[*found])
    }

    pub fn indexes_of(&self, name: &str) -> Option<Vec<usize>> {
        let name = name.trim_start_matches('.');
        let message = self.message(name).filter(|message| message.is_own);
        let message = message.or_else(|| self.message(&join(&self.package, name)))?;
        let (mut scope, mut nested, mut indexes) = (self.package.clone(), &self.top_level, Vec::new());
        for part in within(&self.package, &message.full_name)?.split('.') {
            scope = join(&scope, part);
            let index = *self.by_name.get(&scope)?;
            indexes.push(nested.declared.iter().position(|declared| *declared == index)?);
            nested = &self.messages[index].nested;
        }
        Some(indexes)
    }

    /// The field's message, if it is a message, a group or a map.
    pub fn target(&self, field: &Field) -> Option<&Message> {
        matches!(field.kind, Type::Message | Type::Group).then(|| &self.messages[field.target])
    }

    /// Whether the field is of the enum that JSON shows as `null`.
    pub fn is_null_value(&self, field: &Field) -> bool {
        field.kind == Type::Enum && self.enums[field.target].full_name == "google.protobuf.NullValue"
    }
}

impl Message {
    pub fn index_of(&self, number: u32) -> Option<usize> {
        self.by_number.get(&number).copied()
    }

    pub fn field(&self, number: u32) -> Option<&Field> {
        self.index_of(number).map(|index| &self.fields[index])
    }

    /// By its name or its JSON name.
    pub fn field_named(&self, name: &str) -> Option<&Field> {
        self.by_name.get(name).map(|index| &self.fields[*index])
    }
}

impl Field {
    pub fn is_repeated(&self) -> bool {
        self.label == Label::Repeated
    }

    pub fn wire(&self) -> Wire {
        match self.kind {
            Type::Double | Type::Fixed64 | Type::Sfixed64 => Wire::Fixed64,
            Type::Float | Type::Fixed32 | Type::Sfixed32 => Wire::Fixed32,
            Type::String | Type::Bytes | Type::Message => Wire::Bytes,
            Type::Group => Wire::Group,
            _ => Wire::Varint,
        }
    }

    /// Whether a list of its type can be packed.
    pub fn is_numeric(&self) -> bool {
        !matches!(self.wire(), Wire::Bytes | Wire::Group)
    }
}

impl Enum {
    fn new(descriptor: &EnumDescriptor) -> Enum {
        let constants = &descriptor.enum_descriptor_proto().value;
        Enum {
            full_name: descriptor.full_name().to_owned(),
            names: constants.iter().rev().map(|constant| (constant.number(), constant.name().to_owned())).collect(),
            numbers: constants.iter().map(|constant| (constant.name().to_owned(), constant.number())).collect(),
        }
    }
}

pub fn scalar_name(kind: Type) -> String {
    kind.as_str_name().trim_start_matches("TYPE_").to_ascii_lowercase()
}

/// The JSON name of a field that has no `json_name`.
pub fn camel_case(name: &str) -> String {
    let mut parts = name.split('_');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for mut letters in parts.map(str::chars) {
        text.extend(letters.next().map(|first| first.to_ascii_uppercase()));
        text.extend(letters);
    }
    text
}

struct Builder<'a> {
    own: &'a FileDescriptor,
    inline: &'a BTreeMap<String, Type>,
    google_files: &'a BTreeSet<String>,
    messages: BTreeMap<String, usize>,
    enums: BTreeMap<String, usize>,
}

impl Builder<'_> {
    fn message(&self, descriptor: &MessageDescriptor) -> Result<Message, String> {
        let (proto, file, full_name) =
            (descriptor.descriptor_proto(), descriptor.parent_file(), descriptor.full_name());
        let mut fields: Vec<_> = proto.field.iter().map(|field| self.field(field, file.syntax())).collect();
        for extension in descriptor.extensions() {
            let name = extension.json_name().to_owned();
            let field = self.field(extension.field_descriptor_proto(), extension.parent_file().syntax());
            fields.push(Field { json_name: name.clone(), name, has_presence: true, oneof: None, ..field });
        }
        let mut by_number = BTreeMap::new();
        for (index, field) in fields.iter().enumerate() {
            if by_number.insert(field.number, index).is_some() {
                return Err(format!("two extensions of {full_name} have the number {}", field.number));
            }
        }
        let names = fields.iter().map(|field| field.name.clone()).zip(0..);
        let json_names = fields.iter().map(|field| field.json_name.clone()).zip(0..);
        let json = match descriptor.name() {
            _ if !self.google_files.contains(file.name()) => JsonForm::Object,
            "Value" => JsonForm::Value,
            "Any" => JsonForm::Any,
            "Timestamp" => JsonForm::Timestamp,
            "Duration" => JsonForm::Duration,
            "FieldMask" => JsonForm::FieldMask,
            "Struct" | "ListValue" => JsonForm::Unwrapped,
            _ if file.name() == "google/protobuf/wrappers.proto" => JsonForm::Unwrapped,
            _ => JsonForm::Object,
        };
        Ok(Message {
            full_name: full_name.to_owned(),
            oneofs: proto.oneof_decl.iter().map(|oneof| oneof.name().to_owned()).collect(),
            without_presence: (0..fields.len())
                .filter(|at| fields[*at].is_repeated() || !fields[*at].has_presence)
                .collect(),
            required_fields: fields.iter().filter(|field| field.label == Label::Required).count(),
            json,
            is_own: file == *self.own && !self.inline.contains_key(full_name),
            by_number,
            by_name: names.chain(json_names).collect(),
            nested: self.nested(full_name, &proto.nested_type),
            fields,
        })
    }

    fn field(&self, proto: &FieldDescriptorProto, syntax: Syntax) -> Field {
        let (kind, is_proto3) = (proto.r#type(), syntax == Syntax::Proto3);
        let type_name = proto.type_name().trim_start_matches('.');
        let targets = if kind == Type::Enum { &self.enums } else { &self.messages };
        Field {
            name: proto.name().to_owned(),
            json_name: proto.json_name().to_owned(),
            number: proto.number() as u32,
            kind,
            target: targets.get(type_name).copied().unwrap_or_default(),
            label: proto.label(),
            is_map: self.inline.get(type_name) == Some(&Type::Message),
            is_packed: proto.options.as_ref().and_then(|options| options.packed).unwrap_or(is_proto3),
            is_proto3,
            has_presence: !is_proto3 || kind == Type::Message || proto.oneof_index.is_some() || proto.proto3_optional(),
            oneof: proto.oneof_index.filter(|_| !proto.proto3_optional()).map(|index| index as usize),
        }
    }

    fn nested(&self, scope: &str, messages: &[DescriptorProto]) -> Nested {
        let names = messages.iter().map(|message| join(scope, message.name()));
        let names = names.filter(|name| !self.inline.contains_key(name));
        let declared: Vec<_> = names.filter_map(|name| self.messages.get(&name).copied()).collect();
        Nested { inline: messages.len() - declared.len(), declared }
    }
}

pub fn snake_case(name: &str) -> String {
    let letters = name.chars().map(|letter| (letter.is_ascii_uppercase().then_some('_'), letter.to_ascii_lowercase()));
    letters.flat_map(|(separator, letter)| separator.into_iter().chain([letter])).collect()
}
