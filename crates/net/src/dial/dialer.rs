//! Resolves host names and opens sockets. A slow DNS lookup does not delay other names.
//!
//! Each host name has at most one DNS lookup at a time, on a dedicated thread. Cached addresses are used meanwhile. A
//! runtime has only two to four blocking threads, and lookups could occupy them all: the system's resolver blocks for
//! seconds if DNS does not respond, and a dead node is dialled many times a second.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::time::Duration;

use raftsman_env::net::TcpStream;
use raftsman_env::process::PerProcess;
use raftsman_env::sync::Mutex;
use raftsman_env::thread;
use raftsman_env::time::timeout;
use tokio::sync::watch;

use crate::stream::Stream;

/// How long to wait for a DNS lookup before using cached addresses.
const USE_KNOWN_AFTER: Duration = Duration::from_millis(20);
/// The initial and maximum connect timeout. The timeout doubles after each attempt that times out.
const CONNECT_TIMEOUTS: (Duration, Duration) = (Duration::from_millis(300), Duration::from_millis(1200));
/// The maximum number of entries in the DNS cache and in the map of connect timeouts. A full map is cleared.
const MAX_NAMES: usize = 4096;

pub(super) static DIALER: PerProcess<Dialer> = PerProcess::new(|| Dialer::new(system_lookup));

type Lookup = fn(&str) -> io::Result<Vec<IpAddr>>;

fn system_lookup(host: &str) -> io::Result<Vec<IpAddr>> {
    Ok((host, 0).to_socket_addrs()?.map(|address| address.ip()).collect())
}

/// The cached DNS state of a host name.
#[derive(Debug, Default, Clone)]
struct Name {
    is_lookup_running: bool,
    addresses: Vec<IpAddr>,
    error: Option<String>,
}

pub(super) struct Dialer {
    lookup: Lookup,
    names: Mutex<HashMap<String, watch::Sender<Name>>>,
    /// The increased connect timeouts, by `host:port`. Only peers for which a connect has timed out have an entry.
    connect_timeouts: Mutex<HashMap<String, Duration>>,
}

impl Dialer {
    fn new(lookup: Lookup) -> Dialer {
        Dialer { lookup, names: Mutex::default(), connect_timeouts: Mutex::default() }
    }

    pub(super) async fn connect(&self, host: &str, port: u16) -> io::Result<Stream> {
        let addresses = self.resolve(host).await?;
        let addresses: Vec<SocketAddr> = addresses.into_iter().map(|ip| SocketAddr::new(ip, port)).collect();
        Stream::new(TcpStream::connect(&addresses).await?)
    }

    /// Connects with a timeout that grows after each attempt that times out.
    pub(super) async fn connect_in_time(&self, host: &str, port: u16) -> io::Result<Stream> {
        let key = format!("{host}:{port}");
        let (first, longest) = CONNECT_TIMEOUTS;
        let limit = self.connect_timeouts.lock().get(&key).copied().unwrap_or(first);
        let Ok(connected) = timeout(limit, self.connect(host, port)).await else {
            let mut timeouts = self.connect_timeouts.lock();
            if timeouts.len() >= MAX_NAMES {
                timeouts.clear();
            }
            timeouts.insert(key, (2 * limit).min(longest));
            return Err(io::Error::new(io::ErrorKind::TimedOut, format!("no connection within {limit:?}")));
        };
        connected
    }

    pub(super) async fn resolve(&self, host: &str) -> io::Result<Vec<IpAddr>> {
        if let Ok(address) = host.parse() {
            return Ok(vec![address]);
        }
        let mut name = self.look_up(host)?;
        let known = name.borrow().addresses.clone();
        let done = name.wait_for(|name| !name.is_lookup_running);
        let found = if known.is_empty() {
            done.await.map(|name| name.clone())
        } else {
            match timeout(USE_KNOWN_AFTER, done).await {
                Ok(done) => done.map(|name| name.clone()),
                Err(_) => return Ok(known),
            }
        };
        // The wait fails only if the sender was dropped, which happens when the DNS cache fills up and is cleared.
        let Name { addresses, error, .. } = found.map_err(io::Error::other)?;
        match error {
            Some(error) if addresses.is_empty() => Err(io::Error::other(format!("{host}: {error}"))),
            _ => Ok(addresses),
        }
    }

