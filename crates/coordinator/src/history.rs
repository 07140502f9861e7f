//! The recent events of the groups that one broker coordinates. They are kept in memory only.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_protocol::group_event_kind::{GroupEventKind as Kind, POLL_TIMEOUT_REASON};
use raftsman_protocol::messages::describe_group_history::{DescribeGroupHistoryResponse, HistoryEvent};
use raftsman_types::{WallTime, truncated};

use crate::group_event::MAX_REASON_CHARS;
use crate::{Client, GroupEvent, Missed};

const MAX_BYTES: usize = 4 << 20;
const MAX_EVENTS_PER_GROUP: usize = 256;
const MAX_NAME_BYTES: usize = 200;
/// The estimated overhead of a string's allocation, and of a group's entries in the maps.
const STRING_OVERHEAD: usize = 16;
const GROUP_OVERHEAD: usize = 320;

/// The event histories of all groups. When the memory limit is reached, the largest history loses its oldest event, so
/// that one group cannot evict the histories of the other groups.
#[derive(Debug, Default)]
pub struct GroupHistories {
    /// By partition of `__consumer_offsets`.
    shards: BTreeMap<i32, ShardTimes>,
    groups: BTreeMap<Str, History>,
    by_size: BTreeSet<(usize, Str)>,
    bytes: usize,
}

#[derive(Debug, Clone, Copy)]
struct ShardTimes {
    started: WallTime,
    /// A group without a history has had no event since this time.
    complete_since: WallTime,
}

#[derive(Debug)]
struct History {
    shard: i32,
    complete_since: WallTime,
    events: VecDeque<HistoryEvent>,
    string_bytes: usize,
    timeouts: u64,
}

impl GroupHistories {
    /// Notes that this broker has become the coordinator of a partition's groups.
    pub fn start_shard(&mut self, shard: i32, now: WallTime) {
        self.shards.insert(shard, ShardTimes { started: now, complete_since: now });
    }

    pub fn drop_shard(&mut self, shard: i32) {
        self.shards.remove(&shard);
        let names = self.groups.iter().filter(|(_, history)| history.shard == shard).map(|(name, _)| name.clone());
        for name in Vec::from_iter(names) {
            self.take(&name);
        }
    }

    pub fn record(&mut self, shard: i32, group: &Str, event: &GroupEvent, now: WallTime) {
        let Some(ShardTimes { complete_since, .. }) = self.shards.get(&shard).copied() else { return };
        let taken = self.take(group);
        let Some(entry) = to_entry(event, now) else { return };
        let (name, mut history) = taken.unwrap_or_else(|| {
            (group.detached(), History { shard, complete_since, events: VecDeque::new(), string_bytes: 0, timeouts: 0 })
        });
        history.timeouts += u64::from(is_timeout(event));
        history.push(entry);
        self.put(name, history);
        while self.bytes > MAX_BYTES
            && let Some((name, mut history)) = self.by_size.last().cloned().and_then(|(_, name)| self.take(&name))
        {
            history.drop_oldest();
            self.put(name, history);
        }
    }

    /// Adds the group's events to the response. Returns false if this broker does not coordinate the shard.
    pub fn describe(&self, shard: i32, group: &str, response: &mut DescribeGroupHistoryResponse) -> bool {
        let Some(times) = self.shards.get(&shard) else { return false };
        let history = self.groups.get(group);
        response.coordinator_since_ms = times.started.0;
        response.complete_since_ms = history.map_or(times.complete_since, |history| history.complete_since).0;
        response.events.extend(history.iter().flat_map(|history| &history.events).cloned());
        true
    }

    /// How often members have missed a deadline or their poll interval, for the groups in which that has happened.
    pub fn timeouts(&self) -> impl Iterator<Item = (&Str, u64)> {
        self.groups.iter().map(|(name, history)| (name, history.timeouts)).filter(|(_, count)| *count > 0)
    }

    fn take(&mut self, group: &str) -> Option<(Str, History)> {
        let (name, history) = self.groups.remove_entry(group)?;
        let bytes = history.bytes(&name);
        self.by_size.remove(&(bytes, name.clone()));
        self.bytes -= bytes;
        Some((name, history))
    }

