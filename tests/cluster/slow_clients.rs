//! Consumers that read slowly, or not at all, stay within a memory budget and hold up nobody.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::ops::Range;
use std::time::{Duration, Instant};

use bytes::Bytes;
use raftsman_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use raftsman_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic};
use raftsman_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use raftsman_protocol::{Request, RequestHeader, decode_response, encode_request};
use raftsman_records::{BatchBuilder, Compression, split_batches};
use raftsman_testkit::{ClusterOptions, ProcessCluster, ProcessNode, Protection, WAIT_TIMEOUT, http, wait_until};
use raftsman_types::LeaderEpoch;

use super::wire;

pub(super) const MIB: usize = 1 << 20;
const TOPIC: &str = "t";
const VERSION: i16 = 7;
pub(super) const USED: &str = "raftsman_memory_budget_used_bytes{budget=\"responses\"}";

pub(super) struct Broker {
    pub(super) cluster: ProcessCluster,
    pub(super) address: SocketAddr,
    health: SocketAddr,
    partitions: usize,
}

impl Broker {
    fn start(partitions: usize, settings: &[(&str, &str)]) -> Broker {
        Broker::start_with(partitions, settings, |_| {})
    }

    pub(super) fn start_with(
        partitions: usize,
        settings: &[(&str, &str)],
        prepare: impl FnOnce(&mut ProcessNode),
    ) -> Broker {
        let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, settings));
        let node = cluster.node(1);
        let (address, health) = (node.client_address, node.free_address());
        node.set("health.listener", &health.to_string());
        prepare(node);
        cluster.start_nodes();
        cluster.tools().create_topic(TOPIC, partitions, 1);
        Broker { cluster, address, health, partitions }
    }

    /// Appends a batch of one record.
    pub(super) fn produce(&self, partition: usize, bytes: usize) {
        let mut batch = BatchBuilder::new(Compression::None);
        batch.append(-1, None, Some(&vec![7; bytes]), &[]);
        let data =
            PartitionProduceData { index: partition as i32, records: Some(batch.build(0, LeaderEpoch::NONE).into()) };
        let topic = TopicProduceData { name: TOPIC.into(), partition_data: vec![data], ..Default::default() };
        let request =
            frame(&ProduceRequest { acks: 1, timeout_ms: 30_000, topic_data: vec![topic], ..Default::default() });
        wait_until("a batch to be accepted", WAIT_TIMEOUT, || {
            let mut stream = wire::connect(self.address);
            stream.write_all(&request).expect("the request is read");
            let response = wire::read_response(&mut stream).expect("the producer is served");
            let (_, response) = decode_response::<ProduceRequest>(response.into(), VERSION).expect("it is valid");
            response.responses[0].partition_responses[0].error_code == 0
        });
    }

    pub(super) fn metric(&self, series: &str) -> usize {
        let page = http::get(self.health, "/metrics");
        let value = page.lines().find_map(|line| line.strip_prefix(series)?.trim().parse().ok());
        value.unwrap_or_else(|| panic!("no {series} in {page}"))
    }
}

fn frame<R: Request>(request: &R) -> Bytes {
    frame_of_version(request, VERSION)
}

pub(super) fn frame_of_version<R: Request>(request: &R, api_version: i16) -> Bytes {
    let header = RequestHeader { api_key: R::KEY.code(), api_version, correlation_id: 1, client_id: None };
    encode_request(&header, request).expect("the request is valid").into_contiguous()
}

/// Replays the topic with the default fetch sizes of clients.
pub(super) struct Consumer {
    stream: TcpStream,
    first_partition: i32,
    offsets: Vec<i64>,
    received: Vec<u8>,
    responses_with_records: usize,
}

impl Consumer {
    fn start(broker: &Broker) -> Consumer {
        Consumer::of(broker, 0..broker.partitions)
    }

    pub(super) fn of(broker: &Broker, partitions: Range<usize>) -> Consumer {
        let first_partition = partitions.start as i32;
        let (stream, offsets) = (wire::connect(broker.address), vec![0; partitions.len()]);
        stream.set_nonblocking(true).expect("a socket can be non-blocking");
        let mut consumer =
            Consumer { stream, first_partition, offsets, received: Vec::new(), responses_with_records: 0 };
        consumer.fetch().expect("the request is read");
        consumer
    }

