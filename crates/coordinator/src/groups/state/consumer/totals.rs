use std::collections::BTreeSet;

use raftsman_protocol::Str;
use raftsman_types::Uuid;

use super::{LEAVE_GROUP_STATIC_MEMBER_EPOCH, Member, MemberState};
use crate::groups::state::members::StoredMember;
use crate::groups::state::tally::{Delta, Tally};

/// Running counts over a consumer group's members, so that a heartbeat need not iterate over all members.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Totals {
    /// The number of subscribers of each topic name. `patterns` counts the same for each regular expression.
    pub names: Tally<Str>,
    pub patterns: Tally<Str>,
    pub with_rack: usize,
    /// The number of members whose target assignment is not empty.
    pub owners: usize,
    /// The partitions that members own or are still revoking.
    pub held: Tally<(Uuid, i32)>,
    /// For each member epoch, the number of members at that epoch that have nothing to reconcile: stable members, and
    /// static members that have left temporarily.
    pub settled: Tally<i32>,
    /// The number of classic protocol members. The next two fields count these members by epoch and by protocol.
    pub classic: usize,
    pub classic_epochs: Tally<i32>,
    pub classic_protocols: Tally<Str>,
}

impl StoredMember for Member {
    type Totals = Totals;

    fn exists(&self) -> bool {
        self.subscription.is_some()
    }

    fn static_id(&self) -> Option<&Str> {
        self.instance_id()
    }

    fn recount(totals: &mut Totals, before: &Member, after: &Member) {
        for (subscription, delta) in Delta::between(before.subscription.as_ref(), after.subscription.as_ref()) {
            totals.names.change(subscription.subscribed_topic_names.iter().cloned(), delta);
            totals.patterns.change(subscription.subscribed_topic_regex.clone(), delta);
            let protocols =
                subscription.classic_member_metadata.iter().flat_map(|classic| &classic.supported_protocols);
            let protocols: BTreeSet<Str> = protocols.map(|protocol| protocol.name.clone()).collect();
            totals.classic_protocols.change(protocols, delta);
        }
        let holds_the_same = before.held().eq(after.held());
        for (member, delta) in [(before, Delta::Remove), (after, Delta::Add)] {
            delta.apply(&mut totals.with_rack, !member.rack().is_empty());
            delta.apply(&mut totals.owners, member.target.as_ref().is_some_and(|target| !target.is_empty()));
            delta.apply(&mut totals.classic, member.is_classic());
            totals.classic_epochs.change(member.is_classic().then(|| member.epoch()), delta);
            let current = member.current.as_deref();
            let settled = current.filter(|current| {
                current.state == MemberState::Stable || current.epoch == LEAVE_GROUP_STATIC_MEMBER_EPOCH
            });
            totals.settled.change(settled.map(|current| current.epoch), delta);
            if !holds_the_same {
                totals.held.change(member.held(), delta);
            }
        }
    }
}
