//! The counters and gauges of this broker's replicas.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_env::sync::Mutex;
use raftsman_metadata::{MetadataImage, RemoteLog};
use raftsman_types::{Counter, Offset, Rates, TrafficMeter, WallTime};

use crate::{AppendError, Appended, BucketTraffic, FetchError};

/// What clients have written to a topic and read from it on this broker, since it started.
#[derive(Debug, Default)]
pub struct TopicTraffic {
    pub bytes_in: Counter,
    pub records_in: Counter,
    pub bytes_out: Counter,
    /// The number of batches that this broker rejected as the partition's leader.
    pub failed_writes: Counter,
    /// Reads that failed because of corrupt data, the disk, object storage, or too many open files.
    pub failed_reads: Counter,
    /// The partitions that have had traffic. A meter outlives its replica, so that a partition that has just moved does
    /// not look idle.
    meters: Mutex<BTreeMap<i32, Arc<Mutex<TrafficMeter>>>>,
}

#[derive(Debug, Default)]
pub struct ReplicaMetrics {
    pub isr_shrinks: Counter,
    pub isr_expands: Counter,
    /// Bytes of records received from leaders and sent to followers.
    pub replicated_in: Counter,
    pub replicated_out: Counter,
    /// Rounds of copying to object storage that ended with an error.
    pub failed_copies: Counter,
    pub compactions: Counter,
    pub failed_compactions: Counter,
    /// The traffic counters of each topic, by name. A counter must not decrease, so an entry remains until the topic is
    /// deleted, even if the topic's last replica leaves this broker.
    topics: Mutex<BTreeMap<Arc<str>, Arc<TopicTraffic>>>,
}

/// A compaction that is due according to the topic's settings, whether or not it can run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CompactionBacklog {
    pub dirty_bytes: u64,
    /// Whether the last attempt failed, or corrupt records prevent the next one.
    pub is_uncleanable: bool,
}

/// The current size and offsets of one replica.
#[derive(Debug, Clone)]
pub struct ReplicaMeasures {
    pub compaction: Option<CompactionBacklog>,
    pub topic: Arc<str>,
    pub partition: i32,
    pub size_bytes: u64,
    pub log_start_offset: Offset,
    pub log_end_offset: Offset,
    /// The high watermark, or `None` if this broker does not lead the partition.
    pub led_until: Option<Offset>,
    /// The metrics of the partition's records in object storage. Only the leader has them.
    pub remote: Option<RemoteMeasures>,
}

#[derive(Debug, Clone)]
pub struct RemoteMeasures {
    pub log: RemoteLog,
    pub local_start_offset: Offset,
    /// The bytes of the local log that have not been copied to object storage.
    pub uncopied_bytes: u64,
    /// The number of a tiered topic's closed segments that are due for copying to object storage. `late_bytes` is their
    /// total size.
    pub late_segments: usize,
    pub late_bytes: u64,
    /// Whether an open transaction keeps one of the `late_segments` from being copied.
    pub waits_for_transaction: bool,
}

/// This broker's use of object storage.
#[derive(Debug, Clone, Copy)]
pub struct BucketMeasures<'a> {
    pub copying: &'a BucketTraffic,
    /// The traffic of reading from object storage to serve consumers.
    pub reading: &'a BucketTraffic,
    pub cache_bytes: usize,
}

/// A partition that this broker leads, according to the metadata.
#[derive(Debug, Clone)]
pub struct LedPartition {
    pub topic: Arc<str>,
    pub partition: i32,
    /// Whether the partition has fewer in-sync replicas than replicas. Replicas that a reassignment is adding do not
    /// count.
    pub is_under_replicated: bool,
    /// Whether the partition has fewer in-sync replicas than `min.insync.replicas`, so that acks=all fails.
    pub is_under_min_isr: bool,
    pub is_at_min_isr: bool,
}

/// The partitions that the metadata assigns to this broker.
#[derive(Debug, Clone, Default)]
pub struct AssignedPartitions {
    pub replicas: usize,
    pub led: Vec<LedPartition>,
    /// The number of partitions that this broker leads and that are being reassigned.
    pub reassigning: usize,
}

impl TopicTraffic {
    pub(crate) fn meter(&self, partition: i32) -> Arc<Mutex<TrafficMeter>> {
        self.meters.lock().entry(partition).or_default().clone()
    }

    /// The rates of the partitions that are not idle.
    pub(crate) fn rates(&self, now: WallTime, periods: usize) -> Vec<(i32, Rates)> {
        let meters = self.meters.lock().clone();
        let rates = meters.into_iter().map(|(partition, meter)| (partition, meter.lock().rates(now, periods)));
        rates.filter(|(_, rates)| !rates.is_idle()).collect()
    }

    pub(crate) fn appended(&self, bytes: usize, outcome: &Result<Appended, AppendError>) {
        match outcome {
            Ok(appended) if appended.duplicate => {}
            Ok(appended) => {
                self.bytes_in.add(bytes as u64);
                self.records_in.add(u64::try_from(appended.last_offset - appended.base_offset + 1).unwrap_or(0));
            }
            Err(error) => self.append_failed(error),
        }
    }

    pub(crate) fn append_failed(&self, error: &AppendError) {
        // These errors are not counted as failures, because the client only has to refresh its metadata.
        if !matches!(error, AppendError::NotLeaderOrFollower | AppendError::UnknownTopicOrPartition) {
            self.failed_writes.add(1);
        }
    }

    pub(crate) fn read_failed(&self, error: FetchError) {
        if matches!(
            error,
            FetchError::Corrupt
                | FetchError::Repairing
                | FetchError::TooManyOpenFiles
                | FetchError::Storage
                | FetchError::Bucket
        ) {
            self.failed_reads.add(1);
        }
    }
}

impl ReplicaMetrics {
    /// The counters of each topic that has or had a replica here, by name.
    pub fn topics(&self) -> Vec<(Arc<str>, Arc<TopicTraffic>)> {
        self.topics.lock().iter().map(|(name, traffic)| (name.clone(), traffic.clone())).collect()
    }

    pub(crate) fn known_topic(&self, name: &str) -> Option<(Arc<str>, Arc<TopicTraffic>)> {
        self.topics.lock().get_key_value(name).map(|(name, traffic)| (name.clone(), traffic.clone()))
    }

    pub(crate) fn topic(&self, name: &Arc<str>) -> Arc<TopicTraffic> {
        self.topics.lock().entry(name.clone()).or_default().clone()
    }

    /// Removes the counters of a topic, unless the image still has a topic with this name.
    pub(crate) fn forget_if_deleted(&self, name: &str, image: &MetadataImage) {
        if image.topic_by_name(name).is_none() {
            self.topics.lock().remove(name);
        }
    }
}
