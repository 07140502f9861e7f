use std::time::Duration;

/// A handler's answer. Most handlers never throttle and return just the response, which converts
/// into this.
pub struct Answered<R> {
    /// `None` if the client expects no response, as for a produce request with acks=0.
    pub response: Option<R>,
    /// How long the client has to pause because it exceeded a quota. The response says so, and the
    /// connection is muted for that time.
    pub throttle: Duration,
}

impl<R> Answered<R> {
    pub const NOTHING: Answered<R> = Answered { response: None, throttle: Duration::ZERO };
}

impl<R> From<R> for Answered<R> {
    fn from(response: R) -> Answered<R> {
        Answered { response: Some(response), throttle: Duration::ZERO }
    }
}
