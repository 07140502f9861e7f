use std::collections::BTreeSet;

use raftsman_protocol::Str;
use raftsman_protocol::messages::offset_commit_record::OffsetCommitValue;
use raftsman_types::WallTime;

use super::delete::group_tombstones;
use super::topics::offset_tombstone;
use crate::groups::{Record, StoredGroup};

/// When the retention of a group's offsets starts (KIP-211, KIP-496).
#[derive(Debug)]
pub(crate) enum Retention<'a> {
    /// The group is empty. An offset's retention starts when the group became empty or when the offset was committed,
    /// whichever is later.
    Empty {
        /// When the last member left, in milliseconds of wall time; negative if not known.
        since_ms: i64,
    },
    /// The group's members subscribe to these topics, whose offsets never expire. The retention of any other offset
    /// starts at its commit time.
    Subscribed(&'a BTreeSet<Str>),
    /// The group has no membership and is used only to store offsets. An offset's retention starts at its commit time.
    Unmanaged,
    /// The group's subscriptions are unknown, so no offset expires.
    Kept,
}

/// Returns tombstones for a group's expired offsets, and for the group itself if it is empty and has no offsets left.
/// Offsets that an open transaction may change (`pending`) are kept, and so is their group.
pub(crate) fn decide_expiry(
    retention_ms: i64,
    now: WallTime,
    group_id: &Str,
    stored: &StoredGroup,
    retention: &Retention<'_>,
    pending: &BTreeSet<(&Str, i32)>,
) -> Vec<Record> {
    let expired = stored.offsets().filter(|(topic, partition, value)| {
        is_expired(retention_ms, now, topic, value, retention) && !pending.contains(&(*topic, *partition))
    });
    let mut records: Vec<Record> =
        expired.map(|(topic, partition, _)| offset_tombstone(group_id, topic, partition)).collect();
    let is_empty = matches!(retention, Retention::Empty { .. } | Retention::Unmanaged);
    if is_empty && pending.is_empty() && records.len() == stored.offsets().count() {
        records.extend(group_tombstones(group_id, stored));
    }
    records
}

fn is_expired(
    retention_ms: i64,
    now: WallTime,
    topic: &Str,
    value: &OffsetCommitValue,
    retention: &Retention<'_>,
) -> bool {
    let since_ms = match retention {
        Retention::Empty { since_ms } => value.commit_timestamp.max(*since_ms),
        Retention::Unmanaged => value.commit_timestamp,
        Retention::Subscribed(topics) if !topics.contains(topic) => value.commit_timestamp,
        Retention::Subscribed(_) | Retention::Kept => return false,
    };
    if value.expire_timestamp >= 0 {
        // The commit specified its own retention time (OffsetCommit versions 2 to 4).
        return now.0 >= value.expire_timestamp;
    }
    now.0.saturating_sub(since_ms) >= retention_ms
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: i64 = 86_400_000;

    fn stored(offsets: &[(&'static str, i64, i64)], metadata: bool) -> StoredGroup {
        let mut stored = StoredGroup { metadata: metadata.then(Default::default), ..StoredGroup::default() };
        for (topic, commit_timestamp, expire_timestamp) in offsets {
            let value = OffsetCommitValue {
                commit_timestamp: *commit_timestamp,
                expire_timestamp: *expire_timestamp,
                ..OffsetCommitValue::default()
            };
            stored.offsets.entry((*topic).into()).or_default().insert(0, value);
        }
        stored
    }

    fn expired(stored: &StoredGroup, now_ms: i64, retention: &Retention<'_>) -> Vec<String> {
        expired_beside(stored, now_ms, retention, &[])
    }

    fn expired_beside(
        stored: &StoredGroup,
        now_ms: i64,
        retention: &Retention<'_>,
        pending: &[&'static str],
    ) -> Vec<String> {
        let pending: Vec<Str> = pending.iter().map(|topic| (*topic).into()).collect();
        let pending = pending.iter().map(|topic| (topic, 0)).collect();
        let records = decide_expiry(7 * DAY, WallTime(now_ms), &"g".into(), stored, retention, &pending);
        records
            .iter()
            .map(|record| match record {
                Record::Offset { topic, .. } => topic.to_string(),
                _ => "the group".to_owned(),
            })
            .collect()
    }

    #[test]
    fn offset_expiry_depends_on_the_group_state() {
        let offsets = stored(&[("a", 0, -1), ("b", 5 * DAY, -1)], true);
        let subscribed = BTreeSet::from([Str::from("a")]);
        type Case<'a> = (i64, Retention<'a>, &'a [&'a str]);
        let cases: &[Case<'_>] = &[
            (7 * DAY - 1, Retention::Unmanaged, &[]),
            (7 * DAY, Retention::Unmanaged, &["a"]),
            (12 * DAY, Retention::Unmanaged, &["a", "b", "the group"]),
            (12 * DAY, Retention::Empty { since_ms: 6 * DAY }, &[]),
            (13 * DAY, Retention::Empty { since_ms: 6 * DAY }, &["a", "b", "the group"]),
            (8 * DAY, Retention::Empty { since_ms: DAY }, &["a"]),
            (7 * DAY, Retention::Empty { since_ms: -1 }, &["a"]),
            (99 * DAY, Retention::Subscribed(&subscribed), &["b"]),
            (99 * DAY, Retention::Kept, &[]),
        ];
        for (now_ms, retention, expected) in cases {
            assert_eq!(expired(&offsets, *now_ms, retention), *expected, "{now_ms} {retention:?}");
        }
    }

    #[test]
    fn a_retention_given_with_the_commit_wins() {
        let offsets = stored(&[("a", 0, DAY), ("b", 0, 20 * DAY)], false);
        assert_eq!(expired(&offsets, 8 * DAY, &Retention::Unmanaged), ["a"]);
        assert!(expired(&offsets, 8 * DAY, &Retention::Kept).is_empty());
    }

    #[test]
    fn an_open_transaction_keeps_its_offset_and_the_group() {
        let offsets = stored(&[("a", 0, -1), ("b", 0, -1)], true);
        assert_eq!(expired_beside(&offsets, 8 * DAY, &Retention::Unmanaged, &["a"]), ["b"]);
        assert_eq!(expired_beside(&offsets, 8 * DAY, &Retention::Unmanaged, &["new"]), ["a", "b"]);
    }

    #[test]
    fn an_empty_group_without_offsets_expires_immediately() {
        let bare = stored(&[], true);
        assert_eq!(expired(&bare, 1, &Retention::Empty { since_ms: 1 }), ["the group"]);
        assert!(expired(&bare, 1, &Retention::Kept).is_empty());
    }
}
