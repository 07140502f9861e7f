//! End-to-end tests of connections over real sockets. The first byte of each frame tells the test dispatcher what to
//! do.

mod authentications;
mod closing;
mod controller;
mod exchange;
mod quotas;
mod revocation;
mod sasl;
mod socket_buffers;
mod tls;
mod untrusted_clients;

use std::collections::VecDeque;
use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_protocol::{Frame, Writer};
use raftsman_types::Caller;
use tokio::sync::Notify;

use crate::CloseReason;
use crate::NetworkConfig;
use crate::SaslServer;
use crate::connection::byte_budget::ByteBudget;
use crate::dispatcher::{ConnectionDispatcher, Dispatched, Dispatcher, Peer, Reply};
use crate::listener::{Acceptor, ListeningSocket, serve_broker};
use crate::{GrpcService, ListenerSecurity, NetworkThreads};

/// The state that a test shares with [`TestDispatcher`]: which requests began and completed, and whether blocked
/// requests are released.
#[derive(Default)]
struct Log {
    begun: Mutex<Vec<u8>>,
    completed: Mutex<Vec<u8>>,
    release: Notify,
    released: Mutex<bool>,
    /// The result of [`ConnectionDispatcher::poll_close`].
    wants_close: Mutex<bool>,
    /// How many requests had completed when the dispatcher first learned of a client's close.
    completed_before_close: Mutex<Option<usize>>,
    /// The results that the next calls of [`Dispatcher::admit`] return.
    admissions: Mutex<VecDeque<Result<(), Duration>>>,
}

/// A dispatcher for frames of the form `[kind, id, ...]`, padded to 8 bytes. `kind` selects the behavior: `e` echoes
/// the frame, `s` sends no response, `b` sends 1 MiB, and `n` sends the principal's name. `w` waits for
/// [`Net::release`] and may overlap, while `h` blocks the thread until then. `t` throttles, and `m` throttles without a
/// response. `c` and `x` close the connection, and `p` panics.
#[derive(Clone)]
struct TestDispatcher {
    log: Arc<Log>,
}

fn frame_of(body: &[u8]) -> Frame {
    let mut w = Writer::new();
    for byte in body {
        w.i8(*byte as i8);
    }
    w.finish()
}

impl Dispatcher for TestDispatcher {
    fn admit(&self, _address: std::net::IpAddr) -> Result<(), Duration> {
        self.log.admissions.lock().pop_front().unwrap_or(Ok(()))
    }

    fn connected(&self, _peer: &Arc<Peer>) -> Box<dyn ConnectionDispatcher> {
        Box::new(self.clone())
    }
}

impl ConnectionDispatcher for TestDispatcher {
    fn poll_close(&mut self, _cx: &mut Context<'_>) -> Poll<()> {
        if *self.log.wants_close.lock() { Poll::Ready(()) } else { Poll::Pending }
    }

    fn on_client_closed(&mut self) {
        self.log.completed_before_close.lock().get_or_insert(self.log.completed.lock().len());
    }

    fn dispatch(&mut self, frame: Bytes, caller: &Caller) -> Result<Dispatched, CloseReason> {
        let (kind, id, log) = (frame[0], frame[1], self.log.clone());
        if kind == b'x' {
            return Err(CloseReason::because("refused by the test"));
        }
        if kind == b'p' {
            std::panic::resume_unwind(Box::new(()));
        }
        let principal = caller.principal.to_string();
        let response = async move {
            log.begun.lock().push(id);
            if kind == b'w' {
                while !*log.released.lock() {
                    let released = log.release.notified();
                    if *log.released.lock() {
                        break;
                    }
                    released.await;
                }
            }
            while kind == b'h' && !*log.released.lock() {
                std::thread::park_timeout(Duration::from_millis(1));
            }
            log.completed.lock().push(id);
            let throttle = if matches!(kind, b't' | b'm') { THROTTLE } else { Duration::ZERO };
            let frame = match kind {
                b's' | b'm' => None,
                b'c' => return Err(CloseReason::because("closed by the test")),
                b'b' => Some(frame_of(&vec![id; 1 << 20])),
                b'n' => Some(frame_of(principal.as_bytes())),
                _ => Some(frame_of(&frame)),
            };
            Ok(Reply { frame, throttle, memory: None })
        };
        Ok(Dispatched { response: Box::pin(response), overlaps: kind == b'w' })
    }
}

