//! Each trial writes random records, runs a command beside an application, and compares the result with what was written.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader};
use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime};

use raftsman_client::{OffsetAt, ProducerRecord, TransactionOptions, TransactionalProducer};
use raftsman_testkit::{Protection, WAIT_TIMEOUT, wait_until};
use raftsman_types::{TopicPartition, WallTime};
use rand::RngExt;
use rand::rngs::StdRng;
use serde_json::Value;

use super::stage::{Stage, acknowledged, record};

/// Whether the command has exited with 0, or else what contradicts the model.
pub type Verdict = Result<bool, String>;
/// Called between the preparation and the command. It may kill a node.
pub type Disturb<'a> = &'a mut dyn FnMut(&mut Stage);
pub type Trial = fn(&mut Stage, &mut StdRng, Disturb<'_>) -> Verdict;

pub const TRIALS: [(&str, Trial); 8] = [
    ("a time beside a writer", |stage, random, disturb| position_by_time(stage, random, disturb, false)),
    ("a time without timestamps", |stage, random, disturb| position_by_time(stage, random, disturb, true)),
    ("the latest values", |stage, random, disturb| compacted_read(stage, random, disturb, "--latest")),
    ("a compacted topic", |stage, random, disturb| compacted_read(stage, random, disturb, "")),
    ("values beside transactions", values_beside_transactions),
    ("a reader that exits", reader_that_exits),
    ("a tombstone", tombstone),
    ("a drain by a restricted user", restricted_drain),
];

const THREE_DAYS_MS: i64 = 3 * 86_400_000;

/// Neither a trim nor a reset to "one day ago" may pass a record that is not known to be older.
fn position_by_time(stage: &mut Stage, random: &mut StdRng, disturb: Disturb<'_>, has_undated: bool) -> Verdict {
    let partitions = if has_undated { 2 } else { 60 };
    let topic = stage.new_topic(partitions, &[]);
    let at = |partition| TopicPartition { topic: topic.clone(), partition };
    let stamped = |partition, ms| ProducerRecord { timestamp_ms: Some(ms), ..record(&topic, partition, "x") };
    let old_ms = WallTime::from(SystemTime::now()).0 - THREE_DAYS_MS;
    let old = BTreeMap::from_iter((0..partitions).map(|partition| (partition, random.random_range(1..4))));
    stage.write(old.iter().flat_map(|(partition, count)| (0..*count).map(|_| stamped(*partition, old_ms))).collect());
    if has_undated {
        stage.write(vec![stamped(random.random_range(0..partitions), -1)]);
    }
    let is_trim = random.random_bool(0.5);
    let words = match is_trim {
        true => format!("topics trim {topic} --before -1d"),
        false => format!("groups reset {topic} --topic {topic} --to -1d"),
    };
    disturb(stage);
    let (producer, writes) = (stage.producer(), Vec::from_iter((0..partitions).map(|it| record(&topic, it, "new"))));
    let write_one_each = |_| async move {
        for write in writes {
            acknowledged(&producer, vec![write]).await;
        }
    };
    let ((), output) = stage.beside(write_one_each, || stage.run(&words));
    let positions: BTreeMap<TopicPartition, i64> = if is_trim {
        let starts = stage.runtime.block_on(stage.client.list_offsets((0..partitions).map(at), OffsetAt::Earliest));
        starts.into_iter().map(|(at, start)| (at, start.expect("a leader responds").expect("a start").offset)).collect()
    } else {
        let committed = stage.runtime.block_on(stage.client.committed_offsets(&topic)).expect("a coordinator responds");
        committed.into_iter().map(|(at, committed)| (at, committed.offset)).collect()
    };
    for (partition, count) in old {
        let position = positions.get(&at(partition)).copied().unwrap_or(0);
        if position > count || (output.is_some() && position < count) {
            return Err(format!("{words}: partition {partition} has {count} old records, and is now at {position}"));
        }
    }
    Ok(output.is_some())
}

/// No key is ever deleted, so each must be printed, although the cleaner removes the values that existed at the start.
fn compacted_read(stage: &mut Stage, random: &mut StdRng, disturb: Disturb<'_>, flag: &str) -> Verdict {
    let settings = [("cleanup.policy", "compact"), ("segment.ms", "100"), ("min.cleanable.dirty.ratio", "0")];
    let (topic, keys) = (stage.new_topic(2, &settings), random.random_range(800..1_200));
    let version = |keys: i32, value: &str| {
        let keyed = |key: i32| ProducerRecord { key: Some(format!("k{key}").into()), ..record(&topic, key % 2, value) };
        Vec::from_iter((0..keys).map(keyed))
    };
    stage.write(version(keys, &"1".repeat(300)));
    disturb(stage);
    let mut command = stage.spawn(Protection::ADMINISTRATOR, &format!("consume {topic} --json {flag}"));
    let mut lines = BufReader::new(command.stdout.take().expect("a pipe")).lines().map(|line| line.expect("text"));
    // The command now waits for its reader, in the first partition.
    let first = lines.next();
    let updated = stage.write(version(keys, "2"))[1];
    wait_until("the cleaner to remove the first values", WAIT_TIMEOUT, || {
        stage.write(version(2, "3"));
        let oldest = stage.run(&format!("consume {topic} -p 1 -n 1 --json")).and_then(|it| it.parse::<Value>().ok());
        oldest.is_some_and(|it| it["offset"].as_i64() >= Some(updated))
    });
    let printed =
        Vec::from_iter(first.into_iter().chain(lines).map(|it| it.parse::<Value>().expect("JSON")["key"].to_string()));
    let (distinct, is_success) = (BTreeSet::from_iter(&printed).len(), command.wait().expect("it ends").success());
    if is_success && (distinct != keys as usize || (!flag.is_empty() && printed.len() != distinct)) {
        return Err(format!("consume {flag} printed {distinct} of {keys} keys in {} lines", printed.len()));
    }
    Ok(is_success)
}

/// The output has all that was committed before the command, and nothing that was aborted.
fn values_beside_transactions(stage: &mut Stage, random: &mut StdRng, disturb: Disturb<'_>) -> Verdict {
    let topic = stage.new_topic(2, &[]);
    let options = TransactionOptions { transactional_id: topic.to_string(), ..TransactionOptions::default() };
    let start = TransactionalProducer::start(stage.client.with_own_connections(), options);
    let mut producer = stage.runtime.block_on(start).expect("a transactional producer starts");
    let transact = async |producer: &mut TransactionalProducer, record: ProducerRecord, commits: bool| {
        let mut transaction = producer.begin().await.ok()?;
        transaction.send(record).await.ok()?.await.ok()?;
        if commits { transaction.commit().await } else { transaction.abort().await }.ok()
    };
    let mut committed = BTreeSet::new();
    for number in 0..10 {
        let commits = number > 0 && random.random_bool(0.6);
        let value = format!("{}-{number}", if commits { "committed" } else { "aborted" });
        stage.runtime.block_on(transact(&mut producer, record(&topic, number % 2, &value), commits)).expect("it ends");
        committed.extend(commits.then_some(value));
    }
    disturb(stage);
    let aborted = record(&topic, 0, "aborted-meanwhile");
    let keep_aborting = |is_over: std::sync::Arc<std::sync::atomic::AtomicBool>| async move {
        while !is_over.load(Ordering::Relaxed) {
            let Ok(mut transaction) = producer.begin().await else { break };
            if let Ok(delivery) = transaction.send(aborted.clone()).await {
                drop(delivery.await);
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
            drop(transaction.abort().await);
        }
    };
    let ((), output) = stage.beside(keep_aborting, || stage.run(&format!("consume {topic} --values")));
    match output.map(|text| BTreeSet::from_iter(text.lines().map(str::to_owned))) {
        Some(printed) if printed != committed => Err(format!("consume --values printed {printed:?} for {committed:?}")),
        output => Ok(output.is_some()),
    }
}

/// A group's offset never passes the records that the reader of the pipe has used.
fn reader_that_exits(stage: &mut Stage, random: &mut StdRng, disturb: Disturb<'_>) -> Verdict {
    let (topic, records) = (stage.new_topic(1, &[]), random.random_range(20..200));
    stage.write(vec![record(&topic, 0, "order"); records]);
    disturb(stage);
    for used in [random.random_range(1..records), usize::MAX] {
        let words = format!("consume {topic} --group {topic} --values -n {records}");
        let mut command = stage.spawn(Protection::ADMINISTRATOR, &words);
        let used = BufReader::new(command.stdout.take().expect("a pipe")).lines().take(used).count();
        let is_success = command.wait().expect("it ends").success();
        let committed = stage.runtime.block_on(stage.client.committed_offsets(&topic)).expect("a coordinator responds");
        let committed = committed.values().map(|it| it.offset as usize).sum::<usize>();
        if committed > used || (is_success && used == records && committed < used) {
            return Err(format!("{words}: {used} records were used, and {committed} committed"));
        } else if committed > 0 {
            return Ok(is_success);
        }
    }
    Ok(false)
}

/// A key, as `consume` shows it, is gone after its tombstone, wherever and however it was stored. The others stay.
fn tombstone(stage: &mut Stage, random: &mut StdRng, disturb: Disturb<'_>) -> Verdict {
    let (topic, is_binary) = (stage.new_topic(4, &[("cleanup.policy", "compact")]), random.random_bool(0.5));
    let stored = |key: i64| if is_binary { key.to_be_bytes().to_vec() } else { key.to_string().into_bytes() };
    let mut records = Vec::new();
    for key in 1..20 {
        for partition in [random.random_range(0..2), random.random_range(2..4)] {
            records
                .push(ProducerRecord { key: Some(stored(key).into()), ..record(&topic, partition, &key.to_string()) });
        }
    }
    stage.write(records);
    disturb(stage);
    let key = random.random_range(1..20);
    if stage.run(&format!("produce {topic} -k {key} --tombstone")).is_none() {
        return Ok(false);
    }
    let Some(left) = stage.run(&format!("consume {topic} --latest --values")) else { return Ok(false) };
    let left = BTreeSet::from_iter(left.lines().map(|value| value.parse::<i64>().expect("a number")));
    let expected = BTreeSet::from_iter((1..20).filter(|it| *it != key));
    if left == expected {
        Ok(true)
    } else {
        Err(format!("after the tombstone of {key}, these keys are left: {left:?}"))
    }
}

/// A user who cannot see a replica of a broker gets no plan that claims to empty the broker. The administrator does.
fn restricted_drain(stage: &mut Stage, random: &mut StdRng, disturb: Disturb<'_>) -> Verdict {
    stage.new_topic(1, &[]);
    disturb(stage);
    let words = format!("balance --drain {}", random.random_range(1..4));
    if stage.spawn(Protection::USER, &words).wait_with_output().expect("it ends").status.success() {
        return Err(format!("{words} succeeds for a user who sees only some topics"));
    }
    Ok(stage.run(&words).is_some())
}
