use std::io;
use std::ops::RangeInclusive;
use std::time::Duration;

use raftsman_env::runtime::boxed;
use raftsman_net::{ExchangeError, ExpectedNode, PipelinedExchange, ServedVersions};
use raftsman_protocol::messages::api_versions::ApiVersionsRequest;
use raftsman_protocol::{ApiKey, Message, Request, Str};
use raftsman_types::ErrorCode;
use tokio::sync::oneshot;

use crate::retry::LONG_WAIT;
use crate::throttle::Throttle;
use crate::{ClientError, ClientOptions};

/// Kafka's default limit for requests, by comparison, is 100 MiB.
const MAX_RESPONSE_BYTES: usize = 256 << 20;

/// A connection to a server. Requests are sent in the order of the calls, and responses arrive in that
/// order. The future of a call may be dropped at any time.
#[derive(Debug)]
pub struct Connection {
    address: String,
    request_timeout: Duration,
    exchange: PipelinedExchange,
    versions: ServedVersions,
    throttle: Throttle,
    on_long_wait: Option<fn(&str)>,
}

impl Connection {
    /// Connects, and asks which versions the server supports.
    ///
    /// # Errors
    /// The address does not resolve, nothing listens there, or it is not a Kafka server.
    pub async fn open(host: &str, port: u16, options: &ClientOptions) -> Result<Connection, ClientError> {
        let address = raftsman_net::join_host_port(host, port);
        let broken = |cause: String| ClientError::Connection { address: address.clone(), cause };
        let connect = raftsman_net::connect(host, port, &options.security);
        let stream = raftsman_env::time::timeout(options.connect_timeout, connect)
            .await
            .map_err(|_| broken(format!("no connection within {} ms", options.connect_timeout.as_millis())))?
            .map_err(|error| match error.kind() {
                // Report a rejected login as an error that is not retried, because a retry would be rejected too.
                io::ErrorKind::PermissionDenied => {
                    let code = ErrorCode::SaslAuthenticationFailed.code();
                    ClientError::server(code, Some(&error.to_string()), || address.clone())
                }
                _ => broken(error.to_string()),
            })?;
        let client_id = Some(Str::copy_from(&options.client_id));
        let exchange = match options.security.auth() {
            Some(auth) => auth.start_exchange(stream, client_id, MAX_RESPONSE_BYTES),
            None => PipelinedExchange::start(stream, client_id, MAX_RESPONSE_BYTES),
        };
        let mut connection = Connection {
            address,
            request_timeout: options.request_timeout,
            exchange,
            versions: ServedVersions::default(),
            throttle: Throttle::new(options.api_timeout),
            on_long_wait: options.on_long_wait,
        };
        connection.versions = connection.request_versions(options.connect_timeout).await?;
        Ok(connection)
    }

    async fn request_versions(&self, timeout: Duration) -> Result<ServedVersions, ClientError> {
        let response =
            self.exchange.ask(&ApiVersionsRequest::default(), ServedVersions::REQUEST_VERSION, timeout).await;
        let response = response.map_err(|error| self.error(error))?;
        self.throttle.note(response.throttle_time_ms);
        if response.error_code != 0 {
            return Err(ClientError::server(response.error_code, None, || format!("ApiVersions to {}", self.address)));
        }
        Ok(ServedVersions::new(&response))
    }

    /// Checks the server's identity, unless `options` turn that off.
    ///
    /// # Errors
    /// The server says that it is not the expected node, or does not respond.
    pub async fn verify(&self, expected: ExpectedNode<'_>, options: &ClientOptions) -> Result<(), ClientError> {
        let Some(request) = expected.request(&self.versions).filter(|_| options.checks_node) else { return Ok(()) };
        self.throttle.wait().await;
        let response = self.exchange.ask(&request, ExpectedNode::VERSION, options.connect_timeout).await;
        let response = response.map_err(|error| self.error(error))?;
        self.throttle.note(response.throttle_time_ms);
        expected
            .check(&response)
            .map_err(|error| ClientError::WrongNode { address: self.address.clone(), cause: error.to_string() })
    }

