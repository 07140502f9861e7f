use raftsman_env::time::Instant;
use raftsman_protocol::Str;
use raftsman_protocol::messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::LeaderEpoch;

use super::sole::{SoleBroker, batch, now_ms};
use crate::api::data::list_offsets::COMMIT_TIMEOUT;

const LATEST: i64 = -1;

/// An acks=1 write is acknowledged before the flush that advances the high watermark, so ListOffsets has to wait.
#[tokio::test]
async fn list_offsets_includes_a_record_just_written_with_acks_1() {
    let sole = SoleBroker::new(&[]);
    let first = now_ms();
    let mut in_time = 0;
    for offset in 0..40 {
        let timestamp = first + 1000 * offset;
        let mut builder = BatchBuilder::new(Compression::None);
        builder.append(timestamp, None, Some(b"value"), &[]);
        let produced = sole.produce(builder.build(0, LeaderEpoch::NONE), 9).await;
        assert_eq!((produced.error_code, produced.base_offset), (0, offset));
        let asked = Instant::now();
        let (found, expected) = match offset % 3 {
            0 => (sole.list_offsets(LATEST, 1, 0).await.old_style_offsets, offset + 1),
            1 => (vec![sole.list_offsets(LATEST, 1, 7).await.offset], offset + 1),
            _ => (vec![sole.list_offsets(timestamp, 1, 7).await.offset], offset),
        };
        // Skip the assertion if a slow flush made the request wait for `COMMIT_TIMEOUT`. The response may then lack the
        // new record.
        if asked.elapsed() < COMMIT_TIMEOUT {
            assert_eq!(found, [expected]);
            in_time += 1;
        }
    }
    assert!(in_time > 0, "every answer was late");
}

#[tokio::test]
async fn what_is_never_committed_holds_up_no_response_for_long() {
    let mut sole = SoleBroker::new(&[]);
    sole.produce(batch(Compression::None, &["a"]), 9).await;
    sole.committed().await;
    sole.add_silent_follower();
    assert_eq!(sole.produce(batch(Compression::None, &["b"]), 9).await.error_code, 0);
    let listed = sole.list_offsets(LATEST, 1, 7).await;
    assert_eq!((listed.error_code, listed.offset), (0, 1));
    // Tools that compare replicas see uncommitted records too (DEBUGGING_REPLICA_ID).
    let partition = ListOffsetsPartition { timestamp: LATEST, current_leader_epoch: -1, ..Default::default() };
    let topic = ListOffsetsTopic { name: Str::from("orders"), partitions: vec![partition] };
    let request = ListOffsetsRequest { replica_id: -2, topics: vec![topic], ..Default::default() };
    assert_eq!(sole.broker.ask(&request, 7).await.unwrap().topics[0].partitions[0].offset, 2);
}