const THROTTLE: Duration = Duration::from_millis(1_500);
/// An idle timeout that exceeds the scheduling delays of a busy machine.
const IDLE: Duration = Duration::from_millis(1_500);

pub(super) struct Net {
    log: Arc<Log>,
    pub(super) address: SocketAddr,
    pub(super) budget: Arc<ByteBudget>,
    pub(super) threads: Arc<NetworkThreads>,
    runtime: raftsman_env::runtime::Runtime,
}

impl Drop for Net {
    fn drop(&mut self) {
        self.threads.stop();
    }
}

pub(super) fn serve(config: NetworkConfig) -> Net {
    serve_with(config, None)
}

pub(super) fn serve_with(config: NetworkConfig, grpc: Option<GrpcService>) -> Net {
    serve_as(config, grpc, None)
}

pub(super) fn serve_as(config: NetworkConfig, grpc: Option<GrpcService>, sasl: Option<Arc<SaslServer>>) -> Net {
    serve_secured(config, grpc, ListenerSecurity { sasl, ..ListenerSecurity::default() })
}

fn serve_secured(config: NetworkConfig, grpc: Option<GrpcService>, security: ListenerSecurity) -> Net {
    let log = Arc::new(Log::default());
    let dispatcher = Arc::new(TestDispatcher { log: log.clone() });
    let threads = Arc::new(NetworkThreads::start(config, dispatcher).unwrap());
    let budget = threads.budget().clone();
    let runtime = raftsman_env::runtime::multi_thread("test", 1).build().unwrap();
    let socket = ListeningSocket::bind("127.0.0.1", 0).unwrap();
    let address = socket.local_addr().unwrap();
    let acceptor = {
        let _entered = runtime.enter();
        Acceptor::new("TEST".into(), socket).unwrap()
    };
    runtime.spawn(serve_broker(acceptor, threads.clone(), grpc, security));
    Net { log, address, budget, threads, runtime }
}

pub(super) fn config() -> NetworkConfig {
    NetworkConfig { num_network_threads: 2, ..NetworkConfig::default() }
}

impl Net {
    pub(super) fn connect(&self) -> TcpStream {
        let socket = TcpStream::connect(self.address).unwrap();
        socket.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        socket.set_write_timeout(Some(Duration::from_secs(60))).unwrap();
        socket
    }

    fn release(&self) {
        *self.log.released.lock() = true;
        self.log.release.notify_waiters();
    }
}

pub(super) fn request(kind: u8, id: u8) -> Vec<u8> {
    [&8i32.to_be_bytes()[..], &[kind, id, 0, 0, 0, 0, 0, 0]].concat()
}

pub(super) fn response(socket: &mut TcpStream) -> Vec<u8> {
    let mut length = [0; 4];
    socket.read_exact(&mut length).unwrap();
    let mut body = vec![0; i32::from_be_bytes(length) as usize];
    socket.read_exact(&mut body).unwrap();
    body
}

pub(super) fn is_closed(socket: &mut TcpStream) -> bool {
    let mut byte = [0; 1];
    match socket.read(&mut byte) {
        Ok(n) => n == 0,
        Err(error) => error.kind() == std::io::ErrorKind::ConnectionReset,
    }
}

/// Waits until `condition` holds. Panics after 60 seconds.
pub(super) fn eventually(what: &str, condition: impl Fn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !condition() {
        assert!(Instant::now() < deadline, "waited too long in vain for {what}");
        std::thread::yield_now();
    }
}