    fn put(&mut self, name: Str, history: History) {
        if !history.events.is_empty() {
            let bytes = history.bytes(&name);
            self.bytes += bytes;
            self.by_size.insert((bytes, name.clone()));
            self.groups.insert(name, history);
        } else if let Some(times) = self.shards.get_mut(&history.shard) {
            times.complete_since = times.complete_since.max(history.complete_since);
        }
    }
}

impl History {
    fn bytes(&self, name: &str) -> usize {
        GROUP_OVERHEAD + name.len() + self.events.capacity() * size_of::<HistoryEvent>() + self.string_bytes
    }

    /// Appends an event. Consecutive equal events are merged into one entry with a count.
    fn push(&mut self, event: HistoryEvent) {
        if let Some(last) = self.events.back_mut() {
            let repeated = HistoryEvent { first_time_ms: last.first_time_ms, count: last.count, ..event.clone() };
            if (HistoryEvent { time_ms: event.time_ms, ..last.clone() }) == repeated {
                (last.time_ms, last.count) = (event.time_ms, last.count.saturating_add(1));
                return;
            }
        }
        if self.events.len() == MAX_EVENTS_PER_GROUP {
            self.drop_oldest();
        }
        if self.events.len() == self.events.capacity() {
            self.events.reserve_exact(1 + self.events.len() / 4);
        }
        self.string_bytes += string_bytes(&event);
        self.events.push_back(event);
    }

    fn drop_oldest(&mut self) {
        let Some(event) = self.events.pop_front() else { return };
        self.string_bytes -= string_bytes(&event);
        self.complete_since = self.complete_since.max(WallTime(event.time_ms + 1));
        if self.events.capacity() > self.events.len() * 3 / 2 {
            self.events.shrink_to_fit();
        }
    }
}

fn string_bytes(it: &HistoryEvent) -> usize {
    let strings = [&it.client_id, &it.host, &it.instance_id, &it.detail, &it.other_client_id, &it.other_host];
    strings.iter().filter(|text| !text.is_empty()).map(|text| text.len() + STRING_OVERHEAD).sum()
}

fn is_timeout(event: &GroupEvent) -> bool {
    match event {
        GroupEvent::Left { reason, .. } => reason.as_ref().is_some_and(|text| text.starts_with(POLL_TIMEOUT_REASON)),
        _ => matches!(event, GroupEvent::Expelled { .. }),
    }
}

/// Truncates and copies a name that a client has chosen. The copy does not keep the request buffer alive.
pub(crate) fn shortened(name: &str) -> Str {
    Str::copy_from(&truncated(name, MAX_NAME_BYTES))
}

/// Removes the slash that Kafka's format puts before a client's host.
pub(crate) fn without_slash(host: &str) -> Str {
    Str::copy_from(host.trim_start_matches('/'))
}

