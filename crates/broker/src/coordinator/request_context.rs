use raftsman_protocol::Str;
use raftsman_types::Principal;

/// The sender of a request to a coordinator.
#[derive(Debug, Clone)]
pub struct RequestContext {
    pub version: i16,
    pub principal: Principal,
    /// The client ID from the request header, or empty.
    pub client_id: Str,
    /// The client's address in Kafka's format, such as `/127.0.0.1`.
    pub client_host: Str,
}

impl RequestContext {
    /// Returns the context for a request that this broker makes itself, which uses the newest request version.
    pub fn this_broker() -> RequestContext {
        RequestContext {
            version: i16::MAX,
            principal: Principal::Node,
            client_id: Str::default(),
            client_host: Str::default(),
        }
    }
}
