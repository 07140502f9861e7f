//! A group's history, as its coordinator remembers it.

use raftsman_protocol::group_event_kind::GroupEventKind as Kind;
use raftsman_protocol::messages::describe_group_history::{DescribeGroupHistoryResponse, HistoryEvent};
use raftsman_types::listed_of;
use serde_json::{Value, json};

use super::{Finding, client_name, duration, patterns};

/// A rebalance normally waits this long for its members' next heartbeats.
const USUAL_WAIT_MS: i64 = 10_000;

#[derive(Debug, Clone)]
pub struct GroupHistory {
    pub coordinator: i32,
    pub response: DescribeGroupHistoryResponse,
}

impl GroupHistory {
    pub fn findings(&self) -> Vec<Finding> {
        let mut findings = Vec::from_iter(self.current_wait());
        findings.extend(patterns::find(&self.response.events, self.response.now_ms));
        findings
    }

    pub fn to_json(&self) -> Value {
        let response = &self.response;
        json!({
            "coordinator": self.coordinator,
            "coordinator_since_ms": response.coordinator_since_ms,
            "complete_since_ms": response.complete_since_ms,
            "events": Vec::from_iter(response.events.iter().map(event_json)),
            "findings": Vec::from_iter(self.findings().iter().map(Finding::to_json)),
        })
    }

    fn current_wait(&self) -> Option<Finding> {
        let DescribeGroupHistoryResponse { rebalancing_ms, awaited, awaited_count, .. } = &self.response;
        let first = awaited.first().filter(|_| *rebalancing_ms >= USUAL_WAIT_MS)?;
        let names = Vec::from_iter(awaited.iter().map(|it| client_name(&it.client_id, &it.host)));
        let names = listed_of(&names, usize::try_from(*awaited_count).unwrap_or_default());
        Some(Finding {
            kind: "waiting",
            client_id: first.client_id.to_string(),
            host: first.host.to_string(),
            text: format!("A rebalance has run for {}, and is waiting for {names}.", duration(*rebalancing_ms)),
            advice: "Such a member is still processing records, or has stopped. It is removed after its \
                     max.poll.interval.ms, or after its session timeout if it sends no heartbeats."
                .to_owned(),
        })
    }
}

fn event_json(event: &HistoryEvent) -> Value {
    let given = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
    let has_client = !event.host.is_empty();
    let has_other = !event.other_host.is_empty();
    json!({
        "time_ms": event.time_ms,
        "first_time_ms": event.first_time_ms,
        "count": event.count,
        "event": event.kind.as_str(),
        "client_id": has_client.then_some(event.client_id.as_str()),
        "host": given(&event.host),
        "instance_id": given(&event.instance_id),
        "reason": given(&event.detail),
        "duration_ms": Some(event.duration_ms).filter(|ms| *ms >= 0),
        "other_client_id": has_other.then_some(event.other_client_id.as_str()),
        "other_host": given(&event.other_host),
        "detail": detail(event),
    })
}

fn detail(event: &HistoryEvent) -> String {
    let (took, other) = (duration(event.duration_ms), client_name(&event.other_client_id, &event.other_host));
    let reason = if event.detail.is_empty() { String::new() } else { format!("\"{}\"", event.detail) };
    let text = match Kind::from_name(&event.kind) {
        Some(Kind::Joined | Kind::Rejoined | Kind::Left) | None => reason,
        Some(Kind::Replaced) => format!("took over group.instance.id {} from {other}", event.instance_id),
        Some(Kind::Removed) => format!("by {other} {reason}"),
        Some(Kind::SessionTimeout) => format!("no heartbeat for {took}: it has ended, frozen or lost its network"),
        Some(Kind::JoinTimeout) => format!("did not rejoin within {took}"),
        Some(Kind::SyncTimeout) => format!("did not fetch its assignment within {took}"),
        Some(Kind::RevocationTimeout) => format!("did not give up partitions within {took}"),
        Some(Kind::CommitRejected | Kind::JoinRejected) => event.detail.to_string(),
        Some(Kind::InstanceConflict) => {
            format!("{}: {other} has group.instance.id {}", event.detail, event.instance_id)
        }
        Some(Kind::TopicsChanged | Kind::TasksChanged) => String::new(),
        Some(Kind::Rebalanced) if event.other_host.is_empty() => took,
        Some(Kind::Rebalanced) => format!("{took}, waited for {other}"),
    };
    let repeats = format!("({} times in {})", event.count, duration(event.time_ms - event.first_time_ms));
    format!("{} {}", text.trim_end(), if event.count > 1 { &repeats } else { "" }).trim().to_owned()
}
