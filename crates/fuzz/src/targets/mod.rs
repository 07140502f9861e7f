//! The table of all targets.

mod checkpoint_file;
mod compressed_batch;
mod coordinator_sequence;
mod first_users;
mod group_blob;
mod grpc_message;
mod index_file;
mod jaas;
mod jks_store;
mod journal_file;
mod jwt;
mod kafka_metadata;
mod log_files;
mod mapping_rules;
mod message;
mod message_set;
mod metadata_store;
mod produce_input;
mod producer_snapshot;
mod properties;
mod proxy_body;
mod readable;
mod record_batch;
mod request_frame;
mod response_frame;
mod schema;
mod scram;
mod segment_recovery;

#[derive(Debug, Clone, Copy)]
pub struct Target {
    /// Also the name of its fuzzing binary and of its corpus directory.
    pub name: &'static str,
    /// Takes an input. A panic is a finding.
    pub run: fn(&[u8]),
    /// Inputs to start from.
    pub seeds: fn() -> Vec<Vec<u8>>,
}

macro_rules! targets {
    ($($name:ident),* $(,)?) => {
        pub const TARGETS: &[Target] =
            &[$(Target { name: stringify!($name), run: $name::run, seeds: $name::seeds }),*];
    };
}

targets![
    request_frame,
    response_frame,
    record_batch,
    compressed_batch,
    message_set,
    segment_recovery,
    index_file,
    producer_snapshot,
    checkpoint_file,
    journal_file,
    first_users,
    group_blob,
    grpc_message,
    metadata_store,
    kafka_metadata,
    schema,
    proxy_body,
    produce_input,
    readable,
    jks_store,
    mapping_rules,
    properties,
    jaas,
    scram,
    jwt,
    coordinator_sequence,
];
