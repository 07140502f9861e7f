//! The memory that a node holds for an unauthenticated client that sends all it may, then stalls.

use std::net::SocketAddr;
use std::time::Duration;

use raftsman_net::{Security, Stream};
use raftsman_testkit::{Identity, Protection};
use tokio::io::AsyncWriteExt;

use super::prepare_node;
use crate::connection::block_on;
use crate::meter::memory_mib;
use crate::processes::allow_many_files;
use crate::report::{Result, figure};

const CONNECTIONS: usize = 1_000;
/// Just below the limits of a handshake and of a request before the login, which are 32 KiB.
const SENT_BYTES: usize = 32_000;
/// Lets the node read what was sent.
const PAUSE: Duration = Duration::from_secs(1);

pub fn run() -> Result {
    allow_many_files()?;
    println!("memory for each of {CONNECTIONS} connections without a login");
    let request = [&(SENT_BYTES as u32 + 1).to_be_bytes()[..], &[1; SENT_BYTES]].concat();
    for (what, has_tls, sent) in [
        ("nothing sent", false, Vec::new()),
        ("the longest handshake, unfinished", false, unfinished_handshake()),
        ("a handshake and the longest request, unfinished", true, request),
    ] {
        // A new node has no freed memory that it could use again.
        let mut cluster = prepare_node(None);
        let trusted = cluster.close(Protection::Scram).trusted();
        cluster.start_nodes();
        let security = Identity { trusted: has_tls.then_some(trusted), ..Identity::default() }.security();
        let added_mib = block_on(async {
            let before = memory_mib(&cluster)[0];
            let _open = stall(cluster.nodes[0].client_address, &security, &sent).await?;
            Ok(memory_mib(&cluster)[0] - before)
        })?;
        figure(what, format!("{:.1} KiB", added_mib * 1024.0 / CONNECTIONS as f64), "64 KiB");
    }
    Ok(())
}

async fn stall(address: SocketAddr, security: &Security, sent: &[u8]) -> Result<Vec<Stream>> {
    let mut streams = Vec::new();
    for _ in 0..CONNECTIONS {
        let mut stream = raftsman_net::connect(&address.ip().to_string(), address.port(), security).await?;
        stream.write_all(sent).await?;
        stream.flush().await?;
        streams.push(stream);
    }
    tokio::time::sleep(PAUSE).await;
    Ok(streams)
}

/// Two TLS records with the start of a ClientHello that claims to be longer than both.
fn unfinished_handshake() -> Vec<u8> {
    const HANDSHAKE_RECORD: [u8; 3] = [0x16, 3, 1];
    const LONG_CLIENT_HELLO: [u8; 4] = [1, 0, 0xf0, 0];
    let mut message = LONG_CLIENT_HELLO.to_vec();
    message.resize(SENT_BYTES, 1);
    let record = |part: &[u8]| [&HANDSHAKE_RECORD[..], &(part.len() as u16).to_be_bytes(), part].concat();
    message.chunks(SENT_BYTES / 2).flat_map(record).collect()
}
