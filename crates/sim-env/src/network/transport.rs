//! The states of sockets, and the packets between them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::os::fd::RawFd;
use std::task::Waker;
use std::time::Duration;

use super::links::Links;
use crate::executor::uptime;
use crate::process::Process;

/// The first retransmission timeouts of Linux, for data and for the handshake.
const FIRST_RETRY: Duration = Duration::from_millis(200);
const FIRST_HANDSHAKE_RETRY: Duration = Duration::from_secs(1);
/// A connection fails after this many retransmissions in a row.
const MAX_RETRIES: u32 = 12;
/// How many packets still arrive while their acknowledgements are lost.
const CONGESTION_WINDOW: u32 = 10;

pub(super) enum Packet {
    Syn,
    SynAck,
    Data(Vec<u8>),
    Fin,
    Reset,
}

pub(super) struct Listener {
    pub process: Process,
    pub address: SocketAddr,
    pub backlog: VecDeque<RawFd>,
    pub waker: Option<Waker>,
}

/// One end of a connection. After its process has closed it, it remains until it has sent everything.
pub(super) struct Socket {
    pub process: Process,
    pub local: SocketAddr,
    pub peer: SocketAddr,
    pub other_end: Option<RawFd>,
    pub is_connected: bool,
    pub is_closed: bool,
    pub has_sent_fin: bool,
    pub has_received_fin: bool,
    pub error: Option<ErrorKind>,
    pub received: VecDeque<u8>,
    pub unsent_bytes: usize,
    pub reader: Option<Waker>,
    pub writer: Option<Waker>,
    pub stalled_until: Duration,
    /// The packets to send, each with its earliest time of arrival.
    outgoing: VecDeque<(Duration, Packet)>,
    /// When the first of them is tried next.
    next_try: Option<Duration>,
    retries: u32,
    unacknowledged: u32,
}

impl Socket {
    pub fn new(process: Process, local: SocketAddr, peer: SocketAddr) -> Socket {
        Socket {
            process,
            local,
            peer,
            other_end: None,
            is_connected: false,
            is_closed: false,
            has_sent_fin: false,
            has_received_fin: false,
            error: None,
            received: VecDeque::new(),
            unsent_bytes: 0,
            reader: None,
            writer: None,
            stalled_until: Duration::ZERO,
            outgoing: VecDeque::new(),
            next_try: None,
            retries: 0,
            unacknowledged: 0,
        }
    }

    pub fn wake(&mut self) {
        self.reader.take().into_iter().chain(self.writer.take()).for_each(Waker::wake);
    }

    fn fail(&mut self, error: ErrorKind) {
        self.error.get_or_insert(error);
        self.outgoing.clear();
        self.wake();
    }
}

#[derive(Default)]
pub(crate) struct Transport {
    pub(super) links: Links,
    pub(super) listeners: BTreeMap<RawFd, Listener>,
    pub(super) sockets: BTreeMap<RawFd, Socket>,
    pub(super) tries: BTreeSet<(Duration, RawFd)>,
    last_descriptor: RawFd,
}

impl Transport {
    pub(super) fn new_descriptor(&mut self) -> RawFd {
        self.last_descriptor += 1;
        self.last_descriptor
    }

    pub(super) fn send(&mut self, from: RawFd, packet: Packet) {
        let Some(socket) = self.sockets.get_mut(&from) else { return };
        let arrival = uptime() + self.links.delay(socket.local, socket.peer);
        socket.outgoing.push_back((arrival, packet));
        self.schedule(from, Duration::ZERO);
    }

    pub(super) fn close(&mut self, descriptor: RawFd) {
        if let Some(listener) = self.listeners.remove(&descriptor) {
            for waiting in listener.backlog {
                self.abort(waiting);
                self.close(waiting);
            }
        }
        let Some(socket) = self.sockets.get_mut(&descriptor).filter(|socket| !socket.is_closed) else { return };
        socket.is_closed = true;
        if socket.error.is_none() && !(socket.is_connected && socket.received.is_empty()) {
            self.abort(descriptor);
        } else if socket.error.is_none() && !socket.has_sent_fin {
            self.send(descriptor, Packet::Fin);
        }
        self.schedule(descriptor, Duration::ZERO);
    }

