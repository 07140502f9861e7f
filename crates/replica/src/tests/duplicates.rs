//! A disk returns with a replica that was created again on another disk.

use std::path::Path;

use raftsman_log::fs::FileSystem;

use super::moving_directories::broker::{B, Broker, PATHS};
use super::stale_metadata::{broker_with_old_records, clean_up};

/// Runs the broker with a new, empty replica in its second directory, and then with both.
fn with_second_copy(broker: &mut Broker, meanwhile: impl FnOnce(&mut Broker)) {
    let (replica, hidden) = (Path::new("/a/orders-0"), Path::new("/hidden"));
    let led = (**broker.image.partition(super::cluster::AT).unwrap()).clone();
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
        let settings = broker.replicas.manager().partition(super::cluster::AT).unwrap().settings_for_copy();
        assert_eq!((settings.log.retention_ms, settings.log.segment_bytes), (-1, 1000));
    }
}
