//! A schema of any format.

use crate::avro::AvroSchema;
use crate::format::{Dialect, Import, Incompatibility, InvalidPayload, InvalidSchema, MAX_SCHEMA_BYTES};
use crate::json::JsonSchema;
use crate::protobuf::ProtobufSchema;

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
        Schema::parse_with(AvroSchema::parse, format, text, imports)
    }

    /// Confluent's registry accepts Avro defaults that do not fit their fields, so they are in use.
    pub(crate) fn parse_for_registry(
        format: Format,
        text: &str,
        imports: &[Import<'_>],
    ) -> Result<Schema, InvalidSchema> {
        Schema::parse_with(AvroSchema::parse_with_any_defaults, format, text, imports)
    }

    fn parse_with(
        parse_avro: impl Fn(&str, &[Import<'_>]) -> Result<AvroSchema, InvalidSchema>,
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
        match format {
            Format::Avro => parse_avro(text, imports).map(Schema::Avro),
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

    pub fn record_name(&self, payload: &[u8]) -> Option<String> {
        in_dialect!(self, it => it.record_name(payload))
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

    pub fn encode(&self, json: &str) -> Result<Vec<u8>, InvalidPayload> {
        in_dialect!(self, it => it.encode(json))
    }
}
