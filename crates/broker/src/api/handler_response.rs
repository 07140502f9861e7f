use std::time::Duration;

use raftsman_net::Reservation;
use raftsman_protocol::{AnyMessage, Message};

/// A handler's response, with its throttle time and memory reservation. Most handlers need neither, and return a plain
/// response that is converted with `From`.
pub struct HandlerResponse<R> {
    /// `None` if the client expects no response, as for a produce request with acks=0.
    pub response: Option<R>,
    /// The throttle time of a client that exceeded a quota. It is reported in `throttle_time_ms`, and the connection is
    /// muted meanwhile.
    pub throttle: Duration,
    /// The memory reservation for the records in the response.
    pub memory: Option<Reservation>,
}

impl<R> HandlerResponse<R> {
    pub const NOTHING: HandlerResponse<R> = HandlerResponse { response: None, throttle: Duration::ZERO, memory: None };
}

impl<R: Message> HandlerResponse<R> {
    pub(super) fn untyped(self) -> HandlerResponse<Box<dyn AnyMessage>> {
        HandlerResponse {
            response: self.response.map(|response| Box::new(response) as _),
            throttle: self.throttle,
            memory: self.memory,
        }
    }
}

impl<R> From<R> for HandlerResponse<R> {
    fn from(response: R) -> HandlerResponse<R> {
        HandlerResponse { response: Some(response), throttle: Duration::ZERO, memory: None }
    }
}
