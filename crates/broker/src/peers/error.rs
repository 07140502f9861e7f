use std::io;
use std::time::Duration;

use raftsman_protocol::{ApiKey, DecodeError, EncodeError};
use raftsman_types::{BrokerId, ErrorCode};

/// Why a request to another broker got no response. If the request was sent, the broker may still have executed it.
#[derive(Debug, thiserror::Error)]
pub enum PeerError {
    #[error("broker {0} is not part of the cluster now")]
    Absent(BrokerId),
    #[error("the link to broker {0} is broken")]
    Unreachable(BrokerId),
    #[error("broker {0} has no inter-broker listener")]
    NoListener(BrokerId),
    #[error("broker {broker} at {address}: {error}")]
    Connection { broker: BrokerId, address: String, error: io::Error },
    #[error("broker {broker} did not respond to {api} within {} ms", timeout.as_millis())]
    TimedOut { broker: BrokerId, api: ApiKey, timeout: Duration },
    #[error(
        "broker {broker} does not serve {api} in version {version}: all brokers need a version of Raftsman that does"
    )]
    Unsupported { broker: BrokerId, api: ApiKey, version: i16 },
    #[error("broker {broker} sent an invalid response to {api}: {error}")]
    Malformed { broker: BrokerId, api: ApiKey, error: DecodeError },
    #[error("the request cannot be encoded: {0}")]
    Unwritable(#[from] EncodeError),
}

impl PeerError {
    /// The Kafka error code to report for this failure.
    pub fn code(&self) -> ErrorCode {
        match self {
            PeerError::Unsupported { .. } => ErrorCode::UnsupportedVersion,
            PeerError::Unwritable(_) => ErrorCode::UnknownServerError,
            _ => ErrorCode::NetworkException,
        }
    }
}
