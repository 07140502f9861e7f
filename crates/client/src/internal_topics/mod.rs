//! Decodes the records of Kafka's internal topics, for the tools and the console.

mod coordinator_records;
mod json;
mod record_types;

pub use coordinator_records::CoordinatorRecords;
pub use json::{Json, java_float};
pub use record_types::{
    CLUSTER_METADATA, CONSUMER_OFFSETS, MessageSchema, QUORUM_CONTROL, RecordType, SHARE_GROUP_STATE, TRANSACTION_STATE,
};