    fn fetch(&mut self) -> io::Result<()> {
        let from = |(partition, fetch_offset): (i32, &i64)| FetchPartition {
            partition,
            fetch_offset: *fetch_offset,
            partition_max_bytes: MIB as i32,
            ..Default::default()
        };
        let partitions = (self.first_partition..).zip(&self.offsets).map(from).collect();
        let topics = vec![FetchTopic { topic: TOPIC.into(), partitions, ..Default::default() }];
        let request =
            FetchRequest { topics, max_wait_ms: 500, min_bytes: 1, max_bytes: 50 << 20, ..Default::default() };
        self.stream.write_all(&frame(&request))
    }

    fn read(&mut self, bytes: usize) {
        self.try_read(bytes).expect("a consumer that reads stays connected");
    }

    /// Continues at the current offsets if the broker disconnects, because a starved test looks like a stalled client.
    pub(super) fn read_or_reconnect(&mut self, broker: &Broker, bytes: usize) {
        if let Err(error) = self.try_read(bytes) {
            println!("a consumer reconnects: {error}");
            self.stream = wire::connect(broker.address);
            self.stream.set_nonblocking(true).expect("a socket can be non-blocking");
            self.received.clear();
            self.fetch().expect("the request is read");
        }
    }

    /// Reads at most this many bytes. Fetches again after a whole response.
    fn try_read(&mut self, bytes: usize) -> io::Result<()> {
        match (&self.stream).take(bytes as u64).read_to_end(&mut self.received) {
            Ok(read) if read < bytes => return Err(ErrorKind::UnexpectedEof.into()),
            Err(error) if error.kind() != ErrorKind::WouldBlock => return Err(error),
            _ => {}
        }
        if self
            .received
            .first_chunk()
            .is_none_or(|length| self.received.len() < 4 + u32::from_be_bytes(*length) as usize)
        {
            return Ok(());
        }
        let response = Bytes::from(std::mem::take(&mut self.received)).slice(4..);
        let (_, response) = decode_response::<FetchRequest>(response, VERSION).expect("the response is valid");
        let before = self.records();
        for partition in response.responses.into_iter().flat_map(|topic| topic.partitions) {
            assert_eq!(partition.error_code, 0);
            let offset = &mut self.offsets[(partition.partition_index - self.first_partition) as usize];
            for batch in split_batches(partition.records.unwrap_or_default().into_contiguous(), false) {
                let batch = batch.expect("the batch is whole");
                batch.check_crc().expect("the batch is intact");
                assert_eq!(batch.base_offset(), *offset);
                *offset += 1;
            }
        }
        self.responses_with_records += usize::from(self.records() > before);
        self.fetch()
    }

    pub(super) fn records(&self) -> usize {
        self.offsets.iter().sum::<i64>() as usize
    }
}

#[test]
fn unread_descriptions_wait_for_the_budget_and_small_ones_do_not() {
    let broker = Broker::start(1, &[("queued.max.response.bytes", "8000000")]);
    let unknown = |number| MetadataRequestTopic { name: Some(format!("{number:0240}").into()), ..Default::default() };
    let topics = Some(Vec::from_iter((0..8000).map(unknown)));
    let request = frame(&MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() });
    let ask = || {
        let mut stream = wire::connect(broker.address);
        stream.write_all(&request).expect("the request is read");
        stream
    };
    let unread = Vec::from_iter(std::iter::repeat_with(ask).take(12));
    wait_until("responses to wait", WAIT_TIMEOUT, || broker.metric("raftsman_fetch_memory_waits_total ") >= 4);
    assert!(broker.metric(USED) <= 8_000_000);
    assert_eq!(broker.cluster.tools().describe(TOPIC).unwrap().len(), 1);
    drop(unread);
    assert!(wire::read_response(&mut ask()).expect("the memory is free again").len() > request.len());
}

