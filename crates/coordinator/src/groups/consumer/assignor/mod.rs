//! The server-side assignors, which divide partitions among a consumer group's members. Members choose an assignor by
//! name.

mod racks;
mod range;
mod uniform;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_types::Uuid;

pub(super) use self::racks::ReplicaRacks;
use crate::groups::Assignor;
use crate::groups::consumer_protocol::Partitions;

/// A partition, by its topic's id and its index.
type PartitionId = (Uuid, i32);

/// A group member, with the information that assignors need.
#[derive(Debug)]
pub(super) struct Candidate<'a> {
    pub id: &'a Str,
    pub instance_id: Option<&'a Str>,
    /// The member's `client.rack`, or empty.
    pub rack: &'a str,
    /// The existing topics that the member subscribes to. Members with the same subscription may share one `Rc`.
    pub topics: Rc<BTreeSet<Uuid>>,
    /// The member's partitions in the previous target assignment.
    pub target: Option<&'a Partitions>,
    /// The expected time until the member's next heartbeat, which is when it learns of a new assignment. The uniform
    /// assignor prefers to move partitions between members that will send a heartbeat soon.
    pub reached_in: Duration,
}

impl Assignor {
    /// Assigns every partition to a member that subscribes to its topic. `counts` holds each topic's partition count.
    /// The result has one entry per member, in the order of `members`.
    pub(super) fn assign(
        self,
        members: &[Candidate<'_>],
        counts: &BTreeMap<Uuid, i32>,
        racks: &ReplicaRacks<'_>,
    ) -> Vec<Partitions> {
        match self {
            Assignor::Uniform => uniform::assign(members, counts, racks),
            Assignor::Range => range::assign(members, counts),
        }
    }
}

/// Returns, for each topic, the indexes in `members` of its subscribers.
fn subscribers(members: &[Candidate<'_>]) -> BTreeMap<Uuid, Vec<usize>> {
    let mut subscribers: BTreeMap<Uuid, Vec<usize>> = BTreeMap::new();
    for (position, member) in members.iter().enumerate() {
        for topic in &*member.topics {
            subscribers.entry(*topic).or_default().push(position);
        }
    }
    subscribers
}

#[cfg(test)]
mod tests;
