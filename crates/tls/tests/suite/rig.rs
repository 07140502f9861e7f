use std::sync::Arc;

use raftsman_tls::rustls::pki_types::ServerName;
use raftsman_tls::rustls::{ClientConfig, ClientConnection, Connection, ServerConfig, ServerConnection};
use raftsman_tls::{ClientTls, ServerTls, Side, TlsError, TlsSettings, explain};

pub const STORES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/stores");
pub const TRUST_CA: &str = "truststore.location=@ca.crt";

/// Each line is a setting without its `ssl.`, and `@` stands for the directory of the stores. The
/// last line for a key counts.
pub fn try_settings(lines: &[&str]) -> Result<TlsSettings, TlsError> {
    TlsSettings::read(|key| {
        assert!(TlsSettings::KEYS.contains(&key), "{key}");
        let value =
            lines.iter().rev().find_map(|line| line.strip_prefix(key.trim_start_matches("ssl."))?.strip_prefix('='))?;
        Some(value.strip_prefix('@').map_or(value.to_owned(), |name| format!("{STORES}/{name}")))
    })
}

pub fn settings(lines: &[&str]) -> TlsSettings {
    try_settings(lines).unwrap()
}

pub fn keystore(name: &str) -> String {
    format!("keystore.location=@{name}")
}

pub fn server(lines: &[&str]) -> ServerTls {
    ServerTls::new("listener TEST", settings(lines)).unwrap()
}

pub fn client(lines: &[&str]) -> ClientTls {
    ClientTls::new("client", settings(lines)).unwrap()
}

/// Passes on what one side has to send. Returns whether there was anything.
fn transfer(from: &mut Connection, to: &mut Connection, side: Side, errors: &mut Vec<String>) -> bool {
    let mut bytes = Vec::new();
    while from.wants_write() {
        from.write_tls(&mut bytes).unwrap();
    }
    let mut rest = bytes.as_slice();
    while !rest.is_empty() {
        to.read_tls(&mut rest).unwrap();
        if let Err(error) = to.process_new_packets() {
            errors.push(format!("{side:?}: {}", explain(&error, side)));
            break;
        }
    }
    !bytes.is_empty()
}

/// The server's side of the connection, or what both sides say about the failure.
pub fn shake_hands(
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
    name: ServerName<'static>,
) -> Result<Connection, String> {
    let mut accepting = Connection::from(ServerConnection::new(server).unwrap());
    let mut dialling = Connection::from(ClientConnection::new(client, name).unwrap());
    let mut errors = Vec::new();
    while transfer(&mut dialling, &mut accepting, Side::Server, &mut errors)
        | transfer(&mut accepting, &mut dialling, Side::Client, &mut errors)
    {}
    if !errors.is_empty() {
        return Err(errors.join("\n"));
    }
    assert!(!accepting.is_handshaking() && !dialling.is_handshaking());
    Ok(accepting)
}

/// The client's principal.
pub fn connect(server: &ServerTls, client: &ClientTls, host: &str) -> Result<Option<String>, String> {
    let accepting = shake_hands(server.config(), client.config(), client.server_name(host).unwrap())?;
    server.peer_principal(accepting.peer_certificates()).map_err(|error| error.to_string())
}

/// Connects two sides with the same settings, with each version of TLS, and returns the principal.
pub fn connect_to_itself(lines: &[&str]) -> String {
    let [old, new] = ["enabled.protocols=TLSv1.2", "enabled.protocols=TLSv1.3"].map(|version| {
        let lines = [&["client.auth=required", version], lines].concat();
        connect(&server(&lines), &client(&lines), "localhost").unwrap_or_else(|error| panic!("{lines:?}: {error}"))
    });
    assert_eq!(old, new);
    new.unwrap()
}

#[track_caller]
pub fn assert_fails<T: std::fmt::Debug>(result: Result<T, impl ToString>, part: &str) {
    let error = result.map_err(|error| error.to_string()).expect_err(part);
    assert!(error.contains(part), "`{part}` is not in: {error}");
    assert!(!error.contains("-secret"), "{error}");
}
