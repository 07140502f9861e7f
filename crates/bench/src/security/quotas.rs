//! The share of their quotas that a producer and a consumer get when both want more.

use raftsman_client::QuotaEntity;
use raftsman_testkit::{Need, python};

use super::{TOPIC, prepare_node};
use crate::processes::{numbers, output, raftsman_and_kafka};
use crate::report::{Result, figure};

/// The consumer's is lower, so that it always has something to read.
const QUOTAS: [(&str, f64); 2] = [("producer_byte_rate", 4e6), ("consumer_byte_rate", 2e6)];

pub fn run() -> Result {
    Need::Python.provide()?;
    for (name, program) in raftsman_and_kafka()? {
        let aim = if program.is_none() { "90 to 110 %" } else { "" };
        let mut cluster = prepare_node(program);
        cluster.start_nodes();
        cluster.tools().create_topic(TOPIC, 1, 1);
        let every_client = QuotaEntity::from([("client-id".to_owned(), None)]);
        let changes = QUOTAS.map(|(key, quota)| (key, Some(quota)));
        cluster.tools().ask(async |client| client.alter_quotas(&every_client, &changes).await)?;

        let rates: [f64; 2] =
            numbers(&output(python("bench/throttled.py").args([&cluster.bootstrap_servers(), TOPIC]))?)?;
        println!("{name}: bytes of the records' values, over three minutes");
        for ((key, quota), rate) in QUOTAS.into_iter().zip(rates) {
            figure(&format!("{key}={quota}"), format!("{:.0} %", rate / quota * 100.0), aim);
        }
    }
    Ok(())
}
