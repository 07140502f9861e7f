//! Authorization of state that outlives a request: fetch sessions, open transactions and the console's connections.

use raftsman_protocol::messages::fetch::FetchResponse;
use raftsman_protocol::{RequestHeader, decode_response, encode_request};
use raftsman_records::Compression;
use raftsman_types::{Caller, Principal};

use super::*;
use crate::api::tests::sole::batch;
use crate::api::{CloseReason, console_client_id};

fn user(name: &str) -> Caller {
    Caller { listener: Some("PLAINTEXT".into()), ..Caller::of(Principal::User(name.into())) }
}

/// Sends a request on a new connection.
async fn ask_as<R: Request>(
    broker: &TestBroker,
    caller: &Caller,
    request: &R,
    version: i16,
) -> Result<R::Response, CloseReason> {
    let client_id = caller.client_id.as_deref().map(Str::copy_from);
    let header = RequestHeader { api_key: R::KEY.code(), api_version: version, correlation_id: 1, client_id };
    let frame = encode_request(&header, request).unwrap().into_contiguous().slice(4..);
    let mut connection = crate::api::tests::client(&broker.state, raftsman_env::time::Instant::now());
    let reply = connection.dispatch(frame, caller)?.response.await?;
    Ok(decode_response::<R>(reply.frame.unwrap().into_contiguous().slice(4..), version).unwrap().1)
}

#[tokio::test]
async fn a_fetch_session_belongs_to_its_principal_and_ends_reading_with_the_right() {
    let sole = coordinator();
    let broker = &sole.broker;
    let first = message!(fetch::FetchRequest { session_epoch: 0, topics: [{ topic: TOPIC, partitions: [{}] }] });
    let id = broker.ask(&first, 12).await.unwrap().session_id;
    let next = async |name, epoch: i32| -> FetchResponse {
        let request = message!(fetch::FetchRequest { session_id: id, session_epoch: epoch });
        ask_as(broker, &user(name), &request, 12).await.unwrap()
    };
    assert_eq!(next(OTHER_USER, 1).await.error_code, ErrorCode::FetchSessionIdNotFound.code());
    next(OTHER_USER, -1).await;
    let response = next(CLIENT, 1).await;
    assert_eq!((response.error_code, response.responses.len()), (0, 0), "the other user has not ended it");
    deny(broker, CLIENT, &[(Operation::Read, T)]);
    assert_eq!(next(CLIENT, 2).await.responses[0].partitions[0].error_code, 29);
}

#[tokio::test]
async fn a_share_session_belongs_to_its_principal_and_ends_reading_with_the_right() {
    let sole = coordinator();
    let broker = &sole.broker;
    let first = message!(share_fetch::ShareFetchRequest {
        group_id: GROUP, member_id: "m", max_records: 10, topics: [{ topic_id: TOPIC_ID, partitions: [{}] }]
    });
    prepare(broker, first, 2, |r| r.error_code).await;
    let next = |epoch: i32| {
        message!(share_fetch::ShareFetchRequest {
            group_id: GROUP,
            member_id: "m",
            max_records: 10,
            share_session_epoch: epoch
        })
    };
    for epoch in [1, 0, -1] {
        let response = ask_as(broker, &user(OTHER_USER), &next(epoch), 2).await.unwrap();
        assert_eq!(response.error_code, ErrorCode::ShareSessionNotFound.code(), "epoch {epoch}");
    }
    deny(broker, CLIENT, &[(Operation::Read, T)]);
    assert_eq!(broker.ask(&next(1), 2).await.unwrap().responses[0].partitions[0].error_code, 29);
}

/// A user who sends another user's producer id is rejected, even though this user may write to the topic and has a
/// transactional id of their own.
#[tokio::test]
async fn a_stolen_producer_id_is_useless() {
    let sole = coordinator();
    let broker = &sole.broker;
    let (id, epoch) = transactions::begin(broker).await;
    let produce = |transactional_id: &'static str, sequence| {
        message!(produce::ProduceRequest {
            transactional_id: transactional_id, acks: 1,
            topic_data: [{ name: TOPIC, partition_data: [{ records: transactions::batch_of(id, epoch, sequence) }] }]
        })
    };
    prepare(broker, produce(TRANSACTION, 0), 11, |r| r.responses[0].partition_responses[0].error_code).await;
    deny(broker, OTHER_USER, &[(Operation::Write, X)]);
    let thief = user(OTHER_USER);
    for (name, code) in [(TRANSACTION, 53), ("own", ErrorCode::InvalidProducerIdMapping.code())] {
        for version in [11, 12] {
            let response = ask_as(broker, &thief, &produce(name, 1), version).await.unwrap();
            assert_eq!(response.responses[0].partition_responses[0].error_code, code, "{name}, version {version}");
        }
        let add = message!(add_offsets_to_txn::AddOffsetsToTxnRequest {
            transactional_id: name,
            producer_id: id,
            producer_epoch: epoch,
            group_id: GROUP
        });
        assert_eq!(ask_as(broker, &thief, &add, 3).await.unwrap().error_code, code, "{name}");
        let add = message!(add_partitions_to_txn::AddPartitionsToTxnRequest {
            transactional_id: name, producer_id: id, producer_epoch: epoch, topics: [{ name: TOPIC, partitions: vec![0] }]
        });
        let response = ask_as(broker, &thief, &add, 3).await.unwrap();
        assert_eq!(response.results_by_topic[0].results_by_partition[0].partition_error_code, code, "{name}");
        let commit = message!(txn_offset_commit::TxnOffsetCommitRequest {
            transactional_id: name, producer_id: id, producer_epoch: epoch, group_id: GROUP,
            topics: [{ name: TOPIC, partitions: [{}] }]
        });
        assert_eq!(
            ask_as(broker, &thief, &commit, 3).await.unwrap().topics[0].partitions[0].error_code,
            code,
            "{name}"
        );
        let end = message!(end_txn::EndTxnRequest { transactional_id: name, producer_id: id, producer_epoch: epoch });
        assert_eq!(ask_as(broker, &thief, &end, 3).await.unwrap().error_code, code, "{name}");
    }
    let response = ask_as(broker, &user(CLIENT), &produce(TRANSACTION, 1), 11).await.unwrap();
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0, "the owner goes on after a reconnect");
}

