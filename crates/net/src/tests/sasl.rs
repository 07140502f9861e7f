use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_protocol::messages::api_versions::ApiVersionsRequest;
use raftsman_protocol::messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use raftsman_protocol::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use raftsman_protocol::{Request, RequestHeader, decode_response, encode_request};
use raftsman_types::ErrorCode;

use super::{Net, config, frame_of, is_closed, serve_as};
use crate::connection::identity::REJECTION_LINGER;
use crate::{Mechanism, SaslCredentials, SaslServer, SaslSettings, Security, connect};

fn server(session_lifetime: Option<Duration>) -> SaslServer {
    let mechanisms = vec![(Mechanism::Plain, session_lifetime)];
    let users = SaslSettings::plain(&[("alice", "secret"), ("carol", "other")]);
    let failure_delay = Duration::from_millis(1);
    SaslServer::start(SaslSettings { mechanisms, max_receive_bytes: 1000, failure_delay, ..users }).unwrap()
}

fn listener() -> Net {
    serve_as(config(), None, Some(Arc::new(server(None))))
}

fn read_frame(socket: &mut TcpStream) -> std::io::Result<Vec<u8>> {
    let mut length = [0; 4];
    socket.read_exact(&mut length)?;
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    socket.read_exact(&mut frame)?;
    Ok(frame)
}

fn ask<R: Request>(socket: &mut TcpStream, request: &R, version: i16) -> R::Response {
    let header = RequestHeader { api_key: R::KEY.code(), api_version: version, ..RequestHeader::default() };
    socket.write_all(&encode_request(&header, request).unwrap().into_contiguous()).unwrap();
    decode_response::<R>(read_frame(socket).unwrap().into(), version).unwrap().1
}

pub(super) fn handshake(socket: &mut TcpStream, mechanism: &'static str, version: i16) -> SaslHandshakeResponse {
    ask(socket, &SaslHandshakeRequest { mechanism: mechanism.into() }, version)
}

pub(super) fn authenticate(socket: &mut TcpStream, token: &'static str) -> SaslAuthenticateResponse {
    ask(socket, &SaslAuthenticateRequest { auth_bytes: token.into() }, 2)
}

/// Whether the test dispatcher echoes a request on this connection.
fn is_served(socket: &mut TcpStream) -> bool {
    let request = frame_of(b"e1234567").into_contiguous();
    socket.write_all(&request).is_ok() && read_frame(socket).is_ok_and(|response| response == b"e1234567")
}

#[test]
fn a_client_is_served_once_it_has_authenticated() {
    let net = listener();
    let mut socket = net.connect();
    assert_eq!(handshake(&mut socket, "PLAIN", 1).error_code, 0);
    let response = authenticate(&mut socket, "\0alice\0secret");
    assert_eq!((response.error_code, response.session_lifetime_ms), (0, 0));
    assert!(is_served(&mut socket));
    assert!(!is_served(&mut net.connect()), "an untrusted client is not served");
}

#[test]
fn a_rejected_client_is_told_why_and_loses_its_connection() {
    let net = listener();
    for token in ["\0alice\0wrong", "\0bob\0secret", "\0alice\0", "bob\0alice\0secret", "alice", "\0\0secret"] {
        let mut socket = net.connect();
        handshake(&mut socket, "PLAIN", 1);
        let response = authenticate(&mut socket, token);
        assert_eq!(response.error_code, ErrorCode::SaslAuthenticationFailed.code(), "{token:?}");
        assert!(response.error_message.is_some_and(|message| !message.contains("secret")));
        assert!(!is_served(&mut socket));
    }
    let mut socket = net.connect();
    let response = handshake(&mut socket, "GSSAPI", 1);
    assert_eq!(response.error_code, ErrorCode::UnsupportedSaslMechanism.code());
    assert_eq!(response.mechanisms, ["PLAIN"]);
    assert!(!is_served(&mut socket));
}

#[test]
fn a_rejection_waits_for_the_delay_and_the_close_for_the_client_to_read_it() {
    let server = Arc::new(SaslServer::plain(&[("alice", "secret")]));
    let net = serve_as(config(), None, Some(server.clone()));
    let mut socket = net.connect();
    handshake(&mut socket, "PLAIN", 1);
    let asked = Instant::now();
    assert_ne!(authenticate(&mut socket, "\0alice\0wrong").error_code, 0);
    assert!(asked.elapsed() >= server.failure_delay);
    assert!(is_closed(&mut socket));
    assert!(asked.elapsed() >= server.failure_delay + REJECTION_LINGER);
}

