use std::io;

use raftsman_protocol::Str;
use raftsman_protocol::messages::sasl_authenticate::SaslAuthenticateRequest;
use raftsman_protocol::messages::sasl_handshake::SaslHandshakeRequest;
use raftsman_types::ErrorCode;

use crate::exchange::Exchange;
use crate::sasl::{PLAIN, plain};
use crate::stream::Stream;

/// Limit for a server's answers.
const ANSWER_BYTES_MAX: usize = 64 << 10;

/// Credentials for SASL/PLAIN.
#[derive(Clone, PartialEq, Eq)]
pub struct Login {
    pub name: String,
    pub password: String,
}

impl std::fmt::Debug for Login {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Login").field("name", &self.name).finish_non_exhaustive()
    }
}

/// Authenticates on a new connection.
///
/// # Errors
/// The other side refuses the login, or does not speak SASL.
pub(super) async fn log_in(stream: Stream, login: &Login) -> io::Result<Stream> {
    let mut exchange = Exchange::new(stream, None, ANSWER_BYTES_MAX);
    let handshake = SaslHandshakeRequest { mechanism: PLAIN.into() };
    let answer = exchange.ask(&handshake, 1).await?;
    if answer.error_code != ErrorCode::None.code() {
        let served = answer.mechanisms.iter().map(Str::as_ref).collect::<Vec<&str>>().join(", ");
        return Err(refused(format!("the broker does not take SASL/PLAIN, but {served}")));
    }
    let authenticate = SaslAuthenticateRequest { auth_bytes: plain::message(&login.name, &login.password).into() };
    let answer = exchange.ask(&authenticate, 1).await?;
    if answer.error_code != ErrorCode::None.code() {
        let why = answer.error_message.as_deref().unwrap_or("without a reason").to_owned();
        return Err(refused(format!("the broker refuses the login of {}: {why}", login.name)));
    }
    Ok(exchange.into_stream())
}

fn refused(why: String) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, why)
}
