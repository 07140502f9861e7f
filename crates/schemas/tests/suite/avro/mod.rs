#![allow(clippy::unwrap_used)]

mod compatibility;
mod generate;
mod java;
mod limits;
mod payloads;
mod properties;
mod texts;

use raftsman_schemas::avro::AvroSchema;
use raftsman_schemas::{Dialect, Import, InvalidSchema};

/// Tables write `'` for `"`.
fn json(text: &str) -> String {
    text.replace('\'', "\"")
}

fn parse_with(text: &str, imports: &[String]) -> Result<AvroSchema, InvalidSchema> {
    let imports: Vec<_> = imports.iter().map(|text| Import { name: "import", text }).collect();
    AvroSchema::parse(text, &imports)
}

fn parse(text: &str) -> Result<AvroSchema, InvalidSchema> {
    AvroSchema::parse(&json(text), &[])
}

#[track_caller]
fn schema(text: &str) -> AvroSchema {
    parse(text).unwrap()
}

fn record(name: &str, fields: &str) -> String {
    format!("{{'type':'record','name':'{name}','fields':[{fields}]}}")
}

fn field(name: &str, schema: &str) -> String {
    format!("{{'name':'{name}','type':{schema}}}")
}

#[track_caller]
fn assert_rejected<T, E: ToString>(result: Result<T, E>, expected: &str) {
    let message = result.err().map_or("accepted".to_owned(), |error| error.to_string());
    assert!(message.contains(expected), "expected {expected:?}, got {message:?}");
}
