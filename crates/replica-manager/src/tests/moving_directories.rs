//! Tests the move of a replica to another log directory, running the move one step at a time.

pub(super) mod broker;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use raftsman_log::fs::FileSystem;
use raftsman_log::sim::{Fault, FaultPlan, FaultTarget};
use raftsman_metadata::ConfigResource;
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{
    BrokerId, DirectoryId, LeaderEpoch, Offset, ProducerEpoch, ProducerId, TopicIdPartition, TopicPartition, Uuid,
};

use self::broker::{Broker, MAX_STEPS, create_topic};
use super::cluster::{AT, idempotent_batch, now_ms};
use crate::{Acks, AppendOrigin, Clock, MoveReplicaError, ReplicaRole};

#[test]
fn a_replica_moves_while_it_is_written_to_and_back_again() {
    let mut broker = Broker::start();
    for i in 0..20 {
        broker.produce(&format!("before {i}"));
    }
    broker.move_to("/b/").unwrap();
    broker.replicas.step_move();
    let described = broker.replicas.manager().describe_directories();
    let copy = described[1].replicas.first().expect("the copy is shown");
    assert_eq!((copy.is_future, copy.offset_lag), (true, 20));
    broker.finish_move();
    broker.check("moved", "/b");
    broker.move_to("/a").unwrap();
    broker.finish_move();
    broker.check("moved back", "/a");
    broker.restart(false);
    broker.check("after a restart", "/a");
}

#[test]
fn a_move_back_waits_until_the_old_log_is_deleted() {
    let mut broker = Broker::start();
    broker.produce("one");
    broker.move_to("/b").unwrap();
    while broker.copies() > 0 {
        broker.settle();
        broker.replicas.step_move();
    }
    // A stalled disk blocks the thread that runs the last step.
    let replicas = Arc::clone(&broker.replicas.manager().inner);
    let blocked = replicas.moves.take_due(replicas.core.now()).unwrap();
    broker.move_to("/a").unwrap();
    for _ in 0..20 {
        broker.settle();
        broker.replicas.step_move();
    }
    replicas.moves.step(blocked, &replicas.core, replicas.directories.opened());
    broker.finish_move();
    broker.check("moved back", "/a");
}

/// Kills the broker, or cuts its power, after each possible number of move steps. The move must continue after the
/// restart.
#[test]
fn a_crash_at_any_step_loses_nothing() {
    for loses_power in [false, true] {
        let mut steps = 0;
        loop {
            let mut broker = Broker::start();
            for i in 0..10 {
                broker.produce(&format!("before {i}"));
            }
            broker.move_to("/b").unwrap();
            for step in 0..steps {
                broker.replicas.step_move();
                // For an odd number of steps, skip the last produce, so that the crash immediately follows a move step.
                if step + 1 < steps || steps % 2 == 0 {
                    broker.produce(&format!("during {step}"));
                }
            }
            let was_over = !broker.replicas.step_move() && broker.place() == Path::new("/b");
            broker.restart(loses_power);
            broker.produce("after");
            if broker.copies() > 0 {
                broker.finish_move();
            }
            let place = broker.place();
            broker.check(&format!("{steps} steps, power cut: {loses_power}"), place.to_str().unwrap());
            if was_over {
                assert_eq!(place, Path::new("/b"));
                assert!(steps > 3, "it took {steps} steps");
                break;
            }
            steps += 1;
            assert!(steps < MAX_STEPS, "the move does not end");
        }
    }
}

/// Like `a_crash_at_any_step_loses_nothing`, but also crashes within a step: before each file system change.
#[test]
#[ignore = "slow"]
fn a_crash_between_any_two_changes_of_files_loses_nothing() {
    for fault in [Fault::PowerCut, Fault::ErrorFromHere(std::io::ErrorKind::Other)] {
        for skip in 0.. {
            let mut broker = Broker::start();
            for i in 0..5 {
                broker.produce(&format!("before {i}"));
            }
            broker.fs.inject(FaultPlan { target: FaultTarget::AnyChange, skip, fault });
            let _ = broker.move_to("/b");
            for _ in 0..20 {
                broker.replicas.step_move();
                broker.settle();
            }
            let was_over = !broker.fs.disarm();
            broker.restart(fault == Fault::PowerCut);
            if broker.copies() > 0 {
                broker.finish_move();
            }
            let place = broker.place();
            broker.check(&format!("{fault:?} after {skip} changes"), place.to_str().unwrap());
            if was_over {
                assert_eq!(place, Path::new("/b"));
                assert!(skip > 10, "it took {skip} changes");
                break;
            }
        }
    }
}

