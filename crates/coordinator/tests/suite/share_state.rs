//! The share coordinator and deleted topics.

use raftsman_coordinator::runtime::DeletedTopic;
use raftsman_coordinator::share_state::{Action, Key, Request, ShareState};

use crate::harness::BenchOf;
use crate::harness::consumer::{change, id_of};
use crate::harness::script::Line;

#[test]
fn share_state_is_kept_for_as_long_as_its_topic_can_be_undeleted() {
    let mut bench = BenchOf::<ShareState>::new(());
    let apply = |bench: &mut BenchOf<ShareState>, line| {
        bench.change_topics(change(&bench.image, &Line::parse(line)).unwrap());
        bench.shard.state().len()
    };
    apply(&mut bench, "topic t");
    let key = Key { group: "g".into(), topic: id_of("t"), partition: 0 };
    bench.respond(0, "c", &Request { key, action: Action::Read { leader_epoch: 0 } }).unwrap();
    apply(&mut bench, "delete-topic t");
    bench.delete_topics(&[DeletedTopic { name: "t".into(), id: id_of("t") }]);
    bench.reload();
    bench.pass_to(3_000_000);
    assert_eq!(apply(&mut bench, "undelete-topic t id=t"), 1);
    assert_eq!(apply(&mut bench, "delete-topic t"), 1);
    assert_eq!(apply(&mut bench, "expire-topic t"), 0);
}
