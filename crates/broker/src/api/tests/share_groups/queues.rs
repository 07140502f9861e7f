//! What queue settings change for workers and operators.

use raftsman_conditions::Condition;
use raftsman_coordinator::share_partition::Limits;
use raftsman_metadata::{Authorizer, MetadataImage, Operation, Resource};
use raftsman_protocol::messages::api_versions::ApiVersionsRequest;
use raftsman_protocol::messages::describe_integrity::DescribeIntegrityRequest;
use raftsman_records::BatchBuilder;
use raftsman_replica_manager::{Acks, AppendOrigin};
use raftsman_types::LeaderEpoch;

use super::*;
use crate::api::tests::read_committed::marker;
use crate::api::tests::sole::now_ms;
use crate::conditions::queues::of_queues;
use crate::share::{Backlog, ShareGroupSettings};

const BACKOFF: &str = "share.retry.backoff.ms";
const DEAD_LETTERS: &str = "errors.deadletterqueue.topic.name";

async fn schedule(sole: &SoleBroker, in_minutes: &[i64]) {
    let mut builder = BatchBuilder::new(Compression::None);
    for minutes in in_minutes {
        builder.append(now_ms() + minutes * 60_000, None, Some(b"job"), &[]);
    }
    assert_eq!(sole.produce(builder.build(0, LeaderEpoch::NONE), 9).await.error_code, 0);
    sole.committed().await;
}

