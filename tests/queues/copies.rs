//! Waiting records survive the promotion of a cluster link and a restore from a backup.

use super::rig::{DESCRIBE, LATER_MS, configure_group, create_queue, job, options, start, submit};
use crate::cluster::backup::restores::{directory_bucket, size, wait_for_backup};
use crate::links::rig::{Side, assert_has, reset_command};
use crate::links::streams::share;

const REMOVE_DELAY: &str = "kafka-configs --alter --topic jobs --delete-config delivery.delay.ms";
const KEPT: &str = "Warning: local: The group's offsets are not copied from the source";

/// Leaves offsets 1 and 4 waiting.
fn consume_due_jobs(side: &Side) {
    create_queue(side);
    submit(side, [0, LATER_MS, 0, 0, LATER_MS, 0].map(job));
    assert_eq!(share(side, "workers", 4), [0, 2, 3, 5]);
}

#[test]
fn a_standby_keeps_finished_jobs_and_group_settings() {
    drill_and_promote(1);
}

#[test]
#[ignore = "long: runs six nodes"]
fn a_standby_keeps_finished_jobs_with_coordinators_on_other_brokers() {
    drill_and_promote(3);
}

fn drill_and_promote(nodes: usize) {
    let (_source, old) = start(&options(nodes, &[]));
    let (_destination, new) = start(&options(nodes, &[]));
    consume_due_jobs(&old);
    submit(&old, [job(0)]);
    old.run("kafka-configs --alter --group idle --add-config share.delivery.order=key");
    old.run("kafka-configs --alter --group unstarted --add-config share.auto.offset.reset=earliest");
    old.run("kafka-configs --alter --group audit --add-config share.delivery.count.limit=3");
    new.follow(&old, "");
    new.wait_for_output("kafka-configs --describe --group idle", "share.delivery.order=key");
    new.wait_for_output(DESCRIBE, " 1 3 unknown");

    // The trial finishes a job without moving the start offset.
    assert_eq!(share(&new, "workers", 1), [6]);
    assert_has(&new.try_run("link promote east --dry-run").expect_err("a job would not run"), &["workers: The group"]);

    // This group runs only here. It has a setting in the source, like the group that starts during the drill.
    new.run("kafka-share-groups --reset-offsets --group audit --topic jobs --to-earliest --execute");
    assert_eq!(share(&new, "audit", 5), [0, 2, 3, 5, 6]);
    assert_has(&new.run("link describe east"), &["Warning: audit:"]);

    assert_has(&new.run("link failover east"), &["Warning: audit:"]);
    configure_group(&new, "share.delivery.count.limit=2");
    new.run("kafka-configs --alter --group local --add-config share.auto.offset.reset=earliest");
    submit(&new, [job(0)]);
    for group in ["local", "unstarted"] {
        assert_eq!(share(&new, group, 6), [0, 2, 3, 5, 6, 7]);
    }
    submit(&old, [job(0)]);
    configure_group(&old, "share.retry.backoff.ms=1234");
    let rewound = new.run("link rewind east");
    assert_has(&rewound, &[KEPT]);
    new.run(reset_command(&rewound, "unstarted").expect("the group is named"));

    let promoted = new.promote("--topic jobs");
    assert_has(&promoted, &[KEPT]);
    assert_eq!(reset_command(&promoted, "unstarted"), None);
    assert_eq!(share(&new, "audit", 1), [7]);
    let settings = |side: &Side| side.run("kafka-configs --describe --group workers");
    assert_eq!(settings(&new), settings(&old));
    assert_eq!([share(&new, "workers", 2), share(&new, "local", 1)], [vec![6, 7], vec![7]]);
    assert_eq!(share(&new, "unstarted", 6), [0, 2, 3, 5, 6, 7]);
    new.run(REMOVE_DELAY);
    assert_eq!(share(&new, "workers", 2), [1, 4]);

    old.write("other", "a");
    configure_group(&new, "share.retry.backoff.ms=5678");
    new.promote("");
    assert_has(&settings(&new), &["5678"]);
}

#[test]
fn a_queue_keeps_its_dead_letters_after_a_drill_and_its_settings_after_a_promotion() {
    let (_source, old) = start(&options(1, &[("group.share.max.delivery.count.limit", "20")]));
    let (_destination, new) = start(&options(1, &[]));
    old.run("queues create jobs");
    old.write("dlq.jobs", "a");
    old.run("kafka-configs --alter --group unrelated --add-config share.delivery.count.limit=20");
    new.follow(&old, "--topics jobs");
    new.wait_for_output("link describe east", "dead-letter topic is not copied");
    new.follow(&old, "--replace");
    new.wait_for_output("queues list", "jobs jobs 0 0 1 dlq.jobs");
    old.run("kafka-configs --alter --group unstarted --add-config share.delivery.count.limit=2");
    new.wait_for_output("kafka-configs --describe --group unstarted", "limit=2");

    new.run("link failover east --topic jobs");
    old.run("kafka-configs --alter --group unstarted --add-config share.delivery.count.limit=3");
    new.wait_for_output("link describe east", "unstarted: Group settings are not copied");
    new.run("link rewind east");
    new.wait_for_output("kafka-configs --describe --group unstarted", "limit=3");

    new.run("link failover east");
    new.run("queues redrive jobs");
    new.wait_for_output("queues list", " 0 dlq.jobs");
    new.run("link rewind east");
    new.wait_for_output("queues list", " 1 dlq.jobs");

    assert_has(&new.promote("--topic jobs"), &["unrelated: The group's settings are not valid"]);
    // This waits for a round in which the promoted topic still has offsets in the source.
    old.run("kafka-configs --alter --group unrelated --add-config share.delivery.count.limit=7");
    new.wait_for_output("kafka-configs --describe --group unrelated", "limit=7");
    old.run("kafka-share-groups --delete-offsets --group jobs --topic jobs");
    old.run("kafka-configs --alter --group jobs --delete-config errors.deadletterqueue.topic.name");
    old.run("kafka-configs --alter --group unstarted --add-config share.delivery.count.limit=4");
    new.promote("");
    assert_has(&new.run("kafka-configs --describe --group jobs"), &["dlq.jobs"]);
    assert_has(&new.run("kafka-configs --describe --group unstarted"), &["limit=3"]);
}

#[test]
fn a_restore_keeps_the_waiting_records_and_repeats_no_finished_ones() {
    let (_directory, url) = directory_bucket();
    let settings = [
        ("remote.log.storage.system.enable", "true"),
        ("remote.log.manager.task.interval.ms", "100"),
        ("backup.interval.ms", "500"),
        ("remote.storage.url", &url),
    ];
    let (mut cluster, side) = start(&options(1, &settings));
    consume_due_jobs(&side);
    let topics = ["jobs", "__consumer_offsets", "__share_group_state"];
    wait_for_backup(&["--from", &url], &topics.map(|topic| (topic, size(&cluster.tools(), topic))));
    cluster.kill_all_at_once();
    cluster.node(1).wipe();
    cluster.start_nodes();

    side.run(&format!("restore --from {url}"));
    side.wait_for_output(DESCRIBE, " 1 2 unknown");
    submit(&side, [job(0)]);
    assert_eq!(share(&side, "workers", 1), [6]);
    side.run(REMOVE_DELAY);
    assert_eq!(share(&side, "workers", 2), [1, 4]);
}
