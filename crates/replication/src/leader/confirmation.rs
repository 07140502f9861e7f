//! Detects whether a leader may have been replaced, by checking that all electable replicas still follow it.

use std::time::Duration;

use raftsman_types::MonotonicTime;

use super::progress::ReplicaProgress;
use super::{Leader, SubscriptionKey};

/// Whether a leader's followers confirm that no other broker leads.
///
/// The next leader is elected from the maximal ISR or the ELR, unless unclean elections are allowed. An elected replica
/// stops following the old leader. So a leader has not been replaced as long as *all* electable replicas follow it.
/// `min.insync.replicas` followers are not enough, because one of the others may have been elected. To find out who
/// still follows, the leader sends a *probe* on each replication stream, and the follower responds to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FollowerConfirmation {
    /// No other replica can be elected.
    NotNeeded,
    /// Every electable replica was still following when it responded to a probe sent at or after this time.
    Since(MonotonicTime),
    /// At least one replica that could be elected does not follow, or has not responded to a probe.
    Missing,
}

impl FollowerConfirmation {
    /// Whether the confirmation is still valid, that is, at most `session_timeout` old.
    pub fn lasts(self, now: MonotonicTime, session_timeout: Duration) -> bool {
        match self {
            FollowerConfirmation::NotNeeded => true,
            FollowerConfirmation::Since(probed) => now.since(probed) <= session_timeout,
            FollowerConfirmation::Missing => false,
        }
    }
}

impl Leader {
    /// Returns whether, and as of when, all electable followers have confirmed that this broker still leads.
    ///
    /// `unclean_default` applies if the metadata does not say whether unclean elections are allowed. Pass true if the
    /// controllers' setting is unknown. `probed` returns, for a subscription, the send time of the last probe that the
    /// follower responded to.
    pub fn confirmation(
        &self,
        unclean_default: bool,
        probed: impl Fn(SubscriptionKey) -> Option<MonotonicTime>,
    ) -> FollowerConfirmation {
        if self.is_superseded {
            return FollowerConfirmation::Missing;
        }
        let anyone = self.unclean_election.unwrap_or(unclean_default);
        let may_be_elected = |replica: &&ReplicaProgress| {
            let is_clean = self.isr.maximal_contains(replica.broker) || self.elr.contains(&replica.broker);
            replica.broker != self.me && (anyone || is_clean)
        };
        let mut confirmation = FollowerConfirmation::NotNeeded;
        for replica in self.replicas.iter().filter(may_be_elected) {
            let Some(followed) = replica.followed(self.durability, &probed) else {
                return FollowerConfirmation::Missing;
            };
            confirmation = match confirmation {
                FollowerConfirmation::Since(oldest) => FollowerConfirmation::Since(oldest.min(followed)),
                _ => FollowerConfirmation::Since(followed),
            };
        }
        confirmation
    }

    /// Whether a follower has reported a later leader epoch, which means that this leader has been replaced.
    pub fn is_superseded(&self) -> bool {
        self.is_superseded
    }
}