/// The user that a node authenticates as (`own_users`) may send inter-broker requests. It needs no ACLs, and need not
/// be a super user.
#[tokio::test]
async fn a_nodes_own_user_may_ask_what_brokers_ask_each_other() {
    let settings = AuthorizerSettings { own_users: [CLIENT.into()].into(), ..Default::default() };
    let sole =
        SoleBroker::with_authorizer(&[("errors.deadletterqueue.group.enable", "true")], Authorizer::standard(settings));
    let broker = &sole.broker;
    change_metadata(broker, |image| image.acls = Default::default());
    assert_eq!(sole.produce(batch(Compression::None, &["a dead letter"]), 12).await.error_code, 0);
    assert_eq!(sole.list_offsets(-2, 1, 7).await.error_code, 0);
    assert_eq!(
        broker.ask(&message!(add_partitions_to_txn::AddPartitionsToTxnRequest {}), 5).await.unwrap().error_code,
        0
    );
    let markers = message!(write_txn_markers::WriteTxnMarkersRequest {
        markers: [{ topics: [{ name: MISSING, partition_indexes: vec![0] }] }]
    });
    let code = broker.ask(&markers, 1).await.unwrap().markers[0].topics[0].partitions[0].error_code;
    assert_eq!(code, ErrorCode::UnknownTopicOrPartition.code());
    assert_eq!(sole.fetch(0, 1 << 20, 12).await.error_code, 29, "it has no other rights");
}

#[tokio::test]
async fn the_acls_of_a_topic_hinder_anonymous_clients_but_no_anonymous_broker() {
    let settings = AuthorizerSettings { has_anonymous_nodes: true, allows_if_no_acl: true, ..Default::default() };
    let sole = SoleBroker::with_authorizer(&[], Authorizer::standard(settings));
    let broker = &sole.broker;
    let image = broker.state.metadata.load();
    let known = image.brokers.values().next().unwrap();
    let of_broker = format!("{}{}-{}", raftsman_net::BROKER_CLIENT_PREFIX, known.id, known.incarnation.0);
    let request = message!(metadata::MetadataRequest { topics: [{ name: TOPIC }] });
    let code = async |client_id: &str, closed: &[Resource<'_>]| {
        let acls = closed.iter().map(|resource| raftsman_metadata::Acl::allow(OTHER_USER, Operation::All, *resource));
        change_metadata(broker, |image| image.acls = acls.collect());
        let caller = user(CLIENT).with_client_id(Some(client_id));
        ask_as(broker, &caller, &request, 12).await.unwrap().topics[0].error_code
    };
    assert_eq!([code(&of_broker, &[T]).await, code("app", &[T]).await, code(&of_broker, &[T, C]).await], [0, 29, 29]);
}

#[tokio::test]
async fn only_a_node_on_its_own_listener_may_ask_for_a_user_of_the_console() {
    let sole = coordinator();
    let broker = &sole.broker;
    deny(broker, OTHER_USER, &[(Operation::Describe, T), (Operation::ClusterAction, C)]);
    let request = message!(metadata::MetadataRequest { topics: [{ name: TOPIC }] });
    let known = broker.state.metadata.load().brokers.values().next().unwrap().incarnation;
    let code = async |connection: Caller, named| {
        let caller = Caller { client_id: Some(console_client_id(known, Some(&user(named))).into()), ..connection };
        ask_as(broker, &caller, &request, 12).await.ok().map(|response| response.topics[0].error_code)
    };
    assert_eq!(code(user("node"), CLIENT).await, Some(0));
    assert_eq!(code(user("node"), OTHER_USER).await, Some(29));
    assert_eq!(code(user(OTHER_USER), CLIENT).await, None);
    assert_eq!(code(Caller { listener: Some("OUTSIDE".into()), ..user("node") }, CLIENT).await, None);
    let guessed = console_client_id(raftsman_types::IncarnationId::ZERO, Some(&user(CLIENT)));
    assert!(ask_as(broker, &user("node").with_client_id(Some(&guessed)), &request, 12).await.is_err());

    let request = message!(describe_delegation_token::DescribeDelegationTokenRequest {});
    let named = Caller { client_id: Some(console_client_id(known, Some(&user(CLIENT))).into()), ..user("node") };
    assert!(ask_as(broker, &user("node"), &request, 3).await.is_ok());
    assert!(ask_as(broker, &named, &request, 3).await.is_err(), "the console has no use for tokens");
}