    /// Drops the unsent data, and resets the connection.
    pub(super) fn abort(&mut self, descriptor: RawFd) {
        if let Some(socket) = self.sockets.get_mut(&descriptor) {
            socket.fail(ErrorKind::ConnectionReset);
            self.send(descriptor, Packet::Reset);
        }
    }

    /// Sets the time of a socket's next try, or removes a closed socket that has nothing left to send.
    fn schedule(&mut self, descriptor: RawFd, earliest: Duration) {
        let Some(socket) = self.sockets.get_mut(&descriptor).filter(|socket| socket.next_try.is_none()) else { return };
        if let Some((arrival, _)) = socket.outgoing.front() {
            self.tries.insert((*socket.next_try.insert(earliest.max(*arrival)), descriptor));
        } else if socket.is_closed {
            self.sockets.remove(&descriptor);
        }
    }

    /// Delivers a socket's first packet, unless it is lost.
    pub(super) fn try_first(&mut self, from: RawFd, now: Duration) {
        let Some(socket) = self.sockets.get_mut(&from) else { return };
        socket.next_try = None;
        let (stalled_until, is_acknowledged) = (socket.stalled_until, self.links.is_open(socket.peer, socket.local));
        let Some((_, packet)) = socket.outgoing.front().filter(|_| now >= stalled_until) else {
            return self.schedule(from, stalled_until);
        };
        socket.unacknowledged = if is_acknowledged { 0 } else { socket.unacknowledged + 1 };
        if self.links.loses_packet(socket.local, socket.peer) || socket.unacknowledged > CONGESTION_WINDOW {
            let first =
                if matches!(packet, Packet::Syn | Packet::SynAck) { FIRST_HANDSHAKE_RETRY } else { FIRST_RETRY };
            let retry = now + first * (1 << socket.retries);
            socket.retries += 1;
            if socket.retries > MAX_RETRIES || matches!(packet, Packet::Reset) {
                socket.fail(ErrorKind::TimedOut);
            }
            return self.schedule(from, retry);
        }
        socket.retries = 0;
        if let Some((_, packet)) = socket.outgoing.pop_front() {
            self.arrive(from, packet);
        }
        self.schedule(from, Duration::ZERO);
    }

    fn arrive(&mut self, from: RawFd, packet: Packet) {
        let Some(sender) = self.sockets.get_mut(&from) else { return };
        if let Packet::Data(bytes) = &packet {
            sender.unsent_bytes -= bytes.len();
        }
        let (local, peer, to) = (sender.peer, sender.local, sender.other_end);
        if matches!(packet, Packet::Syn) && self.accept(from, local, peer) {
            return;
        }
        let receiver = to.and_then(|to| self.sockets.get_mut(&to)).filter(|it| it.error.is_none());
        let rejection = match (packet, receiver) {
            (Packet::Syn, _) => ErrorKind::ConnectionRefused,
            (Packet::Reset, Some(receiver)) => return receiver.fail(ErrorKind::ConnectionReset),
            (Packet::Reset | Packet::Fin, None) => return,
            (Packet::Data(_), Some(receiver)) if receiver.is_closed => ErrorKind::ConnectionReset,
            (Packet::Data(_) | Packet::SynAck, None) => ErrorKind::ConnectionReset,
            (packet, Some(receiver)) => {
                match packet {
                    Packet::Data(bytes) => receiver.received.extend(bytes),
                    Packet::Fin => receiver.has_received_fin = true,
                    _ => receiver.is_connected = true,
                }
                return receiver.wake();
            }
        };
        let gets_response = self.links.is_open(local, peer);
        if let Some(sender) = self.sockets.get_mut(&from).filter(|_| gets_response) {
            sender.fail(rejection);
        }
    }

    /// Creates the listener's end of a connection. Returns false if nothing listens on `local`.
    fn accept(&mut self, from: RawFd, local: SocketAddr, peer: SocketAddr) -> bool {
        let descriptor = self.new_descriptor();
        let Some(listener) = self.listeners.values_mut().find(|listener| listener.address == local) else {
            return false;
        };
        listener.backlog.push_back(descriptor);
        listener.waker.take().into_iter().for_each(Waker::wake);
        let socket = Socket { other_end: Some(from), is_connected: true, ..Socket::new(listener.process, local, peer) };
        self.sockets.insert(descriptor, socket);
        self.sockets.entry(from).and_modify(|sender| sender.other_end = Some(descriptor));
        self.send(descriptor, Packet::SynAck);
        true
    }
}
