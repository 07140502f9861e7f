//! Migrates Kafka Streams applications and share groups.

use std::collections::BTreeMap;
use std::path::Path;

use raftsman_client::{Acknowledgement, OffsetAt, Producer, ProducerOptions, ShareConsumer, ShareOptions};
use raftsman_testkit::{ClusterOptions, NEWEST_KAFKA, ProcessCluster, WAIT_TIMEOUT, java, wait_until};

use super::kills::prepare_kafka;
use super::rig::{End, SETTINGS, Side, assert_has, at, record, start};
use crate::ecosystem::job::Job;

const WORDS: [&str; 3] = ["apple", "berry", "cherry"];
const REPARTITION: &str = "word-count-counts-repartition";

#[test]
fn a_link_continues_after_an_application_has_purged_uncopied_records() {
    let ((_source, old), (_destination, new)) = (start(&[]), start(&[]));
    old.create_topic("queue", 1, &[("retention.ms", "-1")]);
    let topics = ["queue", REPARTITION];
    topics.iter().for_each(|topic| old.write(topic, "a"));
    new.follow(&old, "");
    topics.iter().for_each(|topic| drop(new.wait_for_row(&format!("{topic} 0 following 1"))));
    new.run("link pause east");
    for topic in topics {
        old.write(topic, "b c");
        old.commit(topic, 2);
        old.delete_records(topic, 2);
    }
    new.promote("");
    for topic in topics {
        assert_eq!((new.read(topic).as_str(), new.committed(topic)), ("2:c", Some(2)));
    }
}

/// Writes each word this many times to every partition of `input`.
fn write_words(side: &Side, times: usize) {
    let written = side.call(async |client| {
        let (producer, mut sent) = (Producer::new(client, ProducerOptions::default()), Vec::new());
        for index in 0..times * WORDS.len() * 2 {
            sent.push(producer.send(record("input", index as i32 % 2, WORDS[index % WORDS.len()])).await?);
        }
        for delivery in sent {
            delivery.await?;
        }
        Ok(())
    });
    written.expect("the input is writable");
}

/// The committed counts of each word, in order.
fn counts(side: &Side) -> BTreeMap<String, Vec<usize>> {
    let text = |bytes: Option<bytes::Bytes>| String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned();
    let mut counts = BTreeMap::<_, Vec<_>>::new();
    for record in side.records(&at("output", 0), true) {
        counts.entry(text(record.key)).or_default().push(text(record.value).parse().expect("a count"));
    }
    counts
}

/// Checks that every word was counted from 1 to twice `times`, without a gap or a duplicate.
#[track_caller]
fn assert_counts(side: &Side, job: &mut Job, times: usize) {
    wait_until("the counts", 3 * WAIT_TIMEOUT, || {
        job.check().expect("the application runs");
        std::thread::sleep(std::time::Duration::from_millis(300));
        counts(side).values().map(Vec::len).sum::<usize>() >= 2 * times * WORDS.len()
    });
    assert_eq!(counts(side), WORDS.map(|word| (word.to_owned(), Vec::from_iter(1..=2 * times))).into());
}

fn start_application(side: &Side, directory: &Path) -> Job {
    std::fs::create_dir_all(directory).expect("a directory can be created");
    let mut command = java("ecosystem/streams", "WordCount", "-Xmx256m").expect("the application compiles");
    Job::start(command.arg(&side.0.servers).arg(directory), directory).expect("Java starts")
}

/// Accepts this many records, and returns their offsets.
pub fn share(side: &Side, group: &str, count: usize) -> Vec<i64> {
    let options = ShareOptions { group_id: group.to_owned(), ..ShareOptions::default() };
    let offsets = side.call(async |client| {
        let (mut consumer, mut offsets) = (ShareConsumer::new(client, vec!["jobs".into()], options), Vec::new());
        while offsets.len() < count {
            let records = consumer.poll(WAIT_TIMEOUT).await?;
            assert!(!records.is_empty(), "the share group received {} of {count} records", offsets.len());
            for record in records {
                consumer.acknowledge(&record, Acknowledgement::Accept);
                offsets.push(record.record.offset);
            }
        }
        assert!(consumer.close().await.iter().all(|it| it.error.is_none()));
        Ok(offsets)
    });
    offsets.expect("the share group can consume")
}

