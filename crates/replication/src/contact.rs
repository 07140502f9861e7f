//! Whether a leader may assume that it still leads.

use std::collections::VecDeque;
use std::time::Duration;

use raftsman_types::{MonotonicTime, PauseDetector};

use crate::FollowerConfirmation;

/// The maximum length of `ControllerContact::waiting`: the heartbeat responses that refer to metadata which this broker
/// has not applied yet. One response arrives per heartbeat interval.
const MAX_WAITING: usize = 32;

/// Decides whether this broker's partition leaders may keep serving clients, based on its heartbeats to the active
/// controller.
///
/// The controller fences a broker, and elects other leaders, after one session timeout without a heartbeat. So a
/// heartbeat that gets a response acts as a lease, which lasts for one session timeout from when the heartbeat was
/// sent. The lease covers this broker's leaderships in the metadata that was committed at the time of the response.
///
/// Once the lease has expired, a leader cannot tell whether it was replaced or the controllers are down, so it asks its
/// followers: see [`FollowerConfirmation`]. A leader continues while the controller or the followers confirm it, and
/// stops as soon as it learns that it was replaced. (In Kafka, an isolated leader never stops serving, so its clients
/// keep waiting for it.)
#[derive(Debug, Clone)]
pub struct ControllerContact {
    session_timeout: Duration,
    /// The send time of the last heartbeat that renewed the session. A heartbeat renews the session once its response
    /// has arrived and this broker has applied the `MetadataImage::version` named in the response.
    last: MonotonicTime,
    /// The `MetadataImage::version` that this broker's replicas have applied.
    metadata_version: u64,
    /// Heartbeat responses that named a newer metadata version than this broker has applied, as
    /// (`MetadataImage::version`, heartbeat send time). Such a response renews the session only once this broker has
    /// applied that version.
    waiting: VecDeque<(u64, MonotonicTime)>,
    /// Whether the controller has fenced this broker or no longer knows its registration, while this broker's metadata
    /// does not show the new leaders yet.
    is_deposed: bool,
    pauses: PauseDetector,
    listens_until: MonotonicTime,
}

impl ControllerContact {
    /// Creates the state as if a heartbeat sent at `now` had received a response.
    pub fn new(now: MonotonicTime, session_timeout: Duration) -> ControllerContact {
        ControllerContact {
            session_timeout,
            last: now,
            metadata_version: 0,
            waiting: VecDeque::new(),
            is_deposed: false,
            pauses: PauseDetector::new(now, session_timeout / 2),
            listens_until: now,
        }
    }

    /// Records the response to a heartbeat. The renewed session starts at `sent`, the heartbeat's send time, not when
    /// the response arrives. `metadata_version` is the `MetadataImage::version` that the controller had committed when
    /// it responded.
    pub fn on_heartbeat_response(&mut self, sent: MonotonicTime, metadata_version: u64) {
        if metadata_version <= self.metadata_version {
            return self.count(sent);
        }
        if self.waiting.len() == MAX_WAITING {
            self.waiting.pop_back();
        }
        self.waiting.push_back((metadata_version, sent));
    }

    /// Records that this broker's replicas have applied this version of the metadata.
    pub fn metadata_applied(&mut self, metadata_version: u64) {
        self.metadata_version = self.metadata_version.max(metadata_version);
        while let Some((_, sent)) = self.waiting.pop_front_if(|(version, _)| *version <= metadata_version) {
            self.count(sent);
        }
    }

    fn count(&mut self, sent: MonotonicTime) {
        self.last = self.last.max(sent);
        self.is_deposed = false;
    }

    /// Stops this broker's leaders from serving clients until a later heartbeat renews the session or the broker
    /// registers again. Call it when the controller has fenced the broker or does not know its registration, even if
    /// the metadata does not show that yet.
    pub fn depose(&mut self) {
        self.waiting.clear();
        self.is_deposed = true;
    }

    /// Records that this broker has registered again, which ends all its earlier leaderships.
    pub fn on_registered(&mut self) {
        self.is_deposed = false;
    }

    /// Whether the controller has fenced this broker or no longer knows its registration: see [`depose`](Self::depose).
    pub fn is_deposed(&self) -> bool {
        self.is_deposed
    }

