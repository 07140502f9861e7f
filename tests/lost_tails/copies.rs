//! Cluster links, tiered storage and backups.

use raftsman_client::{Lane, OffsetAt, SharePosition};
use raftsman_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use raftsman_testkit::{Tools, WAIT_TIMEOUT, wait_until};

use super::rig::{Rig, values};
use crate::cluster::backup::restores::{directory_bucket, wait_for_backup};
use crate::links::rig::{Side, at};
use crate::links::streams::share;
use crate::queues::rig::{options, start};

fn bucket_settings(url: &str) -> [(&str, &str); 4] {
    [
        ("remote.log.storage.system.enable", "true"),
        ("remote.log.manager.task.interval.ms", "100"),
        ("backup.interval.ms", "500"),
        ("remote.storage.url", url),
    ]
}

fn start_reading(side: &Side) {
    side.run("kafka-configs --alter --group workers --add-config share.auto.offset.reset=earliest");
    side.write("jobs", "a b");
    assert_eq!(share(side, "workers", 2), [0, 1]);
}

fn write_and_consume(side: &Side) {
    side.write("jobs", "lost lost");
    assert_eq!(share(side, "workers", 2), [2, 3]);
}

/// Commits an offset with the current leader epoch, as a consumer does.
fn commit_with_epoch(side: &Side, group: &str, offset: i64) {
    let committed_leader_epoch = Tools::at(&side.0).describe("jobs").unwrap()[0].leader_epoch;
    let partition =
        OffsetCommitRequestPartition { committed_offset: offset, committed_leader_epoch, ..Default::default() };
    let topic = OffsetCommitRequestTopic { name: "jobs".into(), partitions: vec![partition], ..Default::default() };
    let request = OffsetCommitRequest { group_id: group.to_owned().into(), topics: vec![topic], ..Default::default() };
    let response = side.call(async |client| {
        let coordinator = client.group_coordinator(group).await?;
        client.connection(coordinator, Lane::Ordinary).await?.request(&request, 8).await
    });
    assert_eq!(response.unwrap().topics[0].partitions[0].error_code, 0);
}

/// Writes two records that will be lost. One consumer group stays before them, and the other one processes them.
fn write_and_commit(side: &Side) {
    commit_with_epoch(side, "behind", 1);
    write_and_consume(side);
    commit_with_epoch(side, "beyond", 4);
}

fn committed(side: &Side) -> [i64; 2] {
    let of = |group| side.call(async |client| client.committed_offsets(group).await).unwrap()[&at("jobs", 0)].offset;
    ["behind", "beyond"].map(of)
}

#[test]
fn a_link_copies_no_progress_in_records_that_the_source_has_lost() {
    let mut source = Rig::start(&[]);
    source.create_replicated("jobs", &[]);
    start_reading(&source.side);
    source.lose("jobs", write_and_commit);
    source.side.write("jobs", "c d e");
    let (_destination, new) = start(&options(1, &[]));
    new.follow(&source.side, "--topics jobs");
    new.promote("");
    assert_eq!(committed(&new), [1, 2]);
    assert_eq!(share(&new, "workers", 3), [2, 3, 4]);
}

#[test]
fn a_mirror_that_loses_its_tail_copies_it_again_and_a_failover_skips_nothing() {
    let (_source, old) = start(&options(1, &[]));
    old.create_topic("jobs", 1, &[]);
    start_reading(&old);
    let mut mirror = Rig::start(&[]);
    mirror.side.follow(&old, "--topics jobs");
    mirror.side.wait_for_row("jobs 0 following 2 2 0");
    mirror.replicate("jobs");
    mirror.lose("jobs", |new| {
        old.write("jobs", "c");
        new.wait_for_row("jobs 0 following 3 3 0");
    });
    mirror.side.wait_for_row("jobs 0 following 3 3 0");
    assert_eq!(mirror.side.read("jobs"), "0:a 1:b 2:c");

    mirror.lose("jobs", |new| {
        old.write("jobs", "d e");
        assert_eq!(share(&old, "workers", 3), [2, 3, 4]);
        old.commit("jobs", 5);
        new.wait_for_output("kafka-share-groups --describe --group workers", "jobs 0 5 0");
        wait_until("the consumer group's offset", WAIT_TIMEOUT, || new.committed("jobs") == Some(5));
        new.run("link pause east");
    });
    mirror.side.run("link failover east");
    mirror.side.write("jobs", "x y z");
    assert_eq!(share(&mirror.side, "workers", 3), [3, 4, 5]);
    assert_eq!(mirror.side.committed("jobs"), Some(3));
}

#[test]
fn a_backup_drops_lost_records_and_a_restore_drops_the_progress_in_them() {
    let (_directory, url) = directory_bucket();
    let mut rig = Rig::start(&bucket_settings(&url));
    rig.create_replicated("jobs", &[]);
    start_reading(&rig.side);
    let mut log_epoch = None;
    rig.lose("jobs", |side| {
        write_and_commit(side);
        wait_for_backup(&["--from", &url], &[("jobs", 4)]);
        log_epoch = Tools::at(&side.0).describe("jobs").unwrap().first().map(|partition| partition.leader_epoch);
    });
    rig.side.write("jobs", "c d e");
    // The leader corrects the state within seconds, so it is stored again just before the backup.
    let position = [(at("jobs", 0), SharePosition { start: 4, finished: Vec::new(), log_epoch })];
    rig.side.call(async |client| client.write_share_offsets("workers", position.into(), false).await).unwrap();
    // A backup with the second marker has begun after the state was stored.
    for markers in 1..=2 {
        rig.side.write("markers", "a");
        wait_for_backup(&["--from", &url], &[("jobs", 5), ("markers", markers)]);
    }
    rig.cluster.kill_all_at_once();

    let (_cluster, new) = start(&options(1, &bucket_settings(&url)));
    new.run(&format!("restore --from {url}"));
    assert_eq!(new.read("jobs"), "0:a 1:b 2:c 3:d 4:e");
    assert_eq!(committed(&new), [1, 2]);
    assert_eq!(share(&new, "workers", 3), [2, 3, 4]);
}

#[test]
fn tiered_records_outlive_an_unclean_election_and_a_share_group_keeps_its_place_in_them() {
    let (_directory, url) = directory_bucket();
    let mut rig = Rig::start(&[&bucket_settings(&url)[..], &[("log.retention.check.interval.ms", "100")]].concat());
    let tiered = [("remote.storage.enable", "true"), ("segment.ms", "100"), ("local.retention.ms", "1")];
    rig.create_replicated("jobs", &tiered);
    let wait_until_remote = |side: &Side, end| {
        wait_until("the upload", WAIT_TIMEOUT, || side.offset(&at("jobs", 0), OffsetAt::EarliestLocal) == end);
    };
    start_reading(&rig.side);
    rig.lose("jobs", |side| {
        side.write("jobs", &values(2..4));
        assert_eq!(share(side, "workers", 2), [2, 3]);
        wait_until_remote(side, 4);
    });
    rig.side.write("jobs", "c d");
    wait_until_remote(&rig.side, 6);
    rig.fail_over("jobs");
    assert_eq!(rig.side.read("jobs"), "0:a 1:b 2:2 3:3 4:c 5:d");
    assert_eq!(share(&rig.side, "workers", 2), [4, 5]);
}
