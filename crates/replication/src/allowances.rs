//! How many bytes the leader may send for each of a follower's throttled subscriptions.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Follower-side replication throttling: how many bytes the leader may still send for each throttled subscription.
///
/// The follower grants these bytes in advance, because it cannot stop data that is already in flight.
#[derive(Debug, Default)]
pub struct Allowances {
    /// The granted bytes that have not arrived yet, by subscription. The value can be negative: batches are never
    /// split, so the leader may send more than was granted.
    outstanding: BTreeMap<u32, i64>,
    /// All throttled subscriptions in round-robin order, least recently served first. A new subscription goes to the
    /// end.
    queue: VecDeque<u32>,
}

impl Allowances {
    /// Whether no subscription is throttled.
    pub fn is_empty(&self) -> bool {
        self.outstanding.is_empty()
    }

    /// Throttles a subscription. The initial allowance is zero.
    pub fn throttle(&mut self, subscription: u32) {
        if self.outstanding.insert(subscription, 0).is_none() {
            self.queue.push_back(subscription);
        }
    }

    /// Removes a subscription that is over or no longer throttled. Returns its unused allowance in bytes.
    pub fn remove(&mut self, subscription: u32) -> usize {
        let Some(outstanding) = self.outstanding.remove(&subscription) else { return 0 };
        self.queue.retain(|other| *other != subscription);
        usize::try_from(outstanding).unwrap_or(0)
    }

    pub fn clear(&mut self) {
        *self = Allowances::default();
    }

    pub fn throttled(&self) -> impl Iterator<Item = u32> + '_ {
        self.outstanding.keys().copied()
    }

    /// Withdraws all allowances. Every subscription then waits until [`Self::distribute`] grants it a new allowance.
    pub fn revoke(&mut self) {
        self.outstanding.values_mut().for_each(|outstanding| *outstanding = 0);
    }

    /// Records received bytes. Returns how many of them exceeded the allowance, or `None` if the subscription
    /// is not throttled.
    pub fn received(&mut self, subscription: u32, bytes: usize) -> Option<usize> {
        let outstanding = self.outstanding.get_mut(&subscription)?;
        let allowed = usize::try_from(*outstanding).unwrap_or(0);
        *outstanding = outstanding.saturating_sub_unsigned(bytes as u64);
        Some(bytes.saturating_sub(allowed))
    }

    /// Grants up to `bytes`, round-robin, to the subscriptions that have used up their allowance. Each gets an equal
    /// share or `share_min`, whichever is larger, until the bytes run out. Returns the new allowances.
    pub fn distribute(&mut self, bytes: usize, share_min: usize) -> Vec<(u32, usize)> {
        let waits = |subscription: &u32| self.outstanding.get(subscription).is_some_and(|left| *left <= 0);
        let in_turn: Vec<u32> = self.queue.iter().copied().filter(waits).collect();
        let share = (bytes / in_turn.len().max(1)).max(share_min);
        let mut left = bytes;
        let mut shares = Vec::new();
        for subscription in in_turn {
            let allowed = share.min(left);
            if allowed == 0 {
                break;
            }
            left -= allowed;
            self.outstanding.insert(subscription, i64::try_from(allowed).unwrap_or(i64::MAX));
            shares.push((subscription, allowed));
        }
        let served: BTreeSet<u32> = shares.iter().map(|(subscription, _)| *subscription).collect();
        self.queue.retain(|subscription| !served.contains(subscription));
        self.queue.extend(served);
        shares
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn throttled(subscriptions: impl IntoIterator<Item = u32>) -> Allowances {
        let mut allowances = Allowances::default();
        subscriptions.into_iter().for_each(|subscription| allowances.throttle(subscription));
        allowances
    }

    #[test]
    fn subscriptions_get_their_allowances_in_turns() {
        let mut allowances = throttled(1..=3);
        assert_eq!(allowances.distribute(100, 60), [(1, 60), (2, 40)]);
        assert_eq!(allowances.distribute(50, 60), [(3, 50)], "the others have not got theirs yet");
        assert_eq!(allowances.distribute(50, 60), []);
        for (subscription, bytes) in [(1, 60), (2, 40), (3, 50)] {
            assert_eq!(allowances.received(subscription, bytes), Some(0));
        }
        assert_eq!(allowances.distribute(100, 100), [(1, 100)]);
        allowances.received(1, 100);
        assert_eq!(allowances.distribute(100, 100), [(2, 100)], "the one that has waited longest is next");
        assert_eq!(allowances.distribute(0, 100), []);
    }

    /// A follower keeps resubscribing to a partition that the leader rejects, with a new subscription id each time. The
    /// other subscriptions must still get their turns at the replication quota.
    #[test]
    fn repeated_subscriptions_take_no_allowance_from_others() {
        let mut allowances = throttled([1, 2, 3]);
        let mut turns = BTreeMap::from([(1, 0), (2, 0)]);
        for again in 4..40 {
            allowances.remove(again - 1);
            allowances.throttle(again);
            for (subscription, bytes) in allowances.distribute(10, 100) {
                allowances.received(subscription, bytes);
                *turns.entry(subscription).or_default() += 1;
            }
        }
        assert!(turns[&1] >= 12 && turns[&2] >= 12, "{turns:?}");
    }

    #[test]
    fn bytes_beyond_the_least_share_are_distributed_too() {
        let mut allowances = throttled(1..=3);
        assert_eq!(allowances.distribute(3000, 10), [(1, 1000), (2, 1000), (3, 1000)]);
        assert_eq!(throttled([7]).distribute(usize::MAX, 10), [(7, usize::MAX)]);
        assert_eq!(throttled([]).distribute(3000, 10), []);
    }

    #[test]
    fn excess_and_unused_bytes_are_reported() {
        let mut allowances = throttled([1]);
        assert_eq!(allowances.received(1, 30), Some(30), "sent before it was throttled");
        assert_eq!(allowances.distribute(100, 10), [(1, 100)]);
        assert_eq!(allowances.received(1, 70), Some(0));
        assert_eq!(allowances.received(1, 70), Some(40), "batches are never split");
        assert_eq!(allowances.received(2, 70), None);
        assert_eq!(allowances.remove(1), 0);
        assert!(allowances.is_empty());
        assert_eq!(allowances.received(1, 70), None);

        let mut allowances = throttled([1]);
        assert_eq!(allowances.distribute(100, 10), [(1, 100)]);
        allowances.received(1, 30);
        assert_eq!(allowances.remove(1), 70);
    }

    #[test]
    fn clearing_ends_every_throttle() {
        let mut allowances = throttled([7, 3]);
        assert!(!allowances.is_empty());
        assert_eq!(Vec::from_iter(allowances.throttled()), [3, 7]);
        allowances.clear();
        assert_eq!((allowances.received(3, 70), allowances.distribute(100, 10)), (None, Vec::new()));
    }

    #[test]
    fn revoked_allowances_are_given_again() {
        let mut allowances = throttled([1]);
        assert_eq!(allowances.distribute(1_000_000, 10), [(1, 1_000_000)]);
        allowances.revoke();
        assert_eq!(allowances.received(1, 30), Some(30));
        assert_eq!(allowances.distribute(100, 10), [(1, 100)]);
    }
}
