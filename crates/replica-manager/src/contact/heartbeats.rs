use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::time::timeout;
use raftsman_net::overload::sleep;
use raftsman_replication::{ControllerContact, FollowerConfirmation};
use raftsman_types::MonotonicTime;
use tokio::sync::Notify;

/// The active controller's response to a heartbeat.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct HeartbeatOutcome {
    /// Whether the controller has fenced this broker.
    pub fenced: bool,
    /// The version of the metadata that the controller has committed; 0 if the response omits it.
    pub metadata_version: u64,
    /// The controller's own `unclean.leader.election.enable`, for topics without that setting in the metadata; `None`
    /// if the response omits it.
    pub unclean_leader_election: Option<bool>,
}

/// Tracks this broker's heartbeat session with the controllers. This is a thread-safe wrapper of [`ControllerContact`]
/// that all replicas share.
pub(crate) struct Contact {
    rule: Mutex<ControllerContact>,
    session_timeout: Duration,
    /// When the controller session expires, in microseconds of `MonotonicTime`, or 0 while this broker is known to be
    /// fenced or unregistered. The value is kept outside the `rule` mutex because every request reads it.
    live_until: AtomicU64,
    /// Whether unclean elections are allowed for topics without that setting in the metadata. True until a
    /// controller reports otherwise.
    unclean_default: AtomicBool,
    /// Notified on each heartbeat response from a controller and each probe response from a follower.
    news: Notify,
    /// Notified when `live_until` moves to an earlier time.
    shortened: Notify,
}

impl Contact {
    pub fn new(now: MonotonicTime, session_timeout: Duration) -> Contact {
        let rule = ControllerContact::new(now, session_timeout);
        let live_until = AtomicU64::new(micros(rule.live_until()));
        let unclean_default = AtomicBool::new(true);
        let (news, shortened) = (Notify::new(), Notify::new());
        Contact { rule: Mutex::new(rule), session_timeout, live_until, unclean_default, news, shortened }
    }

    fn change<T>(&self, change: impl FnOnce(&mut ControllerContact) -> T) -> T {
        let mut rule = self.rule.lock();
        let result = change(&mut rule);
        let live_until = if rule.is_deposed() { 0 } else { micros(rule.live_until()) };
        let before = self.live_until.swap(live_until, Ordering::AcqRel);
        drop(rule);
        if live_until < before {
            self.shortened.notify_waiters();
        }
        self.news.notify_waiters();
        result
    }

    /// Records the controller's response to a heartbeat that was sent at `sent`.
    pub fn on_heartbeat_response(&self, sent: MonotonicTime, response: &HeartbeatOutcome) {
        self.unclean_default.store(response.unclean_leader_election.unwrap_or(true), Ordering::Relaxed);
        self.change(|rule| rule.on_heartbeat_response(sent, response.metadata_version));
    }

    /// Records that the replicas have applied this version of the metadata.
    pub fn metadata_applied(&self, metadata_version: u64) {
        self.change(|rule| rule.metadata_applied(metadata_version));
    }

    /// Records that other brokers may now lead this broker's partitions.
    pub fn depose(&self) {
        self.change(ControllerContact::depose);
    }

    /// Records that this broker has registered again.
    pub fn on_registered(&self) {
        self.change(ControllerContact::on_registered);
    }

    /// Whether a controller responded within the session timeout. If so, no other broker leads this broker's
    /// partitions.
    pub fn is_live(&self, now: MonotonicTime) -> bool {
        micros(now) <= self.live_until.load(Ordering::Acquire)
    }

    /// Returns the send time of the last heartbeat that renewed the session, or the startup time if there was none.
    pub fn last_response(&self) -> MonotonicTime {
        self.rule.lock().last()
    }

    /// Whether a controller has reported a metadata version that this broker's replicas have not applied yet.
    pub fn is_behind(&self) -> bool {
        self.rule.lock().is_behind()
    }

    /// Whether half the session timeout has passed without a heartbeat response. The broker then starts to probe its
    /// followers, so that they can confirm its leadership before the session expires.
    pub fn is_stale(&self, now: MonotonicTime) -> bool {
        !self.is_live(now + self.session_timeout / 2)
    }

