//! When a replica's first records show in the checkpoint files.

use std::time::Duration;

use raftsman_log::fs::{FileSystem, OpenMode};
use raftsman_types::{TopicId, TopicIdPartition, Uuid};

use super::cluster::{AT, batch};
use super::moving_directories::broker::{A, Broker, create_topic};
use crate::background::housekeeping::Housekeeping;
use crate::{Acks, AppendOrigin};

fn topic(number: u128) -> TopicIdPartition {
    TopicIdPartition { topic_id: TopicId(Uuid((number + 100).to_be_bytes())), partition: 0 }
}

/// Writes a topic's first record, and returns the ticks of 100 ms until the checkpoint has it.
fn ticks_until_checkpointed(broker: &mut Broker, number: u128) -> usize {
    broker.replicas.manager().append(topic(number), batch(&["a"]), Acks::All, AppendOrigin::Client).unwrap();
    let is_checkpointed = |_: &usize| {
        broker.settle();
        let path = "/a/recovery-point-offset-checkpoint".as_ref();
        broker.fs.open(path, OpenMode::Read).is_ok_and(|file| {
            let mut bytes = vec![0; file.length().unwrap() as usize];
            file.read_at(&mut bytes, 0).unwrap();
            String::from_utf8(bytes).unwrap().contains(&format!("\nt{number} 0 1\n"))
        })
    };
    (0..100).find(is_checkpointed).expect("it is checkpointed")
}

#[test]
fn the_more_replicas_there_are_the_rarer_are_checkpoints_for_first_records() {
    for (topics, ticks) in [(10, 1), (2_950, 2)] {
        let mut broker = Broker::start();
        broker.change(|image| {
            (0..topics).for_each(|number| create_topic(image, topic(number), &format!("t{number}"), A))
        });
        broker.settle();
        assert_eq!(ticks_until_checkpointed(&mut broker, 0), 1, "the first among {topics}");
        assert_eq!(ticks_until_checkpointed(&mut broker, 1), ticks, "the second among {topics}");
    }
}

#[test]
fn a_new_log_start_is_durable_without_a_checkpoint_of_the_other_offsets() {
    let mut broker = Broker::start();
    ["a", "b", "c"].into_iter().for_each(|value| broker.produce(value));
    let delete = |broker: &mut Broker, offset| {
        broker.replicas.manager().delete_records(AT, offset).unwrap();
        let is_durable = |_| {
            broker.settle();
            broker.replicas.manager().partition(AT).unwrap().low_watermark() == Some(offset)
        };
        assert!((0..5).any(is_durable), "{offset}");
    };
    delete(&mut broker, 1);
    let files = |broker: &Broker| broker.replicas.manager().partition(AT).unwrap().directory().clone();
    let high_watermarks = files(&broker).files.read_high_watermarks().unwrap();
    broker.produce("d");
    delete(&mut broker, 4);
    assert_eq!(files(&broker).files.read_high_watermarks().unwrap(), high_watermarks);
    broker.restart(true);
    let state = broker.replicas.manager().partition_state(AT).unwrap();
    assert_eq!((state.log_start_offset, state.high_watermark), (4, 4));
}

#[test]
fn housekeeping_wakes_for_a_checkpoint_that_had_to_wait() {
    let broker = Broker::start();
    let manager = broker.replicas.manager();
    let (core, directory) = (manager.core(), manager.partition(AT).unwrap().directory().clone());
    let mut housekeeping = Housekeeping::new(core);
    let wakes_soon = [(); 2].map(|()| {
        core.housekeeping.first_flush(directory.clone());
        housekeeping.run(&manager.inner, core.housekeeping.take());
        housekeeping.next_deadline(core).since(core.now()) < Duration::from_millis(1)
    });
    assert_eq!(wakes_soon, [false, true]);
}
