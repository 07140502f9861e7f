use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_coordinator::share_partition::{AcknowledgedBatch, Acknowledgement, Acquired};
use raftsman_protocol::Str;
use raftsman_types::{LeaderEpoch, MonotonicTime, Offset, TopicIdPartition};

use crate::simulation::invariants::{Checked, Observer, Violation};

/// How often a record is delivered to a share group before it is given up.
pub(crate) const DELIVERIES_MAX: i16 = 4;

/// Identifies one leader's state machine for a share group and a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Origin {
    pub group: Str,
    pub at: TopicIdPartition,
    pub epoch: LeaderEpoch,
    /// Unique in the run.
    pub number: u64,
}

/// A leader's action for a member of a share group. Times are by the leader's clock.
#[derive(Debug)]
pub(crate) enum ShareNews {
    /// The member holds the records until `until`.
    Acquired { by: Origin, member: Str, records: Vec<Acquired>, now: MonotonicTime, until: MonotonicTime },
    /// The member's acknowledgements were applied. It holds renewed records until `until`.
    Said { by: Origin, member: Str, batches: Vec<AcknowledgedBatch>, until: MonotonicTime },
    /// The member was told that its acknowledgements are stored.
    Told { by: Origin, batches: Vec<AcknowledgedBatch> },
    /// All of the member's records were released.
    Released { by: Origin, member: Str },
}

/// What became of the records that share groups read.
#[derive(Debug, Default)]
pub(crate) struct ShareHistory {
    topics: BTreeMap<Str, Arc<str>>,
    /// For each state machine, the member that holds each record, and until when.
    held: BTreeMap<u64, BTreeMap<Offset, (Str, MonotonicTime)>>,
    records: BTreeMap<(Str, TopicIdPartition), BTreeMap<Offset, Fate>>,
}

#[derive(Debug, Clone, Default)]
struct Fate {
    deliveries: i16,
    /// The newest leader epoch in which it was delivered.
    delivered_in: Option<LeaderEpoch>,
    /// Whether a member has accepted or rejected it, perhaps without getting an answer.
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
    /// The leader delivered a record that another member holds, or that is finished.
    pub fn happened(&mut self, news: ShareNews) -> Checked {
        match news {
            ShareNews::Acquired { by, member, records, now, until } => {
                for offset in records.iter().flat_map(|acquired| acquired.first..=acquired.last) {
                    self.acquired(&by, &member, offset, (now, until))?;
                }
            }
            ShareNews::Said { by, member, batches, until } => {
                let held = self.held.entry(by.number).or_default();
                let records = self.records.entry((by.group, by.at)).or_default();
                for (offset, kind) in batches.iter().flat_map(each) {
                    let holder = held.get(&offset).map(|(holder, _)| holder);
                    if holder != Some(&member) {
                        let what =
                            format!("{offset} of machine {}: {member} says {kind:?}, {holder:?} has it", by.number);
                        return Err(Violation::new("only the member that has a record says what becomes of it", what));
                    }
                    match kind {
                        Acknowledgement::Renew => drop(held.insert(offset, (member.clone(), until))),
                        _ => drop(held.remove(&offset)),
                    }
                    records.entry(offset).or_default().is_decided |= is_final(kind);
                }
            }
            ShareNews::Told { by, batches } => {
                for (offset, _) in batches.iter().flat_map(each).filter(|(_, kind)| is_final(*kind)) {
                    self.finished(&by, offset)?;
                }
            }
            ShareNews::Released { by, member } => {
                self.held.entry(by.number).or_default().retain(|_, (holder, _)| *holder != member);
            }
        }
        Ok(())
    }

    fn acquired(
        &mut self,
        by: &Origin,
        member: &Str,
        offset: Offset,
        (now, until): (MonotonicTime, MonotonicTime),
    ) -> Checked {
        let before = self.held.entry(by.number).or_default().insert(offset, (member.clone(), until));
        if let Some((holder, held_until)) = before.filter(|(_, held_until)| *held_until > now) {
            let what = format!("{offset} of {by:?}: {member} gets it at {now:?}, {holder} has it until {held_until:?}");
            return Err(Violation::new("a record is held by one member at a time", what));
        }
        let fate = self.records.entry((by.group.clone(), by.at)).or_default().entry(offset).or_default();
        fate.deliveries = fate.deliveries.saturating_add(1);
        fate.delivered_in = fate.delivered_in.max(Some(by.epoch));
        if fate.finished_in.is_some_and(|epoch| epoch <= by.epoch) {
            return Err(delivered_again(by, offset, fate));
        }
        Ok(())
    }

    /// Marks a record as finished. Later leaders must not deliver it. Earlier ones may for a while,
    /// but their members' acknowledgements are refused.
    fn finished(&mut self, by: &Origin, offset: Offset) -> Checked {
        let fate = self.records.entry((by.group.clone(), by.at)).or_default().entry(offset).or_default();
        fate.finished_in = Some(fate.finished_in.map_or(by.epoch, |epoch| epoch.min(by.epoch)));
        if fate.delivered_in > Some(by.epoch) {
            return Err(delivered_again(by, offset, fate));
        }
        Ok(())
    }

    /// Describes a partition that a group has not finished, if there is one.
    pub fn restlessness(&self, observer: &Observer) -> Option<String> {
        self.partitions(observer).into_iter().find_map(|(group, at)| {
            let (start, end) =
                (observer.share_states.start(observer.newest_image()?, group, at), observer.truth.partition(at).end());
            (start.unwrap_or(0) < end).then(|| format!("share group {group} has finished {start:?} of {end} in {at}"))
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

    /// Checks that every record was accepted, rejected, or delivered as often as the limit allows.
    pub fn judge(&self, observer: &Observer) -> Checked {
        for (group, at) in self.partitions(observer) {
            let fates = self.records.get(&(group.clone(), at));
            for offset in observer.truth.partition(at).values.keys() {
                let fate = fates.and_then(|fates| fates.get(offset)).cloned().unwrap_or_default();
                if !fate.is_decided && fate.deliveries < DELIVERIES_MAX {
                    let what = format!("{offset} of {at} for {group}: {fate:?}");
                    return Err(Violation::new("no record is lost to a share group", what));
                }
            }
        }
        Ok(())
    }
}

fn delivered_again(by: &Origin, offset: Offset, fate: &Fate) -> Violation {
    let what = format!("{offset} of {by:?}: {fate:?}");
    Violation::new("a record that a share group has finished is not delivered again", what)
}
