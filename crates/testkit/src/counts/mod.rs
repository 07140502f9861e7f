//! Counts the allocations and copies of single requests on three nodes.
//! The binary must be linked dynamically to glibc.

use std::cell::Cell;
use std::path::Path;
use std::process::Command;
use std::time::SystemTime;

use raftsman_client::{ClientOptions, Connection, NewTopic};
use raftsman_protocol::Str;
use raftsman_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use raftsman_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{LeaderEpoch, WallTime};
use tempfile::TempDir;
use tokio::runtime::{Builder, Runtime};

use crate::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, execute, repository, wait_until};

/// The default on two cores. A fixed number gives the same placement of connections on every machine.
const NETWORK_THREADS: usize = 2;

/// Sums over all nodes.
#[derive(Debug, Clone, Copy)]
pub struct Counts {
    pub allocations: u64,
    pub copied_bytes: u64,
}

pub struct Rounds {
    pub median: Counts,
    /// Excludes the heartbeats that fall into most rounds on a slow machine.
    pub minimum: Counts,
}

pub struct CountedCluster {
    pub cluster: ProcessCluster,
    runtime: Runtime,
    directory: TempDir,
    connections_per_topic: usize,
}

/// A topic with three replicas whose partitions node 1 leads.
pub struct CountedTopic<'a> {
    /// The size of the batches in one request or response.
    pub payload_bytes: usize,
    produce: ProduceRequest,
    records: i64,
    connections: Vec<Connection>,
    requests: Cell<usize>,
    runtime: &'a Runtime,
}

impl CountedCluster {
    pub fn start() -> CountedCluster {
        let directory = TempDir::new().expect("a temporary directory");
        let [library, counters] = ["preload.so", "counters"].map(|name| directory.path().join(name));
        let source = repository().join("crates/testkit/src/counts/preload.c");
        let flags = ["-std=gnu2x", "-O2", "-Wall", "-fno-builtin", "-shared", "-fPIC", "-o"];
        execute(Command::new("cc").args(flags).args([&library, &source])).expect("a C compiler");
        std::fs::write(&counters, [0; 16]).expect("a writable directory");
        CountedCluster::start_nodes(None, &[("LD_PRELOAD", &library), ("RAFTSMAN_COUNTERS", &counters)], directory)
    }

    /// Starts a cluster for measuring CPU time, which the counters would increase. It does not support
    /// [`count`](CountedCluster::count).
    pub fn without_counters(program: &Path) -> CountedCluster {
        let cluster = CountedCluster::start_nodes(Some(program), &[], TempDir::new().expect("a temporary directory"));
        // A small request costs less on a network thread that also serves a follower, so use each thread in turn.
        CountedCluster { connections_per_topic: NETWORK_THREADS, ..cluster }
    }

    fn start_nodes(program: Option<&Path>, environment: &[(&str, &Path)], directory: TempDir) -> CountedCluster {
        // With a long session, a stalled machine moves no leader.
        let options = ClusterOptions::new(3, &[("min.insync.replicas", "3"), ("broker.session.timeout.ms", "60000")]);
        let program = program.map(Path::to_owned);
        let mut cluster = ProcessCluster::prepare(&ClusterOptions { ends_with_thread: true, program, ..options });
        for node in &mut cluster.nodes {
            node.set("num.network.threads", &NETWORK_THREADS.to_string());
            node.set("num.replica.fetchers", "1");
            for (name, path) in environment {
                node.set_environment(name, &path.display().to_string());
            }
        }
        cluster.start_nodes();
        let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime");
        CountedCluster { cluster, runtime, directory, connections_per_topic: 1 }
    }

