use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use raftsman_coordinator::share_partition::{AcknowledgedBatch, Acknowledgement, Acquired, DeliveryRules};
use raftsman_protocol::Str;
use raftsman_records::Record;
use raftsman_types::{LeaderEpoch, MonotonicTime, Offset, TopicIdPartition, WallTime};

use crate::simulation::invariants::{Checked, Observer, Violation};

/// How often a record is delivered to a share group before it is given up.
pub(crate) const MAX_DELIVERIES: i16 = 4;

/// Identifies one leader's state machine for a share group and a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ShareLeader {
    pub group: Str,
    pub at: TopicIdPartition,
    pub epoch: LeaderEpoch,
    /// Unique in the run.
    pub number: u64,
}

/// A leader's action for a member of a share group. Times are by the leader's clock.
#[derive(Debug)]
pub(crate) enum ShareEvent {
    /// The member holds the records until `until`.
    Acquired { by: ShareLeader, member: Str, records: Vec<Acquired>, now: MonotonicTime, until: MonotonicTime },
    /// A record was acquired while a delay or order by key applied.
    Delivered { by: ShareLeader, record: Record, attempt: i16, rules: DeliveryRules, wall: WallTime },
    /// The member's acknowledgements were applied. It holds renewed records until `until`, and released records wait
    /// at least until `retry_at`.
    Message {
        by: ShareLeader,
        member: Str,
        batches: Vec<AcknowledgedBatch>,
        until: MonotonicTime,
        retry_at: MonotonicTime,
    },
    /// The member was told that its acknowledgements are stored.
    Told { by: ShareLeader, batches: Vec<AcknowledgedBatch> },
    /// All of the member's records were released.
    Released { by: ShareLeader, member: Str },
}

/// What became of the records that share groups read.
#[derive(Debug, Default)]
pub(crate) struct ShareHistory {
    topics: BTreeMap<Str, Arc<str>>,
    /// For each state machine, the member that holds each record, and until when.
    held: BTreeMap<u64, BTreeMap<Offset, (Str, MonotonicTime)>>,
    records: BTreeMap<(Str, TopicIdPartition), BTreeMap<Offset, RecordStatus>>,
    /// For each state machine and released record, the earliest time of the next delivery.
    retries: BTreeMap<(u64, Offset), MonotonicTime>,
    /// For each key of an ordered group, the last offset that was delivered in each leader epoch.
    keys: BTreeMap<(Str, TopicIdPartition, Bytes), BTreeMap<LeaderEpoch, Offset>>,
}

#[derive(Debug, Clone, Default)]
struct RecordStatus {
    deliveries: i16,
    /// The newest leader epoch in which it was delivered.
    delivered_in: Option<LeaderEpoch>,
    /// Whether a member has accepted or rejected it, perhaps without getting a response.
    is_decided: bool,
    /// The epoch of the first leader that told a member that the record is finished.
    finished_in: Option<LeaderEpoch>,
}

/// Each offset of a batch with its acknowledgement.
fn each(batch: &AcknowledgedBatch) -> impl Iterator<Item = (Offset, Acknowledgement)> {
    let of = |n: usize| batch.kinds.get(n).or(batch.kinds.first()).copied().unwrap_or(Acknowledgement::Gap);
    (batch.first..=batch.last).enumerate().map(move |(n, offset)| (offset, of(n)))
}

fn is_final(kind: Acknowledgement) -> bool {
    matches!(kind, Acknowledgement::Accept | Acknowledgement::Reject)
}

impl ShareHistory {
    pub fn group(&mut self, group: Str, topic: Arc<str>) {
        self.topics.insert(group, topic);
    }

    /// Records and checks a leader's action.
    ///
    /// # Errors
    /// The leader delivered a record that another member holds, or that is finished, early or out of order.
    pub fn happened(&mut self, news: ShareEvent) -> Checked {
        match news {
            ShareEvent::Acquired { by, member, records, now, until } => {
                for offset in records.iter().flat_map(|acquired| acquired.first..=acquired.last) {
                    self.acquired(&by, &member, offset, (now, until))?;
                }
            }
            ShareEvent::Delivered { by, record, attempt, rules, wall } => {
                if attempt == 1 && rules.delay_ms.is_some_and(|delay_ms| wall.0 < record.timestamp + delay_ms) {
                    let what = format!("{record:?} of {by:?} at {wall:?}");
                    return Err(Violation::new("a delayed record is never early", what));
                }
                if let Some(key) = record.key.filter(|_| rules.is_ordered) {
                    self.check_order(&by, key, record.offset)?;
                }
            }
            ShareEvent::Message { by, member, batches, until, retry_at } => {
                let held = self.held.entry(by.number).or_default();
                let records = self.records.entry((by.group, by.at)).or_default();
                for (offset, kind) in batches.iter().flat_map(each) {
                    let holder = held.get(&offset).map(|(holder, _)| holder);
                    if holder != Some(&member) {
                        let what =
                            format!("{offset} of machine {}: {member} says {kind:?}, {holder:?} has it", by.number);
                        return Err(Violation::new("only the member that has a record says what becomes of it", what));
                    }
                    if kind == Acknowledgement::Release {
                        self.retries.insert((by.number, offset), retry_at);
                    }
                    match kind {
                        Acknowledgement::Renew => drop(held.insert(offset, (member.clone(), until))),
                        _ => drop(held.remove(&offset)),
                    }
                    records.entry(offset).or_default().is_decided |= is_final(kind);
                }
            }
            ShareEvent::Told { by, batches } => {
                for (offset, _) in batches.iter().flat_map(each).filter(|(_, kind)| is_final(*kind)) {
                    self.finished(&by, offset)?;
                }
            }
            ShareEvent::Released { by, member } => {
                self.held.entry(by.number).or_default().retain(|_, (holder, _)| *holder != member);
            }
        }
        Ok(())
    }

