use std::sync::Arc;

use bytes::Bytes;
use raftsman_env::time::system_time;
use raftsman_types::WallTime;

#[derive(Debug, Clone, Default)]
pub struct ProducerRecord {
    pub topic: Arc<str>,
    /// `None` lets the partitioner choose.
    pub partition: Option<i32>,
    /// Milliseconds since the Unix epoch. `None` uses the time of sending.
    pub timestamp_ms: Option<i64>,
    pub key: Option<Bytes>,
    /// The value; `None` is a tombstone.
    pub value: Option<Bytes>,
    /// Headers in order.
    pub headers: Vec<(String, Option<Bytes>)>,
}

impl ProducerRecord {
    /// The approximate size of the record in a batch.
    pub fn size_in_bytes(&self) -> usize {
        size_in_batch(&self.key, &self.value, &self.headers)
    }
}

pub(crate) fn size_in_batch(key: &Option<Bytes>, value: &Option<Bytes>, headers: &[(String, Option<Bytes>)]) -> usize {
    let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
    let headers: usize = headers.iter().map(|(name, value)| name.len() + length(value) + 4).sum();
    16 + length(key) + length(value) + headers
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumerRecord {
    pub topic: Arc<str>,
    pub partition: i32,
    pub offset: i64,
    /// The epoch of the leader that appended the record.
    pub leader_epoch: i32,
    /// Milliseconds since the Unix epoch.
    pub timestamp_ms: i64,
    /// Whether the timestamp is the broker's (`LogAppendTime`) and not the producer's (`CreateTime`).
    pub is_log_append_time: bool,
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    /// Headers in order.
    pub headers: Vec<(String, Option<Bytes>)>,
}

/// A source of record timestamps. The default is this machine's clock.
#[derive(Clone, Default)]
pub struct RecordClock(Option<Arc<dyn Fn(WallTime) -> WallTime + Send + Sync>>);

impl RecordClock {
    /// A clock that passes this machine's time through `correct`.
    pub fn corrected_by(correct: impl Fn(WallTime) -> WallTime + Send + Sync + 'static) -> RecordClock {
        RecordClock(Some(Arc::new(correct)))
    }

    pub fn now(&self) -> WallTime {
        let own = WallTime(now_ms());
        self.0.as_ref().map_or(own, |correct| correct(own))
    }
}

impl std::fmt::Debug for RecordClock {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RecordClock").finish_non_exhaustive()
    }
}

/// The time of this machine's clock.
pub(crate) fn now_ms() -> i64 {
    WallTime::from(system_time()).0
}
