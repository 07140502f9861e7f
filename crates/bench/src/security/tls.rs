//! The broker's CPU time for a gigabyte, through a listener with TLS and through one without.

use std::path::PathBuf;

use raftsman_testkit::Need;

use super::prepare_node;
use crate::load::{BulkLoad, RECORD_BYTES};
use crate::meter::Cost;
use crate::processes::raftsman_and_kafka;
use crate::report::{Result, figure, median};
use crate::setup::add_tls_listeners;

const RECORDS: u64 = 500_000;
/// One more round before them warms the broker up.
const ROUNDS: usize = 3;

type WriteAndRead = fn(&BulkLoad) -> Result<[Cost; 2]>;

const CLIENTS: [(&str, WriteAndRead); 2] =
    [("Java", |load| load.write_and_read_with_java()), ("librdkafka", |load| load.write_and_read())];

pub fn run() -> Result {
    Need::Python.provide()?;
    for (client, write_and_read) in CLIENTS {
        for (name, program) in raftsman_and_kafka()? {
            println!("{name} with {client}: CPU seconds per GB, written + read back");
            let aim = if program.is_none() { "0.5" } else { "" };
            let [open, encrypted] = measure(program, write_and_read)?;
            let added = [encrypted[0] - open[0], encrypted[1] - open[1]];
            let rows = [("PLAINTEXT", open, ""), ("SSL", encrypted, ""), ("added", added, aim)];
            for (what, [written, read], aim) in rows {
                figure(what, format!("{written:.2} + {read:.2}"), aim);
            }
        }
    }
    Ok(())
}

/// The medians of writing and reading, without TLS and with it.
fn measure(program: Option<PathBuf>, write_and_read: WriteAndRead) -> Result<[[f64; 2]; 2]> {
    let mut cluster = prepare_node(program);
    let encrypted = add_tls_listeners(&mut cluster);
    cluster.start_nodes();

    let listeners = [cluster.access(), encrypted];
    let mut costs = [Vec::new(), Vec::new()];
    for round in 0..=ROUNDS {
        for (access, costs) in listeners.iter().zip(&mut costs) {
            let topic = format!("{}-{round}", access.identity.protocol());
            cluster.tools().create_topic(&topic, 1, 1);
            costs.push(write_and_read(&BulkLoad { cluster: &cluster, access, topic: &topic, records: RECORDS })?);
        }
    }
    let gigabytes = (RECORDS * RECORD_BYTES) as f64 / 1e9;
    Ok(costs.map(|rounds| [0, 1].map(|way| median(rounds[1..].iter().map(|costs| costs[way].cpu_seconds / gigabytes)))))
}
