//! A client of a schema registry with Confluent's REST API, for `raftsman schemas` and the console
//! tools. Reading order: `servers` (URLs, authentication and retries), then `client` (the
//! requests).

mod client;
mod servers;

use std::fs::File;
use std::io::Read;
use std::path::Path;

use raftsman_schemas::registry::Subject;
use raftsman_schemas::registry::wire::Part;
use raftsman_schemas::{Format, MAX_SCHEMA_BYTES};
use raftsman_settings::syntax::encoding::decode;

pub use client::{Definition, LATEST, RegistryClient, Stored};
pub use servers::{RegistryError, URL, inherit_sasl_credentials};

use crate::failure::Failure;

/// The format of one of Confluent's classes, named with or without its package. `kind` is how the
/// name ends, such as `MessageReader`.
pub fn format_of_class(class: &str, kind: &str) -> Option<Format> {
    let class = class.trim();
    let name = class.rsplit('.').next().filter(|_| class.starts_with("io.confluent.kafka.")).unwrap_or(class);
    match name.strip_suffix(kind)?.trim_start_matches("Kafka") {
        "Avro" => Some(Format::Avro),
        "Protobuf" => Some(Format::Protobuf),
        "JsonSchema" => Some(Format::Json),
        _ => None,
    }
}

pub fn part_name(part: Part) -> &'static str {
    match part {
        Part::Key => "key",
        Part::Value => "value",
    }
}

/// The subject by the default strategy, such as `orders-value`.
pub fn topic_subject(topic: &str, part: Part) -> Subject {
    Subject::new(&format!("{topic}-{}", part_name(part)))
}

pub fn read_schema_file(path: &Path) -> Result<String, Failure> {
    let shown = path.display();
    // UTF-16 takes twice the space.
    let limit = 2 * MAX_SCHEMA_BYTES;
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(limit as u64 + 1).read_to_end(&mut bytes))
        .map_err(Failure::system(format!("cannot read {shown}")))?;
    if bytes.len() > limit {
        return Err(Failure::Usage(format!("{shown} is too large: a schema has at most {MAX_SCHEMA_BYTES} bytes")));
    }
    decode(&bytes).ok_or_else(|| Failure::Usage(format!("{shown} is not text in UTF-8; save it as UTF-8")))
}
