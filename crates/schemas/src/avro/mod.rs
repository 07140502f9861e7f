//! Avro, with the behaviour of Apache Avro 1.12 for Java. The `apache-avro` crate is not used,
//! because schema text and compatibility results must match Java's, with which the tests compare
//! them.
//!
//! `model` has the types. `parse` and `print` turn a schema's text into them and back,
//! `compatibility` compares two schemas, and `read` and `write` handle payloads. `input` chooses the notation for `write`.

mod compatibility;
mod decimals;
mod defaults;
mod fault;
mod input;
mod logical;
mod model;
mod parse;
mod print;
mod read;
mod sample;
mod text;
mod write;

use self::fault::Fault;
use self::model::{Kind, Model};
use self::print::Style;
use crate::format::{
    Dialect, Import, Incompatibility, InvalidPayload, InvalidSchema, MAX_PAYLOAD_DEPTH, MAX_SCHEMA_DEPTH,
};
use crate::memory::{Turn, admit_ordered};
use crate::ordered::Json;
use crate::readable::{InputNotation, Notation};

/// What is checked beyond the structure of a schema.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Checks {
    None,
    Names,
    /// Names and defaults.
    All,
}

#[derive(Debug)]
pub struct AvroSchema {
    model: Model,
    canonical: String,
}

impl AvroSchema {
    pub(crate) fn misreadings(&self, writer: &Self) -> Vec<Incompatibility> {
        compatibility::problems(&self.model, &writer.model, true)
    }

    pub(crate) fn parse_with(checks: Checks, text: &str, imports: &[Import<'_>]) -> Result<Self, InvalidSchema> {
        let model = parse::parse(text, imports, checks != Checks::None).map_err(InvalidSchema)?;
        let canonical = print::print(&model, Style::Java);
        if text::depth(&canonical) > MAX_SCHEMA_DEPTH {
            return Err(InvalidSchema(format!(
                "with each type defined where it is first used, the schema is nested more than {MAX_SCHEMA_DEPTH} \
                 levels deep; define types before their use"
            )));
        }
        if checks == Checks::All {
            defaults::check(&model).map_err(InvalidSchema)?;
        }
        Ok(Self { model, canonical: canonical.to_string() })
    }

    /// The canonical text with the imported types written out, as generated classes have it.
    pub(crate) fn resolved_text(&self) -> Result<String, InvalidSchema> {
        self.resolved(Style::Java).ok_or_else(|| {
            InvalidSchema(format!(
                "with its references written out, it is nested more than {MAX_SCHEMA_DEPTH} levels deep"
            ))
        })
    }

    /// A text that equal schemas share, whatever the order of their attributes and wherever their types are defined.
    pub(crate) fn identity(&self) -> String {
        self.resolved(Style::Normalized).unwrap_or_else(|| self.normalized_text())
    }

    fn resolved(&self, style: Style) -> Option<String> {
        let _turn = Turn::take(self.model.memory);
        let json = print::print_from(&self.model, style, 0);
        (text::depth(&json) <= MAX_SCHEMA_DEPTH).then(|| json.to_string())
    }

    pub(crate) fn has_field(&self, name: &str) -> bool {
        matches!(&self.model[self.model.root].kind, Kind::Record(record) if record.positions.contains_key(name))
    }

    pub(crate) fn decode_as(&self, payload: &[u8], notation: Notation) -> Result<String, InvalidPayload> {
        read::decode(&self.model, payload, notation).map_err(|fault| self.invalid(fault))
    }

    pub(crate) fn encode_from(&self, json: &str, notation: InputNotation) -> Result<Vec<u8>, InvalidPayload> {
        let _turn = admit_ordered(json)?;
        // An empty array at the greatest depth is one more level of JSON.
        let value = Json::parse(json, MAX_PAYLOAD_DEPTH + 1)
            .map_err(|error| InvalidPayload(format!("the value is not valid JSON: {error}")))?;
        let payload = input::encode(&self.model, &value, json.len(), notation).map_err(|fault| self.invalid(fault))?;
        // What is written has to be within the limits of reading.
        self.validate(&payload)?;
        Ok(payload)
    }

    fn invalid(&self, fault: Fault) -> InvalidPayload {
        InvalidPayload(fault.describe(self.model[self.model.root].simple_name()))
    }
}

impl Dialect for AvroSchema {
    fn parse(text: &str, imports: &[Import<'_>]) -> Result<Self, InvalidSchema> {
        Self::parse_with(Checks::All, text, imports)
    }

    fn memory(&self) -> usize {
        self.model.memory + self.canonical.capacity()
    }

    fn canonical_text(&self) -> String {
        self.canonical.clone()
    }

    fn normalized_text(&self) -> String {
        print::print(&self.model, Style::Normalized).to_string()
    }

    fn record_name(&self, payload: &[u8]) -> Option<String> {
        let id = match &self.model[self.model.root].kind {
            Kind::Union(union) => read::branch_of(union, payload)?,
            _ => self.model.root,
        };
        self.model[id].name.as_ref().map(|name| name.full().to_owned())
    }

    fn problems_reading(&self, writer: &Self) -> Vec<Incompatibility> {
        compatibility::problems(&self.model, &writer.model, false)
    }

    fn validate(&self, payload: &[u8]) -> Result<(), InvalidPayload> {
        read::validate(&self.model, payload).map_err(|fault| self.invalid(fault))
    }

    fn decode(&self, payload: &[u8]) -> Result<String, InvalidPayload> {
        self.decode_as(payload, Notation::Standard)
    }

    fn encode(&self, json: &str) -> Result<Vec<u8>, InvalidPayload> {
        self.encode_from(json, InputNotation::Standard)
    }
}
