//! TLS and the limits before authentication, over real sockets.

use std::io::{self, ErrorKind, Write};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use axum::routing::get;
use axum::{Extension, Router};
use raftsman_protocol::messages::api_versions::ApiVersionsRequest;
use raftsman_protocol::{RequestHeader, encode_request};
use raftsman_tls::{CertificateAuthority, Issued, days_from_now};
use raftsman_types::{Caller, Principal};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::watch;
use tower::ServiceExt;

use super::{Net, TestDispatcher, config, eventually, is_closed, request, serve_secured};
use crate::handshake_threads::HTTP_HANDSHAKES;
use crate::listener::{Acceptor, HttpLimits, IsEncrypted, ListeningSocket, serve_controller, serve_http};
use crate::{
    ClientTls, ControllerLimiter, Exchange, ListenerSecurity, NetworkConfig, NetworkThreads, PreviousProtocol,
    SaslCredentials, SaslServer, Security, ServerTls, Stream, TlsSettings, connect,
};

const HOST: &str = "127.0.0.1";

struct Keys(CertificateAuthority);

impl Keys {
    fn new(name: &str) -> Keys {
        Keys(CertificateAuthority::create(name, days_from_now(2)).unwrap())
    }

    fn issue(&self, name: &str) -> Issued {
        self.0.issue(name, &[HOST], days_from_now(1)).unwrap()
    }

    fn settings(&self, own: Option<&Issued>, client_auth: &str) -> TlsSettings {
        let lookup = |key: &str| match key {
            "ssl.keystore.type" | "ssl.truststore.type" => Some("PEM".to_owned()),
            "ssl.keystore.key" => own.map(|own| own.key_pem.clone()),
            "ssl.keystore.certificate.chain" => own.map(|own| own.certificate_pem.clone()),
            "ssl.truststore.certificates" => Some(self.0.certificate_pem().to_owned()),
            "ssl.client.auth" => Some(client_auth.to_owned()),
            _ => None,
        };
        TlsSettings::read(lookup).unwrap()
    }

    fn listener(&self, client_auth: &str) -> ListenerSecurity {
        let tls = ServerTls::new("listener TEST", self.settings(Some(&self.issue("node")), client_auth)).unwrap();
        ListenerSecurity { tls: Some(Arc::new(tls)), ..ListenerSecurity::default() }
    }

    fn client(&self, own: Option<&Issued>, auth: Option<SaslCredentials>) -> Security {
        Security::new(Some(Arc::new(ClientTls::new("client", self.settings(own, "none")).unwrap())), auth)
    }
}

fn users() -> Option<Arc<SaslServer>> {
    Some(Arc::new(SaslServer::plain(&[("alice", "secret")])))
}

fn alice() -> Option<SaslCredentials> {
    Some(SaslCredentials::plain("alice", "secret"))
}

async fn respond(stream: &mut Stream) -> io::Result<Vec<u8>> {
    let mut body = vec![0; usize::try_from(stream.read_u32().await?).unwrap().min(2 << 20)];
    stream.read_exact(&mut body).await?;
    Ok(body)
}

/// Connects to `port`, and returns the principal that the listener's dispatcher sees for this client.
async fn principal_at(port: u16, security: &Security) -> io::Result<String> {
    let mut stream = connect(HOST, port, security).await?;
    stream.write_all(&request(b'n', 0)).await?;
    stream.flush().await?;
    Ok(String::from_utf8(respond(&mut stream).await?).unwrap())
}

impl Net {
    fn principal(&self, security: &Security) -> io::Result<String> {
        self.runtime.block_on(principal_at(self.address.port(), security))
    }
}

#[test]
fn the_principal_is_that_of_the_authentication_or_else_of_the_certificate() {
    let keys = Keys::new("ours");
    let bob = keys.issue("bob");
    let ssl = serve_secured(config(), None, keys.listener("requested"));
    assert_eq!(ssl.principal(&keys.client(Some(&bob), None)).unwrap(), "User:CN=bob");
    assert_eq!(ssl.principal(&keys.client(None, None)).unwrap(), "User:ANONYMOUS");
    let sasl_ssl = serve_secured(config(), None, ListenerSecurity { sasl: users(), ..keys.listener("required") });
    assert_eq!(sasl_ssl.principal(&keys.client(Some(&bob), alice())).unwrap(), "User:alice");
    assert!(sasl_ssl.principal(&keys.client(Some(&bob), None)).is_err(), "a certificate is no login");
    assert!(sasl_ssl.principal(&keys.client(None, alice())).is_err(), "a login is no certificate");
    let principal = Some(Principal::User("fixed".into()));
    let fixed = serve_secured(config(), None, ListenerSecurity { principal, ..ListenerSecurity::default() });
    assert_eq!(fixed.principal(&Security::Plaintext).unwrap(), "User:fixed");
}

