//! Tests of writes that approach or exceed the topic's size limits.

use raftsman_metadata::ConfigResource;
use raftsman_records::{DEFAULT_MAX_DECOMPRESSED_BYTES, split_batches};

use super::*;
use crate::coordinator::batches::Unwritable;
use crate::coordinator::loader::read_all;

fn limit_to(bytes: usize) -> MetadataRecord {
    let resource = ConfigResource::topic(OFFSETS_TOPIC);
    MetadataRecord::SetConfig { resource, key: "max.message.bytes".into(), value: Some(bytes.to_string().into()) }
}

/// Joins group `m` as its only member, and sends a SyncGroup with an assignment of `bytes` bytes. Returns the
/// SyncGroup's error code and the member ID.
async fn assign(bench: &Bench, member: &str, generation_id: i32, bytes: usize) -> (ErrorCode, String) {
    let (_, member) = bench.join(member).await;
    let Request::SyncGroup(mut request) = sync(&member) else { panic!("another request") };
    (request.generation_id, request.assignments[0].assignment) = (generation_id, vec![0; bytes].into());
    let Reply::SyncGroup(reply) = bench.ask(&Request::SyncGroup(request)).await else { panic!("another reply") };
    (ErrorCode::from_code(reply.error_code), member)
}

#[tokio::test]
async fn a_group_may_be_as_large_as_the_topic_allows_now() {
    let mut bench = Bench::new(FakeLog::default());
    bench.lead().await;
    let (error, member) = assign(&bench, "", 1, 2 << 20).await;
    assert_eq!(error, ErrorCode::UnknownServerError);
    bench.publish(vec![limit_to(3 << 20)]);
    assert_eq!(assign(&bench, &member, 2, 2 << 20).await.0, ErrorCode::None);
    bench.publish(vec![limit_to(1_000)]);
    assert_eq!(assign(&bench, &member, 3, 2_000).await.0, ErrorCode::UnknownServerError);
    assert_eq!(bench.log.batch_count(), 1);
}

#[test]
fn a_step_is_one_append_or_none() {
    let records: Vec<Record> = (0..100).map(stored).collect();
    let encode = |records: &[Record], batch| batches::encode(records, None, WallTime(5), Limits { batch, ..LIMITS });
    // The largest size limit yields one uncompressed batch, the next one compressed batch, and the smallest several
    // batches.
    for (limit, is_one_batch) in [(20_000, true), (2_000, true), (200, false)] {
        let [append] = &encode(&records, limit).unwrap()[..] else { panic!("several appends") };
        let (log, mut rest) = (FakeLog::default(), append.clone());
        for batch in split_batches(append.clone(), false) {
            let bytes = batch.unwrap().header().size_in_bytes();
            assert!(bytes <= limit);
            log.put(rest.split_to(bytes));
        }
        assert_eq!(log.batch_count() == 1, is_one_batch, "{limit}");
        let at = TopicIdPartition { topic_id: OFFSETS, partition: 0 };
        let loaded: Stored<Groups> = read_all(&log, at, LeaderEpoch(1), 0, 100).unwrap();
        assert_eq!(loaded.state().group("g").unwrap().offsets["t"][&0].offset, 99);
    }
    let large = Record::Group { group: "g".repeat(300).into(), value: None };
    assert!(matches!(encode(&[stored(1), large], 200), Err(Unwritable::TooLarge { .. })));
}

#[test]
fn a_step_is_not_compressed_beyond_what_the_loader_unpacks() {
    let record = Record::Group { group: "g".repeat(32_000).into(), value: None };
    let records = vec![record; DEFAULT_MAX_DECOMPRESSED_BYTES / 32_000 + 1];
    let mut read = 0;
    for append in batches::encode(&records, None, WallTime(5), LIMITS).unwrap() {
        for batch in split_batches(append, false) {
            for record in batch.unwrap().records() {
                record.unwrap();
                read += 1;
            }
        }
    }
    assert_eq!(read, records.len());
}
