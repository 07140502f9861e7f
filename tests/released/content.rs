//! What the archives of released data contain.

use raftsman_client::ProducerRecord;
use raftsman_testkit::ClusterOptions;

const FIRST_TIMESTAMP_MS: i64 = 1_700_000_000_000;
pub const KEYS: i64 = 100;
/// The topics with their numbers of partitions: one for each codec, a compacted one, and one with
/// two replicas.
pub const TOPICS: [(&str, i64); 7] =
    [("none", 3), ("gzip", 3), ("snappy", 3), ("lz4", 3), ("zstd", 3), ("compacted", 2), ("two", 1)];
/// The topic, partition and log start offset of a partition whose first records were deleted.
pub const SHORTENED: (&str, i64, i64) = ("lz4", 0, 50);
/// Two classic groups with committed offsets in the topic `gzip`.
pub const GROUPS: [&str; 2] = ["g1", "g2"];
/// A group of the consumer protocol, with its offset in the topic `two`.
pub const CONSUMER_GROUP: (&str, i64) = ("new", 77);
/// Has accepted all records of the topic `queue` but the last.
pub const SHARE_GROUP: &str = "workers";
/// Reads the topic `two`.
pub const STREAMS_GROUP: &str = "counts";
/// Wrote this many transactions of ten records to the topic `txn`, aborted the odd ones, and left
/// one more open.
pub const TRANSACTIONS: (&str, i32) = ("kept", 6);

/// What differs between archives.
#[derive(Debug, Clone, Copy)]
pub struct Content {
    /// The number of records that were written to each of [`TOPICS`].
    pub records: i64,
    /// Whether there are transactions, the newer groups, a moved partition and a cluster-wide
    /// setting.
    pub has_newer_state: bool,
    pub has_streams_group: bool,
}

impl Content {
    pub fn own(release: &str) -> Content {
        let has_newer_state = release != "d5a8b3b";
        Content { records: 300, has_newer_state, has_streams_group: has_newer_state }
    }

    pub fn shared(release: &str) -> Content {
        Content { records: 3_000, has_streams_group: false, ..Content::own(release) }
    }

    /// The offsets of each of [`GROUPS`], by partition.
    pub fn committed(self) -> [i64; 3] {
        [1, 2, 3].map(|n| n * self.records / 30)
    }
}

/// Record `number` of a topic with this many partitions.
pub fn record(topic: &str, partitions: i64, number: i64) -> ProducerRecord {
    let padding = if topic == "none" { 2_000 } else { number % 50 };
    ProducerRecord {
        topic: topic.into(),
        partition: Some((number % partitions) as i32),
        key: Some((number % KEYS).to_string().into()),
        value: Some(format!("{topic}-{number} {}", "x".repeat(padding as usize)).into()),
        headers: vec![("n".to_owned(), Some(number.to_string().into()))],
        timestamp_ms: Some(FIRST_TIMESTAMP_MS + number),
    }
}

/// The options of the clusters that write and open the archives.
pub fn cluster_options() -> ClusterOptions {
    let settings = [
        ("offsets.topic.num.partitions", "5"),
        ("transaction.state.log.num.partitions", "3"),
        ("share.coordinator.state.topic.num.partitions", "3"),
        ("group.initial.rebalance.delay.ms", "0"),
        // The archives get older than committed offsets are kept by default.
        ("offsets.retention.minutes", "50000000"),
    ];
    ClusterOptions::new(3, &settings)
}
