//! The client's side of Kafka's protocol: sends requests and matches their responses.
//!
//! An [`Exchange`] has one request at a time and needs no task. A [`PipelinedExchange`] is shared
//! by many callers. Both use `wire` for frames and correlation ids.

mod expected_node;
mod pipelined;
mod renewal;
mod wire;

use std::collections::HashMap;
use std::ops::RangeInclusive;

use bytes::{Bytes, BytesMut};
use raftsman_env::runtime::BoxFuture;
use raftsman_env::time::Instant;
use raftsman_protocol::messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use raftsman_protocol::{AnyMessage, ApiKey, Request, Str};

pub use self::expected_node::{ExpectedNode, versions_request};
pub use self::pipelined::PipelinedExchange;
pub(crate) use self::renewal::{Ask, Renewal};
pub use self::wire::ExchangeError;
use self::wire::{Encoder, correlate, decode, read_frame, write_frame};
use crate::stream::Stream;

/// A client connection that carries one request at a time. It has no timeout. The caller usually sets one timeout for
/// connecting and the request together.
pub struct Exchange {
    stream: Stream,
    encoder: Encoder,
    max_response_bytes: usize,
}

impl Exchange {
    pub fn new(stream: Stream, client_id: Option<Str>, max_response_bytes: usize) -> Exchange {
        Exchange { stream, encoder: Encoder::new(client_id), max_response_bytes }
    }

    /// Sends a request and waits for the response.
    ///
    /// # Errors
    /// After [`ExchangeError::Io`], or if the future is dropped, the connection cannot be used
    /// again.
    pub async fn ask<R: Request>(&mut self, request: &R, version: i16) -> Result<R::Response, ExchangeError> {
        decode::<R>(self.round_trip(R::KEY, request, version).await, version)
    }

    /// Asks which API versions the server supports, and checks that it is the expected node.
    ///
    /// # Errors
    /// As for [`Exchange::ask`]. Reaching another node is an [`ExchangeError::Io`].
    pub async fn negotiate(&mut self, expected: ExpectedNode<'_>) -> Result<ServedVersions, ExchangeError> {
        let served = self.ask(&ApiVersionsRequest::default(), ServedVersions::REQUEST_VERSION).await?;
        let versions = ServedVersions::new(&served);
        if let Some(request) = expected.request(&versions) {
            expected.check(&self.ask(&request, ExpectedNode::VERSION).await?)?;
        }
        Ok(versions)
    }

    fn round_trip<'a>(
        &'a mut self,
        key: ApiKey,
        request: &'a dyn AnyMessage,
        version: i16,
    ) -> BoxFuture<'a, Result<Bytes, ExchangeError>> {
        Box::pin(async move {
            let (correlation_id, frame) = self.encoder.encode(key, request, version)?;
            write_frame(&mut self.stream, frame).await?;
            // Start small: most responses are short, and a decoded response keeps its whole buffer alive.
            let mut buffer = BytesMut::with_capacity(512);
            let response = read_frame(&mut self.stream, &mut buffer, self.max_response_bytes).await?;
            if !buffer.is_empty() {
                return Err(ExchangeError::invalid("a response without a request"));
            }
            correlate(response, correlation_id)
        })
    }

    /// Whether the server has closed the connection or sent unsolicited data, or the SASL session is about to expire.
    pub fn is_broken(&mut self) -> bool {
        !self.stream.is_quiet() || self.stream.renew_session_at.is_some_and(|due| due <= Instant::now())
    }

    pub(crate) fn into_stream(self) -> Stream {
        self.stream
    }
}

impl Ask for Exchange {
    async fn ask<R: Request>(&mut self, request: &R, version: i16) -> Result<R::Response, ExchangeError> {
        Exchange::ask(self, request, version).await
    }
}

/// The range of versions that a server supports for each API, from its ApiVersions response.
#[derive(Debug, Default)]
pub struct ServedVersions(HashMap<i16, RangeInclusive<i16>>);

impl ServedVersions {
    /// The version in which to send ApiVersions requests. Every server supports this version, and it has no tagged
    /// fields.
    pub const REQUEST_VERSION: i16 = 2;

    pub fn new(response: &ApiVersionsResponse) -> ServedVersions {
        ServedVersions(response.api_keys.iter().map(|api| (api.api_key, api.min_version..=api.max_version)).collect())
    }

    pub fn of(&self, api: ApiKey) -> Option<&RangeInclusive<i16>> {
        self.0.get(&api.code())
    }
}
