mod compatibility;
mod generate;
mod limits;
mod parsing;
mod payloads;
mod properties;

use raftsman_schemas::json::JsonSchema;
use raftsman_schemas::{Dialect, Import};

/// The tables write JSON with single quotes, and `V4` to `V2020` for a `$schema`.
fn expand(text: &str) -> String {
    let drafts = [
        ("V4", "http://json-schema.org/draft-04/schema#"),
        ("V6", "http://json-schema.org/draft-06/schema#"),
        ("V2019", "https://json-schema.org/draft/2019-09/schema"),
        ("V2020", "https://json-schema.org/draft/2020-12/schema"),
    ];
    let text =
        drafts.iter().fold(text.to_owned(), |text, (short, url)| text.replace(short, &format!("'$schema':'{url}'")));
    text.replace('\'', "\"")
}

fn parse_with(text: &str, imports: &[(&str, &str)]) -> Result<JsonSchema, String> {
    let texts: Vec<_> = imports.iter().map(|(name, text)| (*name, expand(text))).collect();
    let imports: Vec<_> = texts.iter().map(|(name, text)| Import { name, text }).collect();
    JsonSchema::parse(&expand(text), &imports).map_err(|error| error.0)
}

#[track_caller]
fn schema(text: &str) -> JsonSchema {
    parse_with(text, &[]).unwrap_or_else(|error| panic!("{text}: {error}"))
}

#[track_caller]
fn assert_rejected(text: &str, expected: &str) {
    let error = parse_with(text, &[]).err().unwrap_or_else(|| panic!("accepted: {text:.200}"));
    assert!(error.contains(expected), "{text:.200}: {error}");
}

/// The message, or "" for a valid payload.
fn complaint(schema: &JsonSchema, payload: &str) -> String {
    schema.validate(expand(payload).as_bytes()).err().map(|error| error.0).unwrap_or_default()
}

/// Such as `TYPE_CHANGED@id, MAX_ITEMS_ADDED`.
fn rules(reader: &JsonSchema, writer: &JsonSchema) -> String {
    let problems = reader.problems_reading(writer);
    let texts: Vec<_> =
        problems.iter().map(|p| format!("{}@{}", p.rule, p.path).trim_end_matches('@').to_owned()).collect();
    texts.join(", ")
}
