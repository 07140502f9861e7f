//! Makes a controller that loses most brokers suspect itself first. A pure state machine.
//!
//! Raft's connections go outwards and heartbeats come inwards, so a controller that nobody reaches can stay active.
//!
//! - If most brokers are silent or fenced, the controller transfers its leadership before it fences more. Its
//!   successor has never heard them, and fences them if they stay silent.
//! - It does not fence them while the remaining brokers still reach them. Their leaders keep serving through follower
//!   confirmation. This covers a controller without a successor.
//! - While it hears no broker at all, it waits, because no broker could take over from another. They may all be late.
//! - A controller that has fenced several brokers and hears no other node transfers too. Its successor has fenced none,
//!   so the transfers end.
//! - So does a controller that has lost and regained most brokers one after the other, as with packet loss.
//! - While it `misses_brokers`, `service/survey` asks the standbys whether those brokers reach them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftsman_metadata::MetadataImage;
use raftsman_types::{BrokerEpoch, BrokerId, MonotonicTime};

use super::{Conditions, Expiry, HEARTBEAT_INTERVAL};
use crate::decide::BrokerReference;

/// A transfer that had no effect is repeated after this many session timeouts.
const RETRY_SESSIONS: u32 = 5;
/// For how many session timeouts the return of a fenced broker counts against this controller.
const RETURN_SESSIONS: u32 = 30;
/// After this many session timeouts without any heartbeat, the brokers are fenced, so that the metrics show the outage.
const OUTAGE_SESSIONS: u32 = 10;

/// The state of one activation of a controller.
#[derive(Debug)]
pub struct Isolation {
    node_id: BrokerId,
    session_timeout: Duration,
    heard: BTreeMap<BrokerId, MonotonicTime>,
    /// When any broker was last heard, or else when this controller became active.
    last_heartbeat: MonotonicTime,
    /// After all brokers were late, the first to return does not get the others fenced before this time.
    grace_ends: MonotonicTime,
    /// When a broker on another node was last heard, or else when this controller became active.
    last_contact: MonotonicTime,
    /// The brokers whose sessions have expired since `last_contact`.
    lost: BTreeSet<BrokerId>,
    /// The brokers whose sessions have expired, but that are not fenced yet.
    postponed: BTreeMap<BrokerReference, Expiry>,
    /// The brokers that this controller has heard and then fenced on their own, and when each was heard again.
    interrupted: BTreeMap<BrokerId, (BrokerEpoch, Option<MonotonicTime>)>,
    transferred_at: Option<MonotonicTime>,
    /// When most brokers were last silent although another broker reached them.
    isolated_at: Option<MonotonicTime>,
    checked_at: MonotonicTime,
}

impl Isolation {
    pub fn new(now: MonotonicTime, node_id: BrokerId, session_timeout: Duration) -> Isolation {
        Isolation {
            node_id,
            session_timeout,
            heard: BTreeMap::new(),
            last_heartbeat: now,
            grace_ends: now,
            last_contact: now,
            lost: BTreeSet::new(),
            postponed: BTreeMap::new(),
            interrupted: BTreeMap::new(),
            transferred_at: None,
            isolated_at: None,
            checked_at: now,
        }
    }

    pub fn set_session_timeout(&mut self, extended: Duration) {
        self.session_timeout = extended;
    }

    pub fn on_heartbeat(&mut self, now: MonotonicTime, image: &MetadataImage, sender: BrokerReference) {
        if image.broker_epoch(sender.broker) != Some(sender.broker_epoch) {
            return;
        }
        if now.since(self.last_heartbeat) >= self.session_timeout {
            self.grace_ends = now + self.session_timeout;
        }
        self.last_heartbeat = now;
        self.heard.insert(sender.broker, now);
        self.postponed.remove(&sender);
        if let Some((_, returned_at)) =
            self.interrupted.get_mut(&sender.broker).filter(|it| it.0 == sender.broker_epoch)
        {
            returned_at.get_or_insert(now);
        }
        if sender.broker != self.node_id {
            self.last_contact = now;
            self.lost.clear();
        }
    }

