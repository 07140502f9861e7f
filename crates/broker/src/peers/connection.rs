use raftsman_net::{Exchange, ExchangeError, ExpectedNode, Security, ServedVersions};
use raftsman_protocol::{ApiKey, Request, Str};
use raftsman_types::BrokerId;

use super::PeerError;

const MAX_RESPONSE_BYTES: usize = 100 << 20;

/// A connection to another broker, for one request at a time.
pub(super) struct Connection {
    pub broker: BrokerId,
    pub address: String,
    exchange: Exchange,
    versions: ServedVersions,
}

impl Connection {
    /// Connects to a broker, checks its identity, and learns which API versions it supports.
    pub async fn open(
        expected: ExpectedNode<'_>,
        host: &str,
        port: u16,
        client_id: Str,
        security: &Security,
    ) -> Result<Connection, PeerError> {
        let address = raftsman_net::join_host_port(host, port);
        let broker = expected.node_id;
        let mut exchange = match raftsman_net::connect(host, port, security).await {
            Ok(stream) => Exchange::new(stream, Some(client_id), MAX_RESPONSE_BYTES),
            Err(error) => return Err(PeerError::Connection { broker, address, error }),
        };
        let versions = exchange.negotiate(expected).await;
        let versions = versions.map_err(|error| peer_error(broker, &address, ApiKey::ApiVersions, error))?;
        Ok(Connection { broker, address, exchange, versions })
    }

    /// Whether the connection cannot be reused: the broker has closed it or sent unsolicited data, or the SASL session
    /// is about to expire.
    pub fn is_spent(&mut self) -> bool {
        self.exchange.is_broken()
    }

    /// Sends a request and waits for the response. After an I/O error, or if the future is dropped, the connection
    /// cannot be reused.
    pub async fn ask<R: Request>(&mut self, request: &R, version: i16) -> Result<R::Response, PeerError> {
        if !R::KEY.is_extension() && !self.versions.of(R::KEY).is_some_and(|served| served.contains(&version)) {
            return Err(PeerError::Unsupported { broker: self.broker, api: R::KEY, version });
        }
        self.exchange.ask(request, version).await.map_err(|error| peer_error(self.broker, &self.address, R::KEY, error))
    }
}

fn peer_error(broker: BrokerId, address: &str, api: ApiKey, error: ExchangeError) -> PeerError {
    match error {
        ExchangeError::Io(error) => PeerError::Connection { broker, address: address.to_owned(), error },
        ExchangeError::Encode(error) => PeerError::Unwritable(error),
        ExchangeError::Decode(error) => PeerError::Malformed { broker, api, error },
    }
}
