use std::thread::sleep;
use std::time::Duration;

use raftsman_testkit::ClusterOptions;

use crate::meter::{Meter, memory_mib};
use crate::processes::start_cluster;
use crate::report::{Result, figure, spread};

pub fn run() -> Result {
    for (nodes, which) in [(1, "one node"), (3, "each of three nodes")] {
        let cluster = start_cluster(ClusterOptions::new(nodes, &[]));
        // Leave out the CPU time of forming the cluster, which takes a few seconds.
        sleep(Duration::from_secs(5));
        let meter = Meter::of_nodes(&cluster);
        sleep(Duration::from_secs(20));
        let percent = meter.read().percent_of_a_core() / nodes as f64;
        figure(&format!("{which}, idle: resident memory"), spread(memory_mib(&cluster), "MiB"), "12 MB");
        figure(&format!("{which}, idle: CPU of one core"), format!("{percent:.2} %"), "0.3 %");
    }
    Ok(())
}
