use std::io;
use std::time::Duration;

use raftsman_env::time::timeout;
use raftsman_types::ErrorCode;
use tokio::io::AsyncWriteExt;

use super::LAST_REQUESTS_TIMEOUT;
use super::frame_reader::FrameError;
use crate::CloseReason;
use crate::limits::pending_authentications::Overdue;
use crate::stream::Stream;

/// Why a connection ended.
#[derive(Debug, thiserror::Error)]
pub(crate) enum End {
    #[error("closed by the client")]
    Client,
    #[error("the client should refresh its metadata")]
    Refresh,
    #[error("the client's SCRAM credential or delegation token was revoked")]
    Revoked,
    #[error("a first request was not complete after {0:?}")]
    FirstRequest(Duration),
    #[error("no data arrived within {0:?} of connecting, and more than half of max.connections are in use")]
    Silent(Duration),
    #[error(
        "max.connections or max.connections.per.ip is reached, and the remaining connections are reserved for \
         brokers and health checks; or the address exceeds connection_creation_rate"
    )]
    Full,
    #[error("the memory budget is exhausted, and the client has read no responses for {0:?}")]
    Stalled(Duration),
    #[error("the client stalled in the middle of a request")]
    HalfSent,
    #[error("idle for {0:?}")]
    Idle(Duration),
    #[error("{0}")]
    Handshake(io::Error),
    #[error("{0}")]
    Overdue(Overdue),
    #[error("{0}")]
    Frame(#[from] FrameError),
    #[error("{0}")]
    CloseReason(#[from] CloseReason),
    #[error("{0}")]
    Io(#[from] io::Error),
}

impl End {
    /// The nearest error code, if the client's input has ended the connection.
    pub(super) fn rejection(&self, has_failed_authentication: bool) -> Option<ErrorCode> {
        match self {
            End::CloseReason(_) if has_failed_authentication => Some(ErrorCode::SaslAuthenticationFailed),
            End::CloseReason(close) if !close.is_logged => Some(ErrorCode::InvalidRequest),
            End::Frame(FrameError::TooLong { .. }) => Some(ErrorCode::MessageTooLarge),
            _ => None,
        }
    }
}

/// Closes the sending side, and discards further requests until the client disconnects. Closing a socket that has
/// unread requests would reset the connection, and the client could miss the last responses.
pub(super) async fn close_gracefully(socket: &mut Stream) -> io::Result<()> {
    let closing = async {
        socket.shutdown().await?;
        tokio::io::copy(socket, &mut tokio::io::sink()).await.map(drop)
    };
    timeout(LAST_REQUESTS_TIMEOUT, closing).await?
}