    /// Records that a session has expired. Returns whether to fence the broker immediately.
    pub fn on_expiry(
        &mut self,
        now: MonotonicTime,
        image: &MetadataImage,
        broker: BrokerReference,
        expiry: Expiry,
    ) -> bool {
        if !image.is_active(broker.broker) {
            return true;
        }
        self.lost.insert(broker.broker);
        let is_among_majority = expiry != Expiry::ConnectionRefused
            && self.has_gone_silent(now, broker.broker)
            && is_majority(image, |id| self.has_gone_silent(now, id));
        let is_doubtful = is_among_majority || (matches!(expiry, Expiry::Silent(_)) && self.are_all_late(now, image));
        if is_doubtful {
            self.postponed.insert(broker, expiry);
        } else if self.heard.contains_key(&broker.broker) {
            self.interrupted.insert(broker.broker, (broker.broker_epoch, None));
        }
        !is_doubtful
    }

    /// Returns whether to transfer the leadership now. Call it only if there is another controller.
    pub fn begin_transfer(&mut self, now: MonotonicTime) -> bool {
        let returns = self.interrupted.values().filter_map(|(_, returned_at)| *returned_at);
        let returns = returns.filter(|at| now.since(*at) < RETURN_SESSIONS * self.session_timeout).count();
        let is_lossy = returns > 1 && 2 * returns > self.heard.len();
        let has_lost_majority = self.postponed.keys().any(|it| self.heard.contains_key(&it.broker));
        let is_alone = self.postponed.is_empty()
            && self.lost.len() > 1
            && now.since(self.last_contact) >= 2 * self.session_timeout;
        let is_due = (is_alone || is_lossy || has_lost_majority)
            && now >= self.grace_ends
            && self.transferred_at.is_none_or(|at| now.since(at) >= RETRY_SESSIONS * self.session_timeout);
        if is_due {
            self.transferred_at = Some(now);
            self.interrupted.clear();
        }
        is_due
    }

    /// Returns the brokers whose fencing can no longer be postponed.
    pub fn take_due(
        &mut self,
        now: MonotonicTime,
        image: &MetadataImage,
        conditions: &Conditions,
    ) -> Vec<(BrokerReference, Expiry)> {
        self.checked_at = now;
        let is_transferring = self.transferred_at.is_some_and(|at| now.since(at) < self.session_timeout);
        if self.postponed.is_empty() || is_transferring || now < self.grace_ends || self.are_all_late(now, image) {
            return Vec::new();
        }
        let (silent, witnesses): (Vec<_>, Vec<_>) =
            self.heard.keys().copied().partition(|id| self.has_gone_silent(now, *id));
        let is_reached = |id| witnesses.iter().any(|from| conditions.reaches(*from, id));
        // A broker that no witness watches is judged by the other silent brokers.
        let is_any_reached = silent.iter().any(|id| is_reached(*id));
        let is_unwatched = |id| witnesses.iter().all(|from| !image.is_active(*from) || conditions.ignores(*from, id));
        let is_running = |id| silent.contains(&id) && (is_reached(id) || (is_any_reached && is_unwatched(id)));
        if is_majority(image, |id| silent.contains(&id)) {
            self.isolated_at = Some(now);
        }
        // After the repair, the brokers do not all reconnect at the same moment.
        let is_isolated = self.isolated_at.is_some_and(|at| now.since(at) < 2 * self.session_timeout);
        self.postponed.extract_if(.., |it, _| !(is_isolated && is_running(it.broker))).collect()
    }

    pub fn next_deadline(&self) -> Option<MonotonicTime> {
        (!self.postponed.is_empty() || self.lost.len() > 1).then(|| self.checked_at + HEARTBEAT_INTERVAL)
    }

    fn are_all_late(&self, now: MonotonicTime, image: &MetadataImage) -> bool {
        let late = self.session_timeout / 2..OUTAGE_SESSIONS * self.session_timeout;
        late.contains(&now.since(self.last_heartbeat))
            && image.brokers.keys().filter(|id| image.is_active(**id)).count() > 1
    }

    fn has_gone_silent(&self, now: MonotonicTime, id: BrokerId) -> bool {
        self.heard.get(&id).is_some_and(|at| now.since(*at) > self.session_timeout / 2)
    }
}

/// Whether more than half of the registered brokers are fenced or match.
fn is_majority(image: &MetadataImage, matches: impl Fn(BrokerId) -> bool) -> bool {
    2 * image.brokers.keys().filter(|id| !image.is_active(**id) || matches(**id)).count() > image.brokers.len()
}

/// Whether so many brokers are fenced that partitions may be unwritable: several, or all that are on other nodes.
pub fn misses_brokers(image: &MetadataImage, controller: BrokerId) -> bool {
    let (active, fenced): (Vec<_>, Vec<BrokerId>) = image.brokers.keys().partition(|id| image.is_active(**id));
    fenced.len() > 1 || active.iter().all(|id| *id == controller)
}
