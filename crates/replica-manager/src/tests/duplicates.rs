//! Tests a broker that finds a replica in two log directories, because a disk was reattached after the replica had been
//! recreated on another disk.

use std::path::Path;

use raftsman_log::fs::{FileSystem, OpenMode};
use raftsman_types::{TopicId, TopicIdPartition, Uuid};

use super::cluster::{AT, batch};
use super::moving_directories::broker::{B, Broker, PATHS, create_topic};
use super::stale_metadata::{broker_with_old_records, clean_up};
use crate::{Acks, AppendOrigin};

/// Hides the replica in the first log directory, and restarts the broker with an empty replica in the second. Runs
/// `meanwhile`, then restores the hidden replica and restarts the broker with both copies.
fn with_second_copy(broker: &mut Broker, meanwhile: impl FnOnce(&mut Broker)) {
    let (replica, hidden) = (Path::new("/a/orders-0"), Path::new("/hidden"));
    let led = (**broker.image.partition(AT).unwrap()).clone();
    broker.change_partition(|state| (state.leader, state.isr, state.directories) = (None, Vec::new(), vec![B]));
    assert!(broker.replicas.manager().shutdown());
    broker.fs.rename(replica, hidden).unwrap();
    broker.restart(false);
    broker.change_partition(|state| {
        (state.leader, state.isr, state.leader_epoch) = (led.leader, led.isr, state.leader_epoch.next())
    });
    assert_eq!((broker.place(), broker.values().len()), (PATHS[1].into(), 0));
    meanwhile(broker);
    broker.fs.rename(hidden, replica).unwrap();
    broker.restart(false);
}

fn strays(broker: &Broker) -> [usize; 2] {
    PATHS.map(|path| {
        broker.fs.list(Path::new(path)).unwrap().iter().filter(|entry| entry.name.ends_with("-stray")).count()
    })
}

#[test]
fn a_full_copy_wins_over_an_empty_one() {
    let mut broker = broker_with_old_records();
    let records = broker.values();
    with_second_copy(&mut broker, |_| {});
    clean_up(&broker);
    assert_eq!((broker.values(), strays(&broker)), (records, [0, 0]));
}

#[test]
fn copies_that_have_diverged_are_both_kept_whichever_is_longer() {
    for count in [1, 30] {
        let mut broker = broker_with_old_records();
        with_second_copy(&mut broker, |broker| (0..count).for_each(|_| broker.produce("new")));
        assert_eq!((broker.values().len(), strays(&broker)), (count, [1, 0]));
        let settings = broker.replicas.manager().partition(AT).unwrap().as_move_source().settings_for_copy();
        assert_eq!((settings.log.retention_ms, settings.log.segment_bytes), (-1, 1000));
    }
}

#[test]
fn an_older_copy_is_not_claimed_in_place_of_one_that_is_missing_or_corrupt() {
    let corruptions: [fn(&Broker); 2] = [
        |broker| broker.fs.rename(Path::new("/b/orders-0"), Path::new("/gone")).unwrap(),
        |broker| broker.fs.remove_file(Path::new("/b/orders-0/00000000000000000000.log")).unwrap(),
    ];
    for corruption in corruptions {
        let mut broker = Broker::start();
        broker.produce("old");
        with_second_copy(&mut broker, |broker| {
            (0..2).for_each(|_| broker.produce("new"));
            assert!(broker.replicas.manager().shutdown());
            corruption(broker);
        });
        assert!(broker.replicas.manager().missing().gone.contains(&AT));
        assert_eq!(broker.image.partition(AT).unwrap().directories, [B]);
    }
}

#[test]
fn journalled_records_of_a_directory_that_is_missing_for_one_start_can_be_put_back() {
    let mut broker = Broker::start();
    (0..3).for_each(|_| broker.produce("in the segment"));
    broker.writes_behind = false;
    broker.produce("in the journal");
    let (replica, hidden) = (Path::new("/a/orders-0"), Path::new("/hidden"));
    broker.fs.kill();
    broker.fs.rename(replica, hidden).unwrap();
    broker.reopen(false);
    let mut names = broker.fs.list(Path::new("/a")).unwrap().into_iter().map(|entry| entry.name);
    let name = names.find(|name| name.starts_with("unreplayed_")).unwrap();
    let saved = broker.fs.open(&Path::new("/a").join(&name), OpenMode::Read).unwrap();
    let mut bytes = vec![0; saved.length().unwrap() as usize];
    assert_eq!(saved.read_at(&mut bytes, 0).unwrap(), bytes.len());
    let segment = broker.fs.open(&hidden.join("00000000000000000000.log"), OpenMode::ReadWrite).unwrap();
    segment.write_all_at(&bytes, name.rsplit('_').next().unwrap().parse().unwrap()).unwrap();
    broker.fs.rename(hidden, replica).unwrap();
    broker.restart(false);
    assert_eq!(broker.values(), broker.acked);
}

#[test]
fn a_kill_during_a_move_does_not_make_a_deleted_replica_look_lost() {
    let mut broker = Broker::start();
    let deleted = TopicIdPartition { topic_id: TopicId(Uuid([9; 16])), partition: AT.partition };
    broker.change(|image| create_topic(image, deleted, "deleted", B));
    broker.produce("moved");
    broker.move_to(PATHS[1]).unwrap();
    broker.replicas.step_move();
    for _ in 0..100 {
        broker.settle();
    }
    broker.replicas.manager().append(deleted, batch(&["gone"]), Acks::All, AppendOrigin::Client).unwrap();
    broker.settle();
    broker.change(|image| _ = (image.topics.remove(&deleted.topic_id), image.topic_ids.remove("deleted")));
    assert_eq!(broker.copies(), 1);
    broker.reopen(false);
    let names = broker.fs.list(Path::new(PATHS[1])).unwrap();
    assert!(names.iter().all(|entry| !entry.name.starts_with("unreplayed_")), "{names:?}");
}
