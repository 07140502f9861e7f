use raftsman_coordinator::runtime::{Connection, Origin, RequestId};
use raftsman_env::process::PerProcess;
use raftsman_protocol::Str;
use raftsman_replica_manager::SystemClock;
use raftsman_types::{MonotonicTime, Principal};

/// The clock of the group and transaction coordinators, which also dates their clients' connections.
pub(crate) static CLOCK: PerProcess<SystemClock> = PerProcess::new(SystemClock::start);

/// The sender of a request to a coordinator.
#[derive(Debug, Clone)]
pub struct RequestContext {
    pub version: i16,
    pub principal: Principal,
    /// The client ID from the request header, or empty.
    pub client_id: Str,
    /// The client's address in Kafka's format, such as `/127.0.0.1`.
    pub client_host: Str,
    /// When the client's connection was opened. If this is `None`, the request is never treated as late (overtaken by a
    /// newer connection).
    pub connected_at: Option<MonotonicTime>,
    /// See [`Origin::keeps_positions`].
    pub keeps_positions: bool,
}

impl RequestContext {
    /// Returns the context for a request that this broker makes itself, which uses the newest request version.
    pub fn this_broker() -> RequestContext {
        RequestContext {
            version: i16::MAX,
            principal: Principal::Node,
            client_id: Str::default(),
            client_host: Str::default(),
            connected_at: None,
            keeps_positions: false,
        }
    }

    /// The sender as seen by a shard that began to load at `load_started_at`.
    pub(super) fn origin(&self, request: RequestId, load_started_at: MonotonicTime) -> Origin {
        let connection = |opened_at| Connection { opened_at, predates_load: opened_at < load_started_at };
        Origin {
            request,
            version: self.version,
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            keeps_positions: self.keeps_positions,
            connection: self.connected_at.map(connection),
        }
    }
}
