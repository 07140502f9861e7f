//! Batches of 1 kB to many partitions, as keyed records give them. The busiest thread limits a machine with many cores.

use std::time::Duration;

use super::{Start, create};
use crate::connection::saturate;
use crate::growth::requests::{batch, produce};
use crate::meter::ThreadTimes;
use crate::report::{Result, figure};
use crate::threads::SETTINGS;

const TOPIC: &str = "keyed";
const PRODUCERS: usize = 12;
/// The threads of which a log directory has one, however many cores there are.
const SERIAL: [&str; 3] = ["write-behind", "flusher", "segment-flusher"];

pub fn run(start: Start<'_>) -> Result {
    for (partitions, settings) in [(960, &SETTINGS[..3]), (2_880, &SETTINGS[..3]), (960, &[]), (2_880, &[])] {
        let cluster = start(1, settings);
        create(&cluster, TOPIC, partitions, &[1], &[])?;
        let each = partitions / PRODUCERS;
        let mut requests = vec![produce(TOPIC, each, batch(1)); PRODUCERS];
        let batches = requests.iter_mut().flat_map(|request| &mut request.topic_data[0].partition_data);
        batches.zip(0..).for_each(|(batch, index)| batch.index = index);
        let broker = cluster.nodes[0].client_address;
        // The journal grows to its full size.
        saturate(broker, &requests, Duration::from_secs(8))?;
        let (before, measured) = (ThreadTimes::of_nodes(&cluster)?, Duration::from_secs(12));
        let gigabytes = saturate(broker, &requests, measured)? * measured.as_secs_f64() * each as f64 / 1e6;
        let after = ThreadTimes::of_nodes(&cluster)?;
        let cost = format!("{:.1}", after.since(&before).as_secs_f64() / gigabytes);
        if settings.is_empty() {
            figure(&format!("{partitions} replicas, default threads: CPU seconds per GB"), cost, "");
            continue;
        }
        figure(&format!("{partitions} replicas, threads for 16 cores: CPU seconds per GB"), cost, "");
        for name in SERIAL {
            let seconds = after.named_since(name, &before).as_secs_f64() / gigabytes;
            figure(
                &format!("  {name}, and its ceiling"),
                format!("{seconds:.2}, {:.0} MB/s", 1e3 / seconds.max(0.01)),
                "",
            );
        }
    }
    Ok(())
}