#[test]
fn consumers_that_never_read_hold_up_neither_producers_nor_other_consumers() {
    // A batch is larger than the kernel's buffers, and the budget has space for one.
    let settings = [
        ("queued.max.response.bytes", "20000000"),
        ("queued.max.request.bytes", "1000000"),
        ("message.max.bytes", "20000000"),
    ];
    let broker = Broker::start(1, &settings);
    broker.produce(0, 12_000_000);
    let never_read = Vec::from_iter((0..3).map(|_| Consumer::start(&broker)));
    wait_until("a fetch to wait for memory", WAIT_TIMEOUT, || broker.metric("raftsman_fetch_memory_waits_total ") > 0);
    assert!(broker.metric(USED) < 36_000_000);
    assert_eq!(broker.metric("raftsman_memory_budget_bytes{budget=\"responses\"}"), 20_000_000);
    broker.produce(0, 100_000);
    let mut consumer = Consumer::start(&broker);
    wait_until("the other consumer to read everything", WAIT_TIMEOUT, || {
        consumer.read_or_reconnect(&broker, 16 * MIB);
        consumer.records() == 2
    });
    assert!(broker.metric("raftsman_network_stalled_connections_total ") > 0);
    drop((never_read, consumer));
    wait_until("all memory to be released", WAIT_TIMEOUT, || broker.metric(USED) == 0);
}

#[test]
#[cfg(target_os = "linux")]
fn zero_copy_responses_arrive_intact_and_count_towards_the_budget() {
    let file_system = rustix::fs::statfs(std::env::temp_dir()).expect("the directory exists").f_type;
    let is_supported = matches!(file_system, 0xef53 | 0x5846_5342);
    for is_enabled in [true, false] {
        // The first batch of each partition is in a sealed segment, which the cache of recent batches does not serve.
        let enable = is_enabled.to_string();
        let broker = Broker::start(12, &[("fetch.zero.copy.enable", &enable), ("log.segment.bytes", "1048576")]);
        (0..24).for_each(|batch| broker.produce(batch % 12, 1_000_000));
        // If the kernel has evicted the batches, the first consumer has them verified for the second.
        for _ in 0..2 {
            // While batches are uncommitted or being loaded, a response may be small enough to fit into the socket.
            let mut consumer = raftsman_testkit::wait_until_some("a response that holds memory", WAIT_TIMEOUT, || {
                let consumer = Consumer::start(&broker);
                let is_held = || broker.metric(USED) > 0;
                raftsman_testkit::try_wait_until("the response", WAIT_TIMEOUT / 6, is_held).is_ok().then_some(consumer)
            });
            wait_until("the consumer to read everything", WAIT_TIMEOUT, || {
                consumer.read(2 * MIB);
                consumer.records() == 24
            });
        }
        assert_eq!(broker.metric("raftsman_fetch_zero_copy_bytes_total ") > 0, is_enabled && is_supported);

        // A fetch that waits for more bytes keeps its pinned batches, and down-conversion needs a copy.
        for version in [3, VERSION] {
            let partitions = vec![FetchPartition { partition_max_bytes: 9 << 20, ..Default::default() }];
            let topics = vec![FetchTopic { topic: TOPIC.into(), partitions, ..Default::default() }];
            let request =
                FetchRequest { topics, max_wait_ms: 50, min_bytes: 9 << 20, max_bytes: 9 << 20, ..Default::default() };
            let mut stream = wire::connect(broker.address);
            // An evicted batch may not be loaded within the wait.
            let records = raftsman_testkit::wait_until_some("both batches", WAIT_TIMEOUT, || {
                stream.write_all(&frame_of_version(&request, version)).expect("the request is read");
                let response = wire::read_response(&mut stream).expect("the consumer is served");
                let (_, response) = decode_response::<FetchRequest>(response.into(), version).expect("it is valid");
                let records = response.responses[0].partitions[0].records.clone().expect("records").into_contiguous();
                (records.len() / 1_000_000 == 2).then_some(records)
            });
            assert_eq!(records[16], if version == VERSION { 2 } else { 1 }, "the magic byte");
        }
        wait_until("all memory to be released", WAIT_TIMEOUT, || broker.metric(USED) == 0);
    }
}

