use std::time::Duration;

/// Where to start reading a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StartAt {
    /// The first record in the log.
    Earliest,
    /// The end of the log.
    Latest,
    /// The first record that is at most this old, or the end if there is none.
    Within(Duration),
    Offset(i64),
}

/// What to do when an offset is out of range (`auto.offset.reset`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum OffsetReset {
    /// Continue at the first record in the log.
    Earliest,
    /// Continue at the end of the log.
    #[default]
    Latest,
    /// Continue at the first record that is at most this old (KIP-1106).
    Within(Duration),
    /// Fail with an error.
    Fail,
}

impl OffsetReset {
    /// Where reading continues; `None` for `Fail`.
    pub fn start(self) -> Option<StartAt> {
        match self {
            OffsetReset::Earliest => Some(StartAt::Earliest),
            OffsetReset::Latest => Some(StartAt::Latest),
            OffsetReset::Within(age) => Some(StartAt::Within(age)),
            OffsetReset::Fail => None,
        }
    }
}

/// Fetch settings. The names in parentheses are those of Kafka's consumer.
#[derive(Debug, Clone)]
pub struct ConsumerOptions {
    /// How long a leader may wait for data (`fetch.max.wait.ms`).
    pub max_wait: Duration,
    /// How much data a leader waits for, in bytes (`fetch.min.bytes`).
    pub min_bytes: i32,
    /// The maximum size of a response (`fetch.max.bytes`).
    pub max_bytes: i32,
    /// The maximum size of one partition's data in a response (`max.partition.fetch.bytes`).
    pub partition_max_bytes: i32,
    /// What to do with an offset out of range (`auto.offset.reset`).
    pub offset_reset: OffsetReset,
    /// Whether to read only up to the last stable offset (`isolation.level=read_committed`).
    pub read_committed: bool,
    /// Whether to read the records that `delivery.delay.ms` still holds back (Raftsman extension).
    pub ignores_delay: bool,
}

impl Default for ConsumerOptions {
    fn default() -> ConsumerOptions {
        ConsumerOptions {
            max_wait: Duration::from_millis(500),
            min_bytes: 1,
            max_bytes: 8 << 20,
            partition_max_bytes: 1 << 20,
            offset_reset: OffsetReset::default(),
            read_committed: false,
            ignores_delay: false,
        }
    }
}