    /// Starts a DNS lookup for `host` unless one is running. Returns a receiver for the result.
    fn look_up(&self, host: &str) -> io::Result<watch::Receiver<Name>> {
        let mut names = self.names.lock();
        if names.len() >= MAX_NAMES && !names.contains_key(host) {
            names.clear();
        }
        let sender = names.entry(host.to_owned()).or_default();
        let receiver = sender.subscribe();
        if sender.borrow().is_lookup_running {
            return Ok(receiver);
        }
        sender.send_modify(|name| name.is_lookup_running = true);
        let lookup = self.lookup;
        let host = host.to_owned();
        let finished = sender.clone();
        let thread = thread::Builder::new().name("lookup".to_owned()).stack_size(256 << 10);
        let started = thread.spawn(move || {
            let found = lookup(&host);
            finished.send_modify(|name| {
                name.is_lookup_running = false;
                match found {
                    Ok(addresses) => {
                        name.addresses = addresses;
                        name.error = None;
                    }
                    // Keep the cached addresses, because a DNS failure does not mean that the node has moved.
                    Err(error) => name.error = Some(error.to_string()),
                }
            });
        });
        if let Err(error) = started {
            sender.send_modify(|name| name.is_lookup_running = false);
            return Err(error);
        }
        Ok(receiver)
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    const LIMIT: Duration = Duration::from_secs(10);

    fn hang() -> ! {
        loop {
            std::thread::park();
        }
    }

    #[tokio::test]
    async fn a_name_that_hangs_takes_one_thread_and_holds_up_no_other() {
        static HANGING: AtomicUsize = AtomicUsize::new(0);
        let dialer = Dialer::new(|host| {
            if host == "dead" {
                HANGING.fetch_add(1, Ordering::Relaxed);
                hang();
            }
            Ok(vec![Ipv4Addr::LOCALHOST.into()])
        });
        for _ in 0..20 {
            assert!(timeout(Duration::from_millis(1), dialer.resolve("dead")).await.is_err());
        }
        assert_eq!(timeout(LIMIT, dialer.resolve("alive")).await.unwrap().unwrap(), [Ipv4Addr::LOCALHOST]);
        assert!(HANGING.load(Ordering::Relaxed) <= 1);
        assert_eq!(dialer.resolve("192.0.2.7").await.unwrap(), [Ipv4Addr::new(192, 0, 2, 7)]);
    }

    #[tokio::test]
    async fn cached_addresses_are_used_while_dns_fails_or_hangs() {
        static LOOKUPS: AtomicUsize = AtomicUsize::new(0);
        let dialer = Dialer::new(|_| match LOOKUPS.fetch_add(1, Ordering::Relaxed) {
            0 => Err(io::Error::other("unknown")),
            1 => Ok(vec![Ipv4Addr::LOCALHOST.into()]),
            2 => Err(io::Error::other("no server")),
            3 => Ok(vec![Ipv4Addr::new(192, 0, 2, 7).into()]),
            _ => hang(),
        });
        assert!(dialer.resolve("node").await.unwrap_err().to_string().contains("unknown"));
        assert_eq!(dialer.resolve("node").await.unwrap(), [Ipv4Addr::LOCALHOST]);
        assert_eq!(dialer.resolve("node").await.unwrap(), [Ipv4Addr::LOCALHOST], "the resolver failed");
        // A lookup that takes longer than `USE_KNOWN_AFTER` takes effect only in a later call of `resolve`.
        let moved = async { while dialer.resolve("node").await.unwrap() != [Ipv4Addr::new(192, 0, 2, 7)] {} };
        timeout(LIMIT, moved).await.expect("the node has moved");
        assert_eq!(dialer.resolve("node").await.unwrap(), [Ipv4Addr::new(192, 0, 2, 7)], "the resolver hangs");
    }
}
