//! Requests of idempotent and transactional producers.

use raftsman_protocol::Records;
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{LeaderEpoch, ProducerEpoch, ProducerId};

use super::*;
use crate::api::tests::sole::now_ms;

pub(super) fn batch_of(id: i64, epoch: i16, sequence: i32) -> Option<Records> {
    let builder = BatchBuilder::new(Compression::None).producer(ProducerId(id), ProducerEpoch(epoch), sequence);
    let mut builder = builder.transactional(true);
    builder.append(now_ms(), None, Some(b"a"), &[]);
    Some(builder.build(0, LeaderEpoch::NONE).into())
}

#[tokio::test]
pub(super) async fn producers() {
    let sole = coordinator();
    table! { &sole.broker;
        find_coordinator::FindCoordinatorRequest 4 { key_type: 1, coordinator_keys: TRANSACTION }
            [Describe X] => |r| r.coordinators[0].error_code == 53;
        init_producer_id::InitProducerIdRequest 4 { transactional_id: None }
            [IdempotentWrite C, Write ANY_TOPIC] => |r| r.error_code == 31;
        init_producer_id::InitProducerIdRequest 4 { transactional_id: TRANSACTION, transaction_timeout_ms: 60_000 }
            [Write X] => |r| r.error_code == 53;
        produce::ProduceRequest 11 {
            transactional_id: TRANSACTION, acks: 1,
            topic_data: [{ name: TOPIC, partition_data: [{ records: batch_of(7, 0, 0) }] }]
        }
            [Write X] => |r| r.responses[0].partition_responses[0].error_code == 53;
        produce::ProduceRequest 11 {
            transactional_id: TRANSACTION, acks: 1,
            topic_data: [{ name: MISSING, partition_data: [{ records: batch_of(7, 0, 0) }] }]
        }
            [Write X] => |r| r.responses[0].partition_responses[0].error_code == 53;
        add_partitions_to_txn::AddPartitionsToTxnRequest 3
            { transactional_id: TRANSACTION, topics: [{ name: TOPIC, partitions: vec![0] }] }
            [Write X] => |r| r.results_by_topic[0].results_by_partition[0].partition_error_code == 53;
            [Write T] => |r| r.results_by_topic[0].results_by_partition[0].partition_error_code == 29;
        add_partitions_to_txn::AddPartitionsToTxnRequest 4 {}
            [ClusterAction C] => |r| r.error_code == 31;
        add_offsets_to_txn::AddOffsetsToTxnRequest 3 { transactional_id: TRANSACTION, group_id: GROUP }
            [Write X] => |r| r.error_code == 53;
            [Read G] => |r| r.error_code == 30;
        txn_offset_commit::TxnOffsetCommitRequest 3
            { transactional_id: TRANSACTION, group_id: GROUP, topics: [{ name: TOPIC, partitions: [{}] }] }
            [Write X] => |r| r.topics[0].partitions[0].error_code == 53;
            [Read G] => |r| r.topics[0].partitions[0].error_code == 30;
            [Read T] => |r| r.topics[0].partitions[0].error_code == 29;
        txn_offset_commit::TxnOffsetCommitRequest 3
            { transactional_id: TRANSACTION, group_id: GROUP, topics: [{ name: MISSING, partitions: [{}] }] }
            [Read M] => |r| r.topics[0].partitions[0].error_code == 29;
        end_txn::EndTxnRequest 3 { transactional_id: TRANSACTION }
            [Write X] => |r| r.error_code == 53;
        write_txn_markers::WriteTxnMarkersRequest 1
            { markers: [{ topics: [{ name: TOPIC, partition_indexes: vec![0] }] }] }
            [ClusterAction C, Alter C] => |r| r.markers[0].topics[0].partitions[0].error_code == 31;
    }
}

/// Begins a transaction with `orders`, and returns its producer's id and epoch.
pub(super) async fn begin(broker: &TestBroker) -> (i64, i16) {
    let init = message!(init_producer_id::InitProducerIdRequest {
        transactional_id: TRANSACTION,
        transaction_timeout_ms: 60_000
    });
    let producer = prepare(broker, init, 4, |r| r.error_code).await;
    let add = message!(add_partitions_to_txn::AddPartitionsToTxnRequest {
        transactional_id: TRANSACTION, producer_id: producer.producer_id, producer_epoch: producer.producer_epoch,
        topics: [{ name: TOPIC, partitions: vec![0] }]
    });
    prepare(broker, add, 3, |r| r.results_by_topic[0].results_by_partition[0].partition_error_code).await;
    (producer.producer_id, producer.producer_epoch)
}

#[tokio::test]
pub(super) async fn descriptions() {
    let sole = coordinator();
    begin(&sole.broker).await;
    table! { &sole.broker;
        describe_transactions::DescribeTransactionsRequest 0 { transactional_ids: TRANSACTION }
            [Describe X] => |r| r.transaction_states[0].error_code == 53;
            [Describe T] => |r| r.transaction_states[0].error_code == 0 && r.transaction_states[0].topics.is_empty();
        list_transactions::ListTransactionsRequest 2 {}
            [Describe X] => |r| r.error_code == 0 && r.transaction_states.is_empty();
    }
}
