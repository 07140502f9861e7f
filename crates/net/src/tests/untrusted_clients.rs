//! Tests, over real sockets, that untrusted clients cannot starve other clients.

use std::cell::RefCell;
use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use raftsman_env::time::Instant;
use tower::util::BoxCloneSyncService;

use super::{Net, config, eventually, frame_of, is_closed, request, response, serve, serve_with};
use crate::{ConnectionLimit, LimitEffect, NetworkConfig};

const PREFACE: &[u8; 24] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// An empty SETTINGS frame, with which HTTP/2 clients and servers begin.
const SETTINGS: &[u8; 9] = &[0, 0, 0, 4, 0, 0, 0, 0, 0];

fn is_served(socket: &mut TcpStream, id: u8) -> bool {
    socket.write_all(&request(b'e', id)).is_ok() && response_or_end(socket).is_some_and(|body| body[1] == id)
}

fn response_or_end(socket: &mut TcpStream) -> Option<Vec<u8>> {
    let mut length = [0; 4];
    socket.read_exact(&mut length).ok()?;
    let mut body = vec![0; i32::from_be_bytes(length) as usize];
    socket.read_exact(&mut body).ok()?;
    Some(body)
}

fn with_grpc(config: NetworkConfig) -> Net {
    let service = tower::service_fn(async |_| Ok(hyper::Response::new(tonic::body::Body::empty())));
    serve_with(config, Some(BoxCloneSyncService::new(service)))
}

/// Sends the HTTP/2 preface and SETTINGS. Returns whether the server responds with its own SETTINGS frame.
fn speaks_http2(socket: &mut TcpStream) -> bool {
    let mut frame = [0; 9];
    socket.write_all(&[&PREFACE[..], SETTINGS].concat()).is_ok()
        && socket.read_exact(&mut frame).is_ok()
        && frame[3] == SETTINGS[3]
}

#[test]
fn a_first_request_that_dribbles_in_ends_the_connection() {
    let net = serve(NetworkConfig { first_request_timeout: Duration::from_millis(200), ..config() });
    let mut slow = net.connect();
    slow.set_read_timeout(Some(Duration::from_millis(20))).unwrap();
    let bytes = request(b'e', 1);
    let began = Instant::now();
    // Occasional bytes do not extend the deadline. The last byte is never sent.
    let mut rest = bytes[..bytes.len() - 1].iter();
    loop {
        if let Some(byte) = rest.next() {
            let _ = slow.write_all(&[*byte]);
        }
        match slow.read(&mut [0]) {
            Ok(0) => break,
            Err(error) if error.kind() == std::io::ErrorKind::ConnectionReset => break,
            other => assert!(began.elapsed() < Duration::from_secs(60), "still open: {other:?}"),
        }
    }
    assert!(is_served(&mut net.connect(), 2));
}

#[test]
fn silent_connections_stay_open_until_slots_are_scarce() {
    let first_request_timeout = Duration::from_millis(50);
    let net = serve(NetworkConfig { first_request_timeout, max_connections: 8, ..config() });
    let mut silent = net.connect();
    // `silent` sends nothing, while `begun` connects later and sends part of a request. When the server closes `begun`,
    // `silent` has been open for longer than `first_request_timeout`, but must still be served.
    let mut begun = net.connect();
    begun.write_all(&request(b'e', 1)[..3]).unwrap();
    assert!(is_closed(&mut begun));
    assert!(is_served(&mut silent, 2));

    // With five more connections, six of the eight allowed are open. That is close enough to the limit for the server
    // to start closing connections that have sent nothing.
    let others: Vec<TcpStream> = (0..5).map(|_| net.connect()).collect();
    others.iter().for_each(|socket| socket.set_nonblocking(true).unwrap());
    let has_ended = |socket: &TcpStream| match socket.peek(&mut [0]) {
        Ok(0) => true,
        Err(error) => error.kind() == std::io::ErrorKind::ConnectionReset,
        Ok(_) => false,
    };
    eventually("who says nothing goes", || others.iter().any(has_ended));
    assert!(is_served(&mut silent, 3), "who has spoken stays");
}

#[test]
fn a_stalled_http2_handshake_is_disconnected() {
    let net = with_grpc(NetworkConfig { first_request_timeout: Duration::from_millis(50), ..config() });
    for begun in [4, 23] {
        let mut socket = net.connect();
        socket.write_all(&PREFACE[..begun]).unwrap();
        assert!(is_closed(&mut socket), "{begun} bytes");
    }
    let net = with_grpc(config());
    assert!(speaks_http2(&mut net.connect()));
}

#[test]
fn at_max_connections_only_brokers_are_accepted() {
    let net = with_grpc(NetworkConfig { max_connections: 2, ..config() });
    let mut clients: Vec<TcpStream> = (0..2).map(|_| net.connect()).collect();
    for (id, socket) in clients.iter_mut().enumerate() {
        assert!(is_served(socket, id as u8));
    }
    let mut third = net.connect();
    third.write_all(&request(b'e', 3)).unwrap();
    assert!(is_closed(&mut third), "a client beyond max.connections");
    let mut broker = net.connect();
    assert!(speaks_http2(&mut broker), "a broker beyond max.connections");
    let mut broker = net.connect();
    // Send a request that claims to come from a broker. The frame is only a header: API key, version, correlation ID,
    // and the client ID `broker-1`.
    let by_name = frame_of(b"e\x06\0\0\0\0\0\0\0\x08broker-1").into_contiguous();
    broker.write_all(&by_name).unwrap();
    assert!(response_or_end(&mut broker).is_some(), "a broker that speaks Kafka's protocol");
    assert!(is_served(&mut clients[0], 4));
    drop(clients.pop());
    eventually("there is room for a client again", || is_served(&mut net.connect(), 5));
}

