//! Parses the steps in `tests/transcripts` that concern remote logs, restores and deleted topics. Also tests the cases
//! that a transcript cannot express.

use raftsman_controller::decide::{AlterRemoteLogs, ClusterSettings, KafkaRequest, Reply, ReportRemovals, Request};
use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;
use raftsman_metadata::{
    MetadataDelta, RemoteLog, RemoteLogChange, RemoteLogRequest, RemoteLogUse, RestoredPartition, RestoredTopic,
    TopicSource,
};
use raftsman_protocol::messages::create_topics::CreatableTopic;
use raftsman_protocol::messages::delete_topics::DeleteTopicsRequest;
use raftsman_types::{ErrorCode, LeaderEpoch, TopicId, TopicIdPartition, Uuid};

use crate::support::{World, new_topic};
use crate::transcripts::{number, pairs, topic_partition};

fn given(words: &[&str], key: &str) -> Option<i32> {
    pairs(words).into_iter().find(|(name, _)| *name == key).map(|(_, value)| number(value))
}

/// Returns the id of the deleted topic with this name. Falls back to the live topic, and then to an unknown id.
fn id_of(world: &World, name: &str) -> TopicId {
    let deleted = world.image.deleted_topics.values().find(|deleted| &*deleted.topic.name == name);
    deleted
        .map(|deleted| deleted.topic.id)
        .or(world.image.topic_ids.get(name).copied())
        .unwrap_or(TopicId(Uuid([9; 16])))
}

fn log(words: &[&str]) -> Option<RemoteLog> {
    let usages = [("tiered", RemoteLogUse::Tiered), ("restoring", RemoteLogUse::Restoring)];
    let usage = usages.iter().find(|(word, _)| words.contains(word)).map(|(_, usage)| *usage).unwrap_or_default();
    let (end, last_epoch) = (given(words, "end")?.into(), LeaderEpoch(given(words, "last-epoch").unwrap_or(0)));
    Some(RemoteLog { usage, end, last_epoch, manifest: Some("a b.manifest".into()), ..RemoteLog::default() })
}

pub fn with_source(name: &str, partitions: i32, settings: &[(&str, &str)], source: &TopicSource) -> CreatableTopic {
    let entries = source.to_entries();
    let entries = entries.iter().map(|(key, value)| (key.as_str(), value.as_str()));
    new_topic(name, partitions, -1, &entries.chain(settings.iter().copied()).collect::<Vec<_>>())
}

pub fn request(world: &World, words: &[&str]) -> Request {
    match words[0] {
        // `remote t-0 based-on=0 end=5 tiered` replaces the remote log of `t-0`, or removes it if `end` is omitted.
        // `remote t-0 start=3` advances its start offset.
        "remote" => {
            let (topic, partition) = topic_partition(words[1]);
            let state = world.partition(topic, partition);
            let mut sender = world.reference(given(words, "sender").or(state.leader.map(|id| id.0)).unwrap());
            sender.broker_epoch.0 += i64::from(given(words, "broker-epoch").unwrap_or(0));
            let change = match given(words, "based-on") {
                Some(version) => RemoteLogChange::Replace { based_on: version as u64, log: log(words) },
                None => RemoteLogChange::AdvanceStart(given(words, "start").unwrap().into()),
            };
            let leader_epoch = LeaderEpoch(state.leader_epoch.0 + given(words, "leader-epoch").unwrap_or(0));
            let requests = vec![RemoteLogRequest { at: world.at(topic, partition), leader_epoch, change }];
            Request::AlterRemoteLogs(AlterRemoteLogs { sender, requests })
        }
        // `restore t id=1 epoch=4 end=5 restoring producers=45 cleanup.policy=compact` restores `t` from a backup.
        // `producers=45` sets the backup's next producer id to 2⁴⁵.
        "restore" => {
            let partition =
                RestoredPartition { leader_epoch: LeaderEpoch(given(words, "epoch").unwrap()), log: log(words) };
            let source = TopicSource::Backup(RestoredTopic {
                topic_id: given(words, "id").map_or_else(|| id_of(world, words[1]), |id| TopicId(Uuid([id as u8; 16]))),
                next_producer_id: 1 << given(words, "producers").unwrap_or(0),
                partitions: vec![partition],
            });
            let settings: Vec<_> = pairs(words).into_iter().filter(|(key, _)| key.contains('.')).collect();
            let topic = with_source(words[1], given(words, "partitions").unwrap_or(1), &settings, &source);
            world.create_topic(CreatableTopic { replication_factor: 2, ..topic }, false)
        }
        // `undelete t` undeletes topic `t`. `undelete t as u` also renames it to `u`.
        "undelete" => {
            let source = TopicSource::Deleted(id_of(world, words[1]));
            world.create_topic(with_source(words[words.len() - 1], -1, &[], &source), false)
        }
        // `lost 1 t-0`: broker 1 reports that it no longer has the files of `t-0`.
        "lost" => {
            let (topic, partition) = topic_partition(words[2]);
            let at = TopicIdPartition { topic_id: id_of(world, topic), partition };
            let mut epoch = world.image.deleted_partition(at).or(world.image.partition(at)).unwrap().partition_epoch;
            epoch.0 += given(words, "partition-epoch").unwrap_or(0);
            let sender = world.reference(number(words[1]));
            Request::ReportRemovals(ReportRemovals { sender, lost: vec![(at, epoch)], emptied: Vec::new() })
        }
        "emptied" => {
            let emptied = world.image.abandoned_prefixes.keys().copied().collect();
            Request::ReportRemovals(ReportRemovals { sender: world.any_sender(), lost: Vec::new(), emptied })
        }
        "expire" => Request::ExpireDeletedTopics,
        other => panic!("unknown step {other}"),
    }
}