#[test]
fn a_move_to_the_current_directory_cancels_the_move() {
    let mut broker = Broker::start();
    broker.produce("one");
    broker.move_to("/b").unwrap();
    broker.replicas.step_move();
    broker.move_to("/a").unwrap();
    assert_eq!(broker.copies(), 0);
    while broker.replicas.step_move() {}
    broker.check("ended", "/a");
    broker.restart(false);
    broker.check("ended and started again", "/a");
}

/// A move completes only after the controller has recorded the new directory. Until then the copy keeps up with the
/// replica.
#[test]
fn without_controllers_the_copy_waits() {
    let mut broker = Broker::start();
    broker.has_controllers = false;
    broker.move_to("/b").unwrap();
    for i in 0..30 {
        broker.replicas.step_move();
        broker.produce(&format!("{i}"));
    }
    assert_eq!((broker.copies(), broker.place()), (1, PathBuf::from("/a")));
    broker.has_controllers = true;
    broker.finish_move();
    broker.check("controllers are back", "/b");
}

#[test]
fn a_full_or_failed_target_ends_the_move_and_nothing_else() {
    let mut broker = Broker::start();
    broker.produce("one");
    broker.move_to("/b").unwrap();
    broker.fs.set_capacity(Some(1));
    while broker.replicas.step_move() {}
    assert_eq!(broker.copies(), 0, "there is no room");
    broker.fs.set_capacity(None);
    broker.clock.0.fetch_add(10_000, Ordering::Relaxed);
    broker.check("the disk was full", "/a");

    broker.move_to("/b").unwrap();
    let fault = Fault::Error(std::io::ErrorKind::PermissionDenied);
    broker.fs.inject(FaultPlan { target: FaultTarget::AnyChange, skip: 0, fault });
    while broker.replicas.step_move() {}
    broker.settle();
    assert_eq!((broker.copies(), broker.replicas.manager().offline_directories()), (0, 1));
    broker.produce("two");
    assert_eq!((broker.values(), broker.place()), (broker.acked.clone(), PathBuf::from("/a")));
    assert_eq!(broker.move_to("/b"), Err(MoveReplicaError::Offline("/b".to_owned())));
}

#[test]
fn what_was_deleted_stays_deleted_and_producers_are_known() {
    let mut broker = Broker::start();
    let manager = broker.replicas.manager().clone();
    let repeated = idempotent_batch(7, 0, "once");
    manager.append(AT, repeated.clone(), Acks::All, AppendOrigin::Client).unwrap();
    broker.settle();
    for i in 0..10 {
        broker.produce(&format!("{i}"));
    }
    manager.delete_records(AT, 4).unwrap();
    broker.move_to("/b").unwrap();
    for _ in 0..4 {
        broker.replicas.step_move();
    }
    manager.delete_records(AT, 6).unwrap();
    broker.finish_move();
    let start = |broker: &Broker| broker.replicas.manager().partition_state(AT).unwrap().log_start_offset;
    assert_eq!((start(&broker), broker.place()), (6, PathBuf::from("/b")));
    let again = broker.replicas.manager().append(AT, repeated.clone(), Acks::All, AppendOrigin::Client).unwrap();
    assert_eq!((again.duplicate, again.base_offset), (true, 0));
    broker.restart(true);
    assert_eq!(start(&broker), 6);
    let again = broker.replicas.manager().append(AT, repeated, Acks::All, AppendOrigin::Client).unwrap();
    assert!(again.duplicate, "its first copy is deleted, but the producer is known");
}

#[test]
fn a_copy_that_starts_again_still_knows_the_producers_of_deleted_batches() {
    let mut broker = Broker::start();
    broker.change(|image| {
        let settings = [("cleanup.policy".into(), "compact,delete".into())].into_iter().collect();
        image.configs.insert(ConfigResource::topic("orders"), Arc::new(settings));
    });
    let keyed = |producer| {
        let mut builder = BatchBuilder::new(Compression::None).producer(ProducerId(producer), ProducerEpoch(0), 0);
        builder.append(now_ms(), Some(b"key"), Some(b"value"), &[]);
        builder.build(0, LeaderEpoch::NONE)
    };
    let append = |broker: &Broker, producer| {
        broker.replicas.manager().append(AT, keyed(producer), Acks::All, AppendOrigin::Client)
    };
    for producer in [7, 8] {
        append(&broker, producer).unwrap();
        broker.settle();
    }
    broker.replicas.manager().delete_records(AT, 1).unwrap();
    broker.move_to("/b").unwrap();
    while broker.replicas.manager().describe_directories()[1].replicas.first().is_none_or(|copy| copy.offset_lag > 0) {
        broker.replicas.step_move();
    }
    // After a restart, the copy of a compacted log counts as outdated.
    broker.restart(false);
    for _ in 0..MAX_STEPS {
        broker.replicas.step_move();
        broker.settle();
    }
    assert_eq!((broker.place(), broker.copies()), (PathBuf::from("/b"), 0));
    // The copy has taken over the producers in memory, so only a restart shows what it has stored.
    broker.restart(false);
    broker.settle();
    assert!(append(&broker, 7).unwrap().duplicate);
}

