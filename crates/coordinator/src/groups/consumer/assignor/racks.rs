//! Rack awareness (KIP-881): assigns each partition to a member in the same rack as one of the partition's replicas,
//! which avoids cross-rack traffic. Partitions move only between members with the same subscription, and the assignment
//! stays balanced.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_types::Uuid;

use super::{Candidate, PartitionId};

/// For each partition, the racks that hold one of its replicas. Empty if no member has set `client.rack`.
pub(in crate::groups::consumer) type ReplicaRacks<'a> = BTreeMap<PartitionId, BTreeSet<&'a str>>;

/// A partition that could move from `member` to another member. `is_kept` is true if `member` also had the partition in
/// the previous assignment. Those offers sort last, so that the assignor prefers to move partitions that are changing
/// owner anyway.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Offer {
    is_kept: bool,
    place: PartitionId,
    member: usize,
}

/// The movable partitions, grouped by their owner's rack and then by the racks of their replicas.
type Offers<'a> = BTreeMap<&'a str, BTreeMap<&'a BTreeSet<&'a str>, BTreeSet<Offer>>>;

/// Moves partitions between members in the assignment `given`, so that more partitions have a replica in their owner's
/// rack. Each step increases the number of such partitions, so the loop terminates.
pub(super) fn localize(members: &[Candidate<'_>], racks: &ReplicaRacks<'_>, given: &mut [BTreeSet<PartitionId>]) {
    if racks.is_empty() {
        return;
    }
    let mut alike: BTreeMap<&BTreeSet<Uuid>, Vec<usize>> = BTreeMap::new();
    for (position, member) in members.iter().enumerate() {
        alike.entry(&member.topics).or_default().push(position);
    }
    for peers in alike.values() {
        let mut trade = Trade { members, peers, racks, given };
        while trade.hand_over() || trade.swap() {}
    }
}

struct Trade<'a> {
    members: &'a [Candidate<'a>],
    /// The indexes in `members` of the members that may exchange partitions, which all have the same subscription.
    peers: &'a [usize],
    racks: &'a ReplicaRacks<'a>,
    given: &'a mut [BTreeSet<PartitionId>],
}

impl<'a> Trade<'a> {
    /// Returns all partitions assigned to the members in `peers`, each with the racks of its replicas.
    fn offers(&self) -> impl Iterator<Item = (Offer, &'a BTreeSet<&'a str>)> {
        let all = self.peers.iter().flat_map(|member| self.given[*member].iter().map(|place| (*member, *place)));
        all.filter_map(|(member, place)| {
            let before = self.members[member].target.and_then(|target| target.get(&place.0));
            let is_kept = before.is_some_and(|partitions| partitions.contains(&place.1));
            Some((Offer { is_kept, place, member }, self.racks.get(&place)?))
        })
    }

    /// Returns the partitions that have no replica in their owner's rack.
    fn remote(&self) -> Vec<(Offer, &'a BTreeSet<&'a str>)> {
        let mut remote: Vec<_> =
            self.offers().filter(|(offer, racks)| !racks.contains(self.members[offer.member].rack)).collect();
        remote.sort_unstable();
        remote
    }

    fn transfer(&mut self, offer: Offer, to: usize) {
        self.given[offer.member].remove(&offer.place);
        self.given[to].insert(offer.place);
    }

    /// For each partition that has no replica in its owner's rack, looks for a member that has fewer partitions and is
    /// in a replica's rack, and moves the partition there. Returns whether any partition moved.
    fn hand_over(&mut self) -> bool {
        // For each rack, the (partition count, member index) pairs of its members, least loaded first.
        let mut loads: BTreeMap<&str, BTreeSet<(usize, usize)>> = BTreeMap::new();
        for peer in self.peers {
            loads.entry(self.members[*peer].rack).or_default().insert((self.given[*peer].len(), *peer));
        }
        let mut has_changed = false;
        for (offer, racks) in self.remote() {
            let share = self.given[offer.member].len();
            let least_loaded = racks.iter().filter_map(|rack| loads.get(rack)?.first().copied()).min();
            let Some((least, peer)) = least_loaded.filter(|(least, _)| *least < share) else { continue };
            self.transfer(offer, peer);
            for (member, before) in [(offer.member, share), (peer, least)] {
                let of_rack = loads.entry(self.members[member].rack).or_default();
                of_rack.remove(&(before, member));
                of_rack.insert((self.given[member].len(), member));
            }
            has_changed = true;
        }
        has_changed
    }

    /// Swaps pairs of partitions between members. A partition is rack-local if it has a replica in its owner's rack. A
    /// swap must make one partition rack-local, and the other must stay rack-local if it was. Returns whether any
    /// partition moved.
    fn swap(&mut self) -> bool {
        let mut open = Offers::new();
        for (offer, racks) in self.offers() {
            open.entry(self.members[offer.member].rack).or_default().entry(racks).or_default().insert(offer);
        }
        let mut has_changed = false;
        for (offer, racks) in self.remote() {
            let here = self.members[offer.member].rack;
            let near = racks.iter().filter_map(|there| open.get_key_value(there));
            let kinds =
                near.flat_map(|(there, kinds)| kinds.iter().map(move |(racks, offers)| (*there, *racks, offers)));
            let harmless = kinds.filter(|(there, racks, _)| racks.contains(here) || !racks.contains(there));
            let best = harmless.filter_map(|(_, racks, offers)| Some((*offers.first()?, racks))).min();
            let Some((other, other_racks)) = best else { continue };
            let mut close = |offer: Offer, racks: &'a BTreeSet<&'a str>| {
                let kind = open.get_mut(self.members[offer.member].rack).and_then(|kinds| kinds.get_mut(racks));
                kind.is_some_and(|offers| offers.remove(&offer))
            };
            // Skip the swap if an earlier swap has already moved one of the two partitions.
            if close(offer, racks) && close(other, other_racks) {
                self.transfer(offer, other.member);
                self.transfer(other, offer.member);
                has_changed = true;
            }
        }
        has_changed
    }
}
