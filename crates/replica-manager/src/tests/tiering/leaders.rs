use std::sync::Arc;

use raftsman_log::sim::MemoryFs;
use raftsman_metadata::{MetadataRecord, RecoveryState, RemoteLog, RemoteLogUse};
use raftsman_types::{BrokerId, TopicPartition};

use super::{AT, TIERED, Tiering, await_condition};
use crate::tests::cluster::directory_id;

/// The log start offset of a tiered log survives a leader change and a restart. Regression test for KAFKA-15351 and
/// KAFKA-16146.
#[test]
fn the_start_survives_elections_and_restarts() {
    let mut tiering = Tiering::start(2, &TIERED);
    tiering.write_to_bucket(&[1, 2, 3]);
    assert_eq!(tiering.delete_before(1), Ok(1));
    tiering.elect(2, &[1, 2]);
    assert_eq!((tiering.list(-2), tiering.read(1)), (Ok(1), vec![2, 3]));
    tiering.kill(1);
    tiering.kill(2);
    tiering.elect(1, &[1]);
    tiering.boot(1);
    assert_eq!((tiering.list(-2), tiering.read(1)), (Ok(1), vec![2, 3]));
}

/// A new leader uploads only the records that are not in object storage yet, even if its segment boundaries differ from
/// the old leader's. Regression test for KAFKA-16890 and KAFKA-16511.
#[test]
fn a_leader_whose_segments_end_elsewhere_copies_only_the_rest() {
    let mut tiering = Tiering::start(2, &TIERED[..2]);
    let now = super::now_ms();
    tiering.write(&[now]);
    // Make only broker 1 roll its segment after the first record, so that the brokers' segment boundaries differ.
    let replica = tiering.manager(1).partition(AT).unwrap();
    let mut settings = replica.as_move_source().settings_for_copy();
    settings.log.segment_ms = 1;
    replica.set_settings(&settings.into());
    await_condition("it is copied", || tiering.remote().end == 1);
    let first = tiering.remote().bytes;
    tiering.elect(2, &[1, 2]);
    tiering.write(&[now]);
    tiering.set(&TIERED);
    tiering.await_off_disks();
    tiering.await_no_garbage();
    assert_eq!((tiering.remote().bytes, tiering.read(0)), (2 * first, vec![now, now]));
}

/// Otherwise, once tiering is disabled, the follower's election would delete records that its leader had. If tiering is
/// then enabled again, they would be a gap after the new remote log.
#[test]
fn a_follower_keeps_the_uploaded_records_that_its_leader_has() {
    let mut tiering = Tiering::start(2, &TIERED[..2]);
    let earlier = super::now_ms() - 60_000;
    tiering.write(&[earlier]);
    // Only broker 1 rolls its segment after the first record, so only broker 1 could delete that record alone.
    let replica = tiering.manager(1).partition(AT).unwrap();
    let mut settings = replica.as_move_source().settings_for_copy();
    settings.log.segment_ms = 1;
    replica.set_settings(&settings.into());
    await_condition("it is copied", || tiering.remote().end == 1);
    tiering.elect(2, &[1, 2]);
    tiering.write(&[earlier]);
    tiering.set(&[("remote.copy.lag.ms", "3600000"), ("local.retention.ms", "0")]);
    await_condition("the follower has the setting", || {
        replica.as_move_source().settings_for_copy().log.retention_ms == 0
    });
    replica.apply_retention();
    tiering.set(&[("remote.storage.enable", "false")]);
    await_condition("the remote log is removed", || tiering.remote() == RemoteLog::default());
    tiering.elect(1, &[1, 2]);
    await_condition("the new leader knows what is committed", || tiering.state(1).high_watermark == 2);
    assert_eq!((tiering.list(-2), tiering.read(0)), (Ok(0), vec![earlier, earlier]));
}

#[test]
fn a_replaced_broker_copies_only_the_local_tail() {
    let mut tiering = Tiering::start(2, &TIERED);
    tiering.write_to_bucket(&[1, 2]);
    tiering.set(&[("local.retention.ms", "-1")]);
    tiering.write(&[3]);
    tiering.kill(2);
    tiering.controller.fence(&[2]);
    std::fs::remove_dir_all(tiering.path(2)).unwrap();
    tiering.boot(2);
    await_condition("it is in sync", || tiering.controller.partition().isr.contains(&BrokerId(2)));
    assert_eq!(tiering.state(2).log_start_offset, 2);
    tiering.elect(2, &[1, 2]);
    assert_eq!(tiering.read(0), [1, 2, 3]);
}

