//! SASL re-authentication between the requests on a connection.

use std::io;

use raftsman_protocol::Request;

use super::wire::ExchangeError;

/// Sends one request and waits for its response. This trait lets the SASL client run on both an `Exchange` and a
/// `PipelinedExchange`.
pub(crate) trait Ask: Send {
    fn ask<R: Request>(
        &mut self,
        request: &R,
        version: i16,
    ) -> impl Future<Output = Result<R::Response, ExchangeError>> + Send;
}

/// Re-authenticates an outgoing connection before its SASL session expires (KIP-368).
pub(crate) trait Renewal: Send + 'static {
    /// Re-authenticates if the session is about to expire. Called before each request. An error closes the connection.
    fn renew_if_due(&mut self, connection: &mut impl Ask) -> impl Future<Output = io::Result<()>> + Send;
}

/// The no-op renewal of a connection without SASL.
pub(super) struct NoSession;

impl Renewal for NoSession {
    async fn renew_if_due(&mut self, _connection: &mut impl Ask) -> io::Result<()> {
        Ok(())
    }
}
