//! What a node reads from its disk before it serves clients again.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use raftsman_testkit::ProcessCluster;

use super::{Start, create, fill};
use crate::meter::disk_reads;
use crate::report::{Result, figure};
use crate::scratch::forget;
use crate::setup::grow_topic;

const TOPIC: &str = "events";
/// Without the scrubber, whose reads would count as the startup's.
const SETTINGS: [(&str, &str); 1] = [("log.scrub.interval.ms", "-1")];

/// The node is killed under load, so that nothing has had time to catch up.
pub fn after_crash(start: Start<'_>, scale: u64) -> Result {
    const PARTITIONS: usize = 16;
    let mut cluster = start(1, &SETTINGS);
    create(&cluster, TOPIC, PARTITIONS, &[1], &[])?;
    fill(&cluster, TOPIC, PARTITIONS, 500 * scale, 100)?;
    cluster.nodes[0].kill();
    restart(&mut cluster, PARTITIONS, &format!("{} MB in active segments", 800 * scale))
}

pub fn with_many_segments(start: Start<'_>, scale: u64) -> Result {
    const PARTITIONS: usize = 10;
    let mut cluster = start(1, &SETTINGS);
    create(&cluster, TOPIC, PARTITIONS, &[1], &[("internal.segment.bytes", "100000")])?;
    fill(&cluster, TOPIC, PARTITIONS, 800 * scale, 24)?;
    cluster.nodes[0].stop(Duration::from_secs(600)).ok_or("the node does not stop")?;
    restart(&mut cluster, PARTITIONS, &format!("{} segments", 2_000 * scale))
}

fn restart(cluster: &mut ProcessCluster, partitions: usize, what: &str) -> Result {
    let data = cluster.nodes[0].data();
    forget_all(&data)?;
    let (before, began) = (disk_reads(&data)?, Instant::now());
    cluster.nodes[0].start();
    cluster.wait_until_listening();
    grow_topic(cluster, TOPIC, partitions, partitions)?;
    let (after, seconds) = (disk_reads(&data)?, began.elapsed().as_secs_f64());
    let measured = format!(
        "{}, {:.0} MB, {seconds:.1} s",
        after.requests - before.requests,
        (after.bytes - before.bytes) as f64 / 1e6
    );
    figure(&format!("{what}: disk reads, their size, time"), measured, "");
    Ok(())
}

/// Removes the files from the page cache. Their inodes stay cached.
fn forget_all(directory: &Path) -> Result {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() { forget_all(&entry.path())? } else { forget(&entry.path())? }
    }
    Ok(())
}
