//! Tests of loading and pruning coordinator logs that Kafka has written.

use raftsman_coordinator::share_state::{self, Key, ShareState, StateBatch, Update, Value};
use raftsman_metadata::ConfigResource;
use raftsman_replica_manager::SystemClock;

use super::*;
use crate::coordinator::runtime::{CallSender, Runtime};
use crate::coordinator::{SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC, is_readable, pruning};

/// A log as Kafka writes it, for two share-partitions. Each has a snapshot and five updates, and each update
/// acknowledges one record.
fn kafkas_log() -> Arc<FakeLog> {
    let log = Arc::new(FakeLog::default());
    for (offset, partition) in (0..=5).flat_map(|offset| [(offset, 0), (offset, 1)]) {
        let batches = vec![StateBatch { first: offset, last: offset, state: 2, deliveries: 1 }];
        let update =
            Update { snapshot_epoch: 0, leader_epoch: 0, start: 0, finished_count: -1, keeps_history: false, batches };
        let value = if offset == 0 { Value::Snapshot(Arc::default()) } else { Value::Update(update) };
        let record = share_state::Record { key: Key { group: "g".into(), topic: DATA.0, partition }, value };
        log.put(batches::encode(&[record], None, WallTime(0), LIMITS).unwrap().remove(0));
    }
    log
}

/// Starts a share coordinator that loads `log` as the only partition of `__share_group_state`.
async fn lead(log: &Arc<FakeLog>, cleanup_policy: &str) -> Arc<Runtime<ShareState>> {
    let dial: Arc<CallSender<ShareState>> = Arc::new(|_, call| match call {});
    let response_timeout = Duration::from_secs(60);
    let config = RuntimeConfig {
        broker_id: ME,
        response_timeout,
        message_max_bytes: LIMITS.batch,
        budgets: Arc::default(),
        conditions: Default::default(),
    };
    let runtime = Runtime::new(Handle::current(), dial, log.clone(), (), config, Arc::new(SystemClock::start()));
    let resource = ConfigResource::topic(SHARE_STATE_TOPIC);
    let records = vec![
        MetadataRecord::CreateTopic { name: SHARE_STATE_TOPIC.into(), topic_id: OFFSETS },
        partition_of(OFFSETS),
        MetadataRecord::SetConfig { resource, key: "cleanup.policy".into(), value: Some(cleanup_policy.into()) },
    ];
    let mut image = MetadataImage::default();
    image.replay(&MetadataEntry { base_version: image.version, records });
    runtime.publish(&MetadataDelta::between(&MetadataImage::default(), &image), &Arc::new(image));
    runtime.wait_for_all_shards().await;
    runtime
}

#[tokio::test]
async fn share_state_that_is_not_compacted_is_pruned_and_loses_nothing() {
    let log = kafkas_log();
    let runtime = lead(&log, "delete").await;
    let obsolete = pruning::round(&runtime, Vec::new()).await;
    assert_eq!(log.batch_count(), 14, "the snapshots come first");
    assert!(pruning::round(&runtime, obsolete).await.is_empty(), "an idle log is not written again");
    assert_eq!(log.batch_count(), 2);
    runtime.shutdown();

    let next = lead(&log, "delete").await;
    let state = next.drivers()[0].inspect(|state| state.cloned()).unwrap();
    let batches: Vec<_> = state.values().map(|stored| stored.batches.as_slice()).collect();
    assert_eq!(batches, [[StateBatch { first: 1, last: 5, state: 2, deliveries: 1 }]; 2]);
    next.shutdown();
}

#[tokio::test]
async fn share_state_is_not_pruned_if_it_is_compacted_or_a_snapshot_is_rejected() {
    for cleanup_policy in ["compact", "delete"] {
        let log = kafkas_log();
        let runtime = lead(&log, cleanup_policy).await;
        if cleanup_policy == "delete" {
            log.fail_next_append(AppendError::NotLeaderOrFollower);
        }
        assert!(pruning::round(&runtime, Vec::new()).await.is_empty(), "{cleanup_policy}");
        runtime.shutdown();
    }
}

#[test]
fn a_record_is_readable_if_loading_loses_nothing_of_it() {
    assert_eq!(is_readable(OFFSETS_TOPIC, b"\0\x02\0\x01g", None), Ok(()));
    assert_eq!(is_readable(OFFSETS_TOPIC, b"\0\x09\0\x01g", Some(&[0, 0])), Ok(()), "retired");
    assert_eq!(is_readable(TRANSACTIONS_TOPIC, b"\0\0\0\x01t", None), Ok(()));
    for topic in [OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_STATE_TOPIC] {
        assert!(is_readable(topic, &[0, 99], None).unwrap_err().contains("type 99"), "{topic}");
        assert!(is_readable(topic, b"\0\0\0\x09g", None).unwrap_err().contains("schema"), "{topic}");
    }
    assert!(is_readable(TRANSACTIONS_TOPIC, b"\0\0\0\x01t", Some(&[0, 7])).unwrap_err().contains("version 7"));
    assert!(is_readable("orders", &[], None).is_err());
}
