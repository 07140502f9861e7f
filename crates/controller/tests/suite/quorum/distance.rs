//! Tests with controllers that are far apart, or connected by a slow link.

use std::net::SocketAddr;
use std::sync::OnceLock;
use std::time::Duration;

use raftsman_controller::{ControllerConfig, Voter};
use raftsman_env::task::JoinHandle;
use raftsman_env::time::Instant;
use raftsman_metadata::features::{self, RAFTSMAN_METADATA_VERSION};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;

use crate::quorum::brokers::{create_topic, create_topic_of, register, session, watch};
use crate::quorum::cluster::{LIMIT, Quorum};

#[derive(Clone, Copy)]
pub struct Link {
    one_way: Duration,
    per_byte: Duration,
    /// If set, the link stalls once, after the first request that contains `CLUSTER_ID`. The cell holds the time at
    /// which the stall ends.
    stall: Option<&'static OnceLock<Instant>>,
}

const CLUSTER_ID: &str = "MkU3OEVBNTcwNTJENDM2Qg";
const STALL: Duration = Duration::from_secs(3);
pub const DIRECT: Link = Link { one_way: Duration::ZERO, per_byte: Duration::ZERO, stall: None };
const LONG: Link = Link { one_way: Duration::from_millis(120), ..DIRECT };
/// A link with a bandwidth of 500 KB/s.
const SLOW: Link = Link { per_byte: Duration::from_micros(2), ..DIRECT };

/// A TCP proxy in front of a node, which delays all bytes. Dropping the proxy makes its address refuse connections.
pub struct FarAway {
    pub address: SocketAddr,
    accepting: JoinHandle<()>,
}

impl FarAway {
    /// Listens on `port` of the node's address.
    pub async fn to(node: SocketAddr, port: u16, link: Link) -> FarAway {
        let listener = TcpListener::bind((node.ip(), port)).await.unwrap();
        let address = listener.local_addr().unwrap();
        let accepting = raftsman_env::task::spawn(async move {
            let mut connections = raftsman_env::task::JoinSet::new();
            while let Ok((near, _)) = listener.accept().await {
                connections.spawn(async move {
                    let Ok(far) = TcpStream::connect(node).await else { return };
                    let ((from_near, to_near), (from_far, to_far)) = (near.into_split(), far.into_split());
                    // The connection ends when either direction does.
                    tokio::select! {
                        () = carry(from_near, to_far, link) => {}
                        () = carry(from_far, to_near, Link { stall: None, ..link }) => {}
                    }
                });
            }
        });
        FarAway { address, accepting }
    }
}

impl Drop for FarAway {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

async fn carry(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin, link: Link) {
    let (sender, mut receiver) = mpsc::unbounded_channel::<(raftsman_env::time::Instant, Vec<u8>)>();
    let read = async move {
        let mut buffer = vec![0; 64 << 10];
        while let Ok(count @ 1..) = from.read(&mut buffer).await {
            if sender.send((raftsman_env::time::Instant::now() + link.one_way, buffer[..count].to_vec())).is_err() {
                return;
            }
        }
    };
    let write = async move {
        while let Some((due, bytes)) = receiver.recv().await {
            raftsman_env::time::sleep_until(
                due.max(raftsman_env::time::Instant::now() + link.per_byte * bytes.len() as u32),
            )
            .await;
            if let Some(stall) = link.stall {
                if let Some(end) = stall.get() {
                    raftsman_env::time::sleep_until(*end).await;
                } else if String::from_utf8_lossy(&bytes).contains(CLUSTER_ID) {
                    stall.get_or_init(|| Instant::now() + STALL);
                }
            }
            if to.write_all(&bytes).await.is_err() {
                return;
            }
        }
    };
    tokio::join!(read, write);
}

/// Starts three controllers that reach each other through proxies with the given `links`. Returns the proxies.
async fn far_apart(quorum: &mut Quorum, links: [Link; 3]) -> Vec<Option<FarAway>> {
    let mut ways = Vec::new();
    for (node, link) in quorum.nodes.iter().zip(links) {
        ways.push(Some(FarAway::to(format!("{}:{}", node.host, node.port).parse().unwrap(), 0, link).await));
    }
    let voters: Vec<Voter> = quorum
        .nodes
        .iter()
        .zip(ways.iter().flatten())
        .map(|(node, way)| Voter { node_id: node.id, host: way.address.ip().to_string(), port: way.address.port() })
        .collect();
    for index in 0..quorum.nodes.len() {
        let config = ControllerConfig {
            voters: voters.clone(),
            cluster_id: Some(CLUSTER_ID.to_owned()),
            ..quorum.config(index)
        };
        quorum.nodes[index].try_start(config).unwrap();
    }
    ways
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn controllers_far_apart_commit_and_replace_a_dead_one() {
    let mut quorum = Quorum::of(3);
    // Use long election timeouts, so that a slow disk on the test machine causes no election.
    (quorum.timings.election_timeout_min_ms, quorum.timings.election_timeout_max_ms) = (1_000, 1_500);
    let mut ways = far_apart(&mut quorum, [LONG; 3]).await;
    let active = raftsman_env::time::timeout(LIMIT, quorum.until_whole()).await.expect("they form a cluster");
    let mut client = quorum.nodes[active].client().await;
    let epoch = register(&mut client, 1).await;
    let mut broker = session(&mut client, 1, epoch).await;
    broker.until_unfenced().await;
    let started = Instant::now();
    for number in 0..10 {
        create_topic(&mut client, 1, epoch, &format!("topic-{number}")).await;
    }
    println!("ten topics took {:?}", started.elapsed());
    assert!(quorum.nodes[active].health().is_active, "nobody is deposed for being far away");

    ways[active] = None;
    let stopped = Instant::now();
    quorum.nodes[active].stop();
    let next = quorum.active().await;
    println!("another one was active after {:?}", stopped.elapsed());
    let mut client = quorum.nodes[next].client().await;
    let epoch = register(&mut client, 2).await;
    let mut broker = session(&mut client, 2, epoch).await;
    broker.until_unfenced().await;
    create_topic(&mut client, 2, epoch, "after").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn an_entry_that_takes_several_heartbeat_intervals_on_the_link_is_committed() {
    let mut quorum = Quorum::long_timeout(3);
    let _ways = far_apart(&mut quorum, [SLOW; 3]).await;
    let active = raftsman_env::time::timeout(LIMIT, quorum.until_whole()).await.expect("they form a cluster");
    let mut client = quorum.nodes[active].client().await;
    let epoch = register(&mut client, 1).await;
    let mut broker = session(&mut client, 1, epoch).await;
    broker.until_unfenced().await;
    create_topic_of(&mut client, 1, epoch, "large", 3000).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_that_stalls_during_formation_does_not_lower_the_metadata_level() {
    static STALL_END: OnceLock<Instant> = OnceLock::new();
    let mut quorum = Quorum::long_timeout(3);
    let _ways = far_apart(&mut quorum, [DIRECT, DIRECT, Link { stall: Some(&STALL_END), ..DIRECT }]).await;
    let mut client = quorum.nodes[quorum.until_whole().await].client().await;
    let image = watch(&mut client, |image| image.cluster_id.is_some()).await;
    assert!(STALL_END.get().is_some());
    let supported = features::levels(&features::supported(), RAFTSMAN_METADATA_VERSION);
    assert_eq!(image.feature_level(RAFTSMAN_METADATA_VERSION), *supported.end());
}
