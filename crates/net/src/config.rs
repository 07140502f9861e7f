use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Duration;

use raftsman_settings::{NodeSettings, default_from_settings, node};

/// Threads, sizes and limits of connections. Every limit is on by default (`docs/limits.md`).
#[derive(Debug, Clone)]
pub struct NetworkConfig {
    /// `num.network.threads`: the number of threads that serve connections. Each runs a single-threaded runtime.
    pub num_network_threads: usize,
    /// `socket.request.max.bytes`: the maximum size of a request frame.
    pub socket_request_max_bytes: usize,
    /// `queued.max.request.bytes`: the total memory for requests that are being received or handled. Unlike in Kafka,
    /// it is limited by default. Responses have [their own budget](crate::ResponseBudget).
    pub queued_max_bytes: usize,
    /// The total memory for requests that wait in the receive buffers of sockets.
    pub receive_buffers_bytes: usize,
    /// The maximum number of requests per connection that have been received but have no response yet.
    pub max_in_flight_requests: usize,
    /// `max.connections`, for all listeners together. At the limit, new clients wait in the accept queue. Other brokers
    /// can still connect to the inter-broker listener.
    pub max_connections: usize,
    /// The number of connections on the inter-broker listener that are reserved for brokers, in addition to
    /// `max_connections`.
    pub reserved_for_brokers: usize,
    /// `max.connections.per.ip`. Further connections are closed. The default is half of
    /// `max_connections`.
    pub max_connections_per_ip: usize,
    /// Whether `max.connections.per.ip` is not set, and so follows `max_connections`.
    pub is_per_ip_limit_derived: bool,
    /// `max.connections.per.ip.overrides`, with resolved host names.
    pub max_connections_per_ip_overrides: HashMap<IpAddr, usize>,
    /// `max.connection.creation.rate`: the maximum number of connections accepted per second. Further clients wait in
    /// the accept queue.
    pub max_connection_creation_rate: u32,
    /// Additional limits for individual listeners, by lowercase listener name.
    pub listeners: HashMap<String, LimitsOfListener>,
    /// `connections.max.idle.ms`.
    pub connections_max_idle: Duration,
    /// The timeout for a connection's first request, extended by one second for every 64 KiB received. The TLS
    /// handshake and authentication together must also finish within this time.
    pub first_request_timeout: Duration,
    /// The maximum number of connections per broker listener that have not completed TLS and authentication.
    pub max_pending_authentications: usize,
    /// The timeout for receiving each 512 KiB of a request frame. A stricter timeout applies while the request memory
    /// budget is exhausted, so that slow senders do not hold the memory. The whole frame must then arrive within a
    /// third of this time, plus one second per MiB received.
    pub frame_timeout: Duration,
    /// How long another broker may send nothing before its gRPC connection is closed.
    pub grpc_silence_limit: Duration,
}

/// Per-listener limits, which apply in addition to the broker-wide limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LimitsOfListener {
    /// `listener.name.NAME.max.connections`.
    pub max_connections: usize,
    /// `listener.name.NAME.max.connection.creation.rate`.
    pub max_connection_creation_rate: u32,
}

impl Default for LimitsOfListener {
    fn default() -> LimitsOfListener {
        LimitsOfListener { max_connections: usize::MAX, max_connection_creation_rate: u32::MAX }
    }
}

/// Default of [`NetworkConfig::max_connections`] if the number of open files is not limited.
pub const MAX_CONNECTIONS: usize = 100_000;
/// Default of [`NetworkConfig::reserved_for_brokers`] if the number of open files is not limited.
pub const RESERVED_FOR_BROKERS: usize = 512;

/// In Kafka, a negative idle time means "never".
const NEVER: Duration = Duration::from_secs(u32::MAX as u64);

impl NetworkConfig {
    /// The caller lowers the limits that depend on the machine.
    ///
    /// # Errors
    /// A value does not fit its field.
    pub fn from_settings<S: NodeSettings>(settings: &S) -> Result<NetworkConfig, S::Error> {
        let idle_ms: i64 = settings.number(node::CONNECTIONS_MAX_IDLE_MS)?;
        Ok(NetworkConfig {
            num_network_threads: settings.number(node::NUM_NETWORK_THREADS)?,
            socket_request_max_bytes: settings.number(node::SOCKET_REQUEST_MAX_BYTES)?,
            queued_max_bytes: 512 << 20,
            receive_buffers_bytes: 128 << 20,
            max_in_flight_requests: 64,
            max_connections: MAX_CONNECTIONS,
            reserved_for_brokers: RESERVED_FOR_BROKERS,
            max_connections_per_ip: MAX_CONNECTIONS / 2,
            is_per_ip_limit_derived: false,
            max_connections_per_ip_overrides: HashMap::new(),
            max_connection_creation_rate: settings.number(node::MAX_CONNECTION_CREATION_RATE)?,
            listeners: HashMap::new(),
            connections_max_idle: u64::try_from(idle_ms).map_or(NEVER, Duration::from_millis),
            first_request_timeout: Duration::from_secs(30),
            max_pending_authentications: 4096,
            frame_timeout: Duration::from_secs(30),
            grpc_silence_limit: Duration::from_secs(2),
        })
    }
}

default_from_settings!(NetworkConfig);
