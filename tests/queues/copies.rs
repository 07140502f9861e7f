//! Waiting records survive the promotion of a cluster link and a restore from a backup.

use super::rig::{DESCRIBE, LATER_MS, create_queue, job, options, start, submit};
use crate::cluster::backup::restores::{directory_bucket, size, wait_for_backup};
use crate::links::rig::{Side, assert_has};
use crate::links::streams::share;

const REMOVE_DELAY: &str = "kafka-configs --alter --topic jobs --delete-config delivery.delay.ms";

/// Leaves offsets 1 and 4 waiting.
fn consume_due_jobs(side: &Side) {
    create_queue(side);
    submit(side, [0, LATER_MS, 0, 0, LATER_MS, 0].map(job));
    assert_eq!(share(side, "workers", 4), [0, 2, 3, 5]);
}

#[test]
fn a_promoted_link_has_the_waiting_records_and_warns_of_redeliveries() {
    let (_source, old) = start(&options(1, &[]));
    let (_destination, new) = start(&options(1, &[]));
    consume_due_jobs(&old);
    new.follow(&old, "");
    assert_has(&new.promote(""), &["will receive 3 acknowledged records again", "Group settings are not copied"]);
    assert_eq!(share(&new, "workers", 3), [2, 3, 5]);
    new.run(REMOVE_DELAY);
    assert_eq!(share(&new, "workers", 2), [1, 4]);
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
