//! Finds patterns in a group's events. A finding states only what its events prove, and names every cause that fits.

use std::collections::{BTreeMap, VecDeque};

use raftsman_protocol::group_event_kind::{GroupEventKind as Kind, POLL_TIMEOUT_REASON};
use raftsman_protocol::messages::describe_group_history::HistoryEvent;
use raftsman_types::{ErrorCode, listed};

use super::{Finding, client_name, duration};

const WINDOW_MS: i64 = 3_600_000;
/// A pattern needs this many events within the window.
const REPEATS: i32 = 3;
const SHORT_LIFE_MS: i64 = 600_000;
/// Members whose host fails time out within about one heartbeat interval.
const TOGETHER_MS: i64 = 3_000;
const MAX_FINDINGS: usize = 10;

const SLOW_ADVICE: &str = "Its processing is too slow. Lower max.poll.records, or raise max.poll.interval.ms.";

/// An event within the window.
#[derive(Clone, Copy)]
struct Recent<'a> {
    kind: Kind,
    /// How many of the event's repeats are certain to be within the window.
    count: i32,
    event: &'a HistoryEvent,
}

pub(super) fn find(events: &[HistoryEvent], now_ms: i64) -> Vec<Finding> {
    let recent = Vec::from_iter(events.iter().filter(|it| now_ms - it.time_ms < WINDOW_MS).filter_map(|event| {
        let count = if now_ms - event.first_time_ms < WINDOW_MS { event.count } else { 1 };
        Some(Recent { kind: Kind::from_name(&event.kind)?, count, event })
    }));
    let mut by_client = BTreeMap::<_, Vec<Recent<'_>>>::new();
    for it in recent.iter().filter(|it| !it.event.host.is_empty()) {
        by_client.entry((&it.event.client_id, &it.event.host)).or_default().push(*it);
    }
    let mut findings = Vec::from_iter(poll_timeouts(&recent));
    for own in by_client.values() {
        let conflict = instance_conflict(own, &recent);
        // Two processes with one instance ID replace each other, which only looks like restarts.
        let restarts = restarts(own).filter(|_| recent.iter().all(|it| !is_conflict_over(it, own)));
        findings.extend([conflict, missed_deadlines(own), session_timeouts(own), restarts].into_iter().flatten());
        findings.extend(rejected_joins(own));
    }
    findings.extend(short_lived_members(&recent, &findings));
    findings.extend(unstable_subscription(&recent));
    findings.truncate(MAX_FINDINGS);
    findings
}

fn finding(kind: &'static str, event: &HistoryEvent, predicate: &str, advice: &str) -> Finding {
    let text = format!("{} {predicate}", client_name(&event.client_id, &event.host));
    Finding {
        kind,
        client_id: event.client_id.to_string(),
        host: event.host.to_string(),
        text,
        advice: advice.to_owned(),
    }
}

/// The number of the matching events and the last of them, if they are enough for a pattern.
fn repeated<'a>(events: &[Recent<'a>], matches: impl Fn(&Recent<'a>) -> bool) -> Option<(i32, &'a HistoryEvent)> {
    let count = events.iter().filter(|it| matches(it)).fold(0, |sum: i32, it| sum.saturating_add(it.count));
    events.iter().rfind(|it| matches(it)).filter(|_| count >= REPEATS).map(|last| (count, last.event))
}

fn is_poll_timeout(it: &Recent<'_>) -> bool {
    it.kind == Kind::Left && it.event.detail.starts_with(POLL_TIMEOUT_REASON)
}

