//! The cache of a broker's connections to the controllers.

use std::collections::HashMap;
use std::time::Duration;

use futures::future::{FutureExt, Shared};
use raftsman_env::runtime::{BoxFuture, boxed};
use raftsman_env::sync::Mutex;
use raftsman_env::time::{Instant, timeout_at};
use raftsman_net::{KeepAlive, Security, root_cause};
use tonic::transport::Channel;

use super::timers::Timers;

/// How long a [`Purpose::Forwarding`] connection may be unresponsive before it counts as dead. This equals the default
/// `request.timeout.ms` of clients.
const FORWARDING_SILENCE_LIMIT: Duration = Duration::from_secs(30);
/// How long a failed connection attempt stays cached, so that its error is still reported. The time is measured from
/// the start of the attempt, and exceeds the connect timeouts.
const ERROR_LIFETIME: Duration = Duration::from_secs(6);
/// A multiple of the default heartbeat interval, so that pings go out when the thread is awake anyway.
const PING_INTERVAL: Duration = Duration::from_millis(400);
// A healthy connection must never seem silent.
const _: () = assert!(2 * PING_INTERVAL.as_millis() < super::timers::MIN_SILENCE_LIMIT.as_millis());

/// What a connection to a controller is used for. Each purpose has its own TCP connection, so that
/// a large snapshot never delays a heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Purpose {
    Requests,
    /// Admin requests forwarded from clients. Retrying them is unsafe, so the broker keeps waiting for a slow
    /// controller until the request times out or another controller [becomes active](super::Controllers::replaced).
    Forwarding,
    Session,
    Watch,
}

/// Why an attempt to send a request to one controller failed.
#[derive(Debug)]
pub(crate) enum AttemptError {
    /// The controller is not active. It may know the address of the active one.
    NotActive(Option<String>),
    /// The connection is still being established, so the request was not sent.
    Connecting(String),
    /// The request was not sent, or the controller rejected it without processing it.
    Unsent(String),
    /// The request was rejected for a reason that applies to every controller.
    Denied(String),
    /// The request was sent, and its outcome is unknown.
    Unknown(String),
}

type Connecting = Shared<BoxFuture<'static, Result<Channel, String>>>;

pub(super) struct Channels {
    security: Security,
    timers: Timers,
    entries: Mutex<HashMap<(Purpose, String), Entry>>,
}

#[derive(Clone)]
struct Entry {
    channel: Connecting,
    started: Instant,
    expires: Option<Instant>,
}

impl Entry {
    fn is_outdated(&self, now: Instant) -> bool {
        let has_failed = matches!(self.channel.peek(), Some(Err(_)));
        self.expires.is_some_and(|expires| expires <= now) || (has_failed && self.started + ERROR_LIFETIME <= now)
    }
}

impl Channels {
    pub(super) fn new(security: Security, timers: Timers) -> Channels {
        Channels { security, timers, entries: Mutex::default() }
    }

    /// Returns the cached connection, or opens one. A slow attempt continues in the background, so that a silent
    /// controller or a slow DNS lookup does not keep the broker from reaching the active controller within its session.
    pub(super) async fn get(&self, purpose: Purpose, address: &str) -> Result<Channel, AttemptError> {
        let Entry { channel, started, .. } = self.entry(purpose, address);
        match timeout_at(started + self.timers.connect_wait(), channel).await {
            Ok(connected) => connected.map_err(AttemptError::Unsent),
            Err(_) => Err(AttemptError::Connecting(address.to_owned())),
        }
    }

    fn entry(&self, purpose: Purpose, address: &str) -> Entry {
        let now = Instant::now();
        let mut entries = self.entries.lock();
        entries.retain(|_, entry| !entry.is_outdated(now));
        let open = || Entry { channel: self.connect(purpose, address.to_owned()), started: now, expires: None };
        entries.entry((purpose, address.to_owned())).or_insert_with(open).clone()
    }

    fn connect(&self, purpose: Purpose, address: String) -> Connecting {
        let with_heartbeats =
            |silence_limit| KeepAlive { silence_limit, ping_interval: PING_INTERVAL, min_idle: PING_INTERVAL / 3 };
        let keep_alive = match purpose {
            Purpose::Session => KeepAlive::from(self.timers.silence_limit()),
            Purpose::Forwarding => with_heartbeats(FORWARDING_SILENCE_LIMIT),
            Purpose::Watch | Purpose::Requests => with_heartbeats(self.timers.silence_limit()),
        };
        let connector = raftsman_net::connector(keep_alive, self.security.clone());
        let connecting = boxed(async move {
            let endpoint =
                raftsman_net::endpoint(&address).map_err(|e| format!("{address} is not a valid address: {e}"))?;
            let connected = endpoint.connect_with_connector(connector).await;
            connected.map_err(|error| format!("{address}: {}", root_cause(&error)))
        });
        let connecting = connecting.shared();
        raftsman_env::task::spawn(boxed(connecting.clone().map(drop)));
        connecting
    }

    /// Lets the established connections to `address` expire after a failed or rejected request, because the address may
    /// have led to another node. They remain in use for a moment: otherwise every retry during an election would need
    /// a TLS handshake and authentication. Running requests are not affected.
    pub(super) fn expire(&self, address: &str) {
        let expires = Instant::now() + self.timers.connect_wait();
        for ((_, to), entry) in self.entries.lock().iter_mut() {
            if to == address && entry.channel.peek().is_some() {
                entry.expires.get_or_insert(expires);
            }
        }
    }

    pub(super) fn remove(&self, purpose: Purpose, address: &str) {
        self.entries.lock().remove(&(purpose, address.to_owned()));
    }
}