#[test]
fn missing_foreign_and_expired_certificates_are_rejected_by_name() {
    let (keys, others) = (Keys::new("ours"), Keys::new("others"));
    let net = serve_secured(config(), None, keys.listener("required"));
    let ago = |minutes: u64| SystemTime::now() - Duration::from_secs(60 * minutes);
    let expired = keys.0.issue("old", &[], ago(30)..ago(20)).unwrap();
    for (security, why) in [
        (keys.client(None, None), "certificate"),
        (keys.client(Some(&others.issue("eve")), None), "certificate"),
        (keys.client(Some(&expired), None), "expired"),
        (others.client(None, None), "trust"),
    ] {
        let error = net.principal(&security).unwrap_err();
        assert!(error.kind() == ErrorKind::PermissionDenied && error.to_string().contains(why), "{why}: {error}");
    }
    eventually("they are counted", || net.threads.metrics().listeners()[0].1.failed_handshakes.get() == 4);
    // Each host name in the client certificate adds 61 bytes to the TLS handshake, which is limited to 32 KiB.
    for (count, is_accepted) in [(300, true), (800, false)] {
        let hosts: Vec<String> = (0..count).map(|number: u32| format!("h{number:050}.example")).collect();
        let hosts: Vec<&str> = hosts.iter().map(String::as_str).collect();
        let long = keys.0.issue("long", &hosts, days_from_now(1)).unwrap();
        assert_eq!(net.principal(&keys.client(Some(&long), None)).is_ok(), is_accepted, "{count} hosts");
    }
}

#[test]
fn rejected_certificates_are_recorded_and_probes_are_not() {
    let (keys, others) = (Keys::new("ours"), Keys::new("others"));
    let net = serve_secured(config(), None, keys.listener("required"));
    let reason_after = |failures: u64| {
        let listeners = || net.threads.metrics().listeners();
        eventually("they are counted", || listeners().iter().any(|(_, it)| it.failed_handshakes.get() == failures));
        listeners()[0].1.certificate_failures.latest_reason()
    };
    drop(net.connect());
    net.connect().write_all(b"GET / HTTP/1.0\r\n\r\n").unwrap();
    net.principal(&keys.client(None, None)).unwrap_err();
    assert_eq!(reason_after(2), None);
    net.principal(&keys.client(Some(&others.issue("eve")), None)).unwrap_err();
    net.principal(&others.client(None, None)).unwrap_err();
    assert!(reason_after(4).is_some());
    let ago = |minutes: u64| SystemTime::now() - Duration::from_secs(60 * minutes);
    net.principal(&keys.client(Some(&keys.0.issue("old", &[], ago(30)..ago(20)).unwrap()), None)).unwrap_err();
    assert!(reason_after(5).unwrap().contains("has expired"));
}

#[test]
fn a_client_with_the_wrong_protocol_learns_which_it_is() {
    let keys = Keys::new("ours");
    let (closed, open) = (serve_secured(config(), None, keys.listener("none")), super::serve(config()));
    let error = closed.runtime.block_on(async {
        let stream = connect(HOST, closed.address.port(), &Security::Plaintext).await.unwrap();
        Exchange::new(stream, None, 1000).ask(&ApiVersionsRequest::default(), 2).await.unwrap_err()
    });
    assert!(error.to_string().contains("plaintext on a TLS port"), "{error}");
    let error = open.principal(&keys.client(None, None)).unwrap_err();
    assert!(error.to_string().contains("port without TLS"), "{error}");
}

#[test]
fn large_requests_and_responses_arrive_whole() {
    let keys = Keys::new("ours");
    let net = serve_secured(config(), None, keys.listener("none"));
    let body: Vec<u8> = [b'e', 1].into_iter().chain((0..1_000_003u32).map(|i| (i % 251) as u8)).collect();
    net.runtime.block_on(async {
        let mut stream = connect(HOST, net.address.port(), &keys.client(None, None)).await.unwrap();
        stream.write_u32(u32::try_from(body.len()).unwrap()).await.unwrap();
        stream.write_all(&body).await.unwrap();
        // Request more data than the socket buffer holds, so that the end of a response stays in the server's TLS
        // buffer until it is flushed.
        stream.write_all(&(0..12).flat_map(|id| request(b'b', id)).collect::<Vec<u8>>()).await.unwrap();
        stream.flush().await.unwrap();
        assert!(respond(&mut stream).await.unwrap() == body);
        for id in 0..12 {
            assert!(respond(&mut stream).await.unwrap() == vec![id; 1 << 20]);
        }
        assert!(stream.is_quiet());
    });
    eventually("everything is given back", || net.budget.used() == 0);
}

