//! Protobuf: proto2 and proto3, as text or as a `FileDescriptorProto` in base64.
//!
//! `source` reads one file; `scan` and `check` reject what would overwhelm the libraries. `link`
//! joins the file with its imports, and `print` writes it again. `types` is the model on which
//! `compatibility` and the codec (`validate`, `decode`, `encode`) work. The codec is our own
//! because that of `prost-reflect` orders maps at random and follows `Any` to any depth.

mod builtin;
mod check;
mod compatibility;
mod decode;
mod encode;
mod link;
mod logical;
mod names;
mod options;
mod print;
mod sample;
mod scan;
mod source;
mod types;
mod validate;
mod wire;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost::Message as _;

use self::link::Linked;
pub use self::link::check_imports;
use self::print::Style;
use self::source::{Declarations, Source};
use self::types::Types;
use crate::format::{Dialect, Import, Incompatibility, InvalidPayload, InvalidSchema};
use crate::readable::Notation;

/// The paths in the `import` statements of a file. Empty if the file has a syntax error, which parsing it reports.
pub fn imports_of(text: &str) -> Vec<String> {
    let source = Source::read(text.trim_start_matches('\u{feff}'), &mut Declarations::default());
    source.map(|source| source.file.dependency).unwrap_or_default()
}

pub struct ProtobufSchema {
    linked: Box<Linked>,
    types: Types,
    descriptor: Vec<u8>,
}

impl ProtobufSchema {
    /// The `FileDescriptorProto` in base64, which a registry returns for `format=serialized`.
    pub fn serialized(&self) -> String {
        BASE64_STANDARD.encode(&self.descriptor)
    }

    /// The text without extensions and custom options, which a registry returns for `format=ignore_extensions`.
    pub(crate) fn text_without_extensions(&self) -> String {
        print::file(&self.linked, Style::WithoutExtensions)
    }

    pub(crate) fn has_field(&self, name: &str) -> bool {
        self.linked.file.message_type.iter().flat_map(|message| &message.field).any(|field| field.name() == name)
    }

    /// Like [`Dialect::encode`], for any message of the file. The name may leave out the package.
    pub fn encode_message(&self, name: &str, json: &str) -> Result<Vec<u8>, InvalidPayload> {
        let indexes = self.types.indexes_of(name);
        let indexes = indexes.ok_or_else(|| InvalidPayload(format!("the schema has no message {}", brief(name))))?;
        encode::payload(&self.types, &indexes, json)
    }

    pub fn has_message(&self, name: &str) -> bool {
        self.types.indexes_of(name).is_some()
    }

    /// [`Dialect::decode`]. `shows_zeros` adds the fields whose zero or empty value a payload leaves out.
    pub fn to_json(&self, payload: &[u8], shows_zeros: bool) -> Result<String, InvalidPayload> {
        self.decode_as(payload, shows_zeros, Notation::Standard)
    }

    /// The length of the message indexes with which a payload begins.
    pub fn indexes_len(&self, payload: &[u8]) -> Result<usize, InvalidPayload> {
        Ok(payload.len() - validate::split_payload(&self.types, payload)?.1.len())
    }

    pub(crate) fn decode_as(
        &self,
        payload: &[u8],
        shows_zeros: bool,
        notation: Notation,
    ) -> Result<String, InvalidPayload> {
        let (message, body) = validate::split_payload(&self.types, payload)?;
        decode::json(&self.types, message, body, shows_zeros, notation).map_err(|fault| fault.in_payload(message))
    }

    fn link(text: &str, imports: &[Import<'_>]) -> Result<Self, String> {
        let (linked, types) = link::link(text, imports)?;
        let options = |path: &[i32]| linked.options.get(path).map(|options| options.encoded.clone());
        let descriptor = source::with_options(&linked.file.encode_to_vec(), options)?;
        Ok(Self { linked: Box::new(linked), types, descriptor })
    }
}

impl Dialect for ProtobufSchema {
    fn parse(text: &str, imports: &[Import<'_>]) -> Result<Self, InvalidSchema> {
        let schema = Self::link(text, imports).map_err(InvalidSchema)?;
        if !source::is_base64(text) {
            return Ok(schema);
        }
        // A registry stores the text, and a descriptor can say things that are not allowed there.
        let text = schema.canonical_text();
        drop(schema);
        Self::link(&text, imports)
            .map_err(|why| InvalidSchema(format!("the descriptor is not valid when printed as text: {why}")))
    }

    fn canonical_text(&self) -> String {
        print::file(&self.linked, Style::Canonical)
    }

    fn normalized_text(&self) -> String {
        print::file(&self.linked, Style::Normalized)
    }

    fn memory(&self) -> usize {
        self.linked.memory
    }

    fn record_name(&self, payload: &[u8]) -> Option<String> {
        validate::split_payload(&self.types, payload).ok().map(|(message, _)| message.full_name.clone())
    }

    fn problems_reading(&self, writer: &Self) -> Vec<Incompatibility> {
        compatibility::problems(&self.types, &writer.types)
    }

    fn validate(&self, payload: &[u8]) -> Result<(), InvalidPayload> {
        let (message, body) = validate::split_payload(&self.types, payload)?;
        validate::message(&self.types, message, body, 1).map_err(|fault| fault.in_payload(message))
    }

    fn decode(&self, payload: &[u8]) -> Result<String, InvalidPayload> {
        self.to_json(payload, false)
    }

    fn encode(&self, json: &str) -> Result<Vec<u8>, InvalidPayload> {
        encode::payload(&self.types, &[0], json)
    }
}

/// Shortens a caller's text for an error message.
fn brief(text: &str) -> String {
    match text.char_indices().nth(300) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
