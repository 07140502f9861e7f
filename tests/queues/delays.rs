use std::process::Command;
use std::time::Duration;

use raftsman_client::{NewTopic, ProducerRecord};
use raftsman_testkit::{
    ClusterOptions, Need, ProcessCluster, WAIT_TIMEOUT, http, require, wait_until, wait_until_some,
};

use super::rig::{DESCRIBE, LATER_MS, configure_group, create_queue, job, now_ms, options, start, submit};
use crate::compat::clients::succeed;
use crate::links::rig::{Side, assert_has, at};
use crate::links::streams::share;

const SHARE_CONSUMER: &str = "kafka-console-share-consumer --topic jobs --group workers";
const CONSUMER: &str = "kafka-console-consumer --topic jobs --partition 0";

/// Checks that a console consumer receives no job within two seconds.
#[track_caller]
fn assert_nothing_due(side: &Side, consumer: &str) {
    assert_eq!(side.run(&format!("{consumer} --timeout-ms 2000")), "");
}

#[test]
fn no_order_of_changes_lets_cleanup_remove_delayed_records() {
    let (_cluster, side) = start(&options(1, &[]));
    let created =
        side.try_run("kafka-topics --create --topic t --config delivery.delay.ms=0 --config cleanup.policy=compact");
    assert!(created.is_err());
    side.create_topic("t", 1, &[("delivery.delay.ms", "5000")]);
    let too_short = Some("would delete records before they are due");
    for (change, rejection) in [
        ("--topic t --add-config cleanup.policy=compact", Some("cannot be compacted")),
        ("--broker-defaults --add-config log.cleanup.policy=compact", Some("cannot be compacted")),
        ("--topic t --add-config retention.ms=5000", too_short),
        ("--topic t --add-config delivery.delay.ms=604800000", too_short),
        ("--broker 1 --add-config log.retention.ms=4000", too_short),
        ("--topic t --add-config retention.ms=-1", None),
        ("--broker 1 --add-config log.retention.ms=4000", None),
        ("--topic t --delete-config retention.ms", too_short),
        ("--topic t --add-config delivery.delay.ms=-1,cleanup.policy=compact", None),
    ] {
        let result = side.try_run(&format!("kafka-configs --alter {change}"));
        match rejection {
            Some(rejection) => assert_has(&result.expect_err(change), &[rejection]),
            None => drop(result.expect(change)),
        }
    }
}