async fn until(condition: impl Fn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !condition() {
        assert!(Instant::now() < deadline, "timed out");
        raftsman_env::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Repeats the measurement if it runs out of time.
async fn backlog(sole: &SoleBroker) -> Backlog {
    let state = &sole.broker.state;
    for _ in 0..100 {
        state.share.report_progress(state.config.node_id).await;
        if let Some((.., backlog)) = state.share.backlogs().pop().filter(|(.., it)| it.oldest_due_age.is_some()) {
            return backlog;
        }
    }
    panic!("the backlog is unknown");
}

async fn problems(sole: &SoleBroker) -> String {
    let findings = sole.broker.ask(&DescribeIntegrityRequest::default(), 0).await.unwrap().findings;
    findings.iter().filter(|finding| finding.blocks_queue).map(|finding| finding.message.as_str()).collect()
}

fn kinds(conditions: &[Condition]) -> Vec<&'static str> {
    conditions.iter().map(|condition| condition.kind.name).collect()
}

fn abandoned(sole: &SoleBroker) -> u64 {
    sole.broker.state.share.abandoned_records().values().sum()
}

#[tokio::test]
async fn workers_with_default_settings_share_a_batch_and_keep_their_connections_for_the_job_timeout() {
    let mut sole = leader_with(BACKOFF, "500").await;
    sole.set_of(ConfigResource::group(GROUP), &[("share.record.lock.duration.ms", "3600000")]);
    reset_offset(&sole, 0).await;
    assert_eq!(sole.broker.client.lock().min_idle_timeout(), Duration::ZERO);
    for (offset, member) in (0..).zip(["a", "b", "c"]) {
        let response = sole.broker.ask(&fetch_request(GROUP, member, 0, AT.topic_id.0), 2).await.unwrap();
        assert_eq!(response.acquisition_lock_timeout_ms, 3_600_000);
        assert_eq!(acquired(response), [(offset, offset, 1)]);
    }
    assert_eq!(sole.broker.client.lock().min_idle_timeout(), Duration::from_secs(3_600));
}

async fn announce_software(sole: &SoleBroker, name: &'static str) {
    let software = ApiVersionsRequest {
        client_software_name: name.into(),
        client_software_version: "2.16.0".into(),
        ..Default::default()
    };
    sole.broker.ask(&software, 3).await.unwrap();
}

#[tokio::test]
async fn a_worker_that_buffers_jobs_from_each_leader_gets_one_job_timeout_for_each() {
    const JAVA: &str = "apache-kafka-java";
    for (software, share_acquire_mode, backoff_ms, partitions, hours) in [
        (JAVA, 0, "1", 3, 2),
        (JAVA, 0, "1", 1, 1),
        (JAVA, 1, "1", 3, 1),
        (JAVA, 0, "0", 3, 1),
        ("librdkafka", 0, "1", 3, 1),
    ] {
        let mut sole = leader_with(BACKOFF, backoff_ms).await;
        sole.set_of(ConfigResource::group(GROUP), &[("share.record.lock.duration.ms", "3600000")]);
        (1..partitions).for_each(|_| sole.add_partition());
        sole.add_follower(&[1]);
        sole.committed().await;
        reset_offset(&sole, 0).await;
        announce_software(&sole, software).await;
        let request = ShareFetchRequest { share_acquire_mode, ..fetch_request(GROUP, "a", 0, AT.topic_id.0) };
        assert_eq!(acquired(sole.broker.ask(&request, 2).await.unwrap()).len(), 1);
        let state = &sole.broker.state;
        let settings = ShareGroupSettings::of(&state.metadata.load(), &state.config.share, GROUP);
        let driver = state.share.partition(&GROUP.into(), AT, &settings).await.unwrap();
        let (lock, _) = driver.change(|machine, now| machine.next_wake_up(now, &Limits::DEFAULT));
        assert_eq!(lock.unwrap().as_secs().div_ceil(3_600), hours, "{software} {share_acquire_mode} {partitions}");
        assert_eq!(sole.broker.client.lock().min_idle_timeout(), Duration::from_hours(hours));
    }
}

#[tokio::test]
async fn a_broker_without_jobs_lets_a_librdkafka_worker_move_on_to_the_next_broker() {
    let mut sole = leader_with(BACKOFF, "500").await;
    sole.add_follower(&[1]);
    sole.committed().await;
    reset_offset(&sole, 3).await;
    announce_software(&sole, "librdkafka").await;
    let request = ShareFetchRequest { max_wait_ms: i32::MAX, ..fetch_request(GROUP, "a", 0, AT.topic_id.0) };
    let response = raftsman_env::time::timeout(Duration::from_secs(60), sole.broker.ask(&request, 2)).await;
    assert_eq!(acquired(response.expect("an early response").unwrap()), []);
}

#[tokio::test]
async fn a_new_group_starts_at_the_first_record_that_is_not_due() {
    for (reset, delay_ms, delayed) in [("latest", "0", 2), ("latest", "600000", 5), ("by_duration:PT0S", "600000", 5)] {
        let mut sole = leader_with("share.auto.offset.reset", reset).await;
        sole.set(&[("delivery.delay.ms", delay_ms)]);
        schedule(&sole, &[30, 20]).await;
        let written_ms = now_ms();
        until(|| now_ms() > written_ms + 1).await;
        while waiting(&sole).is_none() {
            assert_eq!(acquired(fetch(&sole, "a", 0).await), []);
        }
        assert_eq!(waiting(&sole).unwrap().delayed, delayed, "{reset} {delay_ms}");
    }
}

#[tokio::test]
async fn the_backlog_is_measured_without_members_and_scheduled_records_have_no_age() {
    let mut sole = leader().await;
    sole.set(&[("delivery.delay.ms", "0")]);
    reset_offset(&sole, 3).await;
    let measure = async || {
        let backlog = backlog(&sole).await;
        (backlog.records, backlog.oldest_due_age.unwrap().as_secs() / 3_600)
    };
    schedule(&sole, &[30]).await;
    assert_eq!(measure().await, (1, 0));
    schedule(&sole, &[-130, -70]).await;
    assert_eq!(measure().await, (3, 2));
    assert_eq!(acquired(fetch(&sole, "a", 0).await), [(4, 5, 1)]);
    assert_eq!(acknowledge(&sole, "a", -1, 4, &[ACCEPT]).await, ErrorCode::None);
    assert_eq!(measure().await, (2, 1));
    reset_offset(&sole, 3).await;
    assert_eq!(measure().await, (3, 2));
    sole.broker.state.share.check(Instant::now() + Duration::from_secs(60)).await;
    assert!(sole.broker.state.share.backlogs().is_empty());
}

#[tokio::test]
async fn a_job_in_its_backoff_is_not_due_but_still_ages() {
    let sole = leader_with(BACKOFF, "300000").await;
    reset_offset(&sole, 3).await;
    schedule(&sole, &[-130, -70]).await;
    let hours = async || {
        let backlog = backlog(&sole).await;
        [backlog.oldest_due_age, backlog.oldest_age].map(|age| age.unwrap().as_secs() / 3_600)
    };
    assert_eq!(hours().await, [2, 2]);
    assert_eq!(acquired(fetch(&sole, "a", 0).await), [(3, 4, 1)]);
    for (epoch, offset, expected) in [(1, 3, [1, 2]), (2, 4, [0, 2])] {
        assert_eq!(acknowledge(&sole, "a", epoch, offset, &[RELEASE]).await, ErrorCode::None);
        assert_eq!(hours().await, expected);
    }
}

#[tokio::test]
async fn accepted_jobs_are_counted_from_zero() {
    let sole = leader_with(BACKOFF, "300000").await;
    let accepted = || Vec::from_iter(sole.broker.state.share.job_counts().values().map(|counts| counts.accepted));
    reset_offset(&sole, 3).await;
    schedule(&sole, &[-5]).await;
    backlog(&sole).await;
    assert_eq!(accepted(), [0]);
    fetch(&sole, "a", 0).await;
    assert_eq!(acknowledge(&sole, "a", 1, 3, &[ACCEPT]).await, ErrorCode::None);
    assert_eq!(accepted(), [1]);
}

#[tokio::test]
async fn due_jobs_without_a_worker_are_a_warning_after_a_while() {
    let sole = leader_with(BACKOFF, "1").await;
    let state = &sole.broker.state;
    let after =
        |seconds| state.share.unattended_queues(state.config.node_id, Instant::now() + Duration::from_secs(seconds));
    reset_offset(&sole, 3).await;
    backlog(&sole).await;
    assert_eq!(after(60), []);
    schedule(&sole, &[-5]).await;
    backlog(&sole).await;
    assert_eq!(kinds(&after(60)), ["no-workers"]);
    fetch(&sole, "a", 0).await;
    assert_eq!(after(60), []);
}

#[tokio::test]
async fn old_dead_letters_are_a_warning_while_their_retention_is_near() {
    let mut sole = leader_with(BACKOFF, "1").await;
    sole.set_of(ConfigResource::group(GROUP), &[(DEAD_LETTERS, "orders")]);
    sole.broker.state.replicas.delete_records(AT, 3).unwrap();
    schedule(&sole, &[-55, -50, -10]).await;
    let expiring = "group workers in orders-0: up to 2 dead letters will expire within 15 min, and were neither \
                    redriven nor purged";
    for (retention_ms, expected) in [("7200000", ""), ("3600000", expiring), ("-1", "")] {
        sole.set(&[("retention.ms", retention_ms)]);
        let state = &sole.broker.state;
        state.share.measure_old_dead_letters(state.config.node_id, &state.config.raw).await;
        let conditions = state.share.expiring_dead_letters(Instant::now() + Duration::from_secs(60));
        assert_eq!(String::from_iter(conditions.into_iter().map(|it| it.message)), expected);
    }
}

#[tokio::test]
async fn dead_letters_that_keep_expired_records_are_a_warning() {
    let mut sole = leader_with(BACKOFF, "1").await;
    sole.set_of(ConfigResource::group(GROUP), &[(DEAD_LETTERS, "orders")]);
    sole.broker.state.replicas.delete_records(AT, 3).unwrap();
    schedule(&sole, &[-9 * 24 * 60, -10]).await;
    for (days, expected) in [(10, &[][..]), (8, &["dead-letters-overdue"])] {
        sole.set(&[("retention.ms", &(days * 86_400_000_i64).to_string())]);
        let state = &sole.broker.state;
        state.share.measure_old_dead_letters(state.config.node_id, &state.config.raw).await;
        assert_eq!(kinds(&state.share.expiring_dead_letters(Instant::now() + Duration::from_secs(60))), expected);
    }
}

#[tokio::test]
async fn deleted_jobs_are_counted_without_members_and_stay_counted_when_the_delay_is_removed() {
    let mut sole = leader().await;
    let share = sole.broker.state.share.clone();
    sole.set(&[("delivery.delay.ms", "0")]);
    reset_offset(&sole, 0).await;
    sole.broker.state.replicas.delete_records(AT, 2).unwrap();
    assert_eq!(backlog(&sole).await.records, 1);
    until(|| share.removed_waiting_records() == 2).await;
    assert_eq!(acquired(fetch(&sole, "a", 0).await), [(2, 2, 1)]);
    sole.set(&[("delivery.delay.ms", "-1")]);
    assert_eq!(acquired(fetch(&sole, "b", 0).await), []);
    assert_eq!(share.removed_waiting_records(), 2);
}

#[tokio::test]
async fn only_a_queue_skips_transaction_markers() {
    for (backoff_ms, first) in [("1", 4), ("0", 3)] {
        let sole = leader_with(BACKOFF, backoff_ms).await;
        let replicas = &sole.broker.state.replicas;
        let origin = AppendOrigin::Coordinator(replicas.partition_state(AT).unwrap().leader_epoch);
        replicas.append(AT, marker(1, true), Acks::Leader, origin).unwrap();
        schedule(&sole, &[0]).await;
        reset_offset(&sole, 3).await;
        assert_eq!(acquired(fetch(&sole, "a", 0).await), [(first, 4, 1)]);
    }
}

#[tokio::test]
async fn due_records_behind_the_waiting_limit_are_a_problem_until_the_advice_is_followed() {
    let mut sole = leader_with("share.partition.max.waiting.records", "2").await;
    sole.set(&[("delivery.delay.ms", "0")]);
    reset_offset(&sole, 3).await;
    schedule(&sole, &[30, 30, 30]).await;
    assert_eq!(acquired(fetch(&sole, "a", 0).await), []);
    backlog(&sole).await;
    assert_eq!((problems(&sole).await.as_str(), sole.broker.state.share.findings().len()), ("", 1));
    schedule(&sole, &[-1]).await;
    backlog(&sole).await;
    let expected = "group workers in orders-0: 2 records wait, which is the limit, so due records from offset 6 on are \
                    not delivered. Set share.partition.max.waiting.records=20000 for the group";
    assert_eq!(problems(&sole).await, expected);
    sole.set_of(ConfigResource::group(GROUP), &[("share.partition.max.waiting.records", "20000")]);
    assert_eq!(acquired(fetch(&sole, "a", 1).await), [(6, 6, 1)]);
    assert_eq!(sole.broker.state.share.findings(), []);
}

#[tokio::test]
async fn only_a_queue_waits_for_a_missing_dead_letter_topic_and_abandoned_records_are_counted() {
    for is_queue in [true, false] {
        let mut sole = leader_with(BACKOFF, if is_queue { "1" } else { "0" }).await;
        let share = sole.broker.state.share.clone();
        sole.set_of(ConfigResource::group(GROUP), &[(DEAD_LETTERS, "dlq.jobs")]);
        while acquired(fetch(&sole, "a", 0).await).is_empty() {}
        assert_eq!(acknowledge(&sole, "a", -1, 0, &[REJECT, ACCEPT, REJECT]).await, ErrorCode::None);
        if is_queue {
            sole.elect(Some(1));
            sole.committed().await;
            assert_eq!(backlog(&sole).await.pending_dead_letters, 2);
            until(|| !share.findings().is_empty()).await;
            let problems = problems(&sole).await;
            assert!(problems.contains("2 failed records wait") && problems.contains("does not exist"), "{problems}");
            assert_eq!(abandoned(&sole), 0);
            sole.set_of(ConfigResource::group(GROUP), &[(DEAD_LETTERS, "")]);
        }
        until(|| abandoned(&sole) == 2).await;
        assert_eq!(kinds(&of_queues(&sole.broker.state)), ["jobs-abandoned"]);
    }
}

#[tokio::test]
async fn pending_dead_letters_are_one_problem_also_before_a_new_leader_has_loaded_them() {
    const PREFIX: &str = "group workers in orders-0: 1 failed records wait for the dead-letter topic: ";
    const ENABLE: &str = "errors.deadletterqueue.group.enable";
    let mut sole = leader_with(BACKOFF, "1").await;
    sole.set_of(ConfigResource::group(GROUP), &[(DEAD_LETTERS, "dlq.jobs")]);
    while acquired(fetch(&sole, "a", 0).await).is_empty() {}
    sole.elect(Some(1));
    sole.committed().await;
    assert_eq!(problems(&sole).await, "");
    while acquired(fetch(&sole, "a", 0).await).is_empty() {}
    assert_eq!(acknowledge(&sole, "a", 1, 0, &[REJECT]).await, ErrorCode::None);
    let missing = format!("{PREFIX}dlq.jobs does not exist. Run: raftsman topics create dlq.jobs -c {ENABLE}=true");
    assert_eq!(problems(&sole).await, missing);
    sole.elect(Some(1));
    assert_eq!(problems(&sole).await, missing);
    sole.set_of(ConfigResource::topic("dlq.jobs"), &[(ENABLE, "true")]);
    sole.add_topic("dlq.jobs", TopicId(Uuid([6; 16])));
    assert_eq!(problems(&sole).await, format!("{PREFIX}the partition leader has not resumed writing them yet"));
}

#[tokio::test]
async fn a_finding_names_no_topic_that_the_user_may_not_describe() {
    let mut sole = with_share_groups(SoleBroker::with_authorizer(&[], Authorizer::standard(Default::default()))).await;
    sole.set_of(ConfigResource::group(GROUP), &[(BACKOFF, "1"), (DEAD_LETTERS, "dlq.jobs")]);
    while acquired(fetch(&sole, "a", 0).await).is_empty() {}
    assert_eq!(acknowledge(&sole, "a", 1, 0, &[REJECT]).await, ErrorCode::None);
    let state = &sole.broker.state;
    until(|| !state.share.findings().is_empty()).await;
    for topic in ["orders", "dlq.jobs"] {
        let mut image = MetadataImage::clone(&state.metadata.load());
        image.allow_all_but("ANONYMOUS", &[(Operation::Describe, Resource::Topic(topic))]);
        state.metadata.publish(Arc::new(image));
        assert_eq!(problems(&sole).await, "1 findings of node 1 are omitted, or need Describe on their topics");
    }
}
