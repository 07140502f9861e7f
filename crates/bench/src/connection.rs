//! Single connections of our own clients, for loads that choose each request.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

use raftsman_client::{ClientError, ClientOptions, Connection};
use raftsman_protocol::messages::produce::ProduceRequest;
use raftsman_testkit::{Identity, PATIENCE};

use crate::growth::requests::PRODUCE;
use crate::report::Result;

pub fn block_on<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work)
}

pub async fn connect(address: SocketAddr, identity: &Identity) -> Result<Connection, ClientError> {
    let options = ClientOptions { security: identity.security(), ..ClientOptions::default() };
    Connection::open(&address.ip().to_string(), address.port(), &options).await
}

/// Sends a request for one partition, which must be carried out.
pub async fn write(connection: &Connection, request: &ProduceRequest) -> Result {
    match connection.request(request, PRODUCE).await?.responses[0].partition_responses[0].error_code {
        0 => Ok(()),
        code => Err(format!("a Produce was answered with error {code}").into()),
    }
}

/// Returns the size of the answer, which must have status 200.
pub fn http_get(address: SocketAddr, path: &str) -> Result<usize> {
    let mut answer = Vec::new();
    let read = TcpStream::connect(address).and_then(|mut stream| {
        stream.set_read_timeout(Some(PATIENCE))?;
        stream.write_all(format!("GET {path} HTTP/1.0\r\nHost: {address}\r\n\r\n").as_bytes())?;
        stream.read_to_end(&mut answer)
    });
    read.map_err(|error| format!("{path} does not answer: {error}"))?;
    match answer.split(|byte| *byte == b' ').nth(1) {
        Some(b"200") => Ok(answer.len()),
        _ => Err(format!("{path} is refused: {}", String::from_utf8_lossy(&answer)).into()),
    }
}