/// If a replica's log is truncated during a move, its future replica must be truncated to match.
#[test]
fn a_truncated_log_is_copied_as_it_is_now() {
    let mut broker = Broker::start();
    for i in 0..10 {
        broker.produce(&format!("{i}"));
    }
    broker.move_to("/b").unwrap();
    for _ in 0..4 {
        broker.replicas.step_move();
    }
    broker.change_partition(|partition| partition.leader = None);
    broker.replicas.manager().partition(AT).unwrap().truncate(6);
    broker.acked.truncate(6);
    broker.change_partition(|partition| {
        partition.leader = Some(BrokerId(1));
        partition.leader_epoch = partition.leader_epoch.next();
    });
    broker.finish_move();
    broker.check("truncated", "/b");
}

/// As in Kafka, a directory can be chosen for a replica that the broker does not have yet.
#[test]
fn the_directory_of_a_new_replica_can_be_chosen() {
    let mut broker = Broker::start();
    let replica = TopicPartition { topic: "new".into(), partition: 0 };
    let manager = broker.replicas.manager().clone();
    assert_eq!(manager.move_replica(&replica, "/c"), Err(MoveReplicaError::UnknownDirectory("/c".to_owned())));
    assert_eq!(manager.move_replica(&replica, "/b"), Err(MoveReplicaError::UnknownPartition));
    let at = TopicIdPartition { topic_id: raftsman_types::TopicId(Uuid([9; 16])), partition: 0 };
    broker.change(|image| create_topic(image, at, "new", DirectoryId::ZERO));
    assert_eq!(manager.partition_state(at).unwrap().role, ReplicaRole::Leader);
    assert!(broker.fs.exists(Path::new("/b/new-0")).unwrap());
}

#[test]
fn cordoned_directories_get_no_replicas() {
    let mut broker = Broker::start();
    broker.change(|image| {
        let settings = [("cordoned.log.dirs".into(), "/b".into())].into_iter().collect();
        image.configs.insert(ConfigResource::broker(BrokerId(1)), Arc::new(settings));
    });
    assert_eq!(broker.move_to("/b"), Err(MoveReplicaError::Cordoned("/b".to_owned())));
    let cordoned = broker.replicas.manager().describe_directories().iter().map(|d| d.is_cordoned).collect::<Vec<_>>();
    assert_eq!((cordoned, broker.replicas.manager().is_cordoned()), (vec![false, true], false));
    broker.change(|image| {
        image.configs.insert(ConfigResource::broker(BrokerId(1)), Arc::default());
    });
    broker.move_to("/b").unwrap();
    broker.finish_move();
    broker.check("uncordoned", "/b");
}

/// Tests that `replica.alter.log.dirs.io.max.bytes.per.second` limits the speed of a move, while produce requests
/// continue.
#[test]
fn moves_are_throttled() {
    let mut broker = Broker::start();
    let large = "x".repeat(1000);
    for _ in 0..10 {
        broker.produce(&large);
    }
    broker.change(|image| {
        let settings = [("replica.alter.log.dirs.io.max.bytes.per.second".into(), "1000".into())].into_iter().collect();
        image.configs.insert(ConfigResource::cluster(), Arc::new(settings));
    });
    broker.move_to("/b").unwrap();
    let began = broker.clock.monotonic();
    let lag = |broker: &Broker| -> Offset {
        let described = broker.replicas.manager().describe_directories();
        described.iter().flat_map(|d| &d.replicas).filter(|r| r.is_future).map(|r| r.offset_lag).sum()
    };
    while broker.replicas.step_move() {}
    assert!(lag(&broker) > 0);
    broker.finish_move();
    let took = broker.clock.monotonic().since(began);
    assert!(took >= std::time::Duration::from_secs(5), "10 KB at 1 KB a second took {took:?}");
    broker.check("throttled", "/b");
}
