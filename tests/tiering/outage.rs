//! A bucket that fails or does not respond.

use raftsman_client::{OffsetAt, StartAt};
use raftsman_testkit::{WAIT_TIMEOUT, wait_until};
use raftsman_types::ErrorCode;
use serde_json::json;

use super::records::{RECORD_BYTES, at, bytes_in, fetch_of, time_of, waiting_for};
use super::rig::{LAG, Rig, SIZE, SMALL_SEGMENTS, Store, connect};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outage {
    Down,
    /// Only for MinIO.
    Hanging,
}

pub fn run(rig: &mut Rig, outage: Outage) {
    let (at, tail) = (at(&format!("{outage:?}")), at(&format!("{outage:?}-tail")));
    rig.create(&at.topic, 1, &[SMALL_SEGMENTS]);
    rig.create(&tail.topic, 1, &[]);
    let mut rows = rig.write(&at, 0..40);
    rig.write(&tail, 0..1);
    let copied = rig.wait_until_tidy(&at.topic).last().expect("segments are copied").next_offset();
    rig.wait_until_remote(&at, copied - 1);
    let size = rig.of_topic(SIZE, &at.topic);

    switch(&mut rig.store, outage, false);
    let early = rig.consumer(&at, StartAt::Offset(0));
    // The others' requests must not wait behind that consumer's.
    rig.client = connect(&rig.runtime, &rig.cluster.bootstrap_servers());
    for first in [40, 80] {
        rows.extend(rig.write(&at, first..first + 40));
        rig.assert_reads(&at, StartAt::Offset(copied), &rows[copied as usize..]);
        // KAFKA-19530.
        wait_until("the lag to rise", WAIT_TIMEOUT, || {
            rig.of_topic(LAG, &at.topic) >= (first - 8) * RECORD_BYTES as i64
        });
    }
    let fetched = rig.fetch(&at, &waiting_for(1, fetch_of(&[(&at, 0), (&tail, 0)])));
    assert!([0, ErrorCode::KafkaStorageError.code()].contains(&fetched[0].error_code), "{fetched:?}");
    assert!(bytes_in(&fetched[0]) == 0 && bytes_in(&fetched[1]) > 0, "{fetched:?}");
    if outage == Outage::Down {
        failures_are_reported(rig, &at.topic);
    }
    // Failed uploads do not count (KAFKA-17062, KAFKA-17428), and their segments stay.
    assert_eq!(rig.of_topic(SIZE, &at.topic), size);
    assert_eq!(rig.offset(&at, OffsetAt::EarliestLocal), Some(copied));
    assert_eq!(rig.offset(&at, OffsetAt::Earliest), Some(0));

    switch(&mut rig.store, outage, true);
    assert_eq!(rig.read_through(early, 119), rows);
    rig.wait_until_remote(&at, 110);
    rig.wait_until_tidy(&at.topic);
    rig.assert_reads(&at, StartAt::Earliest, &rows);
}

fn switch(store: &mut Store, outage: Outage, is_up: bool) {
    match (store, outage, is_up) {
        (Store::Minio(minio), Outage::Hanging, false) => minio.pause(),
        (Store::Minio(minio), Outage::Hanging, true) => minio.resume(),
        (Store::Minio(minio), Outage::Down, false) => minio.stop(),
        (Store::Minio(minio), Outage::Down, true) => minio.restart(),
        (Store::Azurite(_), ..) => panic!("Azurite keeps its objects in memory, so it cannot be restarted"),
        (Store::Directory(parent), ..) => {
            let (there, away) = (Store::path(parent), parent.path().join("away"));
            let (from, to) = if is_up { (away, there) } else { (there, away) };
            std::fs::rename(from, to).expect("the folder can be renamed");
        }
    }
}

fn failures_are_reported(rig: &Rig, topic: &str) {
    // A search by time must not respond that there is no such record (Redpanda 28642).
    let search = rig.console(&format!("/api/records?topic={topic}&start=time&time={}", time_of(3)));
    assert_eq!((&search["records"], &search["failures"][0][0]), (&json!([]), &json!(0)), "{search}");
    for work in ["copy", "fetch"] {
        let errors = format!("kafka_server_brokertopicmetrics_remote{work}errors_total");
        wait_until(&errors, WAIT_TIMEOUT, || rig.metric(1, &errors) > 0);
    }
}
