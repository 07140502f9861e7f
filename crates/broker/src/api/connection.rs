//! Dispatches the request frames of a client's connection to the handlers in the API table.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{self, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::lazy;
use raftsman_net::{ConnectionDispatcher, Dispatched, Dispatcher, Peer, ResponseBudget};
use raftsman_protocol::{ApiKey, Reader, RequestHeader};
use raftsman_types::{Caller, ErrorCode};

use super::connection_state::ConnectionState;
use super::console_user::effective_caller;
use super::registry::{APIS, Api, Call, reject_version};
use super::steering::FailureWatch;
use super::{BrokerState, CloseReason, Context, response_memory, startup_gate};
use crate::clients::{Failure, Identity, Registration, Subject};
use crate::peers::is_of_broker;
use crate::quotas::{CallerQuotas, ConnectionQuotas};
use crate::steering::rules::Client;

/// Serves the APIs on every connection of a broker.
pub struct Registry {
    state: Arc<BrokerState>,
    by_key: Arc<[Option<&'static Api>]>,
}

/// A client's connection. Finds the API of each request and starts its handler.
struct ClientConnection {
    state: Arc<BrokerState>,
    by_key: Arc<[Option<&'static Api>]>,
    peer: Arc<Peer>,
    shared: Arc<ConnectionState>,
    registration: Registration,
    is_identified: bool,
    quotas: ConnectionQuotas,
    /// Whether the last request exceeded the client's remaining `producer_byte_rate` quota. If so, throttling is
    /// likely, so the broker reads no further request from this connection while earlier requests are running.
    is_near_quota: bool,
    failures: FailureWatch,
    previous_api: Option<&'static Api>,
}

impl Registry {
    pub fn new(state: Arc<BrokerState>) -> Registry {
        let mut by_key = vec![None; ApiKey::ALL.len()];
        for api in APIS.iter().filter(|api| !api.key.is_extension()) {
            by_key[api.key.code() as usize] = Some(api);
        }
        Registry { state, by_key: by_key.into() }
    }
}

impl Dispatcher for Registry {
    fn admit(&self, address: IpAddr) -> Result<(), Duration> {
        self.state.quotas.admit_connection(address)
    }

    fn response_budget(&self) -> Arc<ResponseBudget> {
        self.state.responses.clone()
    }

    fn connected(&self, peer: &Arc<Peer>) -> Box<dyn ConnectionDispatcher> {
        let shared = Arc::new(ConnectionState { clients: Some(self.state.clients.clone()), ..Default::default() });
        Box::new(ClientConnection {
            state: self.state.clone(),
            by_key: self.by_key.clone(),
            peer: peer.clone(),
            registration: self.state.clients.register(peer.address.ip(), &shared.activity),
            is_identified: false,
            shared,
            quotas: ConnectionQuotas::new(
                self.state.quotas.clone(),
                peer.listener == self.state.config.inter_broker_listener,
            ),
            is_near_quota: false,
            failures: FailureWatch::default(),
            previous_api: None,
        })
    }
}

impl ClientConnection {
    fn api(&self, code: i16) -> Option<&'static Api> {
        let of_kafka = usize::try_from(code).ok().and_then(|index| *self.by_key.get(index)?);
        of_kafka.or_else(|| APIS.iter().find(|api| api.key.code() == code))
    }

    /// A connection belongs to the client of its first authenticated request.
    fn identify(&self, caller: &Caller) {
        match caller.client_id.as_deref().is_some_and(|id| is_of_broker(&self.state.metadata.load(), id)) {
            true => self.registration.withdraw(),
            false => self.shared.activity.0.lock().identity = Some(Identity::of(caller, self.peer.address.ip())),
        }
    }

