use std::collections::{HashMap, VecDeque};
use std::error::Error;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::time::{Instant, sleep};
use raftsman_net::overload::extend;
use raftsman_net::{Security, root_cause};
use raftsman_rpc::ACTIVE_CONTROLLER_KEY;
use tokio::sync::watch;
use tonic::transport::Channel;
use tonic::{Code, Status};

use super::ControllerError;
use super::channels::{AttemptError, Channels, Purpose};
use super::timers::{MIN_BACKOFF, Timers, outage_backoff};

/// An attempt is started only if at least this much time remains before the deadline. With less time, the attempt could
/// time out, which leaves its outcome unknown.
const MIN_ATTEMPT_TIMEOUT: Duration = Duration::from_millis(100);
/// For this long after a controller fails to respond, a `Search` tries the other controllers first.
const FAILED_LATELY: Duration = Duration::from_secs(2);
/// How long this broker keeps waiting for a metadata update or a response from an inactive controller before it gives
/// up on that controller. Some delay is normal, because an inactive controller learns of a commit only with the active
/// controller's next message.
const OUTDATED_AFTER: Duration = Duration::from_millis(500);
const MAX_HINTS: usize = 3;
/// The maximum size of a controller's response. It must fit a CreateTopics response with all configs of 10,000 topics.
const MAX_REPLY_BYTES: usize = 64 << 20;

/// Finds the active controller and keeps the connections to controllers.
pub(crate) struct Controllers {
    endpoints: Vec<String>,
    pub(crate) timers: Timers,
    channels: Channels,
    active: watch::Sender<Option<String>>,
    /// The newest version of the metadata that an active controller has reported.
    committed: watch::Sender<u64>,
    /// When each controller last failed to respond. A search tries these controllers last and ignores redirects to
    /// them. Entries older than `FAILED_LATELY` are removed when a search starts a new pass over the controllers.
    failures: Mutex<HashMap<String, Instant>>,
    broker_count: AtomicU32,
}

/// The state of one request's search for the active controller. The last known active controller is tried first, then
/// any address that an inactive controller redirects to (a hint), then all other controllers.
pub(crate) struct Search {
    /// The controllers still to be tried in the current round. A round tries each configured controller once.
    round: VecDeque<String>,
    round_started: Option<Instant>,
    /// Since when all rounds have failed quickly.
    failing_since: Instant,
    /// The pause before this round.
    backoff: Duration,
    /// The number of redirects in this round. It is limited, because two controllers might redirect to each other.
    hints: usize,
    hint: Option<String>,
}

impl Controllers {
    pub(crate) fn new(endpoints: Vec<(String, u16)>, security: Security, session_timeout: Duration) -> Controllers {
        let endpoints = endpoints.into_iter().map(|(host, port)| raftsman_net::join_host_port(&host, port)).collect();
        let timers = Timers { session_timeout };
        Controllers {
            endpoints,
            timers,
            channels: Channels::new(security, timers),
            active: watch::Sender::new(None),
            committed: watch::Sender::new(0),
            failures: Mutex::default(),
            broker_count: AtomicU32::new(0),
        }
    }

    /// Sets the number of brokers that search at the same time when the active controller is lost.
    pub(crate) fn set_broker_count(&self, count: usize) {
        self.broker_count.store(u32::try_from(count).unwrap_or(u32::MAX), Ordering::Relaxed);
    }

    /// Starts a search for the active controller, beginning with the last known active controller.
    pub(crate) fn search(&self) -> Search {
        Search {
            round: VecDeque::new(),
            round_started: None,
            failing_since: Instant::now(),
            backoff: Duration::ZERO,
            hints: 0,
            hint: self.active.borrow().clone(),
        }
    }

