use std::io::{self, IoSlice};
use std::os::fd::{AsFd, AsRawFd};
use std::pin::{Pin, pin};
use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll, ready};

use bytes::{Buf, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::runtime::Handle;

use super::open_sockets::{OpenSockets, Registration};

/// The fewest and the most bytes that a reader waits for at once. Fewer come in one TLS record.
const AWAITED_BYTES: (usize, usize) = (16 << 10, 128 << 10);

/// A TCP socket as TLS reads it.
pub(super) struct Socket {
    // Dropped before the socket is closed, so that the list never has a closed socket.
    registration: Option<Registration>,
    pub(super) tcp: TcpStream,
    /// How many bytes a system call reads. rustls asks for 4 KiB at a time, which would make system
    /// calls cost more than decrypting.
    pub(super) read_bytes: usize,
    /// Has no memory while it is empty.
    read_ahead: BytesMut,
    /// How many more bytes the client may send, during a handshake.
    pub(super) allowance: Option<usize>,
    record: RecordProgress,
    /// The socket counts as readable when it has this many bytes.
    low_water_mark: usize,
}

/// How much of the current TLS record has been read.
#[derive(Default)]
struct RecordProgress {
    /// Type, version and length.
    header: [u8; 5],
    bytes: usize,
}

impl RecordProgress {
    fn advance(&mut self, mut read: &[u8]) {
        while let Some(first) = read.first() {
            if let Some(byte) = self.header.get_mut(self.bytes) {
                *byte = *first;
            }
            let [.., high, low] = self.header;
            let whole = self.header.len() + usize::from(u16::from_be_bytes([high, low]));
            let taken = if self.bytes < self.header.len() { 1 } else { read.len().min(whole - self.bytes) };
            self.bytes = (self.bytes + taken) % whole;
            read = &read[taken..];
        }
    }
}

impl Socket {
    pub(super) fn new(tcp: TcpStream) -> Socket {
        Socket {
            registration: None,
            tcp,
            read_bytes: 0,
            read_ahead: BytesMut::new(),
            allowance: None,
            record: RecordProgress::default(),
            low_water_mark: 1,
        }
    }

    /// A socket that is in `open` for as long as it is open.
    pub(super) fn listed(tcp: TcpStream, open: &Arc<OpenSockets>) -> Socket {
        let registration = Some(open.register(tcp.as_raw_fd()));
        Socket { registration, ..Socket::new(tcp) }
    }

    pub(super) fn into_tcp(self) -> TcpStream {
        self.tcp
    }

    pub(super) fn move_to(&mut self, runtime: &Handle) -> io::Result<()> {
        let twin = self.tcp.as_fd().try_clone_to_owned()?;
        let _entered = runtime.enter();
        self.registration = None;
        self.tcp = TcpStream::from_std(twin.into())?;
        Ok(())
    }

    /// Lets the reader sleep until this many further bytes can be decrypted. Clients send each TLS
    /// record separately, and waking up for each costs more than decrypting it.
    pub(super) fn await_plaintext(&mut self, bytes: usize) -> io::Result<()> {
        // Encrypted bytes are never fewer, but some have been read already.
        let certain = bytes.saturating_sub(self.record.bytes + self.read_ahead.len());
        let mark = if certain < AWAITED_BYTES.0 { 1 } else { certain.min(AWAITED_BYTES.1) };
        if mark != self.low_water_mark && *HAS_LOW_WATER_MARK {
            set_low_water_mark(&self.tcp, mark)?;
            self.low_water_mark = mark;
        }
        Ok(())
    }

    fn poll_read_directly(&mut self, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.allowance == Some(0) {
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::PermissionDenied, "its TLS handshake is too long")));
        }
        let before = buf.filled().len();
        ready!(Pin::new(&mut self.tcp).poll_read(cx, buf))?;
        self.allowance = self.allowance.map(|left| left.saturating_sub(buf.filled().len() - before));
        Poll::Ready(Ok(()))
    }

    fn poll_read_ahead(&mut self, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.read_ahead.is_empty() {
            if self.read_bytes <= buf.remaining() {
                return self.poll_read_directly(cx, buf);
            }
            ready!(self.tcp.poll_read_ready(cx))?;
            let mut received = BytesMut::with_capacity(self.read_bytes);
            ready!(pin!(self.tcp.read_buf(&mut received)).poll(cx))?;
            self.read_ahead = received;
        }
        let length = self.read_ahead.len().min(buf.remaining());
        buf.put_slice(&self.read_ahead[..length]);
        self.read_ahead.advance(length);
        if self.read_ahead.is_empty() {
            self.read_ahead = BytesMut::new();
        }
        Poll::Ready(Ok(()))
    }
}

/// Since version 4.18 Linux reports the bytes that are already there when the mark is lowered.
/// Elsewhere the reader might sleep on.
static HAS_LOW_WATER_MARK: LazyLock<bool> = LazyLock::new(|| {
    let release = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    release.split('.').take(2).map(|number| number.parse().unwrap_or(0)).ge([4, 18])
});

fn set_low_water_mark(tcp: &TcpStream, bytes: usize) -> io::Result<()> {
    let bytes = libc::c_int::try_from(bytes).map_err(io::Error::other)?;
    let (value, length) = ((&raw const bytes).cast(), size_of_val(&bytes) as libc::socklen_t);
    // SAFETY: the socket is open, and the call only reads the integer, which outlives it.
    #[expect(unsafe_code, reason = "neither rustix nor socket2 has a binding of this option")]
    let result = unsafe { libc::setsockopt(tcp.as_raw_fd(), libc::SOL_SOCKET, libc::SO_RCVLOWAT, value, length) };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

impl AsyncRead for Socket {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        ready!(self.poll_read_ahead(cx, buf))?;
        self.record.advance(&buf.filled()[before..]);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.tcp).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.tcp).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_read_part_of_a_record_is_known_wherever_reads_end() {
        let record = |length: u16| [&[23, 3, 3][..], &length.to_be_bytes(), &vec![0xff; length.into()]].concat();
        let records = [300, 0, 1, 256, 16_401, 0, 0, 17].map(record);
        let read_parts: Vec<usize> = records.iter().flat_map(|record| (1..record.len()).chain([0])).collect();
        for step in [1, 2, 3, 5, 7, 4096] {
            let (mut progress, mut read) = (RecordProgress::default(), 0);
            for piece in records.concat().chunks(step) {
                progress.advance(piece);
                read += piece.len();
                assert_eq!(progress.bytes, read_parts[read - 1], "after {read} bytes in steps of {step}");
            }
        }
    }
}
