//! Replica metrics: computes gauges on demand from the replicas' state, and gives access to the counters.

use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_log::RetentionHold;
use raftsman_metadata::PartitionImage;
use raftsman_types::{Histogram, Rates, TRAFFIC_PERIODS, TopicIdPartition, TopicPartition, TrafficMeter};

use crate::partition::Partition;
use crate::{AssignedPartitions, BucketMeasures, LedPartition, ReplicaManager, ReplicaMeasures, ReplicaMetrics};

impl ReplicaManager {
    pub fn metrics(&self) -> &ReplicaMetrics {
        &self.inner.core.metrics
    }

    /// The object storage metrics. `None` if this broker has no object storage.
    pub fn measure_bucket(&self) -> Option<BucketMeasures<'_>> {
        let remote = self.inner.core.remote.as_ref()?;
        let copying = &remote.copying.traffic;
        let reading = &remote.reading.traffic;
        Some(BucketMeasures { copying, reading, cache_bytes: remote.cache.bytes() })
    }

    /// Returns the bytes used by the tail caches, and the bytes used by appends that are not written to their
    /// segments yet.
    pub fn measure_memory(&self) -> (usize, usize) {
        self.inner.memory.used_bytes()
    }

    /// Returns how many bytes of flow control credit this broker has granted to leaders. Excludes the minimum credit
    /// that every replication stream gets (`ReplicaConfig::credit_bytes`).
    pub fn extra_credit_bytes(&self) -> usize {
        self.inner.core.credit.used_bytes()
    }

    /// Adds `bytes` that were sent to a consumer to the topic's `bytes_out` counter.
    pub fn count_sent(&self, at: TopicIdPartition, bytes: usize) {
        self.inner.partitions.with(at, |partition| partition.count_sent(bytes));
    }

    /// The traffic of these topics, or of all, with at most `periods` past periods. Idle partitions are left out. Also
    /// returns the number of periods that this broker has observed.
    pub fn traffic(&self, topics: Option<&BTreeSet<&str>>, periods: usize) -> (Vec<(TopicPartition, Rates)>, usize) {
        let (core, mut all) = (&self.inner.core, Vec::new());
        let known = |names: &BTreeSet<&str>| names.iter().filter_map(|name| core.metrics.known_topic(name)).collect();
        let now = core.clock.wall();
        for (topic, traffic) in topics.map_or_else(|| core.metrics.topics(), known) {
            let at = |partition| TopicPartition { topic: Arc::clone(&topic), partition };
            all.extend(traffic.rates(now, periods).into_iter().map(|(partition, rates)| (at(partition), rates)));
        }
        let observed = self.inner.restarted_at.map(|at| TrafficMeter::complete_periods(core.now().since(at)));
        (all, observed.unwrap_or(TRAFFIC_PERIODS).min(TRAFFIC_PERIODS))
    }

    /// Calls `visit` with the path and the flush duration histogram of each log directory.
    pub fn visit_flushes(&self, mut visit: impl FnMut(&std::path::Path, &Histogram)) {
        for directory in self.inner.directories.iter() {
            visit(&directory.path, &directory.files.metrics().flushes);
        }
    }

    /// Measures all online replicas, except those whose disk does not respond. Takes the lock of each replica in turn,
    /// so do not call it on a thread that serves clients.
    pub fn measure(&self) -> Vec<ReplicaMeasures> {
        let responds = |partition: &Arc<Partition>| !partition.directory().is_write_stuck();
        self.inner
            .partitions
            .sorted()
            .iter()
            .filter(|partition| responds(partition))
            .filter_map(|p| p.measure())
            .collect()
    }

    /// Lists the partitions that this broker leads and in which a timestamp in the future delays retention. Blocks like
    /// [`measure`](Self::measure).
    pub fn retention_holds(&self) -> Vec<(TopicIdPartition, RetentionHold)> {
        let replicas = self.inner.partitions.sorted();
        let responsive = replicas.iter().filter(|partition| !partition.directory().is_write_stuck());
        responsive.filter_map(|partition| Some((partition.at, partition.retention_hold()?))).collect()
    }

    /// Returns what the metadata says about this broker's partitions.
    pub fn measure_assigned(&self) -> AssignedPartitions {
        let image = self.inner.core.image();
        let me = self.inner.core.me();
        let mut assigned = AssignedPartitions::default();
        for topic in image.topics.values() {
            for (index, partition) in topic.partitions.iter().filter(|(_, partition)| partition.has_replica(me)) {
                assigned.replicas += 1;
                if partition.leader != Some(me) {
                    continue;
                }
                let in_sync = partition.isr.len();
                let min = image.min_insync_replicas(topic, partition);
                assigned.reassigning += usize::from(is_moving(partition));
                assigned.led.push(LedPartition {
                    topic: topic.name.clone(),
                    partition: *index,
                    is_under_replicated: in_sync + partition.adding_replicas.len() < partition.replicas.len(),
                    is_under_min_isr: in_sync < min,
                    is_at_min_isr: in_sync == min,
                });
            }
        }
        assigned
    }
}

fn is_moving(partition: &PartitionImage) -> bool {
    !partition.adding_replicas.is_empty() || !partition.removing_replicas.is_empty()
}
