use raftsman_protocol::group_event_kind::POLL_TIMEOUT_REASON;
use raftsman_protocol::messages::describe_clients::{ClientTopic, DescribeClientsResponse, DescribedClient};
use raftsman_protocol::messages::describe_group_history::HistoryEvent;

use super::{ClientFilter, ConnectedClients, patterns};

/// Each event is `kind:client:connection:detail`, one minute after the previous one. Returns the kinds of the findings.
fn findings(events: &str) -> Vec<&'static str> {
    let event = |(text, minute): (&str, i64)| {
        let mut parts = text.trim().split(':');
        let mut next = || parts.next().unwrap_or_default().to_owned();
        HistoryEvent {
            kind: next().into(),
            client_id: next().into(),
            connection: next().parse().unwrap_or(-1),
            detail: next().into(),
            host: "10.0.0.1".into(),
            time_ms: minute * 60_000,
            first_time_ms: minute * 60_000,
            count: 1,
            duration_ms: 300_000,
            ..HistoryEvent::default()
        }
    };
    let events = Vec::from_iter(events.split_terminator(',').zip(0..).map(event));
    patterns::find(&events, events.len() as i64 * 60_000).into_iter().map(|finding| finding.kind).collect()
}

fn each(numbers: std::ops::Range<i32>, events: impl Fn(i32) -> String) -> String {
    numbers.map(events).collect()
}

#[test]
fn a_pattern_needs_three_events_within_an_hour() {
    let timeout = "session-timeout:a,";
    assert_eq!(findings(&timeout.repeat(3)), ["session-timeouts"]);
    assert!(findings(&timeout.repeat(2)).is_empty());
    assert!(findings(&format!("{timeout}{}{timeout}{timeout}", "rebalanced,".repeat(60))).is_empty());
    assert!(findings("session-timeout:a, session-timeout:b, session-timeout:c").is_empty());
    assert_eq!(findings(&each(0..3, |n| format!("joined:c{n}:{n}, session-timeout:c{n},"))), ["session-timeouts"]);
    assert_eq!(findings(&each(0..3, |n| format!("left:c{n}:{n}:{POLL_TIMEOUT_REASON},"))), ["slow-processing"]);
}

#[test]
fn deployments_are_no_restart_loop_even_with_one_client_id() {
    let start = each(0..5, |n| format!("joined:rdkafka:{n},"));
    let in_turn = each(0..5, |n| format!("left:rdkafka:{n}, joined:rdkafka:{},", n + 10));
    let with_surge = each(10..15, |n| format!("joined:rdkafka:{}, left:rdkafka:{n}, rejoined:rdkafka:1,", n + 10));
    assert!(findings(&format!("{start}{in_turn}{with_surge}")).is_empty());
    assert_eq!(
        findings(&format!("{start}{}", each(4..7, |n| format!("left:rdkafka:{n}, joined:rdkafka:{},", n + 1)))),
        ["restarts"]
    );
    assert_eq!(findings(&format!("{start}{}", "left:rdkafka:4, joined:rdkafka:4,".repeat(3))), ["rejoins"]);
    assert_eq!(findings(&each(0..3, |n| format!("replaced:static:{n},"))), ["restarts"]);
}

#[test]
fn a_rejected_join_is_no_duplicate_if_the_holder_was_dead() {
    assert_eq!(findings("instance-conflict:a:1:FENCED_INSTANCE_ID, session-timeout:b"), ["duplicate-instance-id"]);
    assert_eq!(findings("instance-conflict:a:1:UNRELEASED_INSTANCE_ID"), ["duplicate-instance-id"]);
    assert!(findings("instance-conflict:a:1:UNRELEASED_INSTANCE_ID, session-timeout:a").is_empty());
    assert!(findings("instance-conflict:new:1:UNRELEASED_INSTANCE_ID, left:old:2, joined:new:1").is_empty());
}

#[test]
fn rejoins_count_only_while_the_members_stay_the_same() {
    assert_eq!(findings(&"rejoined:a:1, rebalanced,".repeat(3)), ["unstable-subscription"]);
    assert!(findings(&each(0..3, |n| format!("joined:c{n}:{n}, rejoined:a:9, rebalanced,"))).is_empty());
}

#[test]
fn a_client_is_one_row_and_a_topic_filter_reduces_its_rates() {
    let mut clients = ConnectedClients::default();
    for (broker, name, rate) in [(1, "orders", 100), (2, "orders", 20), (3, "logs", 3)] {
        let topics = vec![ClientTopic { name: name.into(), is_write: true, rate, idle_ms: 0, ..Default::default() }];
        let client = DescribedClient { connections: 1, write_rate: rate, topics, ..DescribedClient::default() };
        let other = DescribedClient { host: "other".into(), has_untracked_topics: true, ..DescribedClient::default() };
        clients.add(broker, DescribeClientsResponse { clients: vec![client, other], ..Default::default() });
    }
    let first = |clients: &ConnectedClients| {
        ["connections", "write_bytes_per_second"].map(|key| clients.to_json(1)[0][key].clone())
    };
    assert_eq!(first(&clients), [3, 123]);
    clients.filter(ClientFilter { topic: Some("orders"), ..ClientFilter::default() });
    assert_eq!((clients.count(), clients.problems.len()), (1, 1));
    assert_eq!(first(&clients), [3, 120]);
}

#[test]
fn the_bootstrap_connections_of_working_clients_are_no_leak() {
    for (connections, is_leak) in [(3, false), (1, true)] {
        let client = |number| DescribedClient {
            client_id: format!("consumer-billing-{number}").into(),
            connections,
            idle_connections: 1,
            ..DescribedClient::default()
        };
        let mut clients = ConnectedClients::default();
        clients.add(1, DescribeClientsResponse { clients: (0..20).map(client).collect(), ..Default::default() });
        assert_eq!(clients.findings().len(), usize::from(is_leak));
    }
}
