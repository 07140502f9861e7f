//! DeleteRecords on one topic while retention removes gigabytes of another.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use raftsman_types::TopicPartition;

use super::{Start, create, fill, time_steps};
use crate::report::{Result, figure};

const BULK: &str = "bulk";
const NOTES: &str = "notes";

pub fn run(start: Start<'_>) -> Result {
    let cluster = start(1, &[("log.retention.check.interval.ms", "1000"), ("log.segment.delete.delay.ms", "0")]);
    create(&cluster, BULK, 4, &[1], &[])?;
    create(&cluster, NOTES, 1, &[1], &[])?;
    fill(&cluster, BULK, 4, 1_500, 500)?;
    let tools = cluster.tools();
    tools.run("kafka-configs", &["--alter", "--topic", BULK, "--add-config", "retention.ms=1"])?;
    let all = BTreeMap::from([(TopicPartition { topic: NOTES.into(), partition: 0 }, -1)]);
    let delete = || {
        fill(&cluster, NOTES, 1, 1, 1)?;
        tools.ask(async |client| client.delete_records(&all).await.into_values().try_for_each(|it| it.map(drop)))?;
        Ok(())
    };
    let began = Instant::now();
    let times = time_steps(Duration::from_millis(50), || began.elapsed() > Duration::from_secs(8), delete)?;
    let measured = format!("{:.0} ms, {:.0} ms", times[times.len() / 2], times[times.len() - 1]);
    figure("Produce and DeleteRecords while 3 GB expire: median, longest", measured, "");
    Ok(())
}
