//! Fills the only disk of a node, which also has the metadata log. The node must reject records,
//! keep serving everything else, and accept records again when there is space.

use std::fs::File;
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use raftsman_client::{
    Client, ClientOptions, Consumer, ConsumerOptions, Delivery, Producer, ProducerOptions, ProducerRecord, StartAt,
};
use raftsman_testkit::{ClusterOptions, Need, ProcessCluster, http, require, wait_until};
use raftsman_types::TopicPartition;

use crate::cluster::undelete::{check, deleted, write};

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
const RECORDS: usize = 200;
const RECORD_BYTES: usize = 100_000;

/// A file system in memory, unmounted when dropped.
pub struct SmallDisk(PathBuf);

impl SmallDisk {
    pub fn mount(at: &Path, megabytes: usize) -> SmallDisk {
        std::fs::create_dir_all(at).expect("a folder can be made");
        let size = format!("size={megabytes}m");
        let mounted = Command::new("mount").args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(at).status();
        assert!(mounted.is_ok_and(|status| status.success()), "root can mount a tmpfs");
        SmallDisk(at.to_owned())
    }

    /// Fills the disk until at most `free_bytes` are left, as another program could. A running node allocates space
    /// meanwhile, so the free space is read again after each step.
    pub fn fill(&self, free_bytes: usize) {
        let mut filler = File::create(self.0.join("filler")).expect("the filler can be created");
        loop {
            let volume = rustix::fs::statvfs(&self.0).expect("the disk can be asked");
            let excess = ((volume.f_bavail * volume.f_frsize) as usize).saturating_sub(free_bytes);
            if excess == 0 {
                return;
            }
            if let Err(error) = filler.write_all(&vec![1; excess.min(256 << 10)]) {
                assert_eq!(error.kind(), ErrorKind::StorageFull, "{error}");
            }
        }
    }

    /// Leaves no free inodes, or plenty.
    pub fn exhaust_inodes(&self, is_exhausted: bool) {
        wait_until("the remount", WAIT_TIMEOUT, || {
            let volume = rustix::fs::statvfs(&self.0).expect("the disk can be asked");
            let inodes = volume.f_files - volume.f_ffree + if is_exhausted { 0 } else { 100_000 };
            let options = format!("remount,nr_inodes={inodes}");
            Command::new("mount").args(["-o", &options]).arg(&self.0).status().is_ok_and(|status| status.success())
        });
    }

    pub fn free_space(&self) {
        std::fs::remove_file(self.0.join("filler")).expect("the filler is there");
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Lazy, because the node may not have ended yet.
        let unmounted = Command::new("umount").arg("-l").arg(&self.0).status();
        if !unmounted.is_ok_and(|status| status.success()) {
            eprintln!("{} stays mounted", self.0.display());
        }
    }
}

