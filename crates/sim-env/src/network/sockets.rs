//! The system calls on sockets.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::hash::Hasher;
use std::io::{self, ErrorKind, IoSlice};
use std::net::{Shutdown, SocketAddr};
use std::os::fd::RawFd;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use raftsman_env::random::random_range;
use raftsman_env::simulation::Sockets;
use tokio::io::ReadBuf;

use super::transport::{Listener, Packet, Socket, Transport};
use crate::executor::{executor, uptime};
use crate::one_in;
use crate::process::Process;

/// The limit on the bytes that a socket has written and its peer has not read.
const WINDOW_BYTES: usize = 256 << 10;
const EPHEMERAL_PORTS: std::ops::Range<u16> = 32_768..61_000;

#[derive(Default)]
pub(crate) struct Tcp(pub(super) RefCell<Transport>);

impl Tcp {
    pub fn next_arrival(&self) -> Option<Duration> {
        self.0.borrow().tries.first().map(|(due, _)| *due)
    }

    /// Delivers the packets that are due.
    pub fn deliver(&self) {
        let (mut transport, now) = (self.0.borrow_mut(), uptime());
        while let Some(&(due, socket)) = transport.tries.first().filter(|(due, _)| *due <= now) {
            transport.tries.remove(&(due, socket));
            transport.try_first(socket, now);
        }
    }

    pub fn close_all(&self, process: Process) {
        let mut transport = self.0.borrow_mut();
        let listeners = transport.listeners.iter().filter(|(_, it)| it.process == process).map(|(id, _)| *id);
        let sockets = transport.sockets.iter().filter(|(_, it)| it.process == process).map(|(id, _)| *id);
        for descriptor in Vec::from_iter(listeners.chain(sockets)) {
            transport.close(descriptor);
        }
    }

    pub fn forget_all(&self, process: Process) {
        let mut transport = self.0.borrow_mut();
        transport.listeners.retain(|_, listener| listener.process != process);
        transport.sockets.retain(|_, socket| socket.process != process);
    }

    /// A socket that a killed process still uses is always pending.
    fn poll_socket<T>(&self, descriptor: RawFd, poll: impl FnOnce(&mut Socket) -> Poll<T>) -> Poll<T> {
        self.0.borrow_mut().sockets.get_mut(&descriptor).filter(|it| !it.is_closed).map_or(Poll::Pending, poll)
    }
}

/// The address as seen from other hosts. Port 0 becomes an ephemeral port.
fn resolve(address: SocketAddr, descriptor: RawFd) -> SocketAddr {
    let is_own = address.ip().is_unspecified() || address.ip().is_loopback();
    let ephemeral = EPHEMERAL_PORTS.start + (descriptor as usize % EPHEMERAL_PORTS.len()) as u16;
    let host = if is_own { Process::current().host().into() } else { address.ip() };
    SocketAddr::new(host, if address.port() == 0 { ephemeral } else { address.port() })
}

fn wait<T>(slot: &mut Option<Waker>, cx: &Context<'_>) -> Poll<T> {
    *slot = Some(cx.waker().clone());
    Poll::Pending
}

impl Sockets for Tcp {
    fn listen(&self, address: SocketAddr) -> io::Result<RawFd> {
        let mut transport = self.0.borrow_mut();
        let (process, descriptor) = (Process::current(), transport.new_descriptor());
        let address = resolve(address, descriptor);
        if address.ip() != process.host() {
            return Err(ErrorKind::AddrNotAvailable.into());
        }
        if transport.listeners.values().any(|listener| listener.address == address) {
            return Err(ErrorKind::AddrInUse.into());
        }
        transport.listeners.insert(descriptor, Listener { process, address, backlog: VecDeque::new(), waker: None });
        Ok(descriptor)
    }

    fn poll_accept(&self, listener: RawFd, cx: &mut Context<'_>) -> Poll<RawFd> {
        let mut transport = self.0.borrow_mut();
        let Some(listener) = transport.listeners.get_mut(&listener) else { return Poll::Pending };
        listener.backlog.pop_front().map_or_else(|| wait(&mut listener.waker, cx), Poll::Ready)
    }

    fn connect(&self, address: SocketAddr) -> RawFd {
        let mut transport = self.0.borrow_mut();
        let descriptor = transport.new_descriptor();
        let local = resolve(([0; 4], 0).into(), descriptor);
        transport.sockets.insert(descriptor, Socket::new(Process::current(), local, resolve(address, descriptor)));
        transport.send(descriptor, Packet::Syn);
        descriptor
    }

