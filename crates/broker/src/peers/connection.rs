use raftsman_net::{Exchange, ExchangeError, Security, ServedVersions};
use raftsman_protocol::messages::api_versions::ApiVersionsRequest;
use raftsman_protocol::{Request, Str};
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
    /// Connects to a broker, and sends ApiVersions to learn which API versions the broker supports.
    pub async fn open(
        broker: BrokerId,
        host: &str,
        port: u16,
        client_id: Str,
        security: &Security,
    ) -> Result<Connection, PeerError> {
        let address = raftsman_net::join_host_port(host, port);
        let exchange = match raftsman_net::connect(host, port, security).await {
            Ok(stream) => Exchange::new(stream, Some(client_id), MAX_RESPONSE_BYTES),
            Err(error) => return Err(PeerError::Connection { broker, address, error }),
        };
        let mut connection = Connection { broker, address, exchange, versions: ServedVersions::default() };
        let served = connection.ask_unchecked(&ApiVersionsRequest::default(), ServedVersions::REQUEST_VERSION).await?;
        connection.versions = ServedVersions::new(&served);
        Ok(connection)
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
        self.ask_unchecked(request, version).await
    }

    async fn ask_unchecked<R: Request>(&mut self, request: &R, version: i16) -> Result<R::Response, PeerError> {
        let broker = self.broker;
        self.exchange.ask(request, version).await.map_err(|error| match error {
            ExchangeError::Io(error) => PeerError::Connection { broker, address: self.address.clone(), error },
            ExchangeError::Encode(error) => PeerError::Unwritable(error),
            ExchangeError::Decode(error) => PeerError::Malformed { broker, api: R::KEY, error },
        })
    }
}
