//! Kafka's metadata log, the directory `__cluster_metadata-0` (KIP-595, KIP-630, KIP-631).
//!
//! Reading order: `record` (one record), `metadata` (the result of replaying records), `reader` (snapshots and
//! segments), `writer` (a snapshot).

mod metadata;
mod position;
mod reader;
mod record;
mod writer;

pub use metadata::{KafkaMetadata, KafkaTopic, Voter};
pub use position::Position;
pub use reader::{LogReader, ReadError, SegmentEnd};
pub use record::KafkaRecord;
pub use writer::write_snapshot;

/// Levels of Kafka's `metadata.version`, each named after what it introduced.
pub mod level {
    /// 3.3-IV0, the first release for production.
    pub const OLDEST: i16 = 4;
    /// 3.5-IV2.
    pub const SCRAM: i16 = 11;
    /// 3.6-IV2.
    pub const DELEGATION_TOKENS: i16 = 14;
    /// 3.7-IV0.
    pub const CLIENT_METRICS: i16 = 15;
    /// 3.7-IV2.
    pub const DIRECTORIES: i16 = 17;
    /// 3.9-IV0.
    pub const UNCLEAN_ELECTIONS: i16 = 21;
    /// 3.9-IV0.
    pub const DYNAMIC_QUORUM: i16 = 21;
    /// 4.0-IV0.
    pub const KAFKA_4: i16 = 22;
    /// 4.0-IV1.
    pub const ELIGIBLE_LEADER_REPLICAS: i16 = 23;
    /// 4.1-IV0, with share groups and streams groups.
    pub const KAFKA_4_1: i16 = 26;
    /// 4.3-IV0, which Raftsman finalizes.
    pub const OURS: i16 = 30;
    /// 4.4-IV0.
    pub const DEAD_LETTERS: i16 = 31;
    /// 4.4-IV1.
    pub const NETWORKS_IN_ACLS: i16 = 32;
    /// 4.4-IV2, the newest that can be read.
    pub const NEWEST: i16 = 33;

    /// The first release of Kafka that runs with a level.
    pub fn release(level: i16) -> &'static str {
        const LAST_LEVELS: [(i16, &str); 12] = [
            (7, "3.3"),
            (8, "3.4"),
            (11, "3.5"),
            (14, "3.6"),
            (19, "3.7"),
            (20, "3.8"),
            (21, "3.9"),
            (25, "4.0"),
            (27, "4.1"),
            (29, "4.2"),
            (30, "4.3"),
            (NEWEST, "4.4"),
        ];
        LAST_LEVELS.iter().find(|(last, _)| level <= *last).map_or("after 4.4", |(_, release)| release)
    }
}