#[test]
#[cfg(target_os = "linux")]
fn batches_that_one_consumer_has_read_from_the_disk_are_zero_copy_for_the_next() {
    let mut broker = Broker::start(1, &[("log.segment.bytes", "1048576")]);
    // The second batch seals the first one's segment, and is too small for a zero-copy read.
    broker.produce(0, 1_000_000);
    broker.produce(0, 60_000);
    let segment = broker.cluster.node(1).data().join("t-0/00000000000000000000.log");
    let is_supported = matches!(rustix::fs::statfs(&segment).expect("the segment exists").f_type, 0xef53 | 0x5846_5342);
    let zero_copy_bytes_of_a_consumer = || {
        let before = broker.metric("raftsman_fetch_zero_copy_bytes_total ");
        let mut consumer = Consumer::start(&broker);
        wait_until("the consumer to read everything", WAIT_TIMEOUT, || {
            consumer.read(2 * MIB);
            consumer.records() == 2
        });
        broker.metric("raftsman_fetch_zero_copy_bytes_total ") - before
    };
    // The kernel may also evict the batch between the two consumers, so repeat both reads.
    wait_until("a zero-copy read after a single read from the disk", WAIT_TIMEOUT, || {
        let file = std::fs::File::open(&segment).expect("the segment opens");
        file.sync_data().expect("the segment is synced");
        rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed).expect("the segment is evicted");
        drop(file);
        assert_eq!(zero_copy_bytes_of_a_consumer(), 0, "evicted batches are verified again");
        (zero_copy_bytes_of_a_consumer() > 0) == is_supported
    });
}

#[test]
fn a_node_serves_large_fetches_under_a_system_call_filter() {
    let broker = Broker::start_with(1, &[("log.segment.bytes", "1048576")], ProcessNode::start_hardened);
    (0..2).for_each(|_| broker.produce(0, 1_000_000));
    for _ in 0..2 {
        let mut consumer = Consumer::start(&broker);
        wait_until("the consumer to read everything", WAIT_TIMEOUT, || {
            consumer.read(2 * MIB);
            consumer.records() == 2
        });
    }
    broker.cluster.nodes[0].wait_for_line(&["does not allow mincore"]);
}

#[test]
fn a_node_serves_tls_under_a_system_call_filter() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    cluster.close(Protection::MutualTls);
    cluster.node(1).start_hardened();
    cluster.wait_until_complete();
    cluster.node(1).wait_for_line(&["does not allow setpriority"]);
}

/// The client closes only its sending side. The broker cannot tell the difference, and the test sees the fetch end.
#[test]
fn a_fetch_stops_waiting_for_min_bytes_when_its_client_disconnects() {
    let broker = Broker::start(1, &[]);
    broker.produce(0, 100_000);
    let partitions = vec![FetchPartition { partition_max_bytes: 9 << 20, ..Default::default() }];
    let topics = vec![FetchTopic { topic: TOPIC.into(), partitions, ..Default::default() }];
    let request =
        FetchRequest { topics, max_wait_ms: i32::MAX, min_bytes: 9 << 20, max_bytes: 9 << 20, ..Default::default() };
    // A broker that pauses may drop the closed connection before it responds.
    wait_until("the fetch to end", WAIT_TIMEOUT, || {
        let mut stream = wire::connect(broker.address);
        stream.write_all(&frame(&request)).expect("the request is read");
        wait_until("the fetch to hold records", WAIT_TIMEOUT, || broker.metric(USED) > 0);
        stream.shutdown(std::net::Shutdown::Write).expect("the socket is connected");
        wire::read_response(&mut stream).is_some()
    });
    wait_until("all memory to be released", WAIT_TIMEOUT, || broker.metric(USED) == 0);
}

