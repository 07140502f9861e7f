//! Replicates one partition through a proxy with a round trip of 100 ms.

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc::channel;
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

use raftsman_client::NewTopic;
use raftsman_testkit::{ClusterOptions, ProcessCluster};

use crate::connection::saturate;
use crate::growth::requests::{batch, produce};
use crate::meter::memory_mib;
use crate::report::{Result, figure, spread};

const TOPIC: &str = "long-link";
const ONE_WAY: Duration = Duration::from_millis(50);
/// Together, the producers keep 80 MB in flight, which allows 800 MB/s.
const PRODUCERS: usize = 16;

pub fn run() -> Result {
    let settings = [
        ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,FAR:PLAINTEXT,CONTROLLER:PLAINTEXT"),
        ("inter.broker.listener.name", "FAR"),
        ("broker.session.timeout.ms", "9000"),
        // A produce request fails unless its records cross the link.
        ("min.insync.replicas", "2"),
    ];
    let options = ClusterOptions { ends_with_thread: true, ..ClusterOptions::new(2, &settings) };
    let mut cluster = ProcessCluster::prepare(&options);
    for node in &mut cluster.nodes {
        let far = node.free_address();
        let proxy = node.free_address();
        start_proxy(proxy, far)?;
        node.set("listeners", &format!("{},FAR://{far}", node.setting("listeners").unwrap_or_default()));
        node.set("advertised.listeners", &format!("PLAINTEXT://{},FAR://{proxy}", node.client_address));
    }
    cluster.start_nodes();
    cluster.tools().create(&NewTopic { name: TOPIC.into(), assignments: vec![vec![1, 2]], ..NewTopic::default() });
    cluster.tools().wait_until_in_sync(TOPIC, 2);
    let requests = vec![produce(TOPIC, 1, batch(1000)); PRODUCERS];
    let leader = cluster.nodes[0].client_address;
    saturate(leader, &requests, Duration::from_secs(2))?;
    let rate = saturate(leader, &requests, Duration::from_secs(6))?;
    figure("one partition, acks=all, round trip of 100 ms", format!("{rate:.0} MB/s"), "");
    figure("memory of a node", spread(memory_mib(&cluster), "MiB"), "");
    Ok(())
}

/// Starts a proxy that runs until this program ends.
fn start_proxy(address: SocketAddr, server: SocketAddr) -> io::Result<()> {
    let listener = TcpListener::bind(address)?;
    let join = move |client: TcpStream| {
        let server = TcpStream::connect(server)?;
        forward(client.try_clone()?, server.try_clone()?)?;
        forward(server, client)
    };
    spawn(move || {
        for error in listener.incoming().filter_map(|client| client.and_then(join).err()) {
            if error.kind() != io::ErrorKind::ConnectionRefused {
                eprintln!("the proxy has lost a connection: {error}");
            }
        }
    });
    Ok(())
}

/// Delays each byte, without limiting the bandwidth.
fn forward(mut from: TcpStream, mut to: TcpStream) -> io::Result<()> {
    to.set_nodelay(true)?;
    let (sender, chunks) = channel();
    spawn(move || {
        let mut buffer = vec![0; 256 << 10];
        while let Ok(count @ 1..) = from.read(&mut buffer)
            && sender.send((Instant::now(), buffer[..count].to_vec())).is_ok()
        {}
    });
    spawn(move || {
        for (received, chunk) in chunks {
            sleep(ONE_WAY.saturating_sub(received.elapsed()));
            to.write_all(&chunk)?;
        }
        to.shutdown(Shutdown::Both)
    });
    Ok(())
}