#[test]
fn an_address_with_too_many_clients_may_still_be_a_brokers() {
    let net = with_grpc(NetworkConfig { max_connections_per_ip: 1, ..config() });
    let mut client = net.connect();
    assert!(is_served(&mut client, 1));
    let mut second = net.connect();
    second.write_all(&request(b'e', 2)).unwrap();
    assert!(is_closed(&mut second));
    assert!(speaks_http2(&mut net.connect()));
    assert!(is_served(&mut client, 3));
}

#[test]
fn an_override_says_otherwise_for_one_address() {
    let overrides = [("127.0.0.1".parse().unwrap(), 1)].into();
    let net = serve(NetworkConfig { max_connections_per_ip_overrides: overrides, ..config() });
    let mut first = net.connect();
    assert!(is_served(&mut first, 1));
    assert!(is_closed(&mut net.connect()));
    let generous = [("127.0.0.1".parse().unwrap(), 5)].into();
    let net =
        serve(NetworkConfig { max_connections_per_ip: 0, max_connections_per_ip_overrides: generous, ..config() });
    assert!(is_served(&mut net.connect(), 2));
}

#[test]
fn a_storm_of_connects_waits_and_nobody_is_rejected() {
    let net = serve(NetworkConfig { max_connection_creation_rate: 20, ..config() });
    let began = Instant::now();
    let mut sockets: Vec<TcpStream> = (0..40).map(|_| net.connect()).collect();
    for (id, socket) in sockets.iter_mut().enumerate() {
        assert!(is_served(socket, id as u8));
    }
    // The limit is 20 connections per second. At most 20 are accepted immediately, so the other 20 take about a second,
    // however fast the machine is.
    assert!(began.elapsed() >= Duration::from_millis(900), "40 connections in {:?}", began.elapsed());
}

#[test]
fn an_exhausted_budget_is_reclaimed_from_stalled_clients() {
    let limits = NetworkConfig { queued_max_bytes: 8 << 20, frame_timeout: Duration::from_millis(600), ..config() };
    let net = serve(limits);
    let hold = || {
        let mut socket = net.connect();
        socket.set_nonblocking(true).unwrap();
        socket.write_all(&(50i32 << 20).to_be_bytes()).unwrap();
        socket
    };
    let holders: RefCell<Vec<TcpStream>> = RefCell::new((0..3).map(|_| hold()).collect());
    // Each client sends as much of its frame as the server accepts, and then stalls. On a busy machine, the server may
    // time a client out early, so that client reconnects.
    eventually("the budget is spent", || {
        for socket in holders.borrow_mut().iter_mut() {
            let written = socket.write(&[1; 64 << 10]);
            if written.is_err_and(|error| error.kind() != ErrorKind::WouldBlock) {
                *socket = hold();
            }
        }
        net.budget.is_spent()
    });
    // Another client's large request must succeed, because the server closes the stalled connections and so frees their
    // part of the memory budget.
    let mut good = net.connect();
    let mut large = (1i32 << 20).to_be_bytes().to_vec();
    large.extend([b'e', 9]);
    large.resize(4 + (1 << 20), 0);
    good.write_all(&large).unwrap();
    assert_eq!(response(&mut good)[..2], [b'e', 9]);
}

#[test]
fn the_limit_that_keeps_a_client_out_is_recorded() {
    let rejects = LimitEffect::Rejects([127, 0, 0, 1].into());
    let full = NetworkConfig { max_connections: 0, ..config() };
    let per_ip = |max_connections_per_ip| NetworkConfig { max_connections_per_ip, ..config() };
    let derived = NetworkConfig { is_per_ip_limit_derived: true, ..per_ip(1) };
    let overridden =
        NetworkConfig { max_connections_per_ip_overrides: [([127, 0, 0, 1].into(), 1)].into(), ..config() };
    let paused = NetworkConfig { max_connection_creation_rate: 0, ..config() };
    for (net, limit, effect) in [
        (serve(full.clone()), ConnectionLimit::Total, LimitEffect::LocksOut),
        (with_grpc(full), ConnectionLimit::Total, LimitEffect::LocksOut),
        (serve(per_ip(0)), ConnectionLimit::BannedAddress, rejects),
        (with_grpc(per_ip(1)), ConnectionLimit::PerAddress, rejects),
        (serve(derived), ConnectionLimit::DerivedPerAddress, rejects),
        (serve(overridden), ConnectionLimit::AddressOverride, rejects),
        (serve(paused), ConnectionLimit::CreationRate, LimitEffect::Delays),
    ] {
        let (_first, mut second) = (net.connect(), net.connect());
        // A rejected connection may be closed already.
        let _ = second.write_all(&request(b'e', 1));
        eventually(&format!("{limit:?}"), || net.threads.limits().shortages.has_recorded(limit, effect));
    }
}

#[test]
fn a_wait_for_request_memory_is_recorded_until_it_ends() {
    let net = serve(NetworkConfig { queued_max_bytes: 1 << 10, ..config() });
    let mut overdraft = net.budget.charge();
    assert!(overdraft.try_resize(2 << 10));
    let mut client = net.connect();
    client.write_all(&(20i32 << 10).to_be_bytes()).unwrap();
    client.write_all(&[b'e'; 20 << 10]).unwrap();
    eventually("the request waits", || net.threads.longest_memory_wait().is_some());
    drop(overdraft);
    assert_eq!(response(&mut client)[0], b'e');
    assert_eq!(net.threads.longest_memory_wait(), None);
}