#[cfg(test)]
mod tests {
    use raftsman_types::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch};

    use super::*;
    use crate::leader::{LeaderEvent, LeaderSettings, LeadershipView, ReplicaView, SubscribeRequest};
    use crate::{Durability, LogPosition};

    fn at(ms: u64) -> MonotonicTime {
        MonotonicTime::from_millis(ms)
    }

    fn ids(ids: &[i32]) -> Vec<BrokerId> {
        ids.iter().map(|id| BrokerId(*id)).collect()
    }

    fn key(broker: i32, stream: u64) -> SubscriptionKey {
        SubscriptionKey { broker: BrokerId(broker), broker_epoch: BrokerEpoch(1), stream, subscription: 0 }
    }

    /// Creates a `Leader` on broker 1 with replicas 1 to 3 and the given ISR and ELR.
    fn leader(isr: &[i32], elr: &[i32], unclean_election: Option<bool>) -> Leader {
        let replica = |broker| ReplicaView { broker, broker_epoch: BrokerEpoch(1), eligible: true, is_spare: false };
        let view = LeadershipView {
            leader_epoch: LeaderEpoch(5),
            partition_epoch: PartitionEpoch(9),
            replicas: ids(&[1, 2, 3]).into_iter().map(replica).collect(),
            isr: ids(isr),
            elr: ids(elr),
            unclean_election,
            min_insync_replicas: 2,
            durability: Durability::Flushed,
            awaits_flush_report: false,
            recovering: false,
        };
        let log = LogPosition::default();
        let settings = LeaderSettings {
            replica_lag_time_max: std::time::Duration::from_secs(30),
            follower_silence: std::time::Duration::from_secs(2),
        };
        Leader::new(settings, BrokerId(1), view, log, 0, at(0), &mut Vec::new())
    }

    fn step(leader: &mut Leader, event: LeaderEvent) {
        leader.step(at(0), event, &mut Vec::new());
    }

    fn subscribe(leader: &mut Leader, key: SubscriptionKey, leader_epoch: i32) {
        let request = SubscribeRequest {
            key,
            leader_epoch: LeaderEpoch(leader_epoch),
            log_end_offset: 0,
            last_epoch: LeaderEpoch::NONE,
            flushed_offset: 0,
            log_start_offset: 0,
            supports_flush_target: true,
        };
        step(leader, LeaderEvent::Subscribed { request, log_start_offset: 0, epoch_end: None, gap_end: None });
    }

    /// Broker 2 has responded to a probe sent at 200 ms, broker 3 to one sent at 300 ms.
    fn probed(key: SubscriptionKey) -> Option<MonotonicTime> {
        Some(at(100 * key.broker.0 as u64))
    }

    #[test]
    fn every_replica_that_could_be_elected_has_to_follow() {
        for (name, isr, elr, unclean, followers, expected) in [
            ("all in sync", &[1, 2, 3][..], &[][..], Some(false), &[2, 3][..], FollowerConfirmation::Since(at(200))),
            (
                "as many as must be in sync are not enough",
                &[1, 2, 3],
                &[],
                Some(false),
                &[2],
                FollowerConfirmation::Missing,
            ),
            (
                "a replica outside the ISR is not elected",
                &[1, 2],
                &[],
                Some(false),
                &[2],
                FollowerConfirmation::Since(at(200)),
            ),
            ("except for the ELR", &[1], &[3], Some(false), &[2], FollowerConfirmation::Missing),
            (
                "a replica in the ELR may follow, too",
                &[1],
                &[3],
                Some(false),
                &[3],
                FollowerConfirmation::Since(at(300)),
            ),
            ("alone", &[1], &[], Some(false), &[], FollowerConfirmation::NotNeeded),
            ("alone, and anyone may be elected", &[1], &[], Some(true), &[2], FollowerConfirmation::Missing),
            ("alone, and the controllers decide who may be", &[1], &[], None, &[2], FollowerConfirmation::Missing),
        ] {
            let mut leader = leader(isr, elr, unclean);
            followers.iter().for_each(|follower| subscribe(&mut leader, key(*follower, 1), 5));
            assert_eq!(leader.confirmation(true, probed), expected, "{name}");
        }
        assert_eq!(
            leader(&[1], &[], None).confirmation(false, probed),
            FollowerConfirmation::NotNeeded,
            "the controllers' settings count"
        );
    }

    #[test]
    fn a_follower_is_confirmed_once_it_has_responded_to_a_probe() {
        let mut leader = leader(&[1, 2], &[], Some(false));
        subscribe(&mut leader, key(2, 1), 5);
        assert_eq!(leader.confirmation(true, |_| None), FollowerConfirmation::Missing);
        assert_eq!(leader.confirmation(true, probed), FollowerConfirmation::Since(at(200)));
    }

    #[test]
    fn the_last_probe_counts_after_a_broken_stream_but_not_after_an_unsubscription() {
        let mut leader = leader(&[1, 2], &[], Some(false));
        subscribe(&mut leader, key(2, 1), 5);
        step(&mut leader, LeaderEvent::StreamBroken { key: key(2, 1), probed: Some(at(200)) });
        assert_eq!(leader.confirmation(true, |_| None), FollowerConfirmation::Since(at(200)));
        subscribe(&mut leader, key(2, 2), 5);
        assert_eq!(
            leader.confirmation(true, |_| None),
            FollowerConfirmation::Since(at(200)),
            "the new stream was not probed yet"
        );
        assert_eq!(leader.confirmation(true, |_| Some(at(250))), FollowerConfirmation::Since(at(250)));
        step(&mut leader, LeaderEvent::Unsubscribed { key: key(2, 2) });
        assert_eq!(leader.confirmation(true, |_| Some(at(300))), FollowerConfirmation::Missing);
    }

    #[test]
    fn a_later_leader_epoch_ends_the_confirmation() {
        let mut leader = leader(&[1], &[], Some(false));
        assert_eq!(leader.confirmation(false, probed), FollowerConfirmation::NotNeeded);
        assert!(!leader.is_superseded());
        subscribe(&mut leader, key(3, 1), 6);
        assert_eq!(leader.confirmation(false, probed), FollowerConfirmation::Missing);
        assert!(leader.is_superseded());
    }
}
