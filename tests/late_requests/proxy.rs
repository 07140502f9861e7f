//! A proxy in front of one broker that can take a request out of its connection and deliver it later.

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, TryRecvError, channel};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use raftsman_protocol::ApiKey;
use raftsman_testkit::{WAIT_TIMEOUT, timed_out};

/// The delayed acknowledgement of Linux, for which the close behind a retransmitted request waits.
const CLOSE_DELAY: Duration = Duration::from_millis(40);

/// The API whose next request is held, and where to send that request.
type Interception = Arc<Mutex<Option<(ApiKey, Sender<HeldRequest>)>>>;

/// Its threads run until the process ends.
pub struct Proxy {
    pub address: SocketAddr,
    interception: Interception,
    closed_by_broker: Arc<AtomicUsize>,
}

impl Proxy {
    /// Listens on the broker's host, and opens one connection to the broker for each that it accepts.
    pub fn start(broker: SocketAddr) -> Proxy {
        let listener = TcpListener::bind((broker.ip(), 0)).expect("a port is free");
        let proxy = Proxy {
            address: listener.local_addr().expect("the listener is bound"),
            interception: Interception::default(),
            closed_by_broker: Arc::default(),
        };
        let (interception, closed) = (proxy.interception.clone(), proxy.closed_by_broker.clone());
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                if let Ok(connection) = Connection::open(client, broker, interception.clone(), closed.clone()) {
                    thread::spawn(|| connection.forward_requests());
                }
            }
        });
        proxy
    }

    /// How many connections the broker has closed before their clients did.
    pub fn closed_by_broker(&self) -> usize {
        self.closed_by_broker.load(Ordering::Relaxed)
    }

    /// Holds the next request of an API, which `cause` makes a client send.
    pub fn hold(&self, api: ApiKey, cause: impl FnOnce()) -> HeldRequest {
        let (sender, held) = channel();
        *self.interception.lock().expect("no thread has panicked") = Some((api, sender));
        cause();
        held.recv_timeout(WAIT_TIMEOUT).unwrap_or_else(|_| panic!("{}", timed_out(&format!("{api:?}"), WAIT_TIMEOUT)))
    }
}

/// A request that the broker has not seen. Later requests of its connection wait behind it.
pub struct HeldRequest {
    frame: Vec<u8>,
    connection: Connection,
}

impl HeldRequest {
    /// Closes the client's side of the connection. The broker's side stays open.
    pub fn disconnect_client(&self) {
        // The client may have disconnected already.
        let _ = self.connection.client.shutdown(Shutdown::Both);
    }

    /// Forwards the request and those behind it.
    pub fn resume(mut self) {
        self.connection.broker.write_all(&self.frame).expect("the broker reads");
        thread::spawn(|| self.connection.forward_requests());
    }

    /// Sends only this request, and waits until the broker responds or closes the connection. If the broker hesitates,
    /// the client's close follows, as it does in TCP.
    pub fn deliver(mut self) {
        let responses = &self.connection.correlation_ids;
        responses.try_iter().for_each(drop);
        let is_open = responses.try_recv() != Err(TryRecvError::Disconnected);
        assert!(is_open, "the broker closed the connection before the late request, so the scenario tests nothing");
        self.connection.broker.write_all(&self.frame).expect("the broker reads");
        // The size, API key and API version come first.
        let correlation_id = i32_at(&self.frame, 8);
        let mut timeout = CLOSE_DELAY;
        loop {
            match responses.recv_timeout(timeout) {
                Ok(id) if id == correlation_id => return println!("the broker responded to the late request"),
                Ok(_) => {}
                Err(RecvTimeoutError::Disconnected) => return println!("the broker closed the late connection"),
                Err(RecvTimeoutError::Timeout) if timeout == CLOSE_DELAY => {
                    // The broker may have closed the connection meanwhile.
                    let _ = self.connection.broker.shutdown(Shutdown::Write);
                    timeout = WAIT_TIMEOUT;
                }
                Err(RecvTimeoutError::Timeout) => panic!("{}", timed_out("the late request's response", WAIT_TIMEOUT)),
            }
        }
    }
}

/// Dropping it closes both sides.
struct Connection {
    client: TcpStream,
    broker: TcpStream,
    /// The correlation ID of each response. The channel closes with the broker's side.
    correlation_ids: Receiver<i32>,
    interception: Interception,
    is_dropped: Arc<AtomicBool>,
}

impl Connection {
    fn open(
        client: TcpStream,
        broker: SocketAddr,
        interception: Interception,
        closed_by_broker: Arc<AtomicUsize>,
    ) -> io::Result<Connection> {
        let broker = TcpStream::connect(broker)?;
        client.set_nodelay(true)?;
        broker.set_nodelay(true)?;
        let (sender, correlation_ids) = channel();
        let from = broker.try_clone()?;
        let to = client.try_clone()?;
        let is_dropped = Arc::<AtomicBool>::default();
        let was_dropped = is_dropped.clone();
        thread::spawn(move || {
            forward_responses(from, &to, &sender);
            closed_by_broker.fetch_add(usize::from(!was_dropped.load(Ordering::SeqCst)), Ordering::Relaxed);
            let _ = to.shutdown(Shutdown::Both);
        });
        Ok(Connection { client, broker, correlation_ids, interception, is_dropped })
    }

    fn forward_requests(mut self) {
        while let Ok(frame) = read_frame(&mut self.client) {
            let api = ApiKey::from_code(i16::from_be_bytes([frame[4], frame[5]]));
            let interception =
                self.interception.lock().expect("no thread has panicked").take_if(|(wanted, _)| Some(*wanted) == api);
            if let Some((_, held)) = interception {
                // Sending fails only if the test has failed.
                let _ = held.send(HeldRequest { frame, connection: self });
                return;
            }
            if self.broker.write_all(&frame).is_err() {
                return;
            }
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.is_dropped.store(true, Ordering::SeqCst);
        let _ = self.client.shutdown(Shutdown::Both);
        let _ = self.broker.shutdown(Shutdown::Both);
    }
}

/// Continues after the client has disconnected, because the response to a late request is still to come.
fn forward_responses(mut broker: TcpStream, mut client: &TcpStream, correlation_ids: &Sender<i32>) {
    while let Ok(frame) = read_frame(&mut broker) {
        let _ = client.write_all(&frame);
        let _ = correlation_ids.send(i32_at(&frame, 4));
    }
}

/// Reads a request or response, including its size.
fn read_frame(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut frame = vec![0; 4];
    stream.read_exact(&mut frame)?;
    frame.resize(4 + i32_at(&frame, 0) as usize, 0);
    stream.read_exact(&mut frame[4..])?;
    Ok(frame)
}

fn i32_at(frame: &[u8], position: usize) -> i32 {
    i32::from_be_bytes(frame[position..position + 4].try_into().expect("the slice has four bytes"))
}
