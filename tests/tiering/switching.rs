//! Tiering is turned off and on while the leader's copier waits, and so cannot take note.

use raftsman_client::{OffsetAt, ResourceKind};
use raftsman_testkit::{WAIT_TIMEOUT, wait_until};

use super::records::at;
use super::rig::{LAG, Rig, SMALL_SEGMENTS, Store};

const QUOTA: &str = "remote.log.manager.copy.max.bytes.per.second";

#[test]
fn records_that_were_deleted_while_tiering_was_off_stay_deleted() {
    let (rig, at) = (Rig::start(Store::directory(), 1, |_| {}), at("events"));
    rig.create(&at.topic, 1, &[SMALL_SEGMENTS, ("remote.log.delete.on.disable", "true")]);
    rig.write(&at, 0..20);
    rig.wait_until_remote(&at, 10);
    rig.alter(ResourceKind::Broker, "1", QUOTA, "1");
    let objects = || rig.objects(&rig.directory(&at.topic)).len();
    let before = objects();
    rig.write(&at, 20..60);
    wait_until("an upload to use up the quota", WAIT_TIMEOUT, || {
        objects() > before && rig.of_topic(LAG, &at.topic) > 0
    });
    rig.alter(ResourceKind::Topic, &at.topic, "remote.storage.enable", "false");
    let deleted = rig.runtime.block_on(rig.client.delete_records(&[(at.clone(), 30)].into())).remove(&at);
    assert_eq!(deleted.unwrap().unwrap(), 30);
    rig.alter(ResourceKind::Topic, &at.topic, "remote.storage.enable", "true");
    assert_eq!(rig.offset(&at, OffsetAt::Earliest), Some(30));
    rig.alter(ResourceKind::Broker, "1", QUOTA, "1000000000");
    rig.wait_until_remote(&at, 50);
    assert_eq!(rig.offset(&at, OffsetAt::Earliest), Some(30));
}