/// Converts an event to a history entry. Returns `None` for the group's deletion, which discards the history.
fn to_entry(event: &GroupEvent, now: WallTime) -> Option<HistoryEvent> {
    let nobody = &Client::default();
    let ms = |duration: Duration| i64::try_from(duration.as_millis()).unwrap_or(i64::MAX);
    let (kind, client, other, detail, duration) = match event {
        GroupEvent::Joined { client, reason } => (Kind::Joined, client, nobody, reason.as_deref(), None),
        GroupEvent::Replaced { client, old } => (Kind::Replaced, client, old, None, None),
        GroupEvent::Rejoined { client, reason } => (Kind::Rejoined, client, nobody, reason.as_deref(), None),
        GroupEvent::Left { client, reason, rebalance_timeout } => {
            (Kind::Left, client, nobody, reason.as_deref(), *rebalance_timeout)
        }
        GroupEvent::Removed { client, by, reason } => (Kind::Removed, client, by, reason.as_deref(), None),
        GroupEvent::Expelled { client, missed, timeout } => {
            let kind = match missed {
                Missed::Heartbeat => Kind::SessionTimeout,
                Missed::Join => Kind::JoinTimeout,
                Missed::Sync => Kind::SyncTimeout,
                Missed::Revocation => Kind::RevocationTimeout,
            };
            (kind, client, nobody, None, Some(*timeout))
        }
        GroupEvent::CommitRejected { client, error } => {
            (Kind::CommitRejected, client, nobody, Some(error.name()), None)
        }
        GroupEvent::JoinRejected { client, error } => (Kind::JoinRejected, client, nobody, Some(error.name()), None),
        GroupEvent::InstanceConflict { client, holder, error } => {
            (Kind::InstanceConflict, client, holder, Some(error.name()), None)
        }
        GroupEvent::TopicsChanged => (Kind::TopicsChanged, nobody, nobody, None, None),
        GroupEvent::TasksChanged => (Kind::TasksChanged, nobody, nobody, None, None),
        GroupEvent::Rebalanced { took, waited_for, .. } => {
            (Kind::Rebalanced, nobody, waited_for.as_ref().unwrap_or(nobody), None, Some(*took))
        }
        GroupEvent::Deleted => return None,
    };
    let time_ms = if let GroupEvent::Rebalanced { ago, .. } = event { now.0 - ms(*ago) } else { now.0 };
    Some(HistoryEvent {
        kind: kind.name().into(),
        time_ms,
        first_time_ms: time_ms,
        count: 1,
        client_id: shortened(&client.client_id),
        host: without_slash(&client.host),
        instance_id: shortened(client.instance_id.as_deref().unwrap_or_default()),
        connection: client.connected_at.map_or(-1, |at| ms(at.since(Default::default()))),
        detail: Str::copy_from(&truncated(detail.unwrap_or_default(), MAX_REASON_CHARS)),
        duration_ms: duration.map_or(-1, ms),
        other_client_id: shortened(&other.client_id),
        other_host: without_slash(&other.host),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn joined(client_id: String) -> GroupEvent {
        GroupEvent::Joined { client: Client { client_id: client_id.into(), ..Client::default() }, reason: None }
    }

    fn describe(histories: &GroupHistories, group: &str) -> DescribeGroupHistoryResponse {
        let mut response = DescribeGroupHistoryResponse::default();
        assert!(histories.describe(0, group, &mut response));
        response
    }

    fn started() -> GroupHistories {
        let mut histories = GroupHistories::default();
        histories.start_shard(0, WallTime(5));
        histories
    }

    #[test]
    fn noisy_groups_do_not_erase_a_quiet_one() {
        let mut histories = started();
        histories.record(0, &"quiet".into(), &joined("a".to_owned()), WallTime(6));
        for number in 0..30_000 {
            let group = format!("noisy-{}", number % 100).into();
            histories.record(0, &group, &joined(format!("{number}{}", "x".repeat(30_000))), WallTime(10 + number));
            assert!(histories.bytes <= MAX_BYTES);
        }
        let (quiet, noisy) = (describe(&histories, "quiet"), describe(&histories, "noisy-0"));
        assert_eq!((quiet.events.len(), quiet.complete_since_ms), (1, 5));
        assert_eq!(noisy.complete_since_ms, noisy.events[0].time_ms - 99);
        assert!(noisy.events.len() > 50 && noisy.events[0].client_id.len() <= MAX_NAME_BYTES);
    }

    #[test]
    fn a_history_that_was_dropped_is_not_called_complete() {
        let mut histories = started();
        let groups = Vec::from_iter((0..20_000).map(|number| Str::from(format!("group-{number}"))));
        for (group, time) in groups.iter().zip(10..) {
            histories.record(0, group, &joined("a".to_owned()), WallTime(time));
        }
        assert!(histories.bytes <= MAX_BYTES && histories.groups.len() < groups.len());
        for (group, time) in groups.iter().zip(10..) {
            let history = describe(&histories, group);
            assert!(history.events.len() == 1 || history.complete_since_ms > time, "{group}");
        }
        histories.drop_shard(0);
        assert_eq!((histories.bytes, histories.by_size.len()), (0, 0));
    }

    #[test]
    fn equal_events_are_counted_and_a_deletion_ends_the_history() {
        let (mut histories, group) = (started(), Str::from("billing"));
        let expelled =
            GroupEvent::Expelled { client: Client::default(), missed: Missed::Join, timeout: Duration::ZERO };
        (10..13).for_each(|time| histories.record(0, &group, &expelled, WallTime(time)));
        let events = describe(&histories, "billing").events;
        assert_eq!(Vec::from_iter(events.iter().map(|it| (it.first_time_ms, it.time_ms, it.count))), [(10, 12, 3)]);
        assert_eq!(Vec::from_iter(histories.timeouts()), [(&group, 3)]);
        histories.record(0, &group, &GroupEvent::Deleted, WallTime(14));
        assert_eq!((describe(&histories, "billing").events.len(), histories.bytes), (0, 0));
    }
}
