//! Owns every socket of the product.
//!
//! - In: a [`listener`] accepts connections and passes each to its protocol. Kafka's is served by
//!   the [`NetworkThreads`], which apply the [`ListenerSecurity`], read frames, pass them to the
//!   [`Dispatcher`] and send the responses in order.
//! - Out: [`connect`] returns a connection that has passed the target's [`Security`]. Kafka's
//!   requests are sent through an [`Exchange`] or a [`PipelinedExchange`]; gRPC uses an
//!   [`endpoint`], and HTTP an [`HttpClient`].
//!
//! Both incoming and outgoing connections are a [`Stream`].
//!
//! Reading order: `stream`, `listener`, `dispatcher`, `threads::serve`, `connection`, `dial`,
//! `exchange`, `liveness`.

mod certificate_failures;
mod clock;
mod close;
mod config;
mod connection;
mod dial;
mod dispatcher;
mod exchange;
mod handshake_threads;
mod limits;
pub mod listener;
mod listener_security;
mod liveness;
mod log_rate;
mod metrics;
mod origin;
pub mod overload;
pub mod panics;
mod platform;
mod provisional;
mod redaction;
mod response_budget;
mod root_cause;
mod sasl;
mod stream;
#[cfg(test)]
mod tests;
mod threads;
pub mod tick;

pub use certificate_failures::{CertificateFailure, CertificateFailures};
pub use clock::monotonic_time;
pub use close::CloseReason;
pub use config::{LimitsOfListener, MAX_CONNECTIONS, NetworkConfig, RESERVED_FOR_BROKERS};
pub use connection::grpc::GrpcService;
pub use connection::{BROKER_CLIENT_PREFIX, HEALTH_CLIENT_ID};
pub use dial::{
    HttpClient, HttpError, HttpLimits, Method, OidcError, OidcProvider, Provider, ProviderTimeouts, SaslCredentials,
    Security, TokenSource, TokenSupplier, connect, connector, endpoint, join_host_port, resolve, secure_url,
};
pub use dispatcher::{ConnectionDispatcher, Dispatched, Dispatcher, Peer, Reply, ResponseFuture};
pub use exchange::{Exchange, ExchangeError, ExpectedNode, PipelinedExchange, ServedVersions, versions_request};
pub use limits::controller::ControllerLimiter;
pub use limits::shortage::{ConnectionLimit, ConnectionUsage, LimitEffect, Shortage};
pub use listener_security::{ListenerSecurity, PreviousProtocol, SecurityProtocol};
pub use liveness::KeepAlive;
pub use metrics::{ListenerMetrics, NetworkMetrics};
pub use origin::Origin;
pub use platform::OptionalCalls;
pub use provisional::ProvisionalAuth;
pub use raftsman_sasl::Mechanism;
pub use raftsman_tls::{ClientAuth, ClientTls, ServerTls, Side as TlsSide, TlsSettings, Validity, ValidityState};
pub use redaction::Redaction;
pub use response_budget::{Reservation, ResponseBudget};
pub use root_cause::root_cause;
pub use sasl::{
    Attempt, AuthenticationLog, KeyFailure, KeySource, KeysAtStartup, SaslServer, SaslSettings, TokenRejection,
};
pub use stream::Stream;
pub use threads::NetworkThreads;