    fn prepare(&mut self, frame: Bytes, caller: &Caller, is_authenticated: bool) -> Result<Dispatched, CloseReason> {
        let request_bytes = frame.len();
        let mut body = Reader::new(frame);
        let header = RequestHeader::decode(&mut body)
            .map_err(|e| CloseReason::because(format!("a malformed request header: {e}")))?;
        let version = header.api_version;
        let Some(api) = self.api(header.api_key) else {
            return Err(CloseReason::because(match ApiKey::from_code(header.api_key) {
                Some(key) => format!("{key} is not served"),
                None => format!("no API has the key {}; is this a client of Kafka's protocol?", header.api_key),
            }));
        };
        let caller = effective_caller(&self.state, caller.with_client_id(header.client_id.as_deref()), api.key)?;
        if is_authenticated && !std::mem::replace(&mut self.is_identified, true) {
            self.identify(&caller);
        }
        let quotas = if is_authenticated { self.quotas.of(&caller)? } else { CallerQuotas::default() };
        if !api.serves(version) {
            return reject_version(api, &header);
        }
        self.is_near_quota = !quotas.fits_produce(if api.key == ApiKey::Produce { request_bytes } else { 0 });
        let context = Arc::new(Context {
            api: api.key,
            has_failed: Default::default(),
            caller,
            quotas,
            permissions: api.permissions,
            peer: self.peer.clone(),
            connection: self.shared.clone(),
            state: self.state.clone(),
        });
        let mut call = Call { body, request_bytes, version, correlation_id: header.correlation_id };
        if !self.state.broker_status.is_admitted() && api.key != ApiKey::ApiVersions {
            return startup_gate::reject(&context, api.key, &mut call);
        }
        let library = context.library();
        self.failures.on_request(library, api.key);
        // A leader that has lost its partition fails the waiting Produce and Fetch requests itself.
        let mut response = match !matches!(api.key, ApiKey::Produce | ApiKey::Fetch) && library.may_be_redirected {
            true => context.clone().unless_abandoned(response_memory::serve(api, context, call, &self.state.responses)),
            false => response_memory::serve(api, context, call, &self.state.responses),
        };
        if matches!(api.key, ApiKey::Metadata | ApiKey::FindCoordinator) {
            let shared = self.shared.clone();
            shared.lookups.on_queued();
            response = Box::pin(lazy(move |_| shared.lookups.on_started()).then(|()| response));
        }
        let overlaps = may_overlap(self.previous_api.replace(api), api);
        Ok(match self.state.replicas.pause_recovery() {
            None => Dispatched { response, overlaps },
            // After a process pause, the request waits until this broker knows whether it still leads its partitions.
            // Overlapping is disabled so that the connection's later requests cannot overtake it.
            Some(recovery) => Dispatched { response: Box::pin(recovery.then(|()| response)), overlaps: false },
        })
    }
}

/// Whether a request may start while the connection's previous request is still running. An OffsetCommit overlaps only
/// with other OffsetCommit requests, so that it is never stored before records that the client produced earlier.
fn may_overlap(previous: Option<&Api>, api: &Api) -> bool {
    let is_commit = |api: &Api| api.key == ApiKey::OffsetCommit;
    api.overlaps && previous.is_none_or(|previous| !previous.overlaps || is_commit(previous) == is_commit(api))
}

impl ConnectionDispatcher for ClientConnection {
    fn poll_close(&mut self, cx: &mut task::Context<'_>) -> Poll<()> {
        if self.shared.disconnect.poll(cx).is_ready() {
            return Poll::Ready(());
        }
        let Some(software) = self.shared.software.get() else { return Poll::Pending };
        let client = Client { library: software.library, connected_at: self.peer.connected_at };
        self.failures.poll(cx, &self.state, client, &self.shared.produced)
    }

    fn on_client_closed(&mut self) {
        self.shared.is_closed.store(true, Ordering::Relaxed);
    }

    fn on_rejected(&mut self, code: ErrorCode, reason: &str) {
        let subject = if code == ErrorCode::SaslAuthenticationFailed { Subject::None } else { Subject::Any };
        let (now, mut activity) = (self.state.clients.now(), self.shared.activity.0.lock());
        // The broker rejects a write with acks=0 by closing the connection. That rejection has already been recorded
        // with its actual error, so do not record the close as a second failure.
        let is_explained = |it: &Failure| it.api == Some(ApiKey::Produce) && now.since(it.at) < Duration::from_secs(1);
        if activity.lowest_acks != Some(0) || !activity.failures.last().is_some_and(is_explained) {
            activity.on_failure(Failure::new(None, code, subject, reason, now));
        }
    }

    fn min_idle_timeout(&self) -> Duration {
        self.shared.share.longest_lock()
    }

    fn may_read_ahead(&self) -> bool {
        !self.is_near_quota
    }

    fn dispatch(&mut self, frame: Bytes, caller: &Caller) -> Result<Dispatched, CloseReason> {
        self.prepare(frame, caller, true)
    }

    /// Dispatches a request of a client that has not authenticated yet, without applying quotas. Otherwise such a
    /// client could use up the quota of any client id, and could fill the broker's table of quota usage. All SASL
    /// exchanges would also share the quota of `ANONYMOUS`.
    fn dispatch_before_authentication(&mut self, frame: Bytes, caller: &Caller) -> Result<Dispatched, CloseReason> {
        self.prepare(frame, caller, false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_does_not_overlap_a_produce_request() {
        let [commit, produce, heartbeat] = [ApiKey::OffsetCommit, ApiKey::Produce, ApiKey::Heartbeat]
            .map(|key| APIS.iter().find(|api| api.key == key).unwrap());
        assert_eq!([commit, heartbeat, produce].map(|before| may_overlap(Some(before), commit)), [true, true, false]);
        assert_eq!([produce, heartbeat].map(|after| may_overlap(Some(commit), after)), [false, false]);
    }
}
