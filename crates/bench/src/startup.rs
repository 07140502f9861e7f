//! The time from starting a node to its listening socket, and to the first acked record.

use std::io::Write;
use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::time::Instant;

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, raftsman_binary};

use crate::report::{Result, figure, spread};

const RUNS: usize = 5;

pub fn run() -> Result {
    let (mut listening, mut acked, mut cluster_acked) = (Vec::new(), Vec::new(), Vec::new());
    for _ in 0..RUNS {
        let (to_listening, to_ack) = start(1)?;
        listening.push(to_listening);
        acked.push(to_ack);
        cluster_acked.push(start(3)?.1);
    }
    figure("one node, empty directory: exec to listening", spread(listening, "ms"), "20 ms");
    figure("one node: exec to first acked record (auto-created topic)", spread(acked, "ms"), "100 ms");
    figure("three nodes: exec to first acks=all ack (RF 3)", spread(cluster_acked, "ms"), "1000 ms");
    Ok(())
}

/// Starts `nodes` nodes. Returns the milliseconds until the first one accepts connections, and
/// until the first acked record, which includes the start of the client.
fn start(nodes: usize) -> Result<(f64, f64)> {
    // Without `ends_with_thread`, because the start of its launcher would be measured too.
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(nodes, &[]));
    let begin = Instant::now();
    for node in &mut cluster.nodes {
        node.start();
    }
    let address = cluster.nodes[0].client_address;
    while TcpStream::connect(address).is_err() {
        if begin.elapsed() > WAIT_TIMEOUT {
            return Err(format!("{address} does not listen:\n{}", cluster.nodes[0].output()).into());
        }
        std::thread::yield_now();
    }
    let to_listening = begin.elapsed();
    let mut producer = Command::new(raftsman_binary())
        .args(["kafka-console-producer", "--bootstrap-server", &cluster.bootstrap_servers(), "--topic", "first"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()?;
    producer.stdin.take().ok_or("the producer has no input")?.write_all(b"first record\n")?;
    let status = producer.wait()?;
    let to_ack = begin.elapsed();
    if !status.success() {
        return Err(format!("the first record was not acked:\n{}", cluster.nodes[0].output()).into());
    }
    Ok((to_listening.as_secs_f64() * 1e3, to_ack.as_secs_f64() * 1e3))
}