#[test]
fn responses_come_in_the_order_of_requests() {
    let net = serve(config());
    let mut socket = net.connect();
    let requests: Vec<u8> = (0..100).flat_map(|id| request(if id % 3 == 0 { b's' } else { b'e' }, id)).collect();
    socket.write_all(&requests).unwrap();
    for id in (0..100).filter(|id| id % 3 != 0) {
        assert_eq!(response(&mut socket)[..2], [b'e', id]);
    }
    assert_eq!(*net.log.begun.lock(), (0..100).collect::<Vec<u8>>());
}

#[test]
fn a_thread_that_stands_still_is_replaced_and_its_clients_come_back() {
    let net = serve(NetworkConfig { num_network_threads: 1, ..config() });
    let (mut neighbour, mut holder) = (net.connect(), net.connect());
    neighbour.write_all(&request(b'e', 1)).unwrap();
    response(&mut neighbour);
    holder.write_all(&request(b'h', 2)).unwrap();
    eventually("the thread is held", || net.log.begun.lock().contains(&2));
    let mut latest = net.connect();
    latest.write_all(&request(b'e', 4)).unwrap();
    net.runtime.block_on(net.threads.replace_stuck(Duration::from_millis(50)));
    assert!(is_closed(&mut neighbour) && is_closed(&mut holder), "they hear that they have to come back");
    assert_eq!(response(&mut latest)[1], 4, "who waited for the thread is served by the new one");

    // A responsive thread is not replaced.
    net.runtime.block_on(net.threads.replace_stuck(Duration::from_secs(60)));
    latest.write_all(&request(b'e', 5)).unwrap();
    assert_eq!(response(&mut latest)[1], 5);
    net.release();
}

#[test]
fn produce_overlaps_produce_and_everything_else_waits() {
    let net = serve(config());
    let mut socket = net.connect();
    let requests = [request(b'w', 1), request(b'w', 2), request(b'w', 3), request(b'e', 4), request(b'w', 5)].concat();
    socket.write_all(&requests).unwrap();
    eventually("three waiting requests begin", || net.log.begun.lock().len() == 3);
    // Requests 4 and 5 must not start yet. Do some round trips on a second connection first, so that a faulty server
    // would have had time to start them.
    let mut other = net.connect();
    for id in 50..60 {
        other.write_all(&request(b'e', id)).unwrap();
        response(&mut other);
    }
    assert_eq!(net.log.begun.lock().iter().filter(|id| **id < 50).collect::<Vec<_>>(), [&1, &2, &3]);
    net.release();
    for id in 1..=5 {
        assert_eq!(response(&mut socket)[1], id);
    }
}

#[test]
fn a_throttled_connection_is_muted_and_others_are_not() {
    let net = serve(NetworkConfig { connections_max_idle: THROTTLE / 3, ..config() });
    for (earlier, kind) in (*b"tm").into_iter().enumerate() {
        let mut throttled = net.connect();
        let began = Instant::now();
        throttled.write_all(&[request(kind, 1), request(b'e', 2)].concat()).unwrap();
        if kind == b't' {
            assert_eq!(response(&mut throttled)[1], 1, "the answer itself is not held back");
        }
        eventually("the first request is complete", || {
            net.log.completed.lock().iter().filter(|id| **id == 1).count() > earlier
        });
        let mut other = net.connect();
        other.write_all(&request(b'e', 3)).unwrap();
        assert_eq!(response(&mut other)[1], 3);
        assert_eq!(response(&mut throttled)[1], 2, "kind {kind}");
        assert!(began.elapsed() >= THROTTLE, "the next request began after {:?}", began.elapsed());
    }
}

#[test]
fn a_connection_that_announces_much_costs_nothing() {
    let net = serve(NetworkConfig { queued_max_bytes: 64 << 20, ..config() });
    let mut sockets: Vec<TcpStream> = (0..300).map(|_| net.connect()).collect();
    for socket in &mut sockets {
        socket.write_all(&(90i32 << 20).to_be_bytes()).unwrap();
        socket.write_all(&[1; 1024]).unwrap();
    }
    // A new connection is served while the 300 incomplete frames are pending.
    let mut socket = net.connect();
    for id in 0..50 {
        socket.write_all(&request(b'e', id)).unwrap();
        assert_eq!(response(&mut socket)[1], id);
    }
    assert!(net.budget.used() < 1 << 20, "{} bytes are charged", net.budget.used());
}