#[test]
fn old_clients_send_bare_tokens() {
    let net = listener();
    let mut socket = net.connect();
    assert_eq!(handshake(&mut socket, "PLAIN", 0).error_code, 0);
    socket.write_all(&frame_of(b"\0alice\0secret").into_contiguous()).unwrap();
    assert_eq!(read_frame(&mut socket).unwrap(), b"");
    assert!(is_served(&mut socket));
}

#[test]
fn untrusted_clients_may_not_send_much() {
    let net = listener();
    let mut socket = net.connect();
    let _ = socket.write_all(&frame_of(&[0; 2000]).into_contiguous());
    assert!(read_frame(&mut socket).is_err());
}

#[test]
fn a_session_that_is_over_has_to_be_renewed() {
    // The lifetime is long enough that even a busy machine responds before the session expires.
    let lifetime = Duration::from_millis(1_500);
    let net = serve_as(config(), None, Some(Arc::new(server(Some(lifetime)))));
    let mut socket = net.connect();
    handshake(&mut socket, "PLAIN", 1);
    assert_eq!(authenticate(&mut socket, "\0alice\0secret").session_lifetime_ms, 1_500);
    std::thread::sleep(lifetime);
    assert_eq!(handshake(&mut socket, "PLAIN", 1).error_code, 0);
    let renewed = Instant::now();
    assert_eq!(authenticate(&mut socket, "\0alice\0secret").error_code, 0);
    assert!(is_served(&mut socket) || renewed.elapsed() >= lifetime);
    std::thread::sleep(lifetime);
    assert!(!is_served(&mut socket));
}

#[test]
fn a_session_is_renewed_only_by_the_same_user_and_mechanism() {
    let hour = Some(Duration::from_secs(3600));
    let mechanisms = vec![(Mechanism::Plain, hour), (Mechanism::OauthBearer, hour)];
    let settings = SaslSettings { mechanisms, ..SaslSettings::plain(&[("alice", "secret"), ("carol", "other")]) };
    let net = serve_as(config(), None, Some(Arc::new(SaslServer::start(settings).unwrap())));
    let [mut first, mut second] = [(); 2].map(|()| {
        let mut socket = net.connect();
        assert_eq!(handshake(&mut socket, "PLAIN", 1).mechanisms, ["PLAIN", "OAUTHBEARER"]);
        assert_eq!(authenticate(&mut socket, "\0alice\0secret").error_code, 0);
        socket
    });
    handshake(&mut first, "PLAIN", 1);
    assert_eq!(authenticate(&mut first, "\0alice\0secret").error_code, 0);
    assert_eq!(handshake(&mut first, "OAUTHBEARER", 1).error_code, ErrorCode::UnsupportedSaslMechanism.code());
    handshake(&mut second, "PLAIN", 1);
    assert!(
        authenticate(&mut second, "\0carol\0other").error_message.unwrap().ends_with("from User.alice: User.carol")
    );
    assert!(!is_served(&mut first) && !is_served(&mut second));
    let (_, counted) = net.threads.metrics().listeners().remove(0);
    assert_eq!((counted.authentications.get(), counted.failed_authentications.get()), (2, 0));
    assert_eq!((counted.reauthentications.get(), counted.failed_reauthentications.get()), (1, 2));
}

#[test]
fn only_a_token_may_follow_the_handshake() {
    let net = listener();
    let mut socket = net.connect();
    handshake(&mut socket, "PLAIN", 1);
    assert_eq!(ask(&mut socket, &ApiVersionsRequest::default(), 0).error_code, ErrorCode::IllegalSaslState.code());
    let mut socket = net.connect();
    handshake(&mut socket, "PLAIN", 1);
    assert_eq!(handshake(&mut socket, "PLAIN", 1).error_code, ErrorCode::IllegalSaslState.code());
}

#[tokio::test]
async fn nodes_authenticate_at_each_other() {
    let net = raftsman_env::task::spawn_blocking(listener).await.unwrap();
    let auth = |password: &str| Security::SaslPlaintext(SaslCredentials::plain("alice", password));
    connect("127.0.0.1", net.address.port(), &auth("secret")).await.unwrap();
    let rejection = connect("127.0.0.1", net.address.port(), &auth("wrong")).await.err().unwrap();
    assert_eq!(rejection.kind(), std::io::ErrorKind::PermissionDenied);
    let rejection = rejection.to_string();
    assert!(rejection.contains("alice") && rejection.contains("Invalid username or password"), "{rejection}");
    raftsman_env::task::spawn_blocking(move || drop(net)).await.unwrap();
}
