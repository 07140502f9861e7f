use raftsman_env::time::Instant;
use raftsman_protocol::Str;
use raftsman_protocol::messages::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use raftsman_records::Compression;
use raftsman_types::ErrorCode;

use super::TestBroker;
use super::sole::{SoleBroker, batch};
use crate::api::data::list_offsets::COMMIT_TIMEOUT;

fn request(topics: &[(&str, &[(i32, i64)])]) -> DeleteRecordsRequest {
    let topics = topics.iter().map(|(name, partitions)| DeleteRecordsTopic {
        name: Str::copy_from(name),
        partitions: partitions
            .iter()
            .map(|&(partition_index, offset)| DeleteRecordsPartition { partition_index, offset })
            .collect(),
    });
    DeleteRecordsRequest { topics: topics.collect(), timeout_ms: 20_000 }
}

#[tokio::test]
async fn delete_records_returns_the_low_watermark() {
    let sole = SoleBroker::new(&[]);
    sole.produce(batch(Compression::None, &["a", "b", "c"]), 9).await;
    sole.committed().await;
    for (version, offset, low_watermark) in [(0, 1, 1), (1, 2, 2), (2, -1, 3)] {
        let response = sole.broker.ask(&request(&[("orders", &[(0, offset)])]), version).await.unwrap();
        let result = &response.topics[0].partitions[0];
        assert_eq!((&*response.topics[0].name, result.partition_index), ("orders", 0));
        assert_eq!((result.error_code, result.low_watermark), (0, low_watermark), "version {version}");
    }
    let response = sole.broker.ask(&request(&[("orders", &[(0, 4), (9, 0)]), ("gone", &[(0, 0)])]), 2).await.unwrap();
    let codes: Vec<(i16, i64)> =
        response.topics.iter().flat_map(|t| &t.partitions).map(|p| (p.error_code, p.low_watermark)).collect();
    let unknown = ErrorCode::UnknownTopicOrPartition.code();
    assert_eq!(codes, [(ErrorCode::OffsetOutOfRange.code(), -1), (unknown, -1), (unknown, -1)]);
}

#[tokio::test]
async fn segments_that_one_step_cannot_remove_are_removed_later() {
    let mut sole = SoleBroker::new(&[("segment.bytes", "1048576"), ("internal.segment.bytes", "100")]);
    for _ in 0..200 {
        assert_eq!(sole.produce(batch(Compression::None, &["a"]), 9).await.error_code, 0);
    }
    sole.committed().await;
    let await_segments = async |sole: &SoleBroker, count: usize| {
        let deadline = Instant::now() + std::time::Duration::from_secs(60);
        while sole.segments() != count {
            assert!(Instant::now() < deadline, "{} segments instead of {count}", sole.segments());
            raftsman_env::time::sleep(std::time::Duration::from_millis(10)).await;
        }
    };
    await_segments(&sole, 200).await;
    sole.broker.state.replicas.delete_records(super::sole::AT, 100).unwrap();
    await_segments(&sole, 100).await;
    sole.set(&[("retention.bytes", "1")]);
    await_segments(&sole, 1).await;
}

/// DeleteRecords succeeds with a timeout of zero, because the timeout limits only the wait for followers and this
/// partition has none. The test also shows that a record can be deleted immediately after it was written.
#[tokio::test]
async fn delete_records_with_zero_timeout_succeeds_on_one_replica() {
    let sole = SoleBroker::new(&[]);
    let mut in_time = 0;
    for offset in 1..8 {
        assert_eq!(sole.produce(batch(Compression::None, &["a"]), 9).await.error_code, 0);
        let at_once = DeleteRecordsRequest { timeout_ms: 0, ..request(&[("orders", &[(0, offset)])]) };
        let asked = Instant::now();
        let response = sole.broker.ask(&at_once, 2).await.unwrap();
        let result = &response.topics[0].partitions[0];
        // Skip the assertion if the request took longer than `COMMIT_TIMEOUT`. After such a slow flush, the record may
        // not have been committed in time.
        if asked.elapsed() < COMMIT_TIMEOUT {
            assert_eq!((result.error_code, result.low_watermark), (0, offset));
            in_time += 1;
        }
    }
    assert!(in_time > 0, "every answer was late");
}

#[tokio::test]
async fn the_brokers_own_topics_and_other_brokers_partitions_are_left_alone() {
    let broker = TestBroker::of_cluster();
    let response = broker.ask(&request(&[("__consumer_offsets", &[(0, 0)]), ("orders", &[(1, 0)])]), 2).await.unwrap();
    assert_eq!(response.topics[0].partitions[0].error_code, ErrorCode::InvalidTopicException.code());
    assert_eq!(response.topics[1].partitions[0].error_code, ErrorCode::NotLeaderOrFollower.code());
}
