//! The HTTP client of tests and benchmarks. It sends headers exactly as given, so that tests can
//! send invalid requests, and opens a connection for each request.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};

use crate::{WAIT_TIMEOUT, wait_until_some};

#[derive(Debug, Clone, Copy)]
pub struct Request<'a> {
    pub method: &'a str,
    pub path: &'a str,
    /// One header per line. `Host` and `Content-Length` are added.
    pub headers: &'a str,
    pub body: &'a str,
}

#[derive(Debug)]
pub struct Response {
    pub status: u16,
    /// The status line and the headers.
    pub head: String,
    pub body: String,
}

impl Request<'_> {
    pub fn get(path: &str) -> Request<'_> {
        Request { method: "GET", path, headers: "", body: "" }
    }

    /// # Errors
    /// The connection fails, or closes before the response's head is complete.
    pub fn try_send(self, address: SocketAddr) -> io::Result<Response> {
        self.exchange(TcpStream::connect(address)?)
    }

    /// Waits until the listener is open, and sends the request once.
    ///
    /// # Panics
    /// There is no response.
    #[track_caller]
    pub fn send(self, address: SocketAddr) -> Response {
        let stream = wait_until_some("the HTTP listener to be open", WAIT_TIMEOUT, || TcpStream::connect(address).ok());
        self.exchange(stream).expect("the server responds")
    }

    /// Sends only the head, as HTTP/1.1 and without `Content-Length`. The caller streams the rest.
    ///
    /// # Errors
    /// The connection fails.
    pub fn send_head(self, address: SocketAddr) -> io::Result<TcpStream> {
        let mut stream = TcpStream::connect(address)?;
        self.write(&mut stream, "1.1", "\r\n")?;
        Ok(stream)
    }

    /// Uses HTTP/1.0, in which a response is never chunked and ends with the connection.
    fn exchange(self, mut stream: TcpStream) -> io::Result<Response> {
        self.write(&mut stream, "1.0", &format!("Content-Length: {}\r\n\r\n{}", self.body.len(), self.body))?;
        let mut text = String::new();
        stream.read_to_string(&mut text)?;
        let (head, body) = text.split_once("\r\n\r\n").ok_or(io::ErrorKind::UnexpectedEof)?;
        let status = head.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("the response is HTTP");
        Ok(Response { status, head: head.to_owned(), body: body.to_owned() })
    }

    fn write(self, stream: &mut TcpStream, version: &str, rest: &str) -> io::Result<()> {
        let (method, path, host) = (self.method, self.path, stream.peer_addr()?);
        let headers: String = self.headers.lines().flat_map(|line| [line, "\r\n"]).collect();
        stream.set_read_timeout(Some(WAIT_TIMEOUT))?;
        stream.write_all(format!("{method} {path} HTTP/{version}\r\nHost: {host}\r\n{headers}{rest}").as_bytes())
    }
}

/// Returns the body of a page.
///
/// # Panics
/// The status is not 200.
#[track_caller]
pub fn get(address: SocketAddr, path: &str) -> String {
    let response = Request::get(path).send(address);
    assert_eq!(response.status, 200, "{path}: {}", response.body);
    response.body
}