fn step(world: &mut World, line: &str) -> Reply {
    world.run(&request(world, &line.split(' ').collect::<Vec<_>>())).reply
}

pub fn delete(world: &mut World, name: &str) {
    let request = DeleteTopicsRequest { topic_names: vec![name.to_owned().into()], ..Default::default() };
    world.run(&world.forwarded(5, KafkaRequest::DeleteTopics(request)));
    assert!(world.image.topic_by_name(name).is_none());
}

fn with_topic(settings: ClusterSettings) -> World {
    let mut world = World::new(settings);
    world.start(1);
    world.run(&world.create_topic(new_topic("t", 1, 1, &[]), false));
    world
}

#[test]
fn without_undelete_a_topic_with_objects_leaves_only_its_prefix() {
    let mut world = with_topic(ClusterSettings { deleted_topic_retention_ms: 0, ..ClusterSettings::default() });
    let (before, at) = (world.image.clone(), world.at("t", 0));
    step(&mut world, "remote t-0 based-on=0 end=5");
    let delta = MetadataDelta::between(&before, &world.image);
    assert_eq!(delta, MetadataDelta { remote_logs: vec![at], ..MetadataDelta::default() });
    assert!(!delta.is_empty());
    delete(&mut world, "t");
    assert!(world.image.deleted_topics.is_empty() && world.image.remote_logs.is_empty());
    assert_eq!(world.image.abandoned_prefixes.get(&at.topic_id), Some(&world.wall_time));
}

#[test]
fn nothing_new_is_written_before_its_level_is_finalized() {
    let mut world = with_topic(ClusterSettings::default());
    world.image.features.insert(RAFTSMAN_METADATA_VERSION.into(), 1);
    let rejected = Reply::AlterRemoteLogs(Ok(vec![ErrorCode::UnsupportedVersion]));
    assert_eq!(step(&mut world, "remote t-0 based-on=0 end=5"), rejected);
    assert!(format!("{:?}", step(&mut world, "restore r id=1 epoch=1")).contains("raftsman.metadata.version=2"));
    delete(&mut world, "t");
    assert!(world.image.deleted_topics.is_empty() && world.image.topics.is_empty());
}

#[test]
#[ignore = "slow"]
fn a_flood_of_deletions_pushes_the_oldest_topics_out() {
    for (topics, partitions, kept) in [(1_002, 1, 1_000), (6, 10_000, 5)] {
        let mut world = World::new(ClusterSettings::default());
        world.start(1);
        for n in 0..topics {
            world.run(&world.create_topic(new_topic(&format!("t{n}"), partitions, 1, &[]), false));
            delete(&mut world, &format!("t{n}"));
            world.wall_time.0 += 1;
        }
        let is_kept = |name: &str| world.image.deleted_topics.values().any(|deleted| &*deleted.topic.name == name);
        assert_eq!(world.image.deleted_topics.len(), kept);
        assert!(!is_kept("t0") && is_kept(&format!("t{}", topics - 1)));
    }
}