#[test]
#[ignore = "needs root"]
fn a_node_with_a_full_disk_rejects_records_until_there_is_space() {
    require(&[Need::Root]);
    let directory = tempfile::tempdir().expect("a temporary folder can be made");
    let disk = SmallDisk::mount(&directory.path().join("disk"), 64);
    let data = disk.0.join("data").display().to_string();
    let settings = vec![("log.dirs".to_owned(), data.clone())];
    let mut cluster = ProcessCluster::prepare(&ClusterOptions { nodes: 1, settings, ..Default::default() });
    let health_address = cluster.node(1).free_address();
    cluster.node(1).set("health.listener", &health_address.to_string());
    cluster.node(1).start();
    cluster.wait_until_listening();
    cluster.wait_until_complete();
    cluster.tools().create_topic("orders", 1, 1);
    disk.fill(10 << 20);

    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let bootstrap = cluster.bootstrap_servers();
    let client = runtime.block_on(Client::connect(&bootstrap, ClientOptions::default())).expect("the node is there");
    let producer = Producer::new(client.clone(), ProducerOptions::default());
    let sending = runtime.spawn(async move {
        let mut deliveries: Vec<Delivery> = Vec::new();
        for number in 0..RECORDS {
            let mut value = number.to_string().into_bytes();
            value.resize(RECORD_BYTES, b' ');
            let record = ProducerRecord { topic: "orders".into(), value: Some(value.into()), ..Default::default() };
            deliveries.push(producer.send(record).await.expect("the topic is there"));
        }
        for delivery in deliveries {
            delivery.await.expect("acknowledged in the end");
        }
    });
    cluster.node(1).wait_for_line(&["the disk is full up to its reserve"]);
    // The controller uses the same disk and must keep working, and so must reads.
    cluster.tools().create_topic("more", 1, 1);
    let written = runtime.block_on(read(&client, 1));
    assert!((1..RECORDS).contains(&written.len()), "{} records were read", written.len());
    assert!(!sending.is_finished(), "there is no room for all of them");

    assert!(http::get(health_address, "/health").contains(&format!("full: the disk of log directory {data}")));
    let full = |value: u8| format!("\nraftsman_log_directory_full{{directory=\"{data}\"}} {value}\n");
    assert!(http::get(health_address, "/metrics").contains(&full(1)));

    disk.free_space();
    runtime
        .block_on(async { tokio::time::timeout(WAIT_TIMEOUT, sending).await })
        .expect("in time")
        .expect("all acknowledged");
    cluster.node(1).wait_for_line(&["the disk has space again"]);
    let numbers: Vec<usize> = (0..RECORDS).collect();
    assert_eq!(runtime.block_on(read(&client, RECORDS)), numbers, "each once and in order");

    // No log has an incomplete batch after a restart.
    cluster.node(1).kill();
    cluster.node(1).start();
    cluster.wait_until_listening();
    assert_eq!(runtime.block_on(read(&client, RECORDS)), numbers);
    assert!(http::get(health_address, "/metrics").contains(&full(0)));

    // The node can also start on a full disk. It serves its records and reports the full disk.
    disk.fill(1 << 20);
    cluster.node(1).kill();
    cluster.node(1).start();
    cluster.wait_until_listening();
    assert_eq!(runtime.block_on(read(&client, RECORDS)), numbers);
    assert!(http::get(health_address, "/metrics").contains(&full(1)), "the disk is checked before the first write");
}

#[test]
#[ignore = "needs root"]
fn the_oldest_deleted_topic_makes_space_before_a_record_is_rejected() {
    require(&[Need::Root]);
    let directory = tempfile::tempdir().expect("a temporary folder can be made");
    let disk = SmallDisk::mount(&directory.path().join("disk"), 64);
    let data = disk.0.join("data").display().to_string();
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[("log.dirs", &data)]));
    let tools = cluster.tools();
    for (topic, records) in [("first", 200), ("second", 20)] {
        tools.create_topic(topic, 1, 1);
        write(&tools, topic, 0..records, RECORD_BYTES);
        tools.delete_topic(topic);
    }
    tools.create_topic("orders", 1, 1);
    // A running node may notice another program's writes only when one of its own fails.
    cluster.node(1).kill();
    disk.fill(6 << 20);
    cluster.start_nodes();
    write(&tools, "orders", 0..80, RECORD_BYTES);
    assert_eq!(cluster.node(1).lines_with(&["the disk is full"]), Vec::<String>::new());
    wait_until("the loss is known", WAIT_TIMEOUT, || deleted(&tools).contains("gone in"));
    let rejected = tools.run("topics", &["undelete", "first"]).expect_err("its files are gone");
    assert!(rejected.contains("when disk space runs low"), "{rejected}");
    tools.run("topics", &["undelete", "second"]).expect("the newer one is kept");
    check(&tools, "second", 20);
}

/// Reads at least this number of records and returns the numbers in their values.
async fn read(client: &Client, at_least: usize) -> Vec<usize> {
    let mut consumer = Consumer::new(client.clone(), ConsumerOptions::default());
    let partition = TopicPartition { topic: "orders".into(), partition: 0 };
    consumer.assign(vec![(partition, StartAt::Earliest)]).await.expect("a partition can be assigned");
    let mut numbers = Vec::new();
    let reading = async {
        while numbers.len() < at_least {
            for record in consumer.poll(Duration::from_secs(1)).await.expect("reads go on") {
                let value = record.value.expect("every record has a value");
                let text = std::str::from_utf8(&value).expect("digits").trim_end();
                numbers.push(text.parse().expect("a number"));
            }
        }
    };
    tokio::time::timeout(WAIT_TIMEOUT, reading).await.expect("records come in time");
    numbers
}