#[test]
fn requests_that_are_sent_ahead_do_not_multiply_unread_responses() {
    let net = serve(config());
    let mut socket = net.connect();
    socket.write_all(&Vec::from_iter((0..60).flat_map(|id| request(b'b', id)))).unwrap();
    socket.peek(&mut [0]).unwrap();
    // The client reads no responses, so the server must stop starting requests. It does start a few, because their
    // responses fit into the kernel's socket buffers.
    assert!(net.log.begun.lock().len() < 30);
    assert!((0..60).all(|id| response(&mut socket)[0] == id));
}

#[test]
fn hostile_lengths_end_the_connection() {
    let net = serve(NetworkConfig { socket_request_max_bytes: 1 << 20, ..config() });
    for prefix in [[0xff; 4], [0x7f, 0xff, 0xff, 0xff], [0, 0, 0, 0], [0, 0, 0, 7], *b"GET ", *b"PRI ", [22, 3, 1, 2]] {
        let mut socket = net.connect();
        socket.write_all(&prefix).unwrap();
        assert!(is_closed(&mut socket), "{prefix:?}");
    }
}

#[test]
fn rejections_end_the_connection_after_what_came_before() {
    let net = serve(config());
    for kind in *b"xc" {
        let mut socket = net.connect();
        let requests = [request(b'e', 1), request(b's', 2), request(kind, 3), request(b'e', 4)].concat();
        socket.write_all(&requests).unwrap();
        assert_eq!(response(&mut socket)[1], 1, "kind {kind}");
        assert!(is_closed(&mut socket), "kind {kind}");
        assert!(!net.log.begun.lock().contains(&4), "what comes behind is not begun");
    }
}

#[test]
fn what_was_sent_before_a_client_hung_up_is_carried_out() {
    let net = serve(config());
    let mut socket = net.connect();
    // Send more than `max_in_flight_requests` requests. The first request blocks the network thread until the client
    // has closed its side of the connection.
    let requests: Vec<u8> = (0..200).flat_map(|id| request(if id == 0 { b'h' } else { b's' }, id)).collect();
    socket.write_all(&requests).unwrap();
    socket.shutdown(Shutdown::Write).unwrap();
    net.release();
    response(&mut socket);
    assert!(is_closed(&mut socket));
    assert_eq!(net.log.completed.lock().len(), 200);
}

#[test]
#[ignore = "slow"]
fn a_slow_reader_delays_only_itself() {
    let net = serve(NetworkConfig { max_in_flight_requests: 4, ..config() });
    let mut slow = net.connect();
    let requests: Vec<u8> = (0..60).flat_map(|id| request(b'b', id)).collect();
    slow.write_all(&requests).unwrap();
    eventually("some answers are made", || !net.log.completed.lock().is_empty());
    let mut other = net.connect();
    for id in 100..200 {
        other.write_all(&request(b'e', id)).unwrap();
        response(&mut other);
    }
    let made = net.log.completed.lock().iter().filter(|id| **id < 60).count();
    assert!(made < 60, "every answer was made for a client that reads none");
    assert!(net.budget.used() < 64 << 20);
    for id in 0..60 {
        let reply = response(&mut slow);
        assert_eq!((reply.len(), reply[0]), (1 << 20, id));
    }
    eventually("everything is given back", || net.budget.used() == 0);
}

