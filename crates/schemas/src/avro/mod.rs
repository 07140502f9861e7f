//! Avro, with the behaviour of Apache Avro 1.12 for Java. The `apache-avro` crate is not used,
//! because schema text and compatibility results must match Java's, with which the tests compare
//! them.
//!
//! `model` has the types. `parse` and `print` turn a schema's text into them and back,
//! `compatibility` compares two schemas, and `read` and `write` handle payloads.

mod compatibility;
mod defaults;
mod fault;
mod model;
mod parse;
mod print;
mod read;
mod text;
mod write;

use self::fault::Fault;
use self::model::{Kind, Model};
use self::print::Style;
use crate::format::{
    Dialect, Import, Incompatibility, InvalidPayload, InvalidSchema, MAX_PAYLOAD_DEPTH, MAX_SCHEMA_DEPTH,
};
use crate::ordered::Json;

/// The most bytes that decoding or encoding one payload may produce.
const MAX_OUTPUT_BYTES: usize = 64 << 20;

#[derive(Debug)]
pub struct AvroSchema {
    model: Model,
    canonical: String,
}

impl AvroSchema {
    pub(crate) fn parse_with_any_defaults(text: &str, imports: &[Import<'_>]) -> Result<Self, InvalidSchema> {
        let model = parse::parse(text, imports).map_err(InvalidSchema)?;
        let canonical = print::print(&model, Style::Java);
        if text::depth(&canonical) > MAX_SCHEMA_DEPTH {
            return Err(InvalidSchema(format!(
                "with each type defined where it is first used, the schema is nested more than {MAX_SCHEMA_DEPTH} \
                 levels deep; define types before their use"
            )));
        }
        Ok(Self { model, canonical: canonical.to_string() })
    }

    fn invalid(&self, fault: Fault) -> InvalidPayload {
        InvalidPayload(fault.describe(self.model[self.model.root].simple_name()))
    }
}

impl Dialect for AvroSchema {
    fn parse(text: &str, imports: &[Import<'_>]) -> Result<Self, InvalidSchema> {
        let schema = Self::parse_with_any_defaults(text, imports)?;
        defaults::check(&schema.model).map_err(InvalidSchema)?;
        Ok(schema)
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
        compatibility::problems(&self.model, &writer.model)
    }

    fn validate(&self, payload: &[u8]) -> Result<(), InvalidPayload> {
        read::validate(&self.model, payload).map_err(|fault| self.invalid(fault))
    }

    fn decode(&self, payload: &[u8]) -> Result<String, InvalidPayload> {
        read::decode(&self.model, payload).map_err(|fault| self.invalid(fault))
    }

    fn encode(&self, json: &str) -> Result<Vec<u8>, InvalidPayload> {
        // An empty array at the greatest depth is one more level of JSON.
        let value = Json::parse(json, MAX_PAYLOAD_DEPTH + 1)
            .map_err(|error| InvalidPayload(format!("the value is not valid JSON: {error}")))?;
        let payload = write::encode(&self.model, &value, json.len()).map_err(|fault| self.invalid(fault))?;
        // What is written has to be within the limits of reading.
        self.validate(&payload)?;
        Ok(payload)
    }
}
