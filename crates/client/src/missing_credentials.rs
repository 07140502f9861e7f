//! Recognizes a listener that has closed a connection because it requires authentication.

use raftsman_net::join_host_port;
use raftsman_protocol::Str;
use raftsman_protocol::messages::sasl_handshake::SaslHandshakeRequest;
use raftsman_types::ErrorCode;

use crate::{ClientError, ClientOptions, Connection};

/// Replaces the error of a broken connection to one of `servers` if that server needs SASL. Kafka's
/// protocol has no error for this: the server just closes the connection.
pub(crate) async fn explain(error: ClientError, servers: &[(String, u16)], options: &ClientOptions) -> ClientError {
    let (ClientError::Connection { address, .. }, None) = (&error, options.security.auth()) else { return error };
    let server = servers.iter().find(|(host, port)| join_host_port(host, *port) == *address);
    let Some((host, port)) = server else { return error };
    let Some(mechanisms) = mechanisms(host, *port, options).await else { return error };
    let protocol = if options.security.tls().is_some() { "SASL_SSL" } else { "SASL_PLAINTEXT" };
    let message = format!(
        "{address} requires authentication: set security.protocol={protocol}, sasl.mechanism (one of {mechanisms}) \
         and sasl.jaas.config"
    );
    ClientError::Server { code: ErrorCode::IllegalSaslState, message }
}

/// A listener with SASL lists its mechanisms when it is asked for one that it lacks.
async fn mechanisms(host: &str, port: u16, options: &ClientOptions) -> Option<String> {
    let connection = Connection::open(host, port, options).await.ok()?;
    let request = SaslHandshakeRequest { mechanism: "NONE".into() };
    let response = connection.request_slow(&request, 1, options.connect_timeout).await.ok()?;
    let names = response.mechanisms.iter().map(Str::as_str).collect::<Vec<_>>().join(", ");
    (response.error_code == ErrorCode::UnsupportedSaslMechanism.code()).then_some(names)
}
