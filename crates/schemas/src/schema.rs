//! A schema of any format.

use crate::avro::{AvroSchema, Checks};
use crate::format::{Dialect, Import, Incompatibility, InvalidPayload, InvalidSchema, MAX_SCHEMA_BYTES};
use crate::json::JsonSchema;
use crate::memory::Turn;
use crate::protobuf::ProtobufSchema;
use crate::readable::{InputNotation, Notation};

const PARSING_MEMORY_PER_BYTE: usize = 128;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Format {
    Avro,
    Protobuf,
    Json,
}

impl Format {
    pub const ALL: [Format; 3] = [Format::Json, Format::Protobuf, Format::Avro];

    /// The `schemaType` of the registry's API.
    pub fn name(self) -> &'static str {
        match self {
            Format::Avro => "AVRO",
            Format::Protobuf => "PROTOBUF",
            Format::Json => "JSON",
        }
    }

    pub fn from_name(name: &str) -> Option<Format> {
        Format::ALL.into_iter().find(|format| format.name().eq_ignore_ascii_case(name.trim()))
    }
}

/// Its methods are those of [`Dialect`].
pub enum Schema {
    Avro(AvroSchema),
    Protobuf(ProtobufSchema),
    Json(JsonSchema),
}

macro_rules! in_dialect {
    ($schema:expr, $it:ident => $call:expr) => {
        match $schema {
            Schema::Avro($it) => $call,
            Schema::Protobuf($it) => $call,
            Schema::Json($it) => $call,
        }
    };
}

fn without_mark(text: &str) -> &str {
    text.strip_prefix('\u{feff}').unwrap_or(text)
}

impl Schema {
    pub fn parse(format: Format, text: &str, imports: &[Import<'_>]) -> Result<Schema, InvalidSchema> {
        Schema::parse_with(Checks::All, format, text, imports)
    }

    /// For a schema from a registry. Registries have accepted Avro schemas with invalid names and defaults.
    pub fn parse_stored(format: Format, text: &str, imports: &[Import<'_>]) -> Result<Schema, InvalidSchema> {
        Schema::parse_with(Checks::None, format, text, imports)
    }

    pub(crate) fn parse_with(
        checks: Checks,
        format: Format,
        text: &str,
        imports: &[Import<'_>],
    ) -> Result<Schema, InvalidSchema> {
        let size = text.len() + imports.iter().map(|import| import.text.len()).sum::<usize>();
        if size > MAX_SCHEMA_BYTES {
            return Err(InvalidSchema(format!(
                "the schema has {size} bytes with those that it refers to, and the limit is {MAX_SCHEMA_BYTES}"
            )));
        }
        let text = without_mark(text);
        let imports = Vec::from_iter(imports.iter().map(|it| Import { name: it.name, text: without_mark(it.text) }));
        let imports = imports.as_slice();
        let _turn = Turn::take(size * PARSING_MEMORY_PER_BYTE);
        match format {
            Format::Avro => AvroSchema::parse_with(checks, text, imports).map(Schema::Avro),
            Format::Protobuf => ProtobufSchema::parse(text, imports).map(Schema::Protobuf),
            Format::Json => JsonSchema::parse(text, imports).map(Schema::Json),
        }
    }

    pub fn format(&self) -> Format {
        match self {
            Schema::Avro(_) => Format::Avro,
            Schema::Protobuf(_) => Format::Protobuf,
            Schema::Json(_) => Format::Json,
        }
    }

    pub fn canonical_text(&self) -> String {
        in_dialect!(self, it => it.canonical_text())
    }

    pub fn normalized_text(&self) -> String {
        in_dialect!(self, it => it.normalized_text())
    }

    pub fn memory(&self) -> usize {
        in_dialect!(self, it => it.memory())
    }

    /// Whether a top-level record, message or object has the field.
    pub(crate) fn has_field(&self, name: &str) -> bool {
        in_dialect!(self, it => it.has_field(name))
    }

    pub fn record_name(&self, payload: &[u8]) -> Option<String> {
        in_dialect!(self, it => it.record_name(payload))
    }

    /// [`problems_reading`](Self::problems_reading), and the values that would be read as other ones. Registries accept
    /// those.
    pub fn misreadings(&self, writer: &Schema) -> Vec<Incompatibility> {
        match (self, writer) {
            (Schema::Avro(reader), Schema::Avro(writer)) => reader.misreadings(writer),
            _ => self.problems_reading(writer),
        }
    }

    pub fn problems_reading(&self, writer: &Schema) -> Vec<Incompatibility> {
        match (self, writer) {
            (Schema::Avro(reader), Schema::Avro(writer)) => reader.problems_reading(writer),
            (Schema::Protobuf(reader), Schema::Protobuf(writer)) => reader.problems_reading(writer),
            (Schema::Json(reader), Schema::Json(writer)) => reader.problems_reading(writer),
            _ => vec![Incompatibility {
                rule: "SCHEMA_TYPE_CHANGED",
                path: String::new(),
                explanation: format!(
                    "the reader is {} and the writer {}",
                    self.format().name(),
                    writer.format().name()
                ),
            }],
        }
    }

    pub fn validate(&self, payload: &[u8]) -> Result<(), InvalidPayload> {
        in_dialect!(self, it => it.validate(payload))
    }

    pub fn decode(&self, payload: &[u8]) -> Result<String, InvalidPayload> {
        in_dialect!(self, it => it.decode(payload))
    }

    /// JSON for people: logical types appear as what they mean, and nullable fields have no union wrapper.
    pub fn decode_readable(&self, payload: &[u8]) -> Result<String, InvalidPayload> {
        match self {
            Schema::Avro(schema) => schema.decode_as(payload, Notation::Readable),
            Schema::Protobuf(schema) => schema.decode_as(payload, true, Notation::Readable),
            Schema::Json(schema) => schema.decode(payload),
        }
    }

    /// An example for [`encode_input`](Self::encode_input), or `None` if the schema has no small value.
    /// An example for JSON Schema can violate keywords such as `pattern` and `not`.
    pub fn sample(&self) -> Option<String> {
        in_dialect!(self, it => it.sample()).map(|json| json.to_string())
    }

    /// Encodes a user's JSON for the commands, the console and the REST proxy. `message` names a Protobuf message,
    /// and is by default the first.
    pub fn encode_input(
        &self,
        json: &str,
        notation: InputNotation,
        message: Option<&str>,
    ) -> Result<Vec<u8>, InvalidPayload> {
        match (self, message) {
            (Schema::Protobuf(schema), Some(message)) => schema.encode_message(message, json),
            (_, Some(_)) => Err(InvalidPayload("the schema is not Protobuf: name no message".to_owned())),
            (Schema::Avro(schema), None) => schema.encode_from(json, notation),
            (other, None) => other.encode(json),
        }
    }

    /// The reverse of [`decode`](Self::decode). For JSON from users, see [`encode_input`](Self::encode_input).
    pub fn encode(&self, json: &str) -> Result<Vec<u8>, InvalidPayload> {
        in_dialect!(self, it => it.encode(json))
    }
}
