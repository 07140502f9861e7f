//! Decides whether this broker may still act as a partition's leader while no controller responds.

use std::sync::Arc;

use raftsman_env::time::Instant;
use raftsman_types::{MonotonicTime, TopicIdPartition};

use crate::ReplicaManager;
use crate::contact::heartbeats::HeartbeatOutcome;
use crate::partition::Partition;
use crate::partition::core::Core;
use crate::partition::serving::Certainty;

impl ReplicaManager {
    /// Records the controller's response to a heartbeat that was sent at `sent`. The response confirms this broker's
    /// leaderships until one session timeout after `sent`. Returns false, and confirms nothing, if the broker was
    /// fenced and its metadata does not show that yet.
    pub fn on_controller_response(&self, sent: Instant, response: &HeartbeatOutcome) -> bool {
        let core = &self.inner.core;
        core.on_controller_response(core.now() - sent.elapsed(), response)
    }

    /// Whether a controller responded within the session timeout.
    pub fn is_in_contact(&self) -> bool {
        let core = &self.inner.core;
        core.contact.is_live(core.now())
    }

    /// Waits until [`is_in_contact`](Self::is_in_contact) equals `in_contact`.
    pub async fn wait_for_contact(&self, in_contact: bool) {
        let core = &self.inner.core;
        match in_contact {
            true => core.contact.wait_until(|| self.is_in_contact()).await,
            false => core.contact.wait_until_lost(|| core.now()).await,
        }
    }

    /// Records that the controllers no longer know this broker's registration, so other brokers may lead its
    /// partitions. The broker does not serve as a leader until it has registered again.
    pub fn on_deposed(&self) {
        self.inner.core.contact.depose();
    }

    /// Whether the metadata names this broker as the partition's leader, but the broker must not serve the partition.
    /// This has two possible causes. Another broker may have become leader. Or this broker can reach neither the
    /// controllers nor the followers that could have been elected in its place.
    pub fn has_lost_leadership(&self, at: TopicIdPartition) -> bool {
        self.certainty_without_controller(at) == Some(Certainty::Lost)
    }

    /// How certain this broker is that it still leads the partition. `None` while a controller responds, or if the
    /// metadata names another leader.
    pub fn certainty_without_controller(&self, at: TopicIdPartition) -> Option<Certainty> {
        if self.is_in_contact() { None } else { self.partition(at)?.leader_certainty() }
    }

    /// If this process has just resumed from a pause, returns a future that completes once the broker knows whether it
    /// still leads its partitions, or after a short timeout. Otherwise returns `None`. Requests that are handled before
    /// the future completes might wrongly report a lost leadership.
    pub fn pause_recovery(&self) -> Option<impl Future<Output = ()> + Send + use<>> {
        self.is_recovering_from_pause().then(|| {
            let core = Arc::clone(&self.inner.core);
            async move { core.contact.wait_until(|| !core.contact.is_recovering_from_pause(core.now())).await }
        })
    }

    /// Whether this process has just resumed from a pause, and is waiting to learn whether it still leads its
    /// partitions.
    pub(crate) fn is_recovering_from_pause(&self) -> bool {
        let core = &self.inner.core;
        if core.contact.is_live(core.now()) {
            return false;
        }
        if core.contact.detect_pause(core.now()) {
            core.followers.probe();
            self.inner.on_probe_response();
        }
        core.contact.is_recovering_from_pause(core.now())
    }

    /// Call this before a read that must not return stale state. While no controller responds, another broker may have
    /// become leader within the last session timeout, so this asks the followers to confirm that this broker still
    /// leads the partition. Returns the pending confirmation to await, or `None` if there is nothing to wait for.
    pub fn proof_of_leadership(&self, at: TopicIdPartition) -> Option<ProofOfLeadership> {
        let core = &self.inner.core;
        if core.contact.is_live(core.now()) {
            return None;
        }
        let proof = ProofOfLeadership { core: Arc::clone(core), partition: self.partition(at)?, since: core.now() };
        (!proof.is_over()).then(|| {
            core.followers.probe();
            proof
        })
    }
}

/// A pending confirmation by the followers that a replica was still the leader at the time `since`.
pub struct ProofOfLeadership {
    core: Arc<Core>,
    partition: Arc<Partition>,
    since: MonotonicTime,
}

impl ProofOfLeadership {
    /// Whether there is nothing left to wait for: the followers have confirmed that this broker leads, a controller
    /// responds again, or a confirmation has become impossible. In the last case, the waiting request is rejected.
    pub fn is_over(&self) -> bool {
        !self.partition.awaits_proof(self.since)
    }

    /// Waits until [`is_over`](Self::is_over).
    pub async fn over(self) {
        self.core.contact.wait_until(|| self.is_over()).await;
    }
}
