//! Listening sockets that a process passes to its child.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::mem::ManuallyDrop;
use std::net::{SocketAddr, TcpListener};
use std::os::fd::{AsRawFd, FromRawFd, RawFd};
use std::process::Command;

use raftsman_env::net::BoundSocket;
use raftsman_env::sync::Mutex;
use socket2::SockRef;

use super::socket::ListeningSocket;

/// The environment variable with the inherited file descriptors, separated by commas.
const VARIABLE: &str = "RAFTSMAN_INHERITED_SOCKETS";

static INHERITED: Mutex<BTreeMap<SocketAddr, TcpListener>> = Mutex::new(BTreeMap::new());

impl ListeningSocket {
    /// Makes the child process of `command` inherit `sockets`. Drop `sockets` before spawning any other process,
    /// because every child process would inherit them.
    ///
    /// # Errors
    /// A system call failed.
    pub fn pass_to(sockets: &[ListeningSocket], command: &mut Command) -> io::Result<()> {
        let mut numbers = Vec::new();
        for ListeningSocket { socket, .. } in sockets {
            let BoundSocket::Real(socket) = socket else { return Err(io::ErrorKind::Unsupported.into()) };
            SockRef::from(socket).set_cloexec(false)?;
            numbers.push(socket.as_raw_fd().to_string());
        }
        command.env(VARIABLE, numbers.join(","));
        Ok(())
    }
}

/// Takes the sockets that the parent process has passed, for [`ListeningSocket::bind`] to use.
/// Call this once, before the process opens any TCP socket.
///
/// # Errors
/// The environment names a file descriptor that is not a TCP socket.
pub fn inherit_sockets() -> io::Result<()> {
    let text = std::env::var(VARIABLE).unwrap_or_default();
    let invalid = || io::Error::other(format!("{VARIABLE}={text} does not list TCP sockets; unset the variable"));
    let numbers: Option<BTreeSet<RawFd>> =
        text.split_terminator(',').map(|number| number.parse().ok().filter(|number| *number > 2)).collect();
    for number in numbers.ok_or_else(invalid)? {
        #[expect(unsafe_code, reason = "an inherited file descriptor is known only by its number")]
        // SAFETY: The descriptor is kept only if it has an IP address. Such a descriptor has no other
        // owner, because this process has not opened a TCP socket yet and the numbers are distinct.
        let socket = ManuallyDrop::new(unsafe { TcpListener::from_raw_fd(number) });
        let address = socket.local_addr().map_err(|_| invalid())?;
        SockRef::from(&*socket).set_cloexec(true)?;
        INHERITED.lock().insert(address, ManuallyDrop::into_inner(socket));
    }
    Ok(())
}

pub(super) fn take(address: SocketAddr) -> Option<TcpListener> {
    INHERITED.lock().remove(&address)
}
