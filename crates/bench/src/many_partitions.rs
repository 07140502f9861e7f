//! The startup of a node with many partitions, and the cost of requests that touch only one of them.
//!
//! The data is in `TMPDIR`, about 20 KiB for each partition.

use std::time::{Duration, Instant};

use raftsman_protocol::Str;
use raftsman_protocol::messages::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use raftsman_protocol::messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};

use crate::growth::requests::{PRODUCE, TIMEOUT_MS, batch, new_topic, produce};
use crate::growth::trial::Needs::Same;
use crate::growth::trial::{Measured, Trial};
use crate::report::{Result, figure, spread};

const PARTITIONS_PER_TOPIC: usize = 100;
const SMALL: &str = "small";
/// DeleteRecords waits for a tick of 100 ms, so this many requests include one periodic checkpoint.
const REQUESTS: usize = 50;
const RESTARTS: usize = 3;
/// After two checkpoint intervals, a node treats unused replicas as idle.
const SETTLING_TIME: Duration = Duration::from_secs(11);
const TIMEOUT: Duration = Duration::from_secs(300);

pub fn run(partitions: usize) -> Result {
    let topics = partitions / PARTITIONS_PER_TOPIC;
    let few = measure(topics / 10)?;
    let many = measure(topics)?;
    println!("CPU of the node for one operation at both sizes, and the ratio");
    for (few, many) in few.iter().zip(many) {
        let ratio = many.micros / few.micros;
        figure(&few.what, format!("{:>8.0} µs {:>8.0} µs {ratio:>5.1}", few.micros, many.micros), "1.5");
    }
    Ok(())
}

fn measure(topics: usize) -> Result<Vec<Measured>> {
    println!("{} partitions", topics * PARTITIONS_PER_TOPIC);
    let mut trial = Trial::on_one_node()?;
    let names: Vec<Str> = (0..topics).map(|number| format!("orders-{number}").into()).collect();
    names.iter().try_for_each(|name| create_with_records(&trial, name.clone(), PARTITIONS_PER_TOPIC, 2))?;
    // As after retention, every partition has a log start offset to checkpoint.
    delete_records(&trial, &names, PARTITIONS_PER_TOPIC, 1)?;
    create_with_records(&trial, SMALL.into(), 1, REQUESTS + 1)?;
    for (what, is_clean) in [("startup after a clean shutdown", true), ("startup after a kill", false)] {
        let times = (0..RESTARTS).map(|_| restart(&mut trial, &names, is_clean)).collect::<Result<_>>()?;
        figure(what, spread(times, "ms"), "");
    }
    trial.sleep(SETTLING_TIME);
    let name = |run| Str::from(format!("other-{run}"));
    trial.times(REQUESTS, "create a small topic and write to it", Same, |run| {
        create_with_records(&trial, name(run), 1, 1)?;
        // The pause lets the checkpoints of the first records fall within the measurement.
        trial.sleep(Duration::from_millis(20));
        Ok(())
    })?;
    trial.times(REQUESTS, "DeleteRecords, one partition", Same, |run| {
        delete_records(&trial, &[SMALL.into()], 1, run as i64 + 1)
    })?;
    trial.times(REQUESTS, "delete a small topic", Same, |run| trial.delete(name(run)))?;
    Ok(trial.finish())
}

fn create_with_records(trial: &Trial, name: Str, partitions: usize, records: usize) -> Result {
    trial.create(new_topic(name.clone(), partitions))?;
    let mut request = produce("", partitions, batch(records));
    request.topic_data[0].name = name;
    trial.ask(&request, PRODUCE).map(drop)
}

fn delete_records(trial: &Trial, topics: &[Str], partitions: usize, offset: i64) -> Result {
    let partition = |partition_index| DeleteRecordsPartition { partition_index, offset };
    let topic = |name| DeleteRecordsTopic { name, partitions: (0..partitions as i32).map(partition).collect() };
    let topics = topics.iter().cloned().map(topic).collect();
    trial.ask(&DeleteRecordsRequest { topics, timeout_ms: TIMEOUT_MS }, 2).map(drop)
}

/// Returns the milliseconds from the start of the process until it serves the last partition of every topic.
fn restart(trial: &mut Trial, topics: &[Str], is_clean: bool) -> Result<f64> {
    let partition_index = PARTITIONS_PER_TOPIC as i32 - 1;
    let last = ListOffsetsPartition { partition_index, timestamp: -1, ..Default::default() };
    let topics = topics.iter().map(|name| ListOffsetsTopic { name: name.clone(), partitions: vec![last.clone()] });
    let request = ListOffsetsRequest { replica_id: -1, topics: topics.collect(), ..Default::default() };
    let node = trial.cluster.get_mut().node(1);
    if !is_clean {
        node.kill();
    } else if !node.stop(TIMEOUT).is_some_and(|status| status.success()) {
        return Err(format!("the node did not shut down cleanly:\n{}", node.output()).into());
    }
    let began = Instant::now();
    node.start();
    while let Err(error) = trial.reconnect().and_then(|()| trial.ask(&request, 7)) {
        if began.elapsed() > TIMEOUT {
            return Err(error);
        }
        trial.sleep(Duration::from_millis(5));
    }
    Ok(began.elapsed().as_secs_f64() * 1e3)
}