#[test]
fn the_tool_and_the_metrics_show_what_waits() {
    let mut cluster = ProcessCluster::prepare(&options(2, &[]));
    let addresses = [1, 2].map(|id| cluster.node(id).free_address());
    cluster.nodes.iter_mut().zip(addresses).for_each(|(node, it)| node.set("health.listener", &it.to_string()));
    cluster.start_nodes();
    let side = Side(cluster.access());
    configure_group(&side, "share.auto.offset.reset=earliest,share.delivery.order=key,share.retry.backoff.ms=300000");
    // One of the two leaders is not the group coordinator.
    let configs = [("delivery.delay.ms".to_owned(), "0".to_owned())].into();
    let assignments = vec![vec![1], vec![2]];
    cluster.tools().create(&NewTopic { name: "jobs".to_owned(), assignments, configs, ..NewTopic::default() });
    for partition in [Some(0), Some(1)] {
        let scheduled = ProducerRecord { partition, ..job(LATER_MS) };
        let keyed = ProducerRecord { partition, key: Some("ann".into()), ..job(0) };
        submit(&side, [vec![scheduled; 2], vec![keyed; 4]].concat());
    }
    let arguments = format!("{SHARE_CONSUMER} --release --bootstrap-server {}", side.0.servers);
    let _worker = raftsman_testkit::RunningCommand::start(&Vec::from_iter(arguments.split(' ')), |_| {});
    let printed = wait_until_some("the waiting records of both partitions", WAIT_TIMEOUT, || {
        let printed = Vec::from_iter(side.try_run(DESCRIBE).ok()?.split_whitespace()).join(" ");
        (printed.matches(" 0 6 1 2 3 ").count() == 2).then_some(printed)
    });
    assert_has(&printed, &["LAG BACKOFF DELAYED BEHIND-KEY NEXT-DUE BLOCKING-OFFSET AT-LIMIT", "Z 2 false"]);
    wait_until("the offset that blocks ordinary consumers", WAIT_TIMEOUT, || {
        assert_eq!(side.try_run(&format!("{CONSUMER} --offset 0 --timeout-ms 2000")).unwrap_or_default(), "");
        http::get(addresses[0], "/metrics").contains(r#"raftsman_delay_blocking_offset{topic="jobs",partition="0"} 0"#)
    });
    let expected = [
        r#"raftsman_share_waiting_records{group="workers",topic="jobs",partition="1",reason="key"} 3"#,
        r#"raftsman_share_blocking_offset{group="workers",topic="jobs",partition="1"} 2"#,
    ];
    // A node that was fenced during a stall has to load its share partition again.
    wait_until("the metrics of the waiting records", WAIT_TIMEOUT, || {
        let page = http::get(addresses[1], "/metrics");
        expected.iter().all(|line| page.contains(*line))
    });
    assert_eq!(side.records(&at("jobs", 0), false).len(), 6, "the console's reader ignores the delay");
}

#[test]
#[ignore = "needs kcat"]
fn kcat_receives_records_after_a_fixed_delay() {
    require(&[Need::Kcat]);
    let (_cluster, side) = start(&options(1, &[]));
    side.create_topic("retries", 1, &[("delivery.delay.ms", "2000"), ("message.timestamp.type", "LogAppendTime")]);
    side.write("retries", "a b");
    let before_last_ms = now_ms();
    side.write("retries", "c");
    let mut kcat = Command::new("timeout");
    kcat.args(["120", "kcat", "-C", "-e", "-t", "retries", "-b", &side.0.servers]);
    assert_eq!(succeed(kcat), "a\nb\nc\n");
    assert!(now_ms() >= before_last_ms + 2000);
}

#[test]
#[ignore = "long: shifts the clock with libfaketime"]
fn due_times_follow_the_clock_in_both_directions() {
    require(&[Need::Faketime]);
    let (cluster, side) = start(&ClusterOptions { has_clocks: true, ..options(1, &[]) });
    create_queue(&side);
    side.create_topic("clock", 1, &[("message.timestamp.type", "LogAppendTime")]);
    let shift = |seconds: i64| {
        cluster.clocks[0].shift(seconds);
        wait_until("the clock to move", WAIT_TIMEOUT, || {
            side.write("clock", "tick");
            let appended_ms = side.records(&at("clock", 0), false).pop().unwrap().timestamp_ms;
            (appended_ms - now_ms() - seconds * 1000).abs() < 60_000
        });
    };
    for due_in_ms in [0, 600_000, 1_800_000] {
        submit(&side, [job(due_in_ms)]);
    }
    // Each step has the jobs that are newly due, and the offset at which an ordinary consumer stops.
    for (seconds, due, end) in [(-900, vec![], 0), (900, vec![0, 1], 2), (0, vec![], 1), (2700, vec![2], 3)] {
        shift(seconds);
        assert_eq!(share(&side, "workers", due.len()), due);
        for offset in due {
            assert_eq!(side.run(&format!("{CONSUMER} --offset {offset} --max-messages 1 --timeout-ms 60000")), "job\n");
        }
        assert_nothing_due(&side, SHARE_CONSUMER);
        assert_nothing_due(&side, &format!("{CONSUMER} --offset {end}"));
    }
}

#[test]
#[ignore = "long: a million records"]
fn a_million_records_finish_behind_one_that_is_not_due() {
    let (_cluster, side) = start(&options(1, &[]));
    create_queue(&side);
    submit(&side, [job(LATER_MS)]);
    side.run("kafka-producer-perf-test --topic jobs --num-records 1000000 --record-size 10 --throughput -1");
    assert!(share(&side, "workers", 1_000_000).into_iter().eq(1..=1_000_000));
    side.wait_for_output(DESCRIBE, "jobs 0 0 0 1 0 1 0 2");
}

#[test]
#[ignore = "long: waits for ten minutes"]
fn a_backoff_of_ten_minutes_outlasts_the_idle_sweep() {
    let (_cluster, side) = start(&options(1, &[]));
    create_queue(&side);
    configure_group(&side, "share.retry.backoff.ms=600000,share.retry.backoff.max.ms=600000");
    submit(&side, [job(0)]);
    let released_ms = now_ms();
    assert_eq!(side.run(&format!("{SHARE_CONSUMER} --release --max-messages 1")), "job\n");
    // A broker unloads share partitions that were idle for five minutes when it loads another one.
    std::thread::sleep(Duration::from_secs(370));
    side.run("kafka-configs --alter --group others --add-config share.auto.offset.reset=earliest");
    assert_eq!(share(&side, "others", 1), [0]);
    // The timeout allows for jitter, but not for a backoff that starts again.
    assert_eq!(side.run(&format!("{SHARE_CONSUMER} --max-messages 1 --timeout-ms 480000")), "job\n");
    assert!(now_ms() >= released_ms + 600_000);
}