    /// Checks that a key's offsets never decrease, and advance only past finished records. Later leaders are ignored,
    /// because a replaced leader may deliver records until it learns of them.
    fn check_order(&mut self, by: &ShareLeader, key: Bytes, offset: Offset) -> Checked {
        let epochs = self.keys.entry((by.group.clone(), by.at, key)).or_default();
        let previous = epochs.range(..=by.epoch).map(|(_, offset)| *offset).max();
        epochs.insert(by.epoch, offset);
        let Some(previous) = previous.filter(|previous| *previous != offset) else { return Ok(()) };
        let status = self.records.get(&(by.group.clone(), by.at)).and_then(|records| records.get(&previous));
        if previous < offset && status.is_some_and(|status| status.is_decided || status.deliveries >= MAX_DELIVERIES) {
            return Ok(());
        }
        let what = format!("{offset} of {by:?} follows {previous}: {status:?}");
        Err(Violation::new("the records of a key are delivered in order", what))
    }

    fn acquired(
        &mut self,
        by: &ShareLeader,
        member: &Str,
        offset: Offset,
        (now, until): (MonotonicTime, MonotonicTime),
    ) -> Checked {
        if let Some(retry_at) = self.retries.remove(&(by.number, offset)).filter(|retry_at| *retry_at > now) {
            let what = format!("{offset} of {by:?}: delivered at {now:?}, due at {retry_at:?}");
            return Err(Violation::new("a released record waits for its backoff", what));
        }
        let before = self.held.entry(by.number).or_default().insert(offset, (member.clone(), until));
        if let Some((holder, held_until)) = before.filter(|(_, held_until)| *held_until > now) {
            let what = format!("{offset} of {by:?}: {member} gets it at {now:?}, {holder} has it until {held_until:?}");
            return Err(Violation::new("a record is held by one member at a time", what));
        }
        let status = self.records.entry((by.group.clone(), by.at)).or_default().entry(offset).or_default();
        status.deliveries = status.deliveries.saturating_add(1);
        status.delivered_in = status.delivered_in.max(Some(by.epoch));
        if status.finished_in.is_some_and(|epoch| epoch <= by.epoch) {
            return Err(delivered_again(by, offset, status));
        }
        Ok(())
    }

    /// Marks a record as finished. Later leaders must not deliver it. Earlier ones may for a while,
    /// but their members' acknowledgements are rejected.
    fn finished(&mut self, by: &ShareLeader, offset: Offset) -> Checked {
        let status = self.records.entry((by.group.clone(), by.at)).or_default().entry(offset).or_default();
        status.finished_in = Some(status.finished_in.map_or(by.epoch, |epoch| epoch.min(by.epoch)));
        if status.delivered_in > Some(by.epoch) {
            return Err(delivered_again(by, offset, status));
        }
        Ok(())
    }

    /// Describes a partition that a group has not finished, if there is one.
    pub fn unsettled(&self, observer: &Observer) -> Option<String> {
        self.partitions(observer).into_iter().find_map(|(group, at)| {
            let (start, end) = (stored_start(observer, group, at), observer.truth.partition(at).end());
            (start < end).then(|| format!("share group {group} has finished {start} of {end} in {at}"))
        })
    }

    fn partitions(&self, observer: &Observer) -> Vec<(&Str, TopicIdPartition)> {
        let partitions = self.topics.iter().flat_map(|(group, name)| {
            let topic = observer.newest_image().and_then(|image| image.topic_by_name(name));
            let indexes = topic.into_iter().flat_map(|topic| topic.partitions.keys().map(|index| (topic.id, *index)));
            indexes.map(move |(topic_id, partition)| (group, TopicIdPartition { topic_id, partition }))
        });
        partitions.collect()
    }

    /// Checks that every record below a group's start offset was accepted, rejected, or delivered as often as the limit
    /// allows. Those are all records, unless a partition without any eligible replica has ended the run early.
    pub fn judge(&self, observer: &Observer) -> Checked {
        for (group, at) in self.partitions(observer) {
            let fates = self.records.get(&(group.clone(), at));
            for (offset, _) in observer.truth.partition(at).values.range(..stored_start(observer, group, at)) {
                let status = fates.and_then(|fates| fates.get(offset)).cloned().unwrap_or_default();
                if !status.is_decided && status.deliveries < MAX_DELIVERIES {
                    let what = format!("{offset} of {at} for {group}: {status:?}");
                    return Err(Violation::new("no record is lost to a share group", what));
                }
            }
        }
        Ok(())
    }
}

fn stored_start(observer: &Observer, group: &Str, at: TopicIdPartition) -> Offset {
    observer.newest_image().and_then(|image| observer.share_states.start(image, group, at)).unwrap_or(0)
}

fn delivered_again(by: &ShareLeader, offset: Offset, status: &RecordStatus) -> Violation {
    let what = format!("{offset} of {by:?}: {status:?}");
    Violation::new("a record that a share group has finished is not delivered again", what)
}