    fn poll_connected(&self, socket: RawFd, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_socket(socket, |socket| match socket.error {
            _ if socket.is_connected => Poll::Ready(Ok(())),
            Some(error) => Poll::Ready(Err(error.into())),
            None => wait(&mut socket.writer, cx),
        })
    }

    fn local_address(&self, socket: RawFd) -> SocketAddr {
        let transport = self.0.borrow();
        transport.listeners.get(&socket).map_or_else(|| transport.sockets[&socket].local, |listener| listener.address)
    }

    fn peer_address(&self, socket: RawFd) -> io::Result<SocketAddr> {
        let peer = self.0.borrow().sockets.get(&socket).filter(|it| it.error.is_none()).map(|it| it.peer);
        peer.ok_or_else(|| ErrorKind::ConnectionReset.into())
    }

    fn poll_peek(&self, socket: RawFd, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.poll_socket(socket, |socket| match (socket.received.make_contiguous(), socket.error) {
            ([], _) if socket.has_received_fin => Poll::Ready(Ok(())),
            ([], Some(error)) => Poll::Ready(Err(error.into())),
            ([], None) => wait(&mut socket.reader, cx),
            (bytes, _) => {
                buffer.put_slice(&bytes[..bytes.len().min(buffer.remaining())]);
                Poll::Ready(Ok(()))
            }
        })
    }

    fn poll_read(&self, socket: RawFd, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(self.poll_peek(socket, cx, buffer))?;
        let other_end = ready!(self.poll_socket(socket, |socket| {
            socket.received.drain(..buffer.filled().len() - before);
            Poll::Ready(socket.other_end)
        }));
        let mut transport = self.0.borrow_mut();
        let writer = other_end.and_then(|other| transport.sockets.get_mut(&other)?.writer.take());
        writer.into_iter().for_each(Waker::wake);
        Poll::Ready(Ok(()))
    }

    fn poll_write(&self, descriptor: RawFd, cx: &mut Context<'_>, bytes: &[IoSlice<'_>]) -> Poll<io::Result<usize>> {
        let other_end = ready!(self.poll_socket(descriptor, |socket| Poll::Ready(socket.other_end)));
        let unread = other_end.and_then(|other| Some(self.0.borrow().sockets.get(&other)?.received.len()));
        let mut data = Vec::new();
        ready!(self.poll_socket(descriptor, |socket| {
            let space = WINDOW_BYTES.saturating_sub(socket.unsent_bytes + unread.unwrap_or(0));
            if let Some(error) = socket.error.or(socket.has_sent_fin.then_some(ErrorKind::BrokenPipe)) {
                return Poll::Ready(Err(io::Error::from(error)));
            }
            if space == 0 {
                return wait(&mut socket.writer, cx);
            }
            bytes.iter().for_each(|slice| data.extend_from_slice(&slice[..slice.len().min(space - data.len())]));
            socket.unsent_bytes += data.len();
            Poll::Ready(Ok(()))
        }))?;
        executor().trace.borrow_mut().write(&data);
        let (mut transport, written) = (self.0.borrow_mut(), data.len());
        // Some messages arrive in pieces.
        let rest = (written > 1 && one_in(16)).then(|| data.split_off(random_range(1..written)));
        [data].into_iter().chain(rest).for_each(|piece| transport.send(descriptor, Packet::Data(piece)));
        Poll::Ready(Ok(written))
    }

    fn has_peer_closed(&self, socket: RawFd) -> bool {
        self.0.borrow().sockets.get(&socket).is_none_or(|it| it.has_received_fin || it.error.is_some())
    }

    fn shutdown(&self, descriptor: RawFd, how: Shutdown) {
        let mut transport = self.0.borrow_mut();
        let Some(socket) = transport.sockets.get_mut(&descriptor).filter(|it| it.error.is_none()) else { return };
        socket.has_received_fin |= how != Shutdown::Write;
        socket.wake();
        if how != Shutdown::Read && !std::mem::replace(&mut socket.has_sent_fin, true) {
            transport.send(descriptor, Packet::Fin);
        }
    }

    fn close(&self, socket: RawFd) {
        self.0.borrow_mut().close(socket);
    }
}
