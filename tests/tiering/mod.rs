//! Tiered storage on real processes. Each scenario runs with a directory as its bucket, and with
//! MinIO. Comments name the tickets of other brokers whose faults an assertion would show.

pub mod azurite;
mod consumers;
mod expiry;
mod failover;
mod gcs;
mod outage;
mod records;
mod rig;
mod switching;

use raftsman_testkit::{Need, require};

use self::outage::Outage;
use self::rig::{Rig, Store};

#[test]
fn a_log_in_a_directory_outlives_its_brokers() {
    failover::run(Store::directory());
}

#[test]
#[ignore = "long: the same scenario as with a directory, and needs MinIO"]
fn a_log_in_minio_outlives_its_brokers() {
    failover::run(Store::minio());
}

#[test]
fn records_leave_a_directory_when_they_should() {
    expiry::run(Store::directory());
}

#[test]
#[ignore = "needs MinIO"]
fn records_leave_minio_when_they_should() {
    expiry::run(Store::minio());
}

#[test]
#[ignore = "long: the same scenario as with MinIO, and needs Azurite"]
fn records_leave_azure_when_they_should() {
    expiry::run(Store::Azurite(azurite::Azurite::start()));
}

#[test]
fn every_kind_of_consumer_reads_from_a_directory() {
    consumers::run(Store::directory());
}

#[test]
#[ignore = "needs MinIO and kcat"]
fn every_kind_of_consumer_reads_from_minio() {
    require(&[Need::Kcat]);
    consumers::kcat_reads_committed(&consumers::run(Store::minio()));
}

#[test]
fn a_missing_directory_holds_up_only_its_readers() {
    outage::run(&mut Rig::start(Store::directory(), 1, |_| {}), Outage::Down);
}

#[test]
#[ignore = "needs MinIO"]
fn minio_that_hangs_or_is_down_holds_up_only_its_readers() {
    let mut rig = Rig::start(Store::minio(), 1, |_| {});
    outage::run(&mut rig, Outage::Hanging);
    outage::run(&mut rig, Outage::Down);
}
