//! Tests of how the handlers validate transactional requests before the transaction coordinator processes them.

use raftsman_metadata::features;
use raftsman_protocol::Str;
use raftsman_protocol::messages::add_offsets_to_txn::AddOffsetsToTxnRequest;
use raftsman_protocol::messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use raftsman_protocol::messages::describe_transactions::DescribeTransactionsRequest;
use raftsman_protocol::messages::end_txn::EndTxnRequest;
use raftsman_protocol::messages::find_coordinator::FindCoordinatorRequest;
use raftsman_protocol::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use raftsman_protocol::messages::list_transactions::{ListTransactionsRequest, ListTransactionsResponse};
use raftsman_types::{ErrorCode, TopicId, Uuid};

use super::sole::SoleBroker;

const ID: &str = "payments-1";

/// Creates a broker with `__transaction_state` and `__consumer_offsets`, and without a controller.
fn coordinator() -> SoleBroker {
    let mut sole = SoleBroker::new(&[]);
    sole.support(features::SUPPORTED);
    sole.add_topic("__transaction_state", TopicId(Uuid([3; 16])));
    sole.add_topic("__consumer_offsets", TopicId(Uuid([4; 16])));
    sole
}

async fn init(sole: &SoleBroker, version: i16) -> InitProducerIdResponse {
    let request = InitProducerIdRequest {
        transactional_id: Some(ID.into()),
        transaction_timeout_ms: 60_000,
        ..Default::default()
    };
    sole.broker.ask(&request, version).await.unwrap()
}

fn partitions(topics: &[(&str, i32)]) -> Vec<AddPartitionsToTxnTopic> {
    let topic = |(name, partition): &(&str, i32)| AddPartitionsToTxnTopic {
        name: Str::copy_from(name),
        partitions: vec![*partition],
        ..Default::default()
    };
    topics.iter().map(topic).collect()
}

async fn list(sole: &SoleBroker, request: ListTransactionsRequest) -> ListTransactionsResponse {
    sole.broker.ask(&request, 2).await.unwrap()
}

#[tokio::test]
async fn transactions_wait_until_every_broker_can_take_part() {
    let mut sole = coordinator();
    let find = FindCoordinatorRequest { key_type: 1, coordinator_keys: vec![ID.into()], ..Default::default() };
    let found = sole.broker.ask(&find, 4).await.unwrap().coordinators.remove(0);
    assert_eq!((found.error_code, found.node_id), (0, 1));
    sole.support(&[("metadata.version", 30, 30)]);
    let found = sole.broker.ask(&find, 4).await.unwrap().coordinators.remove(0);
    assert_eq!(found.error_code, ErrorCode::CoordinatorNotAvailable.code());
    assert_eq!(init(&sole, 4).await.error_code, ErrorCode::CoordinatorNotAvailable.code());
}

#[tokio::test]
async fn invalid_requests_are_rejected_without_the_coordinator() {
    let sole = coordinator();
    let ask = async |request: InitProducerIdRequest| sole.broker.ask(&request, 4).await.unwrap().error_code;
    let good = InitProducerIdRequest { transactional_id: Some(ID.into()), ..Default::default() };
    let nameless = InitProducerIdRequest { transactional_id: Some("".into()), ..good.clone() };
    let half = InitProducerIdRequest { producer_id: 5, ..good };
    assert_eq!([ask(nameless).await, ask(half).await], [ErrorCode::InvalidRequest.code(); 2]);
    let request = AddPartitionsToTxnRequest {
        transactional_id: ID.into(),
        topics: partitions(&[("orders", 0), ("orders", 9), ("nothing", 0)]),
        ..Default::default()
    };
    let response = sole.broker.ask(&request, 3).await.unwrap();
    let results = response.results_by_topic.iter().flat_map(|topic| &topic.results_by_partition);
    let codes: Vec<ErrorCode> = results.map(|result| ErrorCode::from_code(result.partition_error_code)).collect();
    let unknown = ErrorCode::UnknownTopicOrPartition;
    assert_eq!(codes, [ErrorCode::OperationNotAttempted, unknown, unknown]);
}

#[tokio::test]
async fn requests_about_an_unknown_producer_are_rejected_in_every_form() {
    let sole = coordinator();
    let unknown = ErrorCode::InvalidProducerIdMapping.code();
    let end = EndTxnRequest { transactional_id: ID.into(), producer_id: 7, producer_epoch: 0, committed: true };
    let offsets =
        AddOffsetsToTxnRequest { transactional_id: ID.into(), producer_id: 7, producer_epoch: 0, group_id: "g".into() };
    assert_eq!(sole.broker.ask(&end, 3).await.unwrap().error_code, unknown);
    assert_eq!(sole.broker.ask(&offsets, 3).await.unwrap().error_code, unknown);
    let transaction = |id: &str, verify_only| AddPartitionsToTxnTransaction {
        transactional_id: Str::copy_from(id),
        producer_id: 7,
        producer_epoch: 0,
        verify_only,
        topics: partitions(&[("orders", 0)]),
    };
    let of_brokers = AddPartitionsToTxnRequest {
        transactions: vec![transaction("a", true), transaction("b", false)],
        ..Default::default()
    };
    let results = sole.broker.ask(&of_brokers, 5).await.unwrap().results_by_transaction;
    let ids: Vec<&str> = results.iter().map(|result| &*result.transactional_id).collect();
    assert_eq!(ids, ["a", "b"]);
    let codes = results.iter().map(|result| result.topic_results[0].results_by_partition[0].partition_error_code);
    assert_eq!(codes.collect::<Vec<_>>(), [unknown; 2]);
    let describe = DescribeTransactionsRequest { transactional_ids: vec![ID.into(); 2], includes_clients: false };
    let described = sole.broker.ask(&describe, 0).await.unwrap().transaction_states;
    let [described] = &described[..] else { panic!("a duplicate id is described once: {described:?}") };
    assert_eq!(described.error_code, ErrorCode::TransactionalIdNotFound.code());
}

#[tokio::test]
async fn lists_say_which_filters_they_do_not_know() {
    let sole = coordinator();
    let bad = ListTransactionsRequest { transactional_id_pattern: Some("(".into()), ..Default::default() };
    assert_eq!(list(&sole, bad).await.error_code, ErrorCode::InvalidRegularExpression.code());
    let states = vec!["Ongoing".into(), "Asleep".into()];
    let response = list(&sole, ListTransactionsRequest { state_filters: states, ..Default::default() }).await;
    assert_eq!((response.error_code, response.unknown_state_filters), (0, vec!["Asleep".into()]));
    assert_eq!(response.transaction_states, []);
}