#[test]
fn a_listener_being_secured_accepts_both_protocols_and_counts_the_previous() {
    let keys = Keys::new("ours");
    let with =
        |previous, security| serve_secured(config(), None, ListenerSecurity { previous: Some(previous), ..security });
    let sasl_ssl = || ListenerSecurity { sasl: users(), ..keys.listener("none") };
    let sasl_plaintext = ListenerSecurity { sasl: users(), ..ListenerSecurity::default() };
    for (security, closed) in [(sasl_ssl(), keys.client(None, alice())), (sasl_plaintext, Security::new(None, alice()))]
    {
        let net = with(PreviousProtocol::Plaintext, security);
        assert_eq!(net.principal(&closed).unwrap(), "User:alice");
        let mut open = net.connect();
        open.write_all(&request(b'n', 0)).unwrap();
        assert_eq!(super::response(&mut open), b"User:ANONYMOUS");
        let counted = || net.threads.metrics().listeners()[0].1.open_with_previous_protocol();
        assert_eq!(counted(), 1);
        drop(open);
        eventually("it is counted no more", || counted() == 0);
    }
    let net = with(PreviousProtocol::SaslPlaintext, sasl_ssl());
    assert_eq!(net.principal(&Security::new(None, alice())).unwrap(), "User:alice");
    assert!(net.principal(&Security::Plaintext).is_err() && net.principal(&keys.client(None, None)).is_err());
}

#[test]
fn nothing_extends_the_time_for_handshake_and_authentication() {
    let short = || NetworkConfig { first_request_timeout: Duration::from_millis(200), ..config() };
    let tls = serve_secured(short(), None, Keys::new("ours").listener("none"));
    for sent in [&[][..], &[22, 3, 1, 0, 100, 1]] {
        let mut socket = tls.connect();
        socket.write_all(sent).unwrap();
        assert!(is_closed(&mut socket), "{sent:?}");
    }
    let sasl = serve_secured(short(), None, ListenerSecurity { sasl: users(), ..ListenerSecurity::default() });
    let header = RequestHeader { api_key: 18, api_version: 2, ..RequestHeader::default() };
    let versions = encode_request(&header, &ApiVersionsRequest::default()).unwrap().into_contiguous();
    let asking = async {
        let mut stream = connect(HOST, sasl.address.port(), &Security::Plaintext).await.unwrap();
        while stream.write_all(&versions).await.is_ok() && respond(&mut stream).await.is_ok() {}
    };
    let ended = sasl.runtime.block_on(async { raftsman_env::time::timeout(Duration::from_secs(60), asking).await });
    ended.expect("the connection ends");
}

#[test]
fn silent_connections_make_space_for_a_client_that_authenticates() {
    let long_timeout = || NetworkConfig { first_request_timeout: Duration::from_secs(3600), ..config() };
    for (places, limits) in [
        (2, NetworkConfig { max_pending_authentications: 2, ..long_timeout() }),
        (70, NetworkConfig { max_connections: 70, ..long_timeout() }),
    ] {
        let net = serve_secured(limits, None, ListenerSecurity { sasl: users(), ..ListenerSecurity::default() });
        let mut silent: Vec<_> = (0..places).map(|_| net.connect()).collect();
        let mut client = net.connect();
        assert!(is_closed(&mut silent[0]), "of {places}");
        super::sasl::handshake(&mut client, "PLAIN", 1);
        assert_eq!(super::sasl::authenticate(&mut client, "\0alice\0secret").error_code, 0);
    }
}

#[test]
fn authentications_wait_for_the_users() {
    let (know, knows_users) = watch::channel(false);
    let security = ListenerSecurity { sasl: users(), knows_users: Some(knows_users), ..ListenerSecurity::default() };
    let (net, client) = (serve_secured(config(), None, security), Security::new(None, alice()));
    net.runtime.block_on(async {
        let mut asking = Box::pin(principal_at(net.address.port(), &client));
        assert!(raftsman_env::time::timeout(Duration::from_millis(200), &mut asking).await.is_err());
        know.send_replace(true);
        assert_eq!(asking.await.unwrap(), "User:alice");
    });
}