    /// Creates a topic for batches with this many records of 1 KiB.
    pub fn topic(&self, partitions: i32, records: i64) -> CountedTopic<'_> {
        let (name, tools) = (format!("counted-{partitions}-{records}"), self.cluster.tools());
        let assignments = vec![vec![1, 2, 3]; partitions as usize];
        tools.create(&NewTopic { name: name.clone(), assignments, ..NewTopic::default() });
        tools.wait_until_in_sync(&name, 3);
        let mut batch = BatchBuilder::new(Compression::None);
        for _ in 0..records {
            batch.append(WallTime::from(SystemTime::now()).0, None, Some(&[7; 1024]), &[]);
        }
        let batch = batch.build(0, LeaderEpoch::NONE);
        let partition_data =
            (0..partitions).map(|index| PartitionProduceData { index, records: Some(batch.clone().into()) }).collect();
        let topic_data = vec![TopicProduceData { name: Str::from(name), partition_data, ..Default::default() }];
        let produce = ProduceRequest { acks: -1, timeout_ms: 60_000, topic_data, ..Default::default() };
        let (address, runtime) = (self.cluster.nodes[0].client_address, &self.runtime);
        let (host, options) = (address.ip().to_string(), ClientOptions::default());
        let open = |_| runtime.block_on(Connection::open(&host, address.port(), &options)).expect("a connection");
        let connections = (0..self.connections_per_topic).map(open).collect();
        let payload_bytes = batch.len() * partitions as usize;
        let topic = CountedTopic { payload_bytes, produce, records, connections, requests: Cell::new(0), runtime };
        wait_until("node 1 to lead all partitions", WAIT_TIMEOUT, || topic.produce());
        topic
    }

    /// Runs a step for each round.
    ///
    /// # Panics
    /// If a step returns false, or the binary is linked statically.
    pub fn count(&self, rounds: i64, step: impl Fn(i64) -> bool) -> Rounds {
        let mut totals = vec![self.totals()];
        for round in 0..rounds {
            assert!(step(round), "the request of round {round} failed");
            totals.push(self.totals());
        }
        // The counters are never zero, because they include the programs that start the nodes.
        assert_ne!(self.totals(), totals[0], "nothing is counted: the binary is not linked dynamically to glibc");
        let [allocations, copied_bytes] = [0, 1].map(|kind| {
            let mut each = Vec::from_iter(totals.windows(2).map(|two| two[1][kind].saturating_sub(two[0][kind])));
            each.sort_unstable();
            each
        });
        let at = |rank: usize| Counts { allocations: allocations[rank], copied_bytes: copied_bytes[rank] };
        Rounds { median: at(allocations.len() / 2), minimum: at(0) }
    }

    fn totals(&self) -> [u64; 2] {
        let bytes = std::fs::read(self.directory.path().join("counters")).expect("the counters");
        [0, 1].map(|kind| u64::from_ne_bytes(bytes.as_chunks().0[kind]))
    }
}

impl CountedTopic<'_> {
    /// Writes one batch to each partition with `acks=all`. Returns whether all were acknowledged.
    pub fn produce(&self) -> bool {
        let response = self.runtime.block_on(async { self.next_connection().request(&self.produce, 11).await });
        response.expect("a response").responses[0].partition_responses.iter().all(|one| one.error_code == 0)
    }

    /// Reads the batch with this number from each partition. Returns whether all were received.
    pub fn fetch(&self, batch: i64) -> bool {
        let TopicProduceData { name, partition_data, .. } = &self.produce.topic_data[0];
        let (fetch_offset, partition_max_bytes) =
            (batch * self.records, (self.payload_bytes / partition_data.len()) as i32);
        let wanted = |partition| FetchPartition { partition, fetch_offset, partition_max_bytes, ..Default::default() };
        let partitions = partition_data.iter().map(|data| wanted(data.index)).collect();
        let topics = vec![FetchTopic { topic: name.clone(), partitions, ..Default::default() }];
        let request = FetchRequest { session_epoch: -1, max_bytes: i32::MAX, topics, ..Default::default() };
        let response =
            self.runtime.block_on(async { self.next_connection().request(&request, 12).await }).expect("a response");
        let records = response.responses[0].partitions.iter().flat_map(|one| &one.records);
        records.map(|records| records.len()).sum::<usize>() == self.payload_bytes
    }

    fn next_connection(&self) -> &Connection {
        let request = self.requests.replace(self.requests.get() + 1);
        &self.connections[request % self.connections.len()]
    }
}