#[test]
#[ignore = "long: runs Kafka, and Kafka Streams four times"]
fn a_trial_a_cancelled_migration_and_the_real_one_keep_exact_counts() {
    let mut source = prepare_kafka(NEWEST_KAFKA, 1);
    for setting in ["share.coordinator.state.topic.replication.factor", "share.coordinator.state.topic.min.isr"] {
        source.node(1).set(setting, "1");
    }
    source.start_nodes();
    let mut destination = ProcessCluster::start(&ClusterOptions::new(1, &SETTINGS));
    let (old, new, directory) = (Side(source.access()), Side(destination.access()), tempfile::tempdir().unwrap());
    [("input", 2), ("output", 1), ("jobs", 1), ("orders", 1)].iter().for_each(|it| old.create_topic(it.0, it.1, &[]));
    for (group, count) in [("behind", 20), ("finished", 40)] {
        old.run(&format!("kafka-configs --alter --group {group} --add-config share.auto.offset.reset=earliest"));
        old.write("jobs", &["job"; 20].join(" "));
        share(&old, group, count);
    }
    let mut job = start_application(&old, &directory.path().join("kafka"));
    write_words(&old, 100);
    assert_counts(&old, &mut job, 100);
    new.follow(&old, "");

    // The trial runs a second instance on the copy, while the first keeps working.
    wait_until("the copy", WAIT_TIMEOUT, || {
        let offsets = |side: &Side| side.call(async |client| client.committed_offsets("word-count").await).unwrap();
        let offsets = |side| Vec::from_iter(offsets(side).into_iter().map(|(at, it)| (at, it.offset)));
        offsets(&new) == offsets(&old) && new.run("link list").contains("following") && counts(&new) == counts(&old)
    });
    new.run("link failover east");
    let mut trial = start_application(&new, &directory.path().join("trial"));
    write_words(&new, 30);
    write_words(&old, 50);
    assert_counts(&new, &mut trial, 130);
    trial.stop(WAIT_TIMEOUT).unwrap();
    assert_has(&new.run("link rewind east"), &["word-count-counts-changelog", "follows its source again"]);

    // The destination is down while Kafka Streams purges records that it has not copied.
    destination.kill_all_at_once();
    let ends = |at| [0, 1].map(|partition| old.offset(&super::rig::at(REPARTITION, partition), at));
    let (copied, mut times) = (ends(OffsetAt::Latest), 150);
    wait_until("a purge", 3 * WAIT_TIMEOUT, || {
        write_words(&old, 10);
        times += 10;
        assert_counts(&old, &mut job, times);
        ends(OffsetAt::Earliest).iter().zip(copied).any(|(start, end)| *start > end)
    });
    destination.start_nodes();

    // A forgotten producer keeps the first migration from finishing.
    job.stop(WAIT_TIMEOUT).unwrap();
    old.transact(1, "open", End::LeaveOpen).unwrap();
    new.wait_for_output("link promote east --timeout-ms 5000", "open transaction");
    new.run("link resume east");
    new.assert_read_only("input");
    old.transact(1, "last", End::Commit).unwrap();
    let mut job = start_application(&old, &directory.path().join("kafka"));
    write_words(&old, 100);
    assert_counts(&old, &mut job, times + 100);

    write_words(&old, 200);
    job.stop(WAIT_TIMEOUT).unwrap();
    write_words(&old, 100);
    new.promote("");
    let mut job = start_application(&new, &directory.path().join("raftsman"));
    write_words(&new, 100);
    assert_counts(&new, &mut job, times + 500);
    job.stop(WAIT_TIMEOUT).unwrap();
    new.write("jobs", "next");
    assert_eq!((share(&new, "behind", 21), share(&new, "finished", 1)), (Vec::from_iter(20..41), vec![40]));
    new.run("link delete east");
}
