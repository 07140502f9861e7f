//! Builds and parses Kafka frames by hand, for requests that no client library sends.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use raftsman_testkit::{WAIT_TIMEOUT, timed_out};

/// The read timeout.
const SILENCE: Duration = Duration::from_secs(30);

/// Connects to a broker, with a read timeout.
pub fn connect(address: SocketAddr) -> TcpStream {
    let stream = TcpStream::connect(address).expect("the broker takes connections");
    stream.set_read_timeout(Some(SILENCE)).expect("a read timeout can be set");
    stream
}

/// A request with header version 1 and this body, including its length.
pub fn frame(api_key: i16, api_version: i16, correlation_id: i32, body: &[u8]) -> Vec<u8> {
    let client_id = b"by-hand";
    let length = 2 + 2 + 4 + 2 + client_id.len() + body.len();
    let mut bytes = (length as i32).to_be_bytes().to_vec();
    bytes.extend(api_key.to_be_bytes());
    bytes.extend(api_version.to_be_bytes());
    bytes.extend(correlation_id.to_be_bytes());
    bytes.extend((client_id.len() as i16).to_be_bytes());
    bytes.extend(client_id);
    bytes.extend(body);
    bytes
}

/// Panics if a read has timed out, so that no caller takes silence for a closed connection.
fn in_time<T>(read: io::Result<T>, stream: &TcpStream, what: &str) -> io::Result<T> {
    if read.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock) {
        panic!("{}", timed_out(what, stream.read_timeout()?.unwrap_or_default()));
    }
    read
}

/// Reads a response, without its length. `None` if the server closes the connection.
pub fn read_response(stream: &mut TcpStream) -> Option<Vec<u8>> {
    let mut length = [0; 4];
    in_time(stream.read_exact(&mut length), stream, "an answer").ok()?;
    let mut body = vec![0; i32::from_be_bytes(length) as usize];
    in_time(stream.read_exact(&mut body), stream, "the rest of an answer").ok()?;
    Some(body)
}

/// Whether the server closes the connection without a response.
pub fn hangs_up(stream: &mut TcpStream) -> bool {
    let mut byte = [0; 1];
    match in_time(stream.read(&mut byte), stream, "the end of the connection") {
        Ok(count) => count == 0,
        Err(error) => error.kind() == io::ErrorKind::ConnectionReset,
    }
}

/// Whether a well-behaved client is served: an ApiVersions request gets its response.
pub fn serves_good_clients(address: SocketAddr) -> bool {
    const API_VERSIONS: i16 = 18;
    let Ok(mut stream) = TcpStream::connect(address) else { return false };
    stream.set_read_timeout(Some(WAIT_TIMEOUT)).expect("a read timeout can be set");
    stream.write_all(&frame(API_VERSIONS, 0, 77, &[])).is_ok()
        && read_response(&mut stream).is_some_and(|body| body.starts_with(&77i32.to_be_bytes()) && body.len() > 50)
}