/// Uploads continue after the replica has moved to another log directory. Regression test for KAFKA-16711.
#[test]
fn copying_goes_on_after_a_move_to_another_disk() {
    let mut tiering = Tiering::start(1, &TIERED);
    tiering.write_to_bucket(&[1]);
    tiering.stop(1);
    tiering.second_directories.insert(1, Arc::new(MemoryFs::new()));
    tiering.boot(1);
    tiering.elect(1, &[1]);
    tiering.manager(1).move_replica(&TopicPartition { topic: "orders".into(), partition: 0 }, "/second").unwrap();
    await_condition("the copy is ready", || tiering.manager(1).inner.moves.announced(AT).is_some());
    tiering.controller.change_partition(|partition| partition.directories = vec![directory_id(1, true)]);
    let directory = || tiering.manager(1).partition(AT).unwrap().directory().id;
    await_condition("the replica has moved", || directory() == directory_id(1, true));
    tiering.write_to_bucket(&[2]);
    assert_eq!(tiering.read(0), [1, 2]);
}

#[test]
fn the_remote_log_takes_precedence_over_an_unclean_leader() {
    for own_records in [&[][..], &[90, 91, 92]] {
        let mut tiering = Tiering::start(2, &TIERED[..2]);
        tiering.disable_rolling_by_age();
        tiering.write(&[1]);
        tiering.stop(1);
        tiering.controller.fence(&[1]);
        tiering.elect(2, &[2]);
        own_records.iter().for_each(|value| tiering.write(&[*value]));
        for (stopped, leader) in [(2, 1), (1, 2)] {
            tiering.stop(stopped);
            tiering.elect(leader, &[leader]);
            tiering.controller.change_partition(|partition| partition.recovery_state = RecoveryState::Recovering);
            tiering.boot(leader);
            if leader == 1 {
                tiering.set(&TIERED);
                tiering.write_to_bucket(&[2, 3]);
            }
        }
        tiering.write(&[4]);
        assert_eq!(tiering.read(0), [1, 2, 3, 4]);
        tiering.boot(1);
        await_condition("the other follows", || tiering.state(1).log_end_offset == 4);
    }
}

#[test]
fn nothing_expires_before_a_restarted_broker_knows_its_topics_settings() {
    let mut tiering = Tiering::start(1, &[("retention.ms", "-1")]);
    tiering.write(&[1]);
    tiering.stop(1);
    let manager = tiering.open(1).manager;
    manager.partition(AT).unwrap().apply_retention();
    assert_eq!(manager.partition_state(AT).map(|state| (state.log_start_offset, state.high_watermark)), Some((0, 1)));
}

#[test]
fn an_unclean_leader_keeps_its_log_if_the_epoch_of_the_last_remote_record_is_unknown() {
    let mut tiering = Tiering::start(1, &TIERED[..2]);
    tiering.disable_rolling_by_age();
    tiering.write(&[1]);
    tiering.write(&[2]);
    let last_epoch = tiering.state(1).leader_epoch;
    tiering.stop(1);
    // The state after a crash: the epochs start at a new log start offset, which was not checkpointed yet.
    std::fs::write(tiering.path(1).join("orders-0/leader-epoch-checkpoint"), format!("0\n1\n{last_epoch} 1\n"))
        .unwrap();
    let log = RemoteLog { usage: RemoteLogUse::Tiered, end: 1, bytes: 1, last_epoch, ..tiering.remote() };
    let record = MetadataRecord::SetRemoteLog { at: AT, log: Some(Arc::new(log)) };
    tiering.controller.change(|image| image.replay_record(&record));
    tiering.elect(1, &[1]);
    tiering.controller.change_partition(|partition| partition.recovery_state = RecoveryState::Recovering);
    tiering.boot(1);
    tiering.write(&[3]);
    assert_eq!(tiering.state(1).log_end_offset, 3);
}
