//! One partition on three nodes, whose leader is killed, comes back without its disk, and is paused.

use raftsman_client::{OffsetAt, StartAt};
use raftsman_protocol::messages::offset_for_leader_epoch::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use raftsman_records::BatchHeader;
use raftsman_testkit::{Tools, WAIT_TIMEOUT, wait_until, wait_until_some};
use raftsman_tiering::Bucket;
use raftsman_types::ErrorCode;
use rustix::process::Signal;

use super::records::{FUTURE, Row, at, bytes_in, fetch_of, time_of, waiting_for};
use super::rig::{Rig, SIZE, Store, connect};

const TOPIC: &str = "orders";
/// More records than any node's segment has.
const SEGMENT: i64 = 200;

pub fn run(store: Store) {
    // Replicas roll at different offsets, so a new leader has to copy the rest of a segment.
    let mut rig =
        Rig::start(store, 3, |node| node.set("log.segment.bytes", &(900_000 + 200_000 * node.id).to_string()));
    // A retention that overflows when it is added to a time (KAFKA-17995).
    rig.create(TOPIC, 1, &[("retention.ms", &i64::MAX.to_string())]);
    assert_eq!(rig.offset(&at(TOPIC), OffsetAt::LatestTiered), None);
    let mut rows = write_with_transactions(&rig);
    check_reads(&rig, &rows);

    let first = rig.cluster.tools().describe(TOPIC).expect("the topic is there")[0].replicas[0];
    leave_an_upload(&rig);
    rig.cluster.kill_and_wait_until_missed(first, TOPIC);
    // The start must not become the local start (KAFKA-15351, KAFKA-16146).
    assert_eq!(rig.offset(&at(TOPIC), OffsetAt::Earliest), Some(0));
    write_until_remote(&rig, &mut rows);
    replace_and_elect(&mut rig, first);
    check_epochs(&rig, &rig.wait_until_tidy(TOPIC));
    check_reads(&rig, &rows);

    pause_leader(&mut rig, &mut rows);
    rig.wait_until_tidy(TOPIC);
    check_reads(&rig, &rows);
}

/// Returns the committed records. A second transaction holds up copying in the middle of an aborted
/// one, so that the first piece lacks its marker and the second its beginning (KAFKA-17801).
fn write_with_transactions(rig: &Rig) -> Vec<Row> {
    let (at, middle) = (at(TOPIC), FUTURE + SEGMENT);
    let [mut first, mut second] = ["first", "second"].map(|id| rig.transactional_producer(id));
    let mut aborted = rig.runtime.block_on(first.begin()).expect("none is open");
    let mut rows = rig.write(&at, FUTURE..FUTURE + 5);
    rig.write_in(&mut aborted, &at, FUTURE + 5..FUTURE + 10);
    rows.extend(rig.write(&at, FUTURE + 10..middle));
    let mut committed = rig.runtime.block_on(second.begin()).expect("none is open");
    rows.extend(rig.write_in(&mut committed, &at, middle..middle + 5));
    rig.write_in(&mut aborted, &at, middle + 5..middle + 10);
    rows.extend(rig.write(&at, middle + 10..middle + SEGMENT));

    let waits = || rig.of_topic("raftsman_remote_copy_waits_for_transaction", TOPIC);
    wait_until("the transaction to hold up copying", WAIT_TIMEOUT, || waits() == 1);
    assert_eq!(rig.offset(&at, OffsetAt::EarliestPendingUpload), Some(0));
    rig.runtime.block_on(aborted.abort()).expect("it is open");
    assert!(rig.wait_until_remote(&at, 0) <= SEGMENT);
    rig.runtime.block_on(committed.commit()).expect("it is open");
    write_until_remote(rig, &mut rows);
    assert_eq!(waits(), 0);
    rows
}

fn write_segment(rig: &Rig, rows: &mut Vec<Row>) {
    let next = rows[rows.len() - 1].1 + 1;
    rows.extend(rig.write(&at(TOPIC), next..next + SEGMENT));
}

/// Writes a segment, and waits until its first record is only in the bucket.
fn write_until_remote(rig: &Rig, rows: &mut Vec<Row>) {
    write_segment(rig, rows);
    rig.wait_until_remote(&at(TOPIC), rows[rows.len() - SEGMENT as usize].0);
}

fn check_reads(rig: &Rig, rows: &[Row]) {
    let (at, last) = (at(TOPIC), rows[rows.len() - 1]);
    // The second read begins between the two parts of the aborted transaction.
    for from in [0, SEGMENT as usize - 7] {
        rig.assert_reads(&at, StartAt::Offset(rows[from].0), &rows[from..]);
    }
    // Redpanda 28642, 18599.
    for (offset, number) in rows.iter().step_by(37).chain([&last]) {
        assert_eq!(rig.offset(&at, OffsetAt::Time(time_of(*number) - 1)), Some(*offset), "record {number}");
    }
    assert_eq!(rig.offset(&at, OffsetAt::Time(0)), Some(0));
    assert_eq!(rig.offset(&at, OffsetAt::Time(time_of(last.1) + 1)), None);
    assert_eq!(rig.offset(&at, OffsetAt::Earliest), Some(0));
    assert_eq!(rig.offset(&at, OffsetAt::MaxTimestamp), Some(last.0));
    let copied = rig.wait_until_tidy(TOPIC).last().map(BatchHeader::next_offset);
    assert_eq!(rig.offset(&at, OffsetAt::EarliestPendingUpload), copied);
    let local_start = rig.offset(&at, OffsetAt::EarliestLocal);
    assert!(Some(0) < local_start && local_start <= copied, "{local_start:?}, {copied:?}");
}

