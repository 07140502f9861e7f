//! A proxy that adds a fixed time to each HTTP request, as a distant store would.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::thread::{sleep, spawn};
use std::time::Duration;

const METHODS: [&[u8]; 5] = [b"GET /", b"HEAD /", b"PUT /", b"POST /", b"DELETE /"];
const BUFFER_BYTES: usize = 256 << 10;

/// Returns the proxy's address. It runs until this program ends.
pub fn start(server: SocketAddr, delay: Duration) -> io::Result<SocketAddr> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let address = listener.local_addr()?;
    spawn(move || {
        for client in listener.incoming() {
            if let Err(error) = client.and_then(|client| join(client, TcpStream::connect(server)?, delay)) {
                eprintln!("the delaying proxy has lost a connection: {error}");
            }
        }
    });
    Ok(address)
}

fn join(client: TcpStream, server: TcpStream, delay: Duration) -> io::Result<()> {
    for (from, to, delay) in [(&client, &server, delay), (&server, &client, Duration::ZERO)] {
        let (from, to) = (from.try_clone()?, to.try_clone()?);
        to.set_nodelay(true)?;
        spawn(move || forward(from, to, delay));
    }
    Ok(())
}

/// Clients wait for a response before their next request, so a request is at the start of a read.
fn forward(mut from: TcpStream, mut to: TcpStream, delay: Duration) {
    let mut buffer = vec![0; BUFFER_BYTES];
    while let Ok(count @ 1..) = from.read(&mut buffer) {
        if METHODS.iter().any(|method| buffer[..count].starts_with(method)) {
            sleep(delay);
        }
        if to.write_all(&buffer[..count]).is_err() {
            break;
        }
    }
    // Fails only if the connection is closed already.
    let _ = to.shutdown(Shutdown::Both);
}