    /// Returns the next controller address to try, and backs off each time all controllers have been tried. Returns
    /// `None` if the deadline is near or no controller is configured.
    pub(crate) async fn next_address(&self, search: &mut Search, deadline: Instant) -> Option<String> {
        if Instant::now() + MIN_ATTEMPT_TIMEOUT > deadline {
            return None;
        }
        if let Some(hint) = search.hint.take() {
            return Some(hint);
        }
        if self.endpoints.is_empty() {
            return None;
        }
        if search.round.is_empty() {
            if let Some(started) = search.round_started {
                // Reset the backoff if the last round of attempts took `FAILED_LATELY` or longer. In so long a round,
                // either a controller served a stream for a while, or attempts timed out, which was delay enough.
                let previous = if started.elapsed() < FAILED_LATELY { search.backoff } else { Duration::ZERO };
                if previous.is_zero() {
                    search.failing_since = Instant::now();
                }
                search.backoff = self.timers.backoff_after(previous);
                let spare = deadline.saturating_duration_since(Instant::now() + MIN_ATTEMPT_TIMEOUT);
                let brokers = self.broker_count.load(Ordering::Relaxed);
                let pause = extend(search.backoff).max(outage_backoff(search.failing_since.elapsed(), brokers));
                sleep(pause.min(spare.max(MIN_BACKOFF))).await;
            }
            search.round_started = Some(Instant::now());
            search.hints = 0;
            search.round = self.new_round();
        }
        search.round.pop_front()
    }

    /// Lists every controller once. Recently failed controllers come last, because connecting to a dead machine takes a
    /// full timeout.
    fn new_round(&self) -> VecDeque<String> {
        let mut failures = self.failures.lock();
        failures.retain(|_, failed| failed.elapsed() < FAILED_LATELY);
        let (bad, good): (Vec<_>, Vec<_>) = self.endpoints.iter().cloned().partition(|a| failures.contains_key(a));
        good.into_iter().chain(bad).collect()
    }

    /// Returns the cached connection for this purpose and address, or opens one. Connecting before the request is sent
    /// guarantees that nothing was sent if connecting fails.
    pub(crate) async fn connect(&self, purpose: Purpose, address: &str) -> Result<Channel, AttemptError> {
        self.channels.get(purpose, address).await
    }

    /// Records that the controller at `address` responded as the active controller.
    pub(crate) fn on_response(&self, address: &str) {
        self.failures.lock().remove(address);
        self.active.send_if_modified(|active| {
            let is_new = active.as_deref() != Some(address);
            if is_new {
                *active = Some(address.to_owned());
            }
            is_new
        });
    }

    /// Waits until a controller other than the one at `address` is active, and responses that were already in flight
    /// have had time to arrive.
    pub(crate) async fn replaced(&self, address: &str) {
        let is_other = |active: &Option<String>| active.as_deref().is_some_and(|active| active != address);
        let mut active = self.active.subscribe();
        // `wait_for` cannot fail, because `self` owns the channel's sender.
        while active.wait_for(is_other).await.is_ok() {
            sleep(extend(OUTDATED_AFTER)).await;
            if is_other(&active.borrow()) {
                return;
            }
        }
    }

    /// Records the version of the metadata that the active controller has.
    pub(crate) fn record_committed_version(&self, version: u64) {
        self.committed.send_if_modified(|known| std::mem::replace(known, version) != version);
    }

    /// Completes when the metadata stream from the inactive controller at `address` has fallen behind: the version that
    /// `received` returns has not reached the active controller's version within `OUTDATED_AFTER`.
    pub(crate) async fn outdated(&self, address: &str, received: impl Fn() -> u64) {
        let mut committed = self.committed.subscribe();
        loop {
            // `wait_for` cannot fail, because `self` owns the channel's sender.
            let wanted = committed.wait_for(|committed| *committed > received()).await.map_or(0, |wanted| *wanted);
            sleep(extend(OUTDATED_AFTER)).await;
            if received() < wanted && self.active.borrow().as_deref().is_some_and(|active| active != address) {
                self.channels.remove(Purpose::Watch, address);
                return;
            }
        }
    }

