//! Consumers without fetch sessions that follow the end of many partitions, relative to another binary.

use std::cell::RefCell;
use std::path::Path;
use std::time::Duration;

use raftsman_testkit::{ClusterOptions, Need, ProcessCluster, python};

use crate::meter::ThreadTimes;
use crate::processes::{Dialogue, start_cluster};
use crate::report::Result;
use crate::requests::{compare, programs};
use crate::setup::create_topic;

const TOPIC: &str = "tail";
const CONSUMERS: usize = 20;

/// One node and its clients.
struct Workload {
    clients: RefCell<Dialogue>,
    cluster: ProcessCluster,
}

impl Workload {
    fn start(program: &Path, partitions: usize) -> Result<Workload> {
        let cluster = start_cluster(ClusterOptions { program: Some(program.into()), ..ClusterOptions::new(1, &[]) });
        create_topic(&cluster, TOPIC, partitions, 1)?;
        let mut command = python("bench/tail.py");
        command.args([&cluster.bootstrap_servers(), TOPIC, &partitions.to_string(), &CONSUMERS.to_string()]);
        let workload = Workload { clients: Dialogue::start(command)?.into(), cluster };
        // The warm-up writes to every partition.
        for _ in 0..3 {
            workload.cpu_per_delivery()?;
        }
        Ok(workload)
    }

    fn cpu_per_delivery(&self) -> Result<Duration> {
        let before = ThreadTimes::of_nodes(&self.cluster)?;
        let [deliveries] = self.clients.borrow_mut().ask()?;
        Ok(ThreadTimes::of_nodes(&self.cluster)?.since(&before).div_f64(deliveries))
    }
}

pub fn run(other: &Path) -> Result {
    Need::Python.provide()?;
    let [own, other] = programs(other)?;
    for partitions in [50, 500] {
        let sides = [Workload::start(&own, partitions)?, Workload::start(&other, partitions)?];
        let name = format!("Delivery to one of {CONSUMERS} consumers, {partitions} partitions");
        compare(&name, |side, _| sides[side].cpu_per_delivery())?;
    }
    Ok(())
}
