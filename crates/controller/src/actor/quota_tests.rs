use raftsman_protocol::messages::alter_client_quotas::{AlterClientQuotasRequest, EntityData, EntryData, OpData};
use raftsman_protocol::messages::create_partitions::{CreatePartitionsRequest, CreatePartitionsTopic};
use raftsman_protocol::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use raftsman_protocol::messages::delete_topics::DeleteTopicsRequest;
use raftsman_protocol::{Message, Str};
use raftsman_types::{Caller, Principal};

use super::tests::Bench;
use super::*;
use crate::decide::{Forwarded, KafkaRequest, KafkaResponse, Reply};

/// Sends a request as `user`, and returns the response's error codes and throttle time.
fn ask(bench: &mut Bench, user: &str, version: i16, request: KafkaRequest) -> (Vec<i16>, i32) {
    fn summary(response: &impl Message) -> (Vec<i16>, i32) {
        let mut codes = Vec::new();
        response.visit_errors(&mut |code| codes.push(code));
        (codes, response.throttle_time_ms())
    }
    let (sender, caller) = (bench.reference(-1), Caller::of(Principal::User(user.into())));
    let id = bench.ask(Request::Forwarded(Box::new(Forwarded { sender, caller, version, request, survey: None })));
    bench.commit_all();
    match bench.reply(id).0 {
        Ok(Reply::Forwarded(Ok(KafkaResponse::CreateTopics(response)))) => {
            (response.topics.iter().map(|topic| topic.error_code).collect(), response.throttle_time_ms)
        }
        Ok(Reply::Forwarded(Ok(KafkaResponse::CreatePartitions(response)))) => summary(&response),
        Ok(Reply::Forwarded(Ok(KafkaResponse::DeleteTopics(response)))) => summary(&response),
        Ok(Reply::Forwarded(Ok(KafkaResponse::AlterClientQuotas(response)))) => summary(&response),
        other => panic!("{other:?}"),
    }
}

/// Creates a cluster in which each user may create or delete 2 partitions per second, with a burst of 22.
fn bench() -> Bench {
    let mut bench = Bench::with_broker();
    let entity = vec![EntityData { entity_type: "user".into(), entity_name: None }];
    let ops = vec![OpData { key: "controller_mutation_rate".into(), value: 2.0, remove: false }];
    let request = AlterClientQuotasRequest { entries: vec![EntryData { entity, ops }], validate_only: false };
    assert_eq!(ask(&mut bench, "admin", 1, KafkaRequest::AlterClientQuotas(request)), (vec![0], 0));
    bench
}

fn create(topics: &[(&str, i32)], validate_only: bool) -> KafkaRequest {
    let topics = topics.iter().map(|(name, num_partitions)| CreatableTopic {
        name: Str::copy_from(name),
        num_partitions: *num_partitions,
        replication_factor: 1,
        ..Default::default()
    });
    KafkaRequest::CreateTopics(CreateTopicsRequest { topics: topics.collect(), validate_only, ..Default::default() })
}

fn delete(name: &str) -> KafkaRequest {
    KafkaRequest::DeleteTopics(DeleteTopicsRequest { topic_names: vec![Str::copy_from(name)], ..Default::default() })
}

fn grow(name: &str, count: i32) -> KafkaRequest {
    let topics = vec![CreatePartitionsTopic { name: Str::copy_from(name), count, assignments: None }];
    KafkaRequest::CreatePartitions(CreatePartitionsRequest { topics, ..Default::default() })
}

#[test]
fn a_client_over_its_mutation_quota_is_rejected_until_the_quota_refills() {
    let bench = &mut bench();
    assert_eq!(ask(bench, "ann", 6, create(&[("a", 23), ("b", 23)], true)), (vec![0, 0], 0));
    assert_eq!(ask(bench, "ann", 6, create(&[("a", 23), ("b", 23)], false)), (vec![0, 89], 500));
    assert_eq!(ask(bench, "ann", 3, grow("a", 24)), (vec![89], 500));
    assert_eq!(ask(bench, "ann", 5, delete("a")), (vec![89], 500));
    assert_eq!(ask(bench, "bob", 6, create(&[("b", 1)], false)), (vec![0], 0));
    bench.now += 500;
    assert_eq!(ask(bench, "ann", 5, delete("a")), (vec![0], 0));
    assert_eq!(ask(bench, "ann", 6, create(&[("a", 1)], false)), (vec![89], 11_500));
}

#[test]
fn older_versions_are_carried_out_and_charged() {
    let bench = &mut bench();
    assert_eq!(ask(bench, "ann", 5, create(&[("a", 30), ("b", 2)], false)), (vec![0, 0], 5000));
    assert_eq!(ask(bench, "ann", 2, grow("b", 4)), (vec![0], 6000));
    assert_eq!(ask(bench, "ann", 4, delete("b")), (vec![0], 8000));
}
