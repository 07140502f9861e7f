//! Looks up the members of a group of any type, for the group's events.

use raftsman_protocol::Str;

use super::classic::{GroupState, millis};
use super::consumer::consumer_group;
use super::known_member::KnownMember;
use super::share::share_group;
use super::state::consumer::{self, LEAVE_GROUP_STATIC_MEMBER_EPOCH};
use super::state::streams;
use super::streams::streams_group;
use super::{ConsumerGroup, Groups, ShareGroup, State, StreamsGroup, classic};
use crate::Client;

#[derive(Clone, Copy)]
pub(super) enum Roster<'a> {
    Classic(&'a classic::Group),
    Consumer(&'a ConsumerGroup),
    Share(&'a ShareGroup),
    Streams(&'a StreamsGroup),
}

impl Groups {
    pub(super) fn roster<'a>(&'a self, state: &'a State, group_id: &str) -> Option<Roster<'a>> {
        let classic = self.classic.get(group_id).map(Roster::Classic);
        classic
            .or_else(|| consumer_group(state, group_id).map(Roster::Consumer))
            .or_else(|| share_group(state, group_id).map(Roster::Share))
            .or_else(|| streams_group(state, group_id).map(Roster::Streams))
    }
}

impl<'a> Roster<'a> {
    pub fn member(self, id: &Str) -> Option<KnownMember> {
        match self {
            Roster::Classic(group) => group.known_member(id),
            Roster::Consumer(group) => consumer_member(group, id, group.member(id)?),
            Roster::Streams(group) => streams_member(group, id, group.member(id)?),
            Roster::Share(group) => {
                let known = group.member(id)?.subscription.as_ref()?;
                let client = Client::new(id, &known.client_id, &known.client_host, None);
                Some(KnownMember { client, rebalance_timeout: None, is_away: false, is_awaited: false })
            }
        }
    }

    pub fn static_member(self, instance_id: &str) -> Option<KnownMember> {
        let id = match self {
            Roster::Classic(group) => group.static_member(instance_id)?,
            Roster::Consumer(group) => group.static_member(instance_id)?.0,
            Roster::Streams(group) => group.static_member(instance_id)?.0,
            Roster::Share(_) => return None,
        };
        self.member(id)
    }

    pub fn awaited(self) -> impl Iterator<Item = Client> + 'a {
        let ids: Box<dyn Iterator<Item = &Str>> = match self {
            Roster::Classic(group) => Box::new(group.member_ids()),
            Roster::Consumer(group) => Box::new(group.members().map(|(id, _)| id)),
            Roster::Streams(group) => Box::new(group.members().map(|(id, _)| id)),
            Roster::Share(_) => Box::new(std::iter::empty()),
        };
        ids.filter_map(move |id| self.member(id)).filter(|member| member.is_awaited).map(|member| member.client)
    }

    pub fn is_empty(self) -> bool {
        match self {
            Roster::Classic(group) => !group.is_in_use(),
            Roster::Consumer(group) => group.is_empty(),
            Roster::Share(group) => group.is_empty(),
            Roster::Streams(group) => group.is_empty(),
        }
    }

    /// Whether a rebalance is in progress. Always false for a share group, whose members never wait for each other.
    pub fn is_rebalancing(self) -> bool {
        match self {
            Roster::Classic(group) => !matches!(group.state(), GroupState::Empty | GroupState::Stable),
            Roster::Consumer(group) => !group.is_empty() && !group.is_settled(),
            Roster::Streams(group) => !group.is_empty() && !group.is_settled(),
            Roster::Share(_) => false,
        }
    }
}

fn consumer_member(group: &ConsumerGroup, id: &Str, member: &consumer::Member) -> Option<KnownMember> {
    let known = member.subscription.as_ref()?;
    let is_away = member.epoch() == LEAVE_GROUP_STATIC_MEMBER_EPOCH;
    Some(KnownMember {
        client: Client::new(id, &known.client_id, &known.client_host, known.instance_id.as_ref()),
        rebalance_timeout: Some(millis(known.rebalance_timeout_ms)),
        is_away,
        is_awaited: !is_away && member.epoch() < group.assignment_epoch(),
    })
}

fn streams_member(group: &StreamsGroup, id: &Str, member: &streams::Member) -> Option<KnownMember> {
    let known = member.metadata.as_ref()?;
    let is_away = member.epoch() == LEAVE_GROUP_STATIC_MEMBER_EPOCH;
    Some(KnownMember {
        client: Client::new(id, &known.client_id, &known.client_host, known.instance_id.as_ref()),
        rebalance_timeout: Some(millis(known.rebalance_timeout_ms)),
        is_away,
        is_awaited: !is_away && member.epoch() < group.assignment_epoch(),
    })
}
