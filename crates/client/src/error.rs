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
        /// The error of the last of them.
        cause: String,
    },
    /// A connection could not be made or broke.
    #[error("connection to {address}: {cause}")]
    Connection {
        /// The other end.
        address: String,
        /// What happened.
        cause: String,
    },
    /// A broker's advertised address leads to another node.
    #[error("connection to {address}: {cause} (metadata.cluster.check.enable=false turns this check off)")]
    WrongNode { address: String, cause: String },
    /// A call gave up after all its tries.
    #[error("timed out after {ms} ms: {what}")]
    TimedOut {
        /// How long it was tried, in milliseconds.
        ms: u128,
        /// What was tried, and why the last try failed.
        what: String,
    },
    /// The server does not serve a version this client speaks.
    #[error("{address} does not serve {api} in a version this client speaks")]
    Unsupported {
        /// The server.
        address: String,
        /// The request's name.
        api: &'static str,
    },
    /// The server responded with an error.
    #[error("{message}")]
    Server {
        /// Kafka's code.
        code: ErrorCode,
        /// The server's message. If it sent none, what was requested and the code.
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
        /// What is wrong with it.
        error: BatchError,
    },
    /// A producer's epoch is over. Start a new producer, if this one is still meant to write.
    #[error(
        "the producer {transactional_id} was fenced: another one with this transactional id has taken over, or its \
         transaction was open for too long"
    )]
    Fenced { transactional_id: String },
    /// A transaction was aborted instead of committed: none of its records count.
    #[error("the transaction was aborted: {cause}")]
    Aborted {
        /// What went wrong in it.
        cause: Box<ClientError>,
    },
    /// The producer or consumer was closed.
    #[error("the client was closed")]
    Closed,
}

impl ClientError {
    /// The error of a response. Its text is the server's message, or else `what` and the code.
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

    /// Whether a producer's epoch is over, also where that was the reason to abort a transaction.
    pub fn is_fenced(&self) -> bool {
        match self {
            ClientError::Fenced { .. } => true,
            ClientError::Aborted { cause } => cause.is_fenced(),
            _ => false,
        }
    }

    /// Returns `Fenced` if the error's code means that the producer's epoch is over.
    pub(crate) fn or_fenced(self, transactional_id: &str) -> ClientError {
        match self.code() {
            Some(ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch) => {
                ClientError::Fenced { transactional_id: transactional_id.to_owned() }
            }
            _ => self,
        }
    }

    /// Whether another try may succeed.
    pub fn is_retriable(&self) -> bool {
        match self {
            ClientError::Unreachable { .. } | ClientError::Connection { .. } | ClientError::WrongNode { .. } => true,
            ClientError::Server { code, .. } => code.is_retriable(),
            _ => false,
        }
    }
}

/// The first ten partitions, and the error of the first. `None` if there are none.
pub fn describe_unserved(unserved: &BTreeMap<TopicPartition, ClientError>) -> Option<String> {
    let error = unserved.values().next()?;
    Some(format!("{} ({error})", listed(unserved.keys(), 10)))
}