/// Stores what a leader leaves if it dies between an upload and its commit.
fn leave_an_upload(rig: &Rig) {
    let objects = rig.objects(&rig.directory(TOPIC));
    let piece = objects.iter().find(|key| key.ends_with(".log")).expect("segments are copied");
    let bytes = rig.runtime.block_on(rig.bucket.get(piece, None)).expect("the bucket is up");
    rig.runtime.block_on(rig.bucket.put(&piece.replace(".log", "0.log"), vec![bytes])).expect("the bucket is up");
}

/// Starts a killed node with an empty disk, and makes it the leader again.
fn replace_and_elect(rig: &mut Rig, id: i32) {
    let tools = rig.cluster.tools();
    let votes = rig.cluster.node(id).lines_with(&["this controller votes"]).len();
    rig.cluster.node(id).wipe();
    rig.cluster.start_nodes();
    tools.wait_until_in_sync(TOPIC, 3);
    let copied = rig.metric(id, "kafka_server_brokertopicmetrics_replicationbytesin_total");
    assert!(0 < copied && copied < rig.of_topic(SIZE, TOPIC) / 2, "it has copied {copied} bytes");
    assert_eq!(rig.metric(id, "kafka_server_brokertopicmetrics_remotefetchrequests_total"), 0);
    wait_until("the node to vote and to lead", WAIT_TIMEOUT, || {
        let election = ["--election-type", "preferred", "--topic", TOPIC, "--partition", "0"];
        rig.cluster.node(id).lines_with(&["this controller votes"]).len() > votes
            && tools.run("kafka-leader-election", &election).is_ok()
            && tools.leader(TOPIC, 0) == id
    });
}

/// A leader that has never had the records of old epochs knows where they end. A wrong response makes
/// consumers reset their positions (Redpanda 14402).
fn check_epochs(rig: &Rig, batches: &[BatchHeader]) {
    let mut changes =
        batches.windows(2).filter(|pair| pair[0].partition_leader_epoch != pair[1].partition_leader_epoch);
    let pair = changes.next().expect("two leaders have written");
    let (at, leader_epoch, end) = (at(TOPIC), pair[0].partition_leader_epoch.0, pair[1].base_offset);
    let partitions = vec![OffsetForLeaderPartition { partition: 0, current_leader_epoch: -1, leader_epoch }];
    let topics = vec![OffsetForLeaderTopic { topic: TOPIC.into(), partitions }];
    let request = OffsetForLeaderEpochRequest { replica_id: -1, topics };
    let is_served = |code| code != ErrorCode::NotLeaderOrFollower.code();
    let response = wait_until_some("the leader to serve", WAIT_TIMEOUT, || {
        Some(rig.request(&at, &request, 4).topics.remove(0).partitions.remove(0)).filter(|it| is_served(it.error_code))
    });
    assert_eq!((response.error_code, response.leader_epoch, response.end_offset), (0, leader_epoch, end));

    let mut request = waiting_for(1, fetch_of(&[(&at, end)]));
    request.topics[0].partitions[0].last_fetched_epoch = leader_epoch;
    let fetched = wait_until_some("the leader to serve", WAIT_TIMEOUT, || {
        Some(rig.fetch(&at, &request).remove(0)).filter(|it| is_served(it.error_code))
    });
    assert!(fetched.error_code == 0 && bytes_in(&fetched) > 0, "{fetched:?}");
}

/// The leader wakes up with a segment to copy, after its successor has copied it.
fn pause_leader(rig: &mut Rig, rows: &mut Vec<Row>) {
    let leader = rig.cluster.tools().leader(TOPIC, 0);
    let others = rig.cluster.nodes.iter().filter(|node| node.id != leader).map(|node| node.client_address.to_string());
    let others = others.collect::<Vec<_>>().join(",");
    write_segment(rig, rows);
    rig.cluster.node(leader).signal(Signal::STOP);
    Tools::at(&others).wait_for_partitions("another leader", TOPIC, |it| it.leader.is_some_and(|id| id != leader));
    rig.client = connect(&rig.runtime, &others);
    write_segment(rig, rows);
    let written = Some(rows[rows.len() - SEGMENT as usize].0);
    wait_until("the successor to copy", WAIT_TIMEOUT, || rig.offset(&at(TOPIC), OffsetAt::LatestTiered) >= written);
    rig.cluster.node(leader).signal(Signal::CONT);
    rig.cluster.wait_until_complete();
    rig.cluster.tools().wait_until_in_sync(TOPIC, 3);
}