/// The clients have stated this cause themselves, so the events of all members count together.
fn poll_timeouts(recent: &[Recent<'_>]) -> Option<Finding> {
    let (count, last) = repeated(recent, is_poll_timeout)?;
    let mut counts = BTreeMap::<_, i32>::new();
    for it in recent.iter().filter(|it| is_poll_timeout(it)) {
        *counts.entry(client_name(&it.event.client_id, &it.event.host)).or_default() += it.count;
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| -count);
    let names = listed(counts.iter().map(|(name, _)| name), 5);
    let text = format!(
        "{names} exceeded max.poll.interval.ms ({}) {count} times in the last hour.",
        duration(last.duration_ms)
    );
    Some(Finding { text, ..finding("slow-processing", last, "", SLOW_ADVICE) })
}

/// If this timeout is shorter than the session timeout, a dead member misses it too.
fn missed_deadlines(own: &[Recent<'_>]) -> Option<Finding> {
    let is_late = |it: &Recent<'_>| matches!(it.kind, Kind::JoinTimeout | Kind::SyncTimeout | Kind::RevocationTimeout);
    let (count, last) = repeated(own, is_late)?;
    let limit = duration(last.duration_ms);
    let text = format!(
        "did not take part in a rebalance within max.poll.interval.ms ({limit}) {count} times in the last hour."
    );
    let advice =
        "Unless it had stopped, its processing is too slow. Lower max.poll.records, or raise max.poll.interval.ms.";
    Some(finding("missed-rebalances", last, &text, advice))
}

fn session_timeouts(own: &[Recent<'_>]) -> Option<Finding> {
    let (count, last) = repeated(own, |it| it.kind == Kind::SessionTimeout)?;
    let text = format!("missed its session timeout ({}) {count} times in the last hour.", duration(last.duration_ms));
    let joins = Vec::from_iter(own.iter().filter(|it| it.kind == Kind::Joined && it.event.connection >= 0));
    let has_survived = joins.windows(2).any(|pair| pair[0].event.connection == pair[1].event.connection);
    let mut advice = match has_survived {
        true => {
            "It has returned on the same connection, so it freezes or is too busy for heartbeats. Look for garbage \
                 collection pauses, CPU throttling and blocking handlers."
        }
        false => {
            "It crashes, freezes, loses its network, or ends without leaving the group. Look at its restarts and \
                  its memory limit."
        }
    }
    .to_owned();
    if !last.instance_id.is_empty() {
        advice += " A static member also times out if it exceeds max.poll.interval.ms, or stays away too long.";
    }
    Some(finding("session-timeouts", last, &text, &advice))
}

/// Finds a crash loop in which each process has a new client ID. Members that time out together show one outage instead.
fn short_lived_members(recent: &[Recent<'_>], known: &[Finding]) -> Vec<Finding> {
    let mut by_host = BTreeMap::<_, Vec<&HistoryEvent>>::new();
    for &Recent { event, .. } in recent.iter().filter(|it| it.kind == Kind::SessionTimeout) {
        let is_own_join = |it: &Recent<'_>| {
            let is_young = (0..SHORT_LIFE_MS).contains(&(event.time_ms - it.event.time_ms));
            it.kind == Kind::Joined
                && is_young
                && (&it.event.client_id, &it.event.host) == (&event.client_id, &event.host)
        };
        let timeouts = by_host.entry(&event.host).or_default();
        if recent.iter().any(is_own_join) && timeouts.last().is_none_or(|it| event.time_ms - it.time_ms > TOGETHER_MS) {
            timeouts.push(event);
        }
    }
    by_host.retain(|host, timeouts| timeouts.len() >= REPEATS as usize && known.iter().all(|it| it.host != ***host));
    let describe = |timeouts: Vec<&HistoryEvent>| {
        let (earlier, last) = (timeouts.len() - 1, timeouts.last()?);
        let text =
            format!("missed its session timeout soon after joining, like {earlier} earlier members on that host.");
        let advice = "If they are one application, it crashes or freezes. Look at its restarts and its memory limit.";
        Some(finding("session-timeouts", last, &text, advice))
    };
    by_host.into_values().filter_map(describe).collect()
}

/// Follows each member's successors. A rolling deployment replaces each member once, even if all share one client ID and
/// host, while in a loop the successors leave too.
fn restarts(own: &[Recent<'_>]) -> Option<Finding> {
    // How many predecessors each running member has had, by its connection, and each departed one.
    let mut running = BTreeMap::<i64, (i32, &HistoryEvent)>::new();
    let mut departed = VecDeque::<(i32, &HistoryEvent)>::new();
    let mut longest: Option<(i32, &HistoryEvent, bool)> = None;
    for it in own {
        let event = it.event;
        if it.kind == Kind::Replaced {
            let old = running.extract_if(.., |_, (_, old)| old.instance_id == event.instance_id).next();
            departed.push_front((old.map_or(0, |(_, (count, _))| count) + 1, event));
        }
        match it.kind {
            Kind::Left if !is_poll_timeout(it) => {
                departed.push_back((running.remove(&event.connection).map_or(0, |(count, _)| count) + 1, event));
            }
            Kind::Joined | Kind::Replaced => {
                let same = departed.iter().position(|(_, left)| left.connection == event.connection);
                let Some((count, left)) = departed.remove(same.unwrap_or(0)) else {
                    running.insert(event.connection, (0, event));
                    continue;
                };
                running.insert(event.connection, (count, event));
                if longest.is_none_or(|(most, ..)| count >= most) {
                    longest = Some((count, left, same.is_some() && it.kind == Kind::Joined));
                }
            }
            _ => {}
        }
    }
    let (count, left, is_same_process) = longest.filter(|(count, ..)| *count >= REPEATS)?;
    let has_reason = left.kind == *Kind::Left.name() && !left.detail.is_empty();
    let reason =
        if has_reason { format!(", most recently with the reason \"{}\"", left.detail) } else { String::new() };
    let text = format!("left and returned {count} times in the last hour{reason}.");
    let limit = if left.duration_ms > 0 { format!(" ({})", duration(left.duration_ms)) } else { String::new() };
    let joined = own.iter().rfind(|it| {
        it.kind == Kind::Joined && it.event.connection == left.connection && it.event.time_ms < left.time_ms
    });
    let has_left_early = joined.is_some_and(|it| left.time_ms - it.event.time_ms < left.duration_ms);
    let advice = match (is_same_process, has_reason || limit.is_empty() || has_left_early) {
        (true, true) => {
            "It kept its connection, so the application itself unsubscribes and subscribes again.".to_owned()
        }
        (true, false) => format!(
            "It kept its connection, so it did not restart. Unless it unsubscribes, its processing exceeds \
             max.poll.interval.ms{limit}: process fewer records per poll, or raise that setting."
        ),
        (false, true) => "It restarts, or creates new consumers. Look at its own log.".to_owned(),
        (false, false) => format!(
            "It restarts, or its processing exceeds max.poll.interval.ms{limit}. Look at its own log. With a \
             group.instance.id, a quick restart causes no rebalance."
        ),
    };
    Some(finding(if is_same_process { "rejoins" } else { "restarts" }, left, &text, &advice))
}

fn is_conflict_over(it: &Recent<'_>, own: &[Recent<'_>]) -> bool {
    it.kind == Kind::InstanceConflict && own.iter().any(|other| other.event.instance_id == it.event.instance_id)
}

/// One fenced request proves that two clients were running. A rejected join does not: the holder may be dead.
fn instance_conflict(own: &[Recent<'_>], recent: &[Recent<'_>]) -> Option<Finding> {
    let last = own.iter().rfind(|it| it.kind == Kind::InstanceConflict)?.event;
    let (instance, other) = (&last.instance_id, client_name(&last.other_client_id, &last.other_host));
    if last.detail == *ErrorCode::FencedInstanceId.name() {
        let text = format!("was fenced, because {other} uses the same group.instance.id {instance}.");
        return Some(finding(
            "duplicate-instance-id",
            last,
            &text,
            "Give each running consumer its own group.instance.id.",
        ));
    }
    let later = recent.iter().rev().take_while(|it| !std::ptr::eq(it.event, last));
    let mut later = later.filter(|it| it.event.time_ms >= last.time_ms && it.event.instance_id == *instance);
    let text = format!("cannot join, because {other} holds the same group.instance.id {instance}.");
    let advice = "Give each running consumer its own group.instance.id. If the holder has crashed instead, the ID is free \
                  after its session timeout.";
    let is_released =
        later.any(|it| matches!(it.kind, Kind::SessionTimeout | Kind::Left | Kind::Joined | Kind::Replaced));
    (!is_released).then(|| finding("duplicate-instance-id", last, &text, advice))
}

fn rejected_joins(own: &[Recent<'_>]) -> Option<Finding> {
    let (count, last) = repeated(own, |it| it.kind == Kind::JoinRejected)?;
    let advice = match last.detail == *ErrorCode::GroupMaxSizeReached.name() {
        true => "The group is full. Run fewer consumers, or raise the group's maximum size on the brokers.",
        false => "Give all members the same group.protocol and a common assignor.",
    };
    Some(finding(
        "rejected-joins",
        last,
        &format!("could not join {count} times in the last hour: {}.", last.detail),
        advice,
    ))
}

/// A change of the members makes others rejoin, for example in the second phase of a cooperative rebalance.
fn unstable_subscription(recent: &[Recent<'_>]) -> Option<Finding> {
    let is_calm = |it: &Recent<'_>| matches!(it.kind, Kind::Rejoined | Kind::Rebalanced | Kind::CommitRejected);
    recent.rsplit(|it| !is_calm(it)).find_map(|calm| {
        let (count, last) = calm.iter().rev().filter(|it| it.kind == Kind::Rejoined).find_map(|candidate| {
            let client = (&candidate.event.client_id, &candidate.event.host, candidate.event.connection);
            repeated(calm, |it| {
                it.kind == Kind::Rejoined && (&it.event.client_id, &it.event.host, it.event.connection) == client
            })
        })?;
        let text = format!("started {count} rebalances while no member joined or left.");
        let advice = match last.detail.as_str() {
            "" => {
                "It gave no reason. Check whether it keeps changing its subscription, or its topics change.".to_owned()
            }
            reason => format!("Its last reason was \"{reason}\"."),
        };
        Some(finding("unstable-subscription", last, &text, &advice))
    })
}
