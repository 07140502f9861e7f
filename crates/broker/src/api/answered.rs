use std::time::Duration;

use raftsman_net::Reservation;
use raftsman_protocol::{AnyMessage, Message};

/// A handler's answer. Most handlers never throttle and return just the response, which converts
/// into this.
pub struct Answered<R> {
    /// `None` if the client expects no response, as for a produce request with acks=0.
    pub response: Option<R>,
    /// How long the client has to pause because it exceeded a quota. The response says so, and the
    /// connection is muted for that time.
    pub throttle: Duration,
    /// The memory of the records in the response.
    pub memory: Option<Reservation>,
}

impl<R> Answered<R> {
    pub const NOTHING: Answered<R> = Answered { response: None, throttle: Duration::ZERO, memory: None };
}

impl<R: Message> Answered<R> {
    pub(super) fn untyped(self) -> Answered<Box<dyn AnyMessage>> {
        Answered {
            response: self.response.map(|response| Box::new(response) as _),
            throttle: self.throttle,
            memory: self.memory,
        }
    }
}

impl<R> From<R> for Answered<R> {
    fn from(response: R) -> Answered<R> {
        Answered { response: Some(response), throttle: Duration::ZERO, memory: None }
    }
}
