//! What this broker's leaders may tell clients while no controller responds.

use std::sync::Arc;
use std::time::Instant;

use raftsman_types::{MonotonicTime, TopicIdPartition};

use crate::ReplicaManager;
use crate::contact::heartbeats::HeartbeatOutcome;
use crate::partition::Partition;
use crate::partition::core::Core;

impl ReplicaManager {
    /// Records the controller's response to a heartbeat that was sent at `sent`. This broker is certain of its
    /// leaderships for one session from then on. Returns whether the response counts as contact. It does not if the
    /// broker was fenced and its metadata does not show that yet.
    pub fn on_controller_response(&self, sent: Instant, response: &HeartbeatOutcome) -> bool {
        let core = &self.inner.core;
        core.on_controller_response(core.now() - sent.elapsed(), response)
    }

    /// Whether a controller responded within the session timeout.
    pub fn is_in_contact(&self) -> bool {
        let core = self.core();
        core.contact.is_live(core.now())
    }

    /// Waits until a controller responds (`true`), or none has for a session (`false`).
    pub async fn wait_for_contact(&self, in_contact: bool) {
        self.core().contact.wait_until(|| self.is_in_contact() == in_contact).await;
    }

    /// Records that the controllers no longer know this broker's registration, so other brokers may
    /// lead its partitions. This lasts until it has registered again.
    pub fn on_deposed(&self) {
        self.inner.core.contact.depose();
    }

    /// Whether the metadata names this broker as the partition's leader, but the broker must not serve the partition.
    /// The leader was already replaced, or has lost contact with the controllers and with followers that could have
    /// replaced it.
    pub fn has_lost_leadership(&self, at: TopicIdPartition) -> bool {
        let core = self.core();
        !core.contact.is_live(core.now()) && self.partition(at).is_some_and(|partition| partition.has_lost_leadership())
    }

    /// After a pause of this process: a future that completes once it is known whether this broker's leaders were
    /// replaced meanwhile, or after a short time. `None` if there is nothing to wait for. Requests handled earlier
    /// might report lost leaders although none was lost.
    pub fn listening(&self) -> Option<impl Future<Output = ()> + Send + use<>> {
        self.is_listening().then(|| {
            let core = Arc::clone(self.core());
            async move { core.contact.wait_until(|| !core.contact.is_listening(core.now())).await }
        })
    }

    /// Whether this process was paused and does not know yet what happened meanwhile.
    pub(crate) fn is_listening(&self) -> bool {
        let core = self.core();
        if core.contact.is_live(core.now()) {
            return false;
        }
        if core.contact.detect_pause(core.now()) {
            core.followers.probe();
            self.on_probe_response();
        }
        core.contact.is_listening(core.now())
    }

    /// Handles a follower's response to a probe. If all leaders here are then confirmed, the wait after a pause ends.
    pub(crate) fn on_probe_response(&self) {
        let core = self.core();
        if core.contact.is_listening(core.now())
            && self.inner.replicas().iter().all(|partition| !partition.has_lost_leadership())
        {
            core.contact.stop_listening();
        }
        core.contact.on_probe_response();
    }

    /// While no controller responds, a leader may have been replaced within the last session. Wait for this proof
    /// before a read that must not return outdated state. `None` if there is nothing to wait for.
    pub fn proof_of_leadership(&self, at: TopicIdPartition) -> Option<ProofOfLeadership> {
        let core = self.core();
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

/// A wait until the followers have confirmed that a replica was still the leader when it was asked.
pub struct ProofOfLeadership {
    core: Arc<Core>,
    partition: Arc<Partition>,
    since: MonotonicTime,
}

impl ProofOfLeadership {
    /// Whether the followers have confirmed the leader, or no longer can. In the second case the leader rejects the
    /// request.
    pub fn is_over(&self) -> bool {
        !self.partition.awaits_proof(self.since)
    }

    /// Waits until [`is_over`](Self::is_over).
    pub async fn over(self) {
        self.core.contact.wait_until(|| self.is_over()).await;
    }
}