    /// Whether a leader may serve clients. Either the controller or the followers (`confirmation`) must have
    /// confirmed its leadership within the session timeout, and this broker must not be known to be fenced.
    pub fn may_serve(&self, now: MonotonicTime, confirmation: FollowerConfirmation) -> bool {
        self.rule.lock().may_serve(now, confirmation)
    }

    /// Whether requests that already wait for a commit may keep waiting. They get a grace period of half the session
    /// timeout after [`may_serve`](Self::may_serve) starts to reject new requests.
    ///
    /// The grace period usually covers a controller failover, so that clients do not notice it. Failing all requests
    /// when the session expires would make every client refresh its metadata. librdkafka might send that request to
    /// the unresponsive broker, and would then block until that broker resumes.
    pub fn may_wait(&self, now: MonotonicTime, confirmation: FollowerConfirmation) -> bool {
        let rule = self.rule.lock();
        let max_wait = self.session_timeout / 2;
        let is_backed = confirmation.lasts(now, self.session_timeout + max_wait) && !rule.is_deposed();
        now <= rule.live_until() + max_wait || rule.is_recovering_from_pause(now) || is_backed
    }

    /// The default of `unclean.leader.election.enable`, as last reported by a controller, or true if it is unknown. It
    /// applies to topics for which the metadata has no value.
    pub fn unclean_default(&self) -> bool {
        self.unclean_default.load(Ordering::Relaxed)
    }

    /// Checks whether this process has been paused, as by SIGSTOP or a suspended VM. Returns true if it finds a new
    /// pause.
    pub fn detect_pause(&self, now: MonotonicTime) -> bool {
        self.rule.lock().detect_pause(now)
    }

    /// Returns when the housekeeping thread must next check for lost controller contact or a pause of this process.
    pub fn next_pause_check(&self, now: MonotonicTime) -> MonotonicTime {
        if self.is_stale(now) {
            return now + self.session_timeout / 8;
        }
        let rule = self.rule.lock();
        rule.next_pause_check().min(rule.last() + self.session_timeout / 2 + Duration::from_millis(1))
    }

    /// Whether this process has just resumed from a pause, and is waiting to learn whether it still leads its
    /// partitions.
    pub fn is_recovering_from_pause(&self, now: MonotonicTime) -> bool {
        !self.is_live(now) && self.rule.lock().is_recovering_from_pause(now)
    }

    /// Records that this broker, after resuming from a process pause, now knows whether it still leads its partitions.
    /// [`is_recovering_from_pause`](Self::is_recovering_from_pause) then returns false.
    pub fn end_pause_recovery(&self) {
        self.change(ControllerContact::end_pause_recovery);
    }

    /// Wakes the callers of [`wait_until`](Self::wait_until) after a follower has responded to a probe.
    pub fn on_probe_response(&self) {
        self.news.notify_waiters();
    }

    /// Waits until [`is_live`](Self::is_live) is false. Heartbeat responses do not wake the caller.
    pub async fn wait_until_lost(&self, now: impl Fn() -> MonotonicTime) {
        loop {
            // A `Notified` receives `notify_waiters` from its creation on.
            let shortened = self.shortened.notified();
            let Some(left) = self.live_until.load(Ordering::Acquire).checked_sub(micros(now())) else { return };
            tokio::select! {
                () = shortened => {}
                () = sleep(Duration::from_micros(left + 1)) => {}
            }
        }
    }

    /// Waits until `condition` holds. The condition is checked after each heartbeat or probe response, and
    /// periodically.
    pub async fn wait_until(&self, condition: impl Fn() -> bool) {
        loop {
            let news = self.news.notified();
            tokio::pin!(news);
            news.as_mut().enable();
            if condition() {
                return;
            }
            // Wake up periodically even without a response, because the condition may depend on the current time.
            let _ = timeout(self.session_timeout / 8, news).await;
        }
    }
}

/// Converts a monotonic time to microseconds, so that it can be stored in an atomic or sent to another broker.
pub(crate) fn micros(time: MonotonicTime) -> u64 {
    u64::try_from(time.since(MonotonicTime::default()).as_micros()).unwrap_or(u64::MAX)
}

/// The inverse of [`micros`].
pub(crate) fn from_micros(micros: u64) -> MonotonicTime {
    MonotonicTime::from_start(Duration::from_micros(micros))
}
