//! Clients with protocols from before Kafka 0.11, which use the same topic as new clients.

use std::process::Command;

use raftsman_testkit::{Need, require};

use crate::compat::clients::python;
use crate::compat::lost_node::start_cluster;

const CODECS: [&str; 4] = ["none", "gzip", "snappy", "lz4"];
const RECORDS_OF_EACH_CODEC: usize = 40;

/// Runs a client, and returns the offsets and values that it has read.
fn run(mut client: Command) -> Vec<(i64, String)> {
    let output = client.output().expect("the client can be started");
    assert!(output.status.success(), "the client failed: {}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).expect("what it prints is text");
    let read = |line: &str| {
        let (offset, value) = line.split_once(' ').expect("an offset and a value");
        (offset.parse().expect("an offset"), value.to_owned())
    };
    text.lines().map(read).collect()
}

/// Describes the first difference between the records that were read and written. The neighbouring
/// records show whether one was lost or repeated.
fn first_difference(read: &[(i64, String)], written: &[String]) -> Option<String> {
    let fits = |at: usize| matches!((read.get(at), written.get(at)), (Some((offset, value)), Some(expected)) if *offset == at as i64 && value == expected);
    let at = (0..read.len().max(written.len())).find(|at| !fits(*at))?;
    let around = &read[at.saturating_sub(2).min(read.len())..(at + 3).min(read.len())];
    Some(format!("{} records read; at {at} {:?} is expected, around it is {around:?}", read.len(), written.get(at)))
}

#[test]
#[ignore = "needs Python"]
fn clients_of_every_protocol_age_share_a_topic() {
    require(&[Need::Python]);
    let cluster = start_cluster();
    cluster.tools().create_topic("shared", 1, 3);
    let bootstrap = cluster.bootstrap_servers();
    // Each client writes with every codec, and then reads all records in the topic.
    let clients = [
        ("kafka-python", "0.8.2"),
        ("pykafka", "0.8.2"),
        ("kafka-python", "0.9"),
        ("kafka-python", "0.10"),
        ("pykafka", "0.10.2"),
        ("kafka-python", "new"),
        // An old client again, so that it also reads the records of all newer ones.
        ("pykafka", "0.9.0"),
    ];
    let mut written = Vec::new();
    for (client, version) in clients {
        let script = if client == "pykafka" { "pykafka_share.py" } else { "kafka_python_share.py" };
        let mut command = python(script);
        command.args([bootstrap.as_str(), "shared", version, &RECORDS_OF_EACH_CODEC.to_string()]);
        let read = run(command);
        for codec in CODECS {
            written.extend((0..RECORDS_OF_EACH_CODEC).map(|n| format!("{client}-{version}-{codec}-{n}")));
        }
        if let Some(difference) = first_difference(&read, &written) {
            panic!("{client} {version}, of {} records written: {difference}", written.len());
        }
    }
}