    /// Records a failed attempt, and stops treating that controller as active. If the error names the active
    /// controller, the search tries that address next.
    pub(crate) fn on_failure(&self, purpose: Purpose, address: &str, error: &AttemptError, search: &mut Search) {
        // A slow connection is not a failure yet. A later attempt uses the connection, or gets its error.
        if matches!(error, AttemptError::Connecting(_)) {
            return;
        }
        self.channels.expire(address);
        self.active.send_if_modified(|active| active.take_if(|active| active == address).is_some());
        // This controller no longer counts as active, so close the `Forwarding` connection to it. That connection's
        // long timeout would make it slow to notice if the controller dies.
        self.channels.remove(Purpose::Forwarding, address);
        match error {
            // Ignore a redirect to a controller that has just failed, or from a controller to itself.
            AttemptError::NotActive(Some(hint)) => {
                let is_news = hint != address && search.hints < MAX_HINTS && !self.failures.lock().contains_key(hint);
                search.hints += 1;
                search.hint = is_news.then(|| hint.clone());
            }
            AttemptError::NotActive(None) | AttemptError::Denied(_) | AttemptError::Connecting(_) => {}
            AttemptError::Unsent(_) | AttemptError::Unknown(_) => {
                self.failures.lock().insert(address.to_owned(), Instant::now());
                // If a redirect led to this controller, its address may still be queued for the current round. Remove
                // the address, because trying an unresponsive controller again could take a whole session timeout.
                search.round.retain(|remaining| remaining != address);
                self.channels.remove(purpose, address);
            }
        }
    }

    /// Returns the error for a search that reached no active controller. `last` is the error of the last attempt.
    pub(crate) fn exhausted(&self, last: Option<AttemptError>) -> ControllerError {
        ControllerError::Definite(match last {
            None if self.endpoints.is_empty() => "no controller is configured".to_owned(),
            None => "timed out before a controller could be contacted".to_owned(),
            Some(AttemptError::NotActive(_)) => "no controller is active at the moment".to_owned(),
            Some(AttemptError::Connecting(address)) => format!("{address}: no connection yet"),
            Some(AttemptError::Unsent(why) | AttemptError::Unknown(why) | AttemptError::Denied(why)) => why,
        })
    }
}

/// The largest message that a controller may send.
pub(crate) fn max_reply_bytes() -> usize {
    MAX_REPLY_BYTES
}

/// Classifies a gRPC error by whether the controller may have processed the request, which decides if a retry is safe.
pub(crate) fn classify(address: &str, status: &Status) -> AttemptError {
    let why = if status.source().is_some() { root_cause(status) } else { status.message().to_owned() };
    let text = format!("{address}: {why}");
    // A gRPC status has a source error only if it arose locally. Without one, the controller sent it.
    if status.source().is_none() {
        match status.code() {
            Code::Unavailable => {
                let hint = status.metadata().get(ACTIVE_CONTROLLER_KEY).and_then(|v| v.to_str().ok());
                return AttemptError::NotActive(hint.filter(|h| !h.is_empty()).map(str::to_owned));
            }
            Code::InvalidArgument | Code::FailedPrecondition => {
                return AttemptError::Denied(format!("{address}: {}", status.message()));
            }
            Code::ResourceExhausted => return AttemptError::Unsent(text),
            _ if status.message().starts_with("Service was not ready") => return AttemptError::Unsent(text),
            _ => {}
        }
    }
    if is_connect_error(status) { AttemptError::Unsent(text) } else { AttemptError::Unknown(text) }
}

fn is_connect_error(status: &Status) -> bool {
    let mut source = status.source();
    while let Some(error) = source {
        if error.is::<tonic::ConnectError>() {
            return true;
        }
        source = error.source();
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_hinted_controller_that_hangs_is_not_asked_again_in_the_same_round() {
        let controllers = Controllers::new(
            ["a", "b", "c"].map(|host| (host.into(), 1)).into(),
            Security::Plaintext,
            Duration::from_secs(1),
        );
        let mut search = controllers.search();
        let deadline = Instant::now() + Duration::from_secs(3600);
        for (address, error) in [
            ("a:1", AttemptError::NotActive(Some("b:1".into()))),
            ("b:1", AttemptError::Unknown("no response".into())),
            ("c:1", AttemptError::NotActive(None)),
        ] {
            assert_eq!(controllers.next_address(&mut search, deadline).await.unwrap(), address);
            controllers.on_failure(Purpose::Session, address, &error, &mut search);
        }
    }
}
