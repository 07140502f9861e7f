//! Remembers an empty group's last subscription, so that its consumer lag includes the topics for which it has never
//! committed an offset.

use raftsman_protocol::Str;

use super::consumer::Change;
use super::footprint::names_bytes;
use super::{Record, StoredGroup};

const MAX_TOPICS: usize = 1_000;

/// The topics to which an empty group's last members subscribed. No record of an empty group has them, so they are
/// lost if the partition is loaded after compaction.
#[derive(Debug, Clone, Default)]
pub struct LastSubscription {
    /// Sorted.
    topics: Vec<Str>,
    /// The estimated memory of `topics`. It does not shrink when an offset tombstone removes a topic, because offset
    /// records must not change the usage of the groups' budget.
    bytes: usize,
}

/// All values compare equal. Two states are equal if they have the same latest records, and those records do not
/// determine the last subscription.
impl PartialEq for LastSubscription {
    fn eq(&self, _: &LastSubscription) -> bool {
        true
    }
}

impl LastSubscription {
    /// Returns the group's subscription if `record` removes its last members.
    pub(super) fn ended_by(record: &Record, group: &StoredGroup) -> Option<LastSubscription> {
        let is_last = match record {
            Record::Group { value: Some(value), .. } => value.members.is_empty() && group.has_members(),
            Record::Consumer { change: Change::Subscription(_, None), .. } => group.consumer.as_ref()?.size() == 1,
            _ => false,
        };
        let subscribed = is_last.then(|| group.subscribed_topics())??;
        let topics = Vec::from_iter(subscribed.iter().take(MAX_TOPICS).map(Str::detached));
        Some(LastSubscription { bytes: names_bytes(&topics), topics })
    }

    pub(super) fn topics(&self) -> &[Str] {
        &self.topics
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn contains(&self, topic: &Str) -> bool {
        self.topics.binary_search(topic).is_ok()
    }

    pub(super) fn remove(&mut self, topic: &Str) {
        if let Ok(index) = self.topics.binary_search(topic) {
            self.topics.remove(index);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use raftsman_protocol::messages::consumer_group_records::{
        ConsumerGroupMemberMetadataValue, ConsumerGroupMetadataValue,
    };
    use raftsman_protocol::messages::group_metadata_record::{GroupMetadataValue, MemberMetadata};

    use super::*;
    use crate::groups::State;
    use crate::groups::consumer_protocol::subscription_bytes;
    use crate::runtime::Budget;

    /// The record of the only member, or of its departure.
    type Member = fn(Option<Vec<Str>>) -> Record;

    fn classic(topics: Option<Vec<Str>>) -> Record {
        let member = |topics| MemberMetadata { subscription: subscription_bytes(topics), ..Default::default() };
        let members = Vec::from_iter(topics.map(member));
        let value = GroupMetadataValue { protocol_type: "consumer".into(), members, ..Default::default() };
        Record::Group { group: "g".into(), value: Some(value) }
    }

    fn consumer(topics: Option<Vec<Str>>) -> Record {
        let member = |names| ConsumerGroupMemberMetadataValue { subscribed_topic_names: names, ..Default::default() };
        Record::Consumer {
            group: "g".into(),
            change: Change::Subscription("m".into(), topics.map(member).map(Arc::new)),
        }
    }

    fn epoch(value: Option<ConsumerGroupMetadataValue>) -> Record {
        Record::Consumer { group: "g".into(), change: Change::Epoch(value) }
    }

    #[test]
    fn an_empty_group_keeps_its_last_subscription_within_its_budget() {
        let of_classic = (classic as Member, classic(None), Record::Group { group: "g".into(), value: None });
        for (member, creation, deletion) in [of_classic, (consumer, epoch(Some(Default::default())), epoch(None))] {
            let mut state = State::default();
            let mut replay = |record: Record| {
                state.replay(&record);
                let topics = state.group("g").and_then(StoredGroup::subscribed_topics).unwrap_or_default();
                (Vec::from_iter(topics), state.bytes("g", Budget::Groups))
            };
            let (_, empty_bytes) = replay(creation);
            replay(member(Some(vec!["old".into()])));
            replay(member(None));
            let topics = vec![Str::from("orders"), Str::from("refunds")];
            assert_eq!(replay(member(Some(topics.clone()))).0, topics);
            let bytes = empty_bytes + names_bytes(&topics);
            assert_eq!([(); 2].map(|()| replay(member(None))), [(); 2].map(|()| (topics.clone(), bytes)));
            let tombstone = Record::Offset { group: "g".into(), topic: "refunds".into(), partition: 0, value: None };
            assert_eq!(replay(tombstone), (topics[..1].to_vec(), bytes));
            replay(member(Some((0..2 * MAX_TOPICS).map(|index| index.to_string().into()).collect())));
            assert_eq!(replay(member(None)).0.len(), MAX_TOPICS);
            assert_eq!(replay(deletion), (Vec::new(), 0));
        }
    }
}