/// At this rate, the socket does not become writable within the time that closes a stalled connection.
#[test]
fn a_slow_consumer_stays_connected_while_the_budget_is_exhausted() {
    let attempt = || {
        let broker = Broker::start(1, &[("queued.max.response.bytes", "10000000"), ("message.max.bytes", "20000000")]);
        broker.produce(0, 12_000_000);
        let (mut last_read, mut longest_pause) = (Instant::now(), Duration::ZERO);
        let mut consumer = Consumer::start(&broker);
        let stalled = || broker.metric("raftsman_network_stalled_connections_total ");
        wait_until("the response", WAIT_TIMEOUT, || broker.metric(USED) > 0 || stalled() > 0);
        let _waiting = Consumer::start(&broker);
        let began = Instant::now();
        wait_until("the consumer to read 1 MB at 150 kB/s", WAIT_TIMEOUT, || {
            let read = consumer.try_read(150 * began.elapsed().as_millis() as usize - consumer.received.len());
            longest_pause = longest_pause.max(std::mem::replace(&mut last_read, Instant::now()).elapsed());
            read.is_err() || consumer.received.len() > 1_000_000
        });
        let has_stayed = consumer.received.len() > 1_000_000 && stalled() == 0;
        let was_starved = longest_pause.max(last_read.elapsed()) > Duration::from_secs(2);
        assert!(has_stayed || was_starved, "the broker has disconnected a consumer that reads");
        has_stayed
    };
    // A starved test is a stalled client, so such an attempt shows nothing.
    assert!((0..5).any(|_| attempt()), "every attempt was starved");
}

#[test]
fn many_consumers_of_a_large_batch_stay_within_the_memory_limit() {
    let mut broker = Broker::start_with(1, &[("message.max.bytes", "30000000")], |node| node.limit_memory(512 * MIB));
    broker.produce(0, 20_000_000);
    // After a restart the batch comes from the file.
    broker.cluster.node(1).stop(WAIT_TIMEOUT);
    broker.cluster.start_nodes();
    let _never_read = Vec::from_iter((0..60).map(|_| Consumer::start(&broker)));
    wait_until("most fetches to wait", WAIT_TIMEOUT, || broker.metric("raftsman_fetch_memory_waits_total ") >= 50);
    assert!(broker.metric("process_resident_memory_bytes ") < 384 * MIB && broker.metric(USED) <= 80 * MIB);
}

#[test]
#[ignore = "long: 200 consumers read 1 MB/s each for half a minute"]
fn two_hundred_slow_consumers_advance_on_a_broker_with_512_mib() {
    for batch_bytes in [100_000, 1_000_000] {
        let mut broker = Broker::start_with(50, &[], |node| node.limit_memory(512 * MIB));
        (0..100_000_000 / batch_bytes).for_each(|batch| broker.produce(batch % 50, batch_bytes));
        assert_eq!(broker.metric("raftsman_memory_limit_bytes "), 512 * MIB);
        let _never_read = Vec::from_iter((0..20).map(|_| Consumer::start(&broker)));
        let mut consumers = Vec::from_iter((0..200).map(|_| Consumer::start(&broker)));
        let (began, mut resident, mut used) = (Instant::now(), 0, 0);
        for tick in 1.. {
            consumers.iter_mut().for_each(|consumer| consumer.read(100_000));
            if tick % 10 == 0 {
                resident = resident.max(broker.metric("process_resident_memory_bytes "));
                used = used.max(broker.metric(USED));
            }
            if tick >= 150 && consumers.iter().all(|consumer| consumer.responses_with_records >= 3) {
                break;
            }
            assert!(tick < 3_000, "a consumer does not advance");
            std::thread::sleep((began + tick * Duration::from_millis(100)).saturating_duration_since(Instant::now()));
        }
        let mut read = Vec::from_iter(consumers.iter().map(|consumer| consumer.records() * batch_bytes / MIB));
        read.sort_unstable();
        println!(
            "batches of {batch_bytes} bytes: each consumer read {} to {} MiB in {:.0?}; at most {} MiB were resident, and \
             {} MiB in responses",
            read[0],
            read[199],
            began.elapsed(),
            resident / MIB,
            used / MIB
        );
        assert!(broker.cluster.node(1).is_running() && resident < 384 * MIB && used <= 80 * MIB);
    }
}