#[test]
fn silence_ends_a_connection() {
    let first_request_timeout = Duration::from_millis(50);
    let net = serve(NetworkConfig { first_request_timeout, ..config() });
    let mut begun = net.connect();
    begun.write_all(&request(b'e', 1)[..3]).unwrap();
    assert!(is_closed(&mut begun), "a first request that stops");

    let net = serve(NetworkConfig { connections_max_idle: Duration::from_millis(50), ..config() });
    assert!(is_closed(&mut net.connect()), "nothing was ever sent");

    let net = serve(NetworkConfig { connections_max_idle: IDLE, ..config() });
    let mut idle = net.connect();
    idle.write_all(&request(b'e', 1)).unwrap();
    response(&mut idle);
    assert!(is_closed(&mut idle), "idle");

    let net = serve(NetworkConfig { frame_timeout: Duration::from_millis(50), ..config() });
    let mut half = net.connect();
    half.write_all(&request(b'e', 1)[..7]).unwrap();
    assert!(is_closed(&mut half), "half a frame");
}

#[test]
fn a_waiting_request_is_not_idleness() {
    let net = serve(NetworkConfig { connections_max_idle: IDLE, ..config() });
    let mut waiting = net.connect();
    waiting.write_all(&request(b'w', 1)).unwrap();
    eventually("it begins", || !net.log.begun.lock().is_empty());
    // Wait until a second, idle connection is closed, which shows that `connections_max_idle` has passed.
    let mut idle = net.connect();
    idle.write_all(&request(b'e', 2)).unwrap();
    response(&mut idle);
    assert!(is_closed(&mut idle));
    net.release();
    assert_eq!(response(&mut waiting)[1], 1);
}

#[test]
fn one_address_gets_its_share_of_connections() {
    let net = serve(NetworkConfig { max_connections_per_ip: 2, ..config() });
    let mut served: Vec<TcpStream> = (0..2).map(|_| net.connect()).collect();
    for (id, socket) in served.iter_mut().enumerate() {
        socket.write_all(&request(b'e', id as u8)).unwrap();
        response(socket);
    }
    assert!(is_closed(&mut net.connect()));
    drop(served.pop());
    eventually("a place is free again", || {
        let mut socket = net.connect();
        socket.write_all(&request(b'e', 9)).is_ok() && !is_closed(&mut socket)
    });
}

#[test]
fn at_max_connections_a_client_is_accepted_when_another_disconnects() {
    let net = serve(NetworkConfig { max_connections: 1, ..config() });
    let mut first = net.connect();
    first.write_all(&request(b'e', 1)).unwrap();
    response(&mut first);
    let mut second = net.connect();
    second.write_all(&request(b'e', 2)).unwrap();
    drop(first);
    assert_eq!(response(&mut second)[1], 2);
}

#[test]
fn limits_and_threads_change_while_connections_are_open() {
    let net = serve(NetworkConfig { num_network_threads: 1, max_connections: 1, ..config() });
    let mut first = net.connect();
    first.write_all(&request(b'e', 1)).unwrap();
    assert_eq!(response(&mut first)[1], 1);
    let mut waiting = net.connect();
    waiting.write_all(&request(b'e', 2)).unwrap();
    let wider = NetworkConfig { num_network_threads: 3, max_connections: 4, ..config() };
    net.threads.reconfigure(&wider).unwrap();
    assert_eq!(response(&mut waiting)[1], 2);
    let narrower = NetworkConfig { num_network_threads: 1, max_connections_per_ip: 2, ..config() };
    net.threads.reconfigure(&narrower).unwrap();
    assert!(is_closed(&mut net.connect()), "the address has two connections");
    first.write_all(&request(b'e', 3)).unwrap();
    assert_eq!(response(&mut first)[1], 3, "open connections stay");
}

#[test]
fn a_panic_while_a_request_is_read_ends_its_connection_after_the_earlier_responses() {
    let net = serve(config());
    let mut socket = net.connect();
    socket.write_all(&[request(b'e', 1), request(b'p', 2)].concat()).unwrap();
    assert_eq!(response(&mut socket)[1], 1);
    assert!(is_closed(&mut socket));
}

#[test]
fn an_ipv4_client_of_a_socket_for_both_versions_has_its_own_address() {
    let address = "[::ffff:192.0.2.1]:7".parse().unwrap();
    let peer = Peer::new("TEST".into(), address, address.ip(), Instant::now());
    assert_eq!(peer.address.to_string(), "192.0.2.1:7");
}