    /// Whether a controller has responded with metadata that the replicas have not applied yet.
    pub fn is_behind(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// The send time of the last heartbeat that renewed the session.
    pub fn last(&self) -> MonotonicTime {
        self.last
    }

    /// Returns the last instant at which the session is still valid if no further heartbeat gets a response.
    pub fn live_until(&self) -> MonotonicTime {
        self.last + self.session_timeout
    }

    /// Whether a controller responded within the session timeout.
    pub fn is_live(&self, now: MonotonicTime) -> bool {
        now.since(self.last) <= self.session_timeout
    }

    /// Whether a leader may serve clients. Either the controller or the followers (`confirmation`) must have
    /// confirmed its leadership within the session timeout, and this broker must not be known to be fenced.
    pub fn may_serve(&self, now: MonotonicTime, confirmation: FollowerConfirmation) -> bool {
        !self.is_deposed && (self.is_live(now) || confirmation.lasts(now, self.session_timeout))
    }

    /// Detects that this process was paused, for example by a VM freeze, and returns true if so. Call it several
    /// times per session timeout. After a pause, the broker gets half a session timeout to read its queued messages
    /// before it decides whether it still leads.
    pub fn detect_pause(&mut self, now: MonotonicTime) -> bool {
        let noticed = self.pauses.look(now).is_some();
        if noticed {
            self.listens_until = now + self.session_timeout / 2;
        }
        noticed
    }

    /// When to call [`detect_pause`](ControllerContact::detect_pause) next.
    pub fn next_pause_check(&self) -> MonotonicTime {
        self.pauses.last_look() + self.session_timeout / 4
    }

    /// Whether this process has just resumed from a pause, and is waiting to learn whether it still leads its
    /// partitions.
    pub fn is_recovering_from_pause(&self, now: MonotonicTime) -> bool {
        now < self.listens_until && !self.is_deposed && !self.is_live(now)
    }

    /// Ends the wait after a process pause, so that [`is_recovering_from_pause`](Self::is_recovering_from_pause) returns false. Call it once
    /// this broker knows whether it still leads its partitions.
    pub fn end_pause_recovery(&mut self) {
        self.listens_until = MonotonicTime::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SESSION: Duration = Duration::from_millis(1000);

    fn at(ms: u64) -> MonotonicTime {
        MonotonicTime::from_millis(ms)
    }

    #[test]
    fn contact_lasts_for_one_session_after_sending_the_last_acknowledged_heartbeat() {
        let mut contact = ControllerContact::new(at(100), SESSION);
        assert_eq!(contact.live_until(), at(1100));
        assert!(contact.is_live(at(1100)));
        assert!(!contact.is_live(at(1101)));
        contact.on_heartbeat_response(at(900), 0);
        contact.on_heartbeat_response(at(300), 0); // a late response does not shorten the contact
        assert!(contact.is_live(at(1900)));
        assert!(!contact.is_live(at(1901)));
    }

    #[test]
    fn a_heartbeat_response_counts_once_its_metadata_is_applied() {
        let mut contact = ControllerContact::new(at(0), SESSION);
        contact.metadata_applied(5);
        contact.on_heartbeat_response(at(500), 5);
        contact.on_heartbeat_response(at(700), 7);
        contact.on_heartbeat_response(at(900), 9);
        assert_eq!(contact.live_until(), at(1500));
        contact.metadata_applied(8);
        assert_eq!(contact.live_until(), at(1700));
        contact.metadata_applied(9);
        assert_eq!(contact.live_until(), at(1900));
    }

    #[test]
    fn a_leader_serves_with_contact_or_confirmation_but_never_when_deposed() {
        let mut contact = ControllerContact::new(at(0), SESSION);
        for (confirmation, until) in [
            (FollowerConfirmation::Missing, 1000),
            (FollowerConfirmation::Since(at(300)), 1300),
            (FollowerConfirmation::NotNeeded, u64::MAX / 2),
        ] {
            assert!(contact.may_serve(at(until), confirmation), "{confirmation:?}");
            assert!(
                confirmation == FollowerConfirmation::NotNeeded || !contact.may_serve(at(until + 1), confirmation),
                "{confirmation:?}"
            );
        }
        contact.depose();
        assert!(!contact.may_serve(at(10), FollowerConfirmation::NotNeeded));
        contact.on_heartbeat_response(at(20), 3);
        assert!(!contact.may_serve(at(30), FollowerConfirmation::NotNeeded), "its metadata may still be old");
        contact.metadata_applied(3);
        assert!(contact.may_serve(at(30), FollowerConfirmation::Missing));
    }

    #[test]
    fn a_deposed_broker_serves_again_after_it_has_registered() {
        let mut contact = ControllerContact::new(at(100), SESSION);
        contact.depose();
        assert!(contact.is_deposed());
        contact.on_registered();
        assert!(!contact.is_deposed() && contact.may_serve(at(200), FollowerConfirmation::Missing));
        assert_eq!(contact.last(), at(100), "a registration is no answered heartbeat");
    }

    #[test]
    fn pauses_are_looked_for_four_times_in_a_session_and_the_recovery_can_end_early() {
        let mut contact = ControllerContact::new(at(0), SESSION);
        assert!(contact.detect_pause(at(4500)));
        assert_eq!(contact.next_pause_check(), at(4750));
        contact.end_pause_recovery();
        assert!(!contact.is_recovering_from_pause(at(4501)));
    }

    #[test]
    fn after_a_pause_a_broker_reads_its_messages_before_it_decides() {
        let mut contact = ControllerContact::new(at(0), SESSION);
        for ms in (250..=2000).step_by(250) {
            assert!(!contact.detect_pause(at(ms)));
        }
        assert!(!contact.is_recovering_from_pause(at(2000)), "the process was not paused, and no controller answered");
        assert!(contact.detect_pause(at(4500)));
        assert!(contact.is_recovering_from_pause(at(4999)));
        assert!(!contact.is_recovering_from_pause(at(5000)));
        contact.on_heartbeat_response(at(4510), 0);
        assert!(!contact.is_recovering_from_pause(at(4600)), "it is in contact again");
        assert!(contact.detect_pause(at(9000)));
        contact.depose();
        assert!(!contact.is_recovering_from_pause(at(9001)), "it was replaced meanwhile");
    }
}