    /// The server's address, `host:port`.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Whether the connection is broken, in which case all calls on it fail.
    pub fn is_closed(&self) -> bool {
        self.exchange.is_broken()
    }

    /// The highest version of a request that both sides support, at most `highest`.
    ///
    /// # Errors
    /// The client and the server have no version in common.
    pub fn version_of<R: Request>(&self, highest: i16) -> Result<i16, ClientError> {
        self.common_version(R::KEY, &R::VERSIONS, highest)
    }

    fn common_version(&self, key: ApiKey, ours: &RangeInclusive<i16>, highest: i16) -> Result<i16, ClientError> {
        let unsupported = || ClientError::Unsupported { address: self.address.clone(), api: key.name() };
        let served = self.versions.of(key).or(key.is_extension().then_some(ours)).ok_or_else(unsupported)?;
        let version = highest.min(*served.end()).min(*ours.end());
        if served.contains(&version) && ours.contains(&version) { Ok(version) } else { Err(unsupported()) }
    }

    /// Whether the server supports an API.
    pub fn serves(&self, key: ApiKey) -> bool {
        self.versions.of(key).is_some()
    }

    /// Sends a request in the highest common version up to `highest`, and waits for the response.
    ///
    /// # Errors
    /// The connection broke (then it is unknown whether the server carried out the request), or the
    /// response is unreadable.
    pub fn request<R: Request>(
        &self,
        request: &R,
        highest: i16,
    ) -> impl Future<Output = Result<R::Response, ClientError>> {
        self.request_slow(request, highest, self.request_timeout)
    }

    /// Like [`request`](Connection::request), with a separate time limit for responses that are
    /// expected to take long.
    ///
    /// # Errors
    /// As for [`request`](Connection::request).
    pub async fn request_slow<R: Request>(
        &self,
        request: &R,
        highest: i16,
        timeout: Duration,
    ) -> Result<R::Response, ClientError> {
        let version = self.version_of::<R>(highest)?;
        self.throttle.wait().await;
        let _pending = self.report_if_slow(R::KEY);
        let response = self.exchange.ask(request, version, timeout).await.map_err(|error| self.error(error))?;
        self.throttle.note(response.throttle_time_ms());
        Ok(response)
    }

    /// Reports a long wait, unless the returned sender is dropped first. Skips produce and fetch requests, which
    /// are frequent or wait on purpose.
    fn report_if_slow(&self, key: ApiKey) -> Option<oneshot::Sender<()>> {
        let report =
            self.on_long_wait.filter(|_| !matches!(key, ApiKey::Produce | ApiKey::Fetch | ApiKey::ShareFetch))?;
        let (pending, done) = oneshot::channel();
        let address = self.address.clone();
        raftsman_env::task::spawn(boxed(async move {
            if raftsman_env::time::timeout(LONG_WAIT, done).await.is_err() {
                report(&format!("{address} has not responded to the {} request", key.name()));
            }
        }));
        Some(pending)
    }

    /// Sends a request that has no response (Produce with acks=0).
    ///
    /// # Errors
    /// The connection is broken.
    pub async fn send_without_response<R: Request>(&self, request: &R, highest: i16) -> Result<(), ClientError> {
        self.throttle.wait().await;
        self.exchange
            .send_without_response(request, self.version_of::<R>(highest)?)
            .await
            .map_err(|error| self.error(error))
    }

    fn error(&self, error: ExchangeError) -> ClientError {
        match error {
            ExchangeError::Io(error) => {
                ClientError::Connection { address: self.address.clone(), cause: error.to_string() }
            }
            ExchangeError::Encode(error) => error.into(),
            ExchangeError::Decode(error) => error.into(),
        }
    }
}

/// Returns an error unless the code is 0.
pub(crate) fn check(code: i16, message: Option<&str>, what: impl FnOnce() -> String) -> Result<(), ClientError> {
    if code == ErrorCode::None.code() { Ok(()) } else { Err(ClientError::server(code, message, what)) }
}
