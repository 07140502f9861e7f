//! Finds the busiest thread of a broker under heavy produce load. That thread limits a machine with many cores.

use std::time::Duration;

use raftsman_testkit::ClusterOptions;

use crate::connection::saturate;
use crate::growth::requests::{batch, produce};
use crate::meter::ThreadTimes;
use crate::processes::start_cluster;
use crate::report::{Result, figure};

const TOPIC: &str = "threads";
const PRODUCERS: usize = 16;
/// The defaults of a machine with 16 cores, and a session that outlasts the overload of a smaller one.
pub const SETTINGS: [(&str, &str); 4] = [
    ("num.network.threads", "8"),
    ("num.io.threads", "8"),
    ("num.replica.fetchers", "4"),
    ("broker.session.timeout.ms", "9000"),
];

pub fn run() -> Result {
    for (partitions, batch_kb) in [(2, 128), (4, 16), (8, 1)] {
        let cluster = start_cluster(ClusterOptions::new(1, &SETTINGS));
        cluster.tools().create_topic(TOPIC, PRODUCERS * partitions, 1);
        cluster.tools().wait_until_in_sync(TOPIC, 1);
        // Each producer has its own partitions.
        let mut requests = vec![produce(TOPIC, partitions, batch(batch_kb)); PRODUCERS];
        let batches = requests.iter_mut().flat_map(|request| &mut request.topic_data[0].partition_data);
        batches.zip(0..).for_each(|(batch, index)| batch.index = index);
        let broker = cluster.nodes[0].client_address;
        saturate(broker, &requests, Duration::from_secs(1))?;
        let before = ThreadTimes::of_nodes(&cluster)?;
        let rate = saturate(broker, &requests, Duration::from_secs(4))? * (partitions * batch_kb) as f64 / 1e3;
        let after = ThreadTimes::of_nodes(&cluster)?;
        let (name, busiest) = after.busiest_since(&before)?;
        let all = after.since(&before);
        println!("batches of {batch_kb} kB to {} partitions", PRODUCERS * partitions);
        figure("throughput, and CPU time in 4 s", format!("{rate:.0} MB/s, {all:.1?}"), "");
        let share = format!("{:.0} %", 100.0 * busiest.div_duration_f64(all));
        figure(&format!("CPU share of the busiest thread ({name})"), share, "25 %");
    }
    Ok(())
}