async fn who(Extension(caller): Extension<Caller>) -> String {
    caller.principal.to_string()
}

#[tokio::test]
async fn a_secured_controller_serves_grpc_only_to_authenticated_nodes() {
    let keys = Keys::new("ours");
    let node = keys.issue("node");
    for (security, good, principal) in [
        (keys.listener("required"), keys.client(Some(&node), None), "User:CN=node"),
        (ListenerSecurity { sasl: users(), ..keys.listener("none") }, keys.client(None, alice()), "User:alice"),
    ] {
        let socket = ListeningSocket::bind(HOST, 0).unwrap();
        let address = socket.local_addr().unwrap();
        let dispatcher = Arc::new(TestDispatcher { log: Arc::default() });
        let threads = Arc::new(NetworkThreads::start(config(), dispatcher).unwrap());
        let limiter = Arc::new(ControllerLimiter::new(64, Duration::from_secs(60)));
        let (acceptor, routes) = (Acceptor::new("TEST".into(), socket).unwrap(), Router::new().fallback(who).into());
        raftsman_env::task::spawn(serve_controller(acceptor, limiter, routes, Some((threads.clone(), security))));
        let channel = |security| {
            let connector = crate::connector(Duration::from_secs(60), security);
            crate::endpoint(&address.to_string()).unwrap().connect_with_connector_lazy(connector)
        };
        let ask = async |channel: tonic::transport::Channel| {
            let response = channel.oneshot(hyper::Request::new(tonic::body::Body::empty())).await.ok()?;
            Some(http_body_util::BodyExt::collect(response.into_body()).await.unwrap().to_bytes())
        };
        assert_eq!(principal_at(address.port(), &good).await.unwrap(), principal);
        for anonymous in [Security::Plaintext, keys.client(None, None)] {
            assert_eq!(ask(channel(anonymous)).await, None);
        }
        let known = channel(good);
        assert_eq!(ask(known.clone()).await.unwrap(), principal);
        threads.stop();
        assert_eq!(ask(known).await.unwrap(), principal, "an open connection needs those threads no more");
    }
}

#[tokio::test]
async fn an_http_route_knows_the_certificate_of_its_caller() {
    let keys = Keys::new("ours");
    let socket = ListeningSocket::bind(HOST, 0).unwrap().with_tls(keys.listener("required").tls);
    let port = socket.local_addr().unwrap().port();
    let route =
        async |caller, Extension(encrypted): Extension<IsEncrypted>| format!("{} {encrypted:?}", who(caller).await);
    let minute = Duration::from_secs(60);
    let limits =
        HttpLimits { connections: 8, request_bytes: 16 << 10, request_timeout: minute, connection_timeout: minute };
    raftsman_env::task::spawn(serve_http(
        Acceptor::new("TEST".into(), socket).unwrap(),
        Router::new().route("/", get(route)),
        limits,
    ));
    let ask = async |security| {
        let (mut stream, mut response) = (connect(HOST, port, &security).await?, Vec::new());
        stream.write_all(b"GET / HTTP/1.1\r\nHost: n\r\nConnection: close\r\n\r\n").await?;
        stream.flush().await?;
        stream.read_to_end(&mut response).await.map(|_| String::from_utf8_lossy(&response).into_owned())
    };
    assert!(ask(keys.client(Some(&keys.issue("bob")), None)).await.unwrap().ends_with("User:CN=bob IsEncrypted(true)"));
    for anonymous in [Security::Plaintext, keys.client(None, None)] {
        assert!(!ask(anonymous).await.unwrap_or_default().contains("User:"));
    }

    // TLS handshakes and password checks of HTTP listeners run on the handshake threads, so both wait while those
    // threads are blocked.
    let (bob, servers) = (keys.client(Some(&keys.issue("bob")), None), [users().unwrap()]);
    let work = HTTP_HANDSHAKES.occupy();
    let mut asking = Box::pin(ask(bob));
    let mut checking = Box::pin(SaslServer::check_password(&servers, "alice", "secret", "console", None));
    tokio::select! {
        _ = &mut asking => panic!("the handshake has run elsewhere"),
        _ = &mut checking => panic!("the password was checked elsewhere"),
        () = raftsman_env::time::sleep(Duration::from_millis(200)) => drop(work),
    }
    assert!(checking.await && asking.await.unwrap().contains("User:CN=bob"));
}
