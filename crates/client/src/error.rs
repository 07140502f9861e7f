use std::collections::BTreeMap;

use raftsman_protocol::{DecodeError, EncodeError};
use raftsman_records::BatchError;
use raftsman_types::{ErrorCode, TopicPartition, listed};

/// Why a call failed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ClientError {
    /// A bootstrap address that is not `host:port`.
    #[error("bad server address {0:?}: expected a comma-separated list of host:port")]
    BadAddress(String),
    /// No server responded.
    #[error("cannot connect to {servers}: {cause}")]
    Unreachable {
        /// The addresses tried.
        servers: String,
        /// The error from the last address.
        cause: String,
    },
    /// A connection could not be made or broke.
    #[error("connection to {address}: {cause}")]
    Connection {
        /// The server's address.
        address: String,
        cause: String,
    },
    /// A broker's advertised address leads to another node.
    #[error("connection to {address}: {cause} (metadata.cluster.check.enable=false turns this check off)")]
    WrongNode { address: String, cause: String },
    /// A call exhausted its retries.
    #[error("timed out after {ms} ms: {what}")]
    TimedOut {
        /// The elapsed time.
        ms: u128,
        /// The operation, and why its last attempt failed.
        what: String,
    },
    /// The server supports no version that this client supports.
    #[error("{address} does not serve {api} in a version this client speaks")]
    Unsupported { address: String, api: &'static str },
    /// The server responded with an error.
    #[error("{message}")]
    Server {
        code: ErrorCode,
        /// The server's message, or else the operation and the error code.
        message: String,
    },
    /// A response that does not follow the protocol.
    #[error("unreadable response: {0}")]
    Decode(#[from] DecodeError),
    /// A request that the protocol cannot express.
    #[error("cannot encode the request: {0}")]
    Encode(#[from] EncodeError),
    /// A record batch that cannot be read.
    #[error("unreadable record batch in {partition} at offset {offset}: {error}")]
    Batch {
        /// The partition, as `topic-partition`.
        partition: String,
        /// The offset at which reading failed.
        offset: i64,
        error: BatchError,
    },
    /// The producer's epoch is no longer valid. To continue writing, start a new producer.
    #[error(
        "the producer {transactional_id} was fenced: another one with this transactional id has taken over, or its \
         transaction was open for too long"
    )]
    Fenced { transactional_id: String },
    /// A transaction was aborted instead of committed, so none of its records are committed.
    #[error("the transaction was aborted: {cause}")]
    Aborted { cause: Box<ClientError> },
    /// The producer or consumer was closed.
    #[error("the client was closed")]
    Closed,
}

impl ClientError {
    /// Builds the error for a response. Its text is the server's message, or else `what` and the code.
    pub(crate) fn server(code: i16, message: Option<&str>, what: impl FnOnce() -> String) -> ClientError {
        let code = ErrorCode::from_code(code);
        let message = message.filter(|text| !text.is_empty());
        ClientError::Server { code, message: message.map_or_else(|| format!("{} ({code})", what()), str::to_owned) }
    }

    /// Kafka's code, if the server responded with one.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            ClientError::Server { code, .. } => Some(*code),
            _ => None,
        }
    }

    /// Whether the producer was fenced, including when that caused a transaction to abort.
    pub fn is_fenced(&self) -> bool {
        match self {
            ClientError::Fenced { .. } => true,
            ClientError::Aborted { cause } => cause.is_fenced(),
            _ => false,
        }
    }

    /// Converts the error to `Fenced` if its code means that the producer was fenced.
    pub(crate) fn or_fenced(self, transactional_id: &str) -> ClientError {
        match self.code() {
            Some(ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch) => {
                ClientError::Fenced { transactional_id: transactional_id.to_owned() }
            }
            _ => self,
        }
    }

    /// Whether a retry may succeed.
    pub fn is_retriable(&self) -> bool {
        match self {
            ClientError::Unreachable { .. } | ClientError::Connection { .. } | ClientError::WrongNode { .. } => true,
            ClientError::Server { code, .. } => code.is_retriable(),
            _ => false,
        }
    }
}

/// Lists the first ten partitions and the first one's error. Returns `None` if `unserved` is empty.
pub fn describe_unserved(unserved: &BTreeMap<TopicPartition, ClientError>) -> Option<String> {
    let error = unserved.values().next()?;
    Some(format!("{} ({error})", listed(unserved.keys(), 10)))
}
