//! A node without replicas or background work, either of which could hide a missing sync.

use raftsman_client::{History, NewTopic};
use raftsman_testkit::power::DiskFormat;
use raftsman_testkit::{Load, LoadOptions, Need, WAIT_TIMEOUT, read_log, require};
use tokio::runtime::Runtime;

use super::machines::{MachineOptions, Machines};
use super::trial_count;

/// Spans several pages, so that the next append does not write all of them again.
const JOURNALED_VALUE_BYTES: usize = 10_000;
/// Too large for the journal, so that the segment is synced.
const LARGE_VALUE_BYTES: usize = 100_000;

#[test]
#[ignore = "needs root"]
fn the_journal_is_synced_before_the_ack() {
    require(&[Need::Root]);
    cut_after_acks(DiskFormat::Ext4);
}

#[test]
#[ignore = "needs root"]
fn a_restart_after_a_failed_sync_loses_no_records() {
    require(&[Need::Root]);
    fail_record_syncs(DiskFormat::Ext4);
}

#[test]
#[ignore = "needs root"]
fn a_restart_after_a_failed_sync_loses_no_metadata() {
    require(&[Need::Root]);
    fail_metadata_sync(DiskFormat::Ext4);
}

/// A sync of any file flushes the drive's whole cache, which can save the last records by chance. The flushes are
/// therefore counted too: with one record in flight, each ack needs its own.
pub fn cut_after_acks(format: DiskFormat) {
    let mut machines = start(format);
    for number in 0..trial_count(2) {
        let topic = format!("journaled-{number}");
        let flushes_before = machines.disks[0].flushes();
        let load = start_load(&machines, &topic, 0);
        load.wait_for_acks(200, WAIT_TIMEOUT);
        let history = load.stop().history;
        let flushes = machines.disks[0].flushes() - flushes_before;
        reboot(&mut machines);
        assert_complete(&machines, &topic, &history);
        assert!(flushes >= history.len(), "{flushes} flushes for {} acks", history.len());
    }
    machines.assert_no_alarm();
}

pub fn fail_record_syncs(format: DiskFormat) {
    let mut machines = start(format);
    for value_bytes in [LARGE_VALUE_BYTES, JOURNALED_VALUE_BYTES] {
        let topic = format!("values-{value_bytes}");
        // The load pads its values with blanks.
        machines.disks[0].fail_writes_containing(Some(&[b' '; 256]));
        let load = start_load(&machines, &topic, value_bytes);
        restart_after_failure(&mut machines);
        load.wait_for_acks(3, WAIT_TIMEOUT);
        let history = load.stop().history;
        reboot(&mut machines);
        assert_complete(&machines, &topic, &history);
    }
}

pub fn fail_metadata_sync(format: DiskFormat) {
    let mut machines = start(format);
    let tools = machines.cluster.tools();
    tools.create_topic("before", 1, 1);
    // This setting makes the entry span several pages.
    let replicas: Vec<String> = (0..2000).map(|partition| format!("{partition}:7654321")).collect();
    let configs = [("leader.replication.throttled.replicas".to_owned(), replicas.join(","))].into();
    let topic = NewTopic { name: "retried".to_owned(), configs, ..NewTopic::default() };
    machines.disks[0].fail_writes_containing(Some(b":7654321,"));
    std::thread::scope(|scope| {
        scope.spawn(|| tools.create(&topic));
        restart_after_failure(&mut machines);
    });
    tools.create_topic("after", 1, 1);
    reboot(&mut machines);
    for topic in ["before", "retried", "after"] {
        tools.wait_until_in_sync(topic, 1);
    }
}

fn start(format: DiskFormat) -> Machines {
    Machines::start(MachineOptions { nodes: 1, format, ..MachineOptions::default() })
}

fn start_load(machines: &Machines, topic: &str, value_bytes: usize) -> Load {
    machines.cluster.tools().create_topic(topic, 1, 1);
    let options = LoadOptions { value_bytes, max_in_flight: 1, ..LoadOptions::new(topic, 1) };
    Load::start(machines.cluster.bootstrap_servers(), options)
}

/// Restarts only the process, so that the page cache still has what the disk failed to write.
fn restart_after_failure(machines: &mut Machines) {
    let status = machines.cluster.nodes[0].wait_for_exit(WAIT_TIMEOUT);
    assert!(!status.success(), "the node hides its failed sync");
    machines.disks[0].fail_writes_containing(None);
    machines.cluster.start_nodes();
}

fn reboot(machines: &mut Machines) {
    machines.cut(&[0], || false);
    machines.power_on(&[0]);
    machines.cluster.wait_until_complete();
}

fn assert_complete(machines: &Machines, topic: &str, history: &History) {
    let bootstrap = machines.cluster.bootstrap_servers();
    let runtime = Runtime::new().expect("a runtime can be made");
    let mut found = runtime.block_on(read_log(&bootstrap, topic, 1, WAIT_TIMEOUT)).expect("the topic can be read");
    found.iter_mut().for_each(|record| record.name.truncate(record.name.trim_end().len()));
    let verdict = history.judge(&found);
    assert!(verdict.is_clean(), "{topic}, of {} acked: {verdict}", history.len());
}
