//! What the three formats have in common.

/// The largest schema, together with all that it imports.
pub const MAX_SCHEMA_BYTES: usize = 4 << 20;

/// How deep a schema's text may nest. All work on a schema fits into a stack of 2 MiB.
pub const MAX_SCHEMA_DEPTH: usize = 100;

/// How deep a record's value may nest.
pub const MAX_PAYLOAD_DEPTH: usize = 100;

/// A schema that another one refers to.
#[derive(Debug, Clone, Copy)]
pub struct Import<'a> {
    /// The name under which it is referred to: a type in Avro, a file in Protobuf, a `$ref` in JSON Schema.
    pub name: &'a str,
    pub text: &'a str,
}

/// Says what is wrong with a schema's text, and where.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidSchema(pub String);

/// Says why a value does not fit its schema, and at which field.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidPayload(pub String);

/// One reason why a reader's schema cannot read what a writer's schema describes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Incompatibility {
    /// The name that other registries have for the rule, such as `READER_FIELD_MISSING_DEFAULT_VALUE`.
    pub rule: &'static str,
    /// The field, by its names, such as `Order.customer.id`.
    pub path: String,
    /// What breaks and how to mend it, in terms of "the reader" and "the writer".
    pub explanation: String,
}

/// A parsed schema of one format.
pub trait Dialect: Sized + Send + Sync {
    /// `imports` has all schemas that the text refers to, directly or not. Each stands after those that it needs.
    fn parse(text: &str, imports: &[Import<'_>]) -> Result<Self, InvalidSchema>;

    /// The text that a registry stores. Texts that differ only in white space give the same one.
    fn canonical_text(&self) -> String;

    /// The text that a registry stores when it is asked to `normalize`.
    fn normalized_text(&self) -> String;

    /// An upper estimate of the bytes that the schema holds, including what it compiles on first use.
    fn memory(&self) -> usize;

    /// The full name of the type of a payload, by which a subject can be named.
    fn record_name(&self, payload: &[u8]) -> Option<String>;

    /// Why this schema cannot read all that `writer` describes. Empty if it can.
    fn problems_reading(&self, writer: &Self) -> Vec<Incompatibility>;

    /// Checks a payload: the bytes of a key or value after the schema's id.
    fn validate(&self, payload: &[u8]) -> Result<(), InvalidPayload>;

    /// Shows a payload as JSON on one line, with the fields in the schema's order.
    fn decode(&self, payload: &[u8]) -> Result<String, InvalidPayload>;

    /// Makes a payload from JSON, such as that of [`decode`](Dialect::decode).
    fn encode(&self, json: &str) -> Result<Vec<u8>, InvalidPayload>;
}
