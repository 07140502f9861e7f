//! The responses to idempotent producers that keep several batches in flight.

use bytes::Bytes;
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{ErrorCode, LeaderEpoch, ProducerEpoch, ProducerId};

use super::sole::{SoleBroker, now_ms};

const NOT_LEADER: i16 = ErrorCode::NotLeaderOrFollower as i16;

fn of_producer(sequence: i32) -> BatchBuilder {
    let mut builder = BatchBuilder::new(Compression::None).producer(ProducerId(7), ProducerEpoch(0), sequence);
    builder.append(now_ms(), None, Some(sequence.to_string().as_bytes()), &[]);
    builder
}

async fn produce(sole: &SoleBroker, sequence: i32) -> i16 {
    sole.produce(of_producer(sequence).build(0, LeaderEpoch::NONE), 9).await.error_code
}

async fn sequences(sole: &SoleBroker) -> Vec<Bytes> {
    sole.records().await.into_iter().map(|record| record.value.unwrap()).collect()
}

/// A producer has two batches in flight. The first is rejected, and the broker becomes the leader before the second
/// arrives. The second batch must get the same error as the first. After OUT_OF_ORDER_SEQUENCE_NUMBER, librdkafka would
/// start a new producer epoch and send all unacknowledged records again.
#[tokio::test]
async fn a_batch_in_flight_behind_a_rejected_one_is_rejected_like_it_by_the_new_leader() {
    let mut sole = SoleBroker::new(&[]);
    assert_eq!(produce(&sole, 0).await, 0);
    sole.elect(None);
    assert_eq!(produce(&sole, 1).await, NOT_LEADER);
    sole.elect(Some(1));
    assert_eq!([produce(&sole, 2).await, produce(&sole, 3).await], [NOT_LEADER; 2], "in flight since before");
    assert_eq!([produce(&sole, 1).await, produce(&sole, 2).await, produce(&sole, 3).await], [0; 3], "sent again");
    assert_eq!(sequences(&sole).await, ["0", "1", "2", "3"]);
    assert_eq!(produce(&sole, 5).await, ErrorCode::OutOfOrderSequenceNumber.code(), "4 was never refused");
}

/// The producer's first batch is rejected just before the broker becomes the leader. The broker must then reject the
/// second batch too, or the batches would be reordered. The log's own check would not catch this: it accepts any
/// sequence number from an unknown producer, because retention may have removed that producer's earlier batches.
#[tokio::test]
async fn a_producers_second_batch_does_not_overtake_its_first() {
    let mut sole = SoleBroker::new(&[]);
    sole.elect(None);
    assert_eq!(produce(&sole, 0).await, NOT_LEADER);
    sole.elect(Some(1));
    assert_eq!(produce(&sole, 1).await, NOT_LEADER);
    assert_eq!([produce(&sole, 0).await, produce(&sole, 1).await], [0; 2]);
    assert_eq!(sequences(&sole).await, ["0", "1"]);
}

/// Leadership moves away and comes back. A batch whose sequence number continues the log is accepted, even though the
/// producer's previous request was rejected.
#[tokio::test]
async fn a_batch_that_goes_on_where_the_log_ends_is_taken_whatever_was_rejected_before() {
    let mut sole = SoleBroker::new(&[]);
    assert_eq!(produce(&sole, 0).await, 0);
    sole.elect(None);
    assert_eq!(produce(&sole, 0).await, NOT_LEADER);
    sole.elect(Some(1));
    assert_eq!(produce(&sole, 1).await, 0);
    assert_eq!(sequences(&sole).await, ["0", "1"]);
}
