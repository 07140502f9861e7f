//! Scrubs replicas and compares their digests, as `raftsman verify` does.

use std::time::Duration;

use raftsman_client::{Client, OffsetAt};
use raftsman_env::time::sleep;
use raftsman_protocol::messages::verify_replicas::{VerifiableReplica, VerifiedReplica, VerifyReplicasRequest};
use raftsman_sim_env::uptime;
use raftsman_types::TopicPartition;

use crate::cluster::{Cluster, NodeId, RECOVERY_LIMIT};

/// The number of offset ranges that have a digest of their own.
const PARTS: usize = 64;

impl Cluster {
    /// The partitions of all topics, including the internal ones.
    pub async fn partitions(&self) -> Vec<TopicPartition> {
        let topics = self.admin().describe_topics(None).await.unwrap().topics;
        let counts = topics.iter().map(|(name, topic)| (name, topic.partitions.len() as i32));
        counts
            .flat_map(|(name, count)| (0..count).map(|partition| TopicPartition { topic: name.clone(), partition }))
            .collect()
    }

    /// Waits until all replicas are intact, and compares the committed batches that none has deleted or compacted.
    pub async fn expect_agreement(&self, partitions: Vec<TopicPartition>) {
        let admin = self.admin();
        for (at, end) in admin.list_offsets(partitions, OffsetAt::Latest).await {
            let end_offset = end.unwrap().unwrap().offset;
            let width = end_offset / PARTS as i64 + 1;
            let topic = &admin.describe_topics(Some(&[&at.topic])).await.unwrap().topics[&at.topic];
            let wanted = VerifiableReplica {
                topic_id: topic.id.0,
                partition: at.partition,
                end_offset,
                offsets_per_digest: width,
                ..VerifiableReplica::default()
            };
            let mut replicas = Vec::new();
            for id in &topic.partitions[at.partition as usize].replicas {
                replicas.push((id, scrub(&admin, *id, &at, wanted.clone()).await));
            }
            let start = replicas.iter().map(|(_, it)| it.log_start_offset.max(it.rewritten_offset)).max().unwrap();
            let (first, expected) = &replicas[0];
            for (id, replica) in &replicas {
                let differs = |part: &usize| replica.digests[*part] != expected.digests[*part];
                let offsets = (0..PARTS).filter(differs).map(|part| part as i64 * width);
                let different = Vec::from_iter(offsets.filter(|offset| *offset >= start));
                assert!(different.is_empty(), "{at} differs on nodes {first} and {id} from offsets {different:?}");
            }
        }
    }
}

/// Returns the last response, with the digests of the whole log, and the end of the batches that compaction has changed.
async fn scrub(admin: &Client, id: NodeId, at: &TopicPartition, wanted: VerifiableReplica) -> VerifiedReplica {
    let mut request = VerifyReplicasRequest { replicas: vec![wanted], ..VerifyReplicasRequest::default() };
    let (mut digests, mut rewritten_offset, started) = (vec![0_i64; PARTS], 0, uptime());
    loop {
        let response = admin.verify_replicas(id, &request, RECOVERY_LIMIT).await.unwrap().remove(0);
        assert!(uptime() - started < RECOVERY_LIMIT, "{at} is not intact on node {id}: {response:?}");
        digests.iter_mut().zip(&response.digests).for_each(|(sum, digest)| *sum = sum.wrapping_add(*digest));
        if response.is_compacted {
            rewritten_offset = response.rewritten_offset.max(response.compacted_offset).max(rewritten_offset);
        }
        request.replicas[0].next_offset = response.next_offset;
        if response.corruption.is_some() || response.unavailable.is_some() {
            sleep(Duration::from_millis(100)).await;
        } else if response.is_complete {
            return VerifiedReplica { digests, rewritten_offset, ..response };
        }
    }
}
