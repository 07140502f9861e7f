//! Tests of AlterLink, and of the restrictions that mirror topics impose on other requests.

use raftsman_controller::decide::{ClusterSettings, KafkaRequest, KafkaResponse, Reply, Request};
use raftsman_metadata::LinkState::{
    Aborting, Adopting, FailedOver, FailingOver, Following, Promoted, Promoting, Recopying, Sealing,
};
use raftsman_metadata::{
    Acl, Authorizer, AuthorizerSettings, ConfigResource, CopyFailure, LinkState, MetadataEntry, MetadataImage,
    MetadataRecord, Mirror, Operation, Resource, features,
};
use raftsman_protocol::messages::alter_link::{
    AlterLinkRequest, AlterLinkResponse, GrownTopic, LinkProperty, LinkSync, MirrorUpdate, SourceAcl, SourceConfig,
    SourceGroupConfig, SourceGroupConfigs, SourceLog, SourceTopic, UpdatedEnd, UpdatedFailure,
};
use raftsman_protocol::messages::create_partitions::{CreatePartitionsRequest, CreatePartitionsTopic};
use raftsman_protocol::messages::delete_topics::DeleteTopicsRequest;
use raftsman_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use raftsman_rpc::metadata::Batch;
use raftsman_types::{UserGroups, Uuid};

use crate::support::{World, new_topic, text};

fn source(name: &'static str, partitions: i32) -> SourceTopic {
    let configs = vec![SourceConfig { key: "retention.ms".into(), value: partitions.to_string().into() }];
    SourceTopic { name: name.into(), topic_id: Uuid([9; 16]), partitions, configs, ..Default::default() }
}

pub fn request(action: &'static str, topics: &[&'static str]) -> AlterLinkRequest {
    AlterLinkRequest {
        name: "old".into(),
        action: action.into(),
        topics: topics.iter().map(|name| (*name).into()).collect(),
        properties: vec![LinkProperty { key: "sasl.jaas.config".into(), value: "hunter2".into() }],
        sync: LinkSync { source_cluster_id: "source".into(), topics: vec![source("orders", 1)], ..Default::default() },
        ..Default::default()
    }
}

/// Sends the request, and checks that the resulting records round-trip through the log encoding and through a snapshot.
fn send(world: &mut World, request: AlterLinkRequest) -> AlterLinkResponse {
    let outcome = world.run(&world.forwarded(0, KafkaRequest::AlterLink(request)));
    assert!(!format!("{outcome:?}").contains("hunter2"));
    let entry = MetadataEntry { base_version: 1, records: outcome.records().cloned().collect() };
    assert_eq!(MetadataEntry::try_from(&Batch::from(&entry)).unwrap(), entry);
    let restored = MetadataImage::from_snapshot(0, world.image.to_records());
    assert_eq!((&restored.links, &restored.mirrors), (&world.image.links, &world.image.mirrors));
    assert_eq!(restored.deleted_mirrors, world.image.deleted_mirrors);
    let Reply::Forwarded(Ok(KafkaResponse::AlterLink(response))) = outcome.reply else { panic!("{outcome:?}") };
    response
}

fn rejection(world: &mut World, request: AlterLinkRequest) -> String {
    let version = world.image.version;
    let message = send(world, request).error_message.unwrap();
    assert_eq!(world.image.version, version);
    message.into()
}

fn sync(world: &mut World, change: impl FnOnce(&mut LinkSync)) -> AlterLinkResponse {
    let mut request = request("sync", &[]);
    request.sync.link_epoch = world.image.links["old"].epoch;
    change(&mut request.sync);
    send(world, request)
}

fn unlinked() -> World {
    let mut world = World::new(ClusterSettings { deleted_topic_retention_ms: 1000, ..ClusterSettings::default() });
    world.start(1);
    world
}

fn linked() -> World {
    let mut world = unlinked();
    assert_eq!(send(&mut world, request("create", &[])).topics.len(), 1);
    world
}

fn mirror(world: &World) -> &Mirror {
    &world.image.mirrors[&world.at("orders", 0).topic_id]
}

/// Asks to move the mirror topic `orders` to `state`, as the link coordinator does, and returns the resulting state.
/// `change` modifies the update before it is sent.
fn advance(world: &mut World, state: LinkState, change: fn(&mut MirrorUpdate)) -> LinkState {
    let leader_epoch = world.partition("orders", 0).leader_epoch.0;
    let ends = vec![UpdatedEnd { leader_epoch, end_offset: 7, source_end_offset: 9, open_transactions: vec![3] }];
    let (topic_id, mirror_epoch) = (world.at("orders", 0).topic_id.0, mirror(world).epoch);
    let mut update = MirrorUpdate { topic_id, mirror_epoch, state: state.code(), ends, ..Default::default() };
    change(&mut update);
    sync(world, |sync| sync.updates.push(update));
    mirror(world).state
}

#[test]
fn commands_have_dry_runs_and_can_be_repeated() {
    let world = &mut unlinked();
    for action in ["create", "pause", "resume", "promote", "failover"] {
        let version = world.image.version;
        let dry = send(world, AlterLinkRequest { validate_only: true, ..request(action, &[]) });
        assert!(dry.is_changed && world.image.version == version, "{action}");
        assert_eq!(send(world, request(action, &[])), dry);
        let again = send(world, request(action, &[]));
        assert_eq!((again.error_code, again.is_changed), (0, false), "{action}");
    }
}

#[test]
fn a_link_needs_the_feature_level_and_one_other_cluster() {
    let world = &mut linked();
    for (cluster, words) in [("cluster", "itself"), ("third", "follows cluster source")] {
        let mut create = request("create", &[]);
        create.sync.source_cluster_id = cluster.into();
        assert!(rejection(world, create).contains(words));
    }
    world.image.features.insert(features::RAFTSMAN_METADATA_VERSION.into(), 2);
    assert!(rejection(world, request("create", &[])).contains("raftsman.metadata.version=3"));
}

#[test]
fn a_promotion_needs_current_reports_of_all_leaders() {
    let world = &mut linked();
    send(world, request("promote", &[]));
    assert_eq!(advance(world, Promoted, |_| ()), Promoting);
    assert_eq!(advance(world, Sealing, |_| ()), Sealing);
    assert_eq!(advance(world, Promoted, |update| update.mirror_epoch -= 1), Sealing);
    assert_eq!(advance(world, Promoted, |update| update.ends[0].leader_epoch += 1), Sealing);
    assert_eq!(advance(world, Promoted, |update| update.ends.clear()), Sealing);
    assert_eq!(advance(world, Promoted, |_| ()), Promoted);
    assert_eq!((mirror(world).ends[0].offset, world.partition("orders", 0).leader_epoch.0), (7, 1));

    sync(world, |sync| (sync.is_complete, sync.topics) = (true, vec![source("orders", 5), source("late", 1)]));
    assert_eq!(world.image.topic_by_name("orders").unwrap().partitions.len(), 1);
    assert_eq!(world.image.mirrors[&world.at("late", 0).topic_id].state, Promoting);
    assert_eq!(world.image.links["old"].state, Promoting);
}

#[test]
fn a_failover_cannot_be_cancelled_and_keeps_its_report() {
    let world = &mut linked();
    assert!(rejection(world, request("delete", &[])).contains("read-only topics: orders"));
    send(world, request("failover", &[]));
    send(world, request("resume", &[]));
    assert_eq!(advance(world, FailedOver, |_| ()), FailingOver);
    assert_eq!(advance(world, Aborting, |_| ()), Aborting);
    assert_eq!(advance(world, FailedOver, |update| update.ends[0].open_transactions.clear()), FailedOver);
    assert_eq!(world.image.links["old"].state, FailedOver);
    assert!(send(world, request("delete", &[])).is_changed);
    assert_eq!(mirror(world).ends[0].aborted_producers, [3]);
}

#[test]
fn a_recopy_keeps_the_failed_copy_as_a_deleted_topic() {
    let world = &mut linked();
    let old = world.at("orders", 0).topic_id;
    advance(world, Following, |update| {
        update.failures.push(UpdatedFailure { partition: 0, failure: CopyFailure::Diverged.code() })
    });
    assert!(rejection(world, request("promote", &[])).contains("raftsman link recopy old --topic orders"));
    send(world, request("recopy", &["orders"]));
    assert_eq!(mirror(world).state, Recopying);
    assert_eq!(advance(world, Following, |_| ()), Following);
    assert!(world.at("orders", 0).topic_id != old && world.image.deleted_topics.contains_key(&old));
}

#[test]
fn only_the_link_changes_a_mirror_topic() {
    let world = &mut linked();
    let set = |key: &'static str| {
        let configs = vec![AlterableConfig { name: key.into(), config_operation: 0, value: Some("9".into()) }];
        let resources = vec![AlterConfigsResource { resource_type: 2, resource_name: "orders".into(), configs }];
        KafkaRequest::IncrementalAlterConfigs(IncrementalAlterConfigsRequest { resources, validate_only: false })
    };
    let topics = vec![CreatePartitionsTopic { name: "orders".into(), count: 3, assignments: None }];
    let grow = KafkaRequest::CreatePartitions(CreatePartitionsRequest { topics, ..Default::default() });
    let delete =
        KafkaRequest::DeleteTopics(DeleteTopicsRequest { topic_names: vec!["orders".into()], ..Default::default() });
    for request in [set("retention.ms"), grow, delete] {
        let outcome = world.run(&world.forwarded(1, request));
        assert!(outcome.entries.is_empty() && text::reply(&outcome.reply)[0].contains("link old"), "{outcome:?}");
    }
    world.run(&world.forwarded(1, set("flush.ms")));
    sync(world, |sync| sync.topics = vec![source("orders", 2)]);
    sync(world, |sync| sync.topics = vec![SourceTopic { topic_id: Uuid([8; 16]), ..source("orders", 3) }]);
    assert_eq!(world.image.topic_by_name("orders").unwrap().partitions.len(), 2);
    let value = |key| &**world.image.config(&ConfigResource::topic("orders"), key).unwrap();
    assert_eq!((value("retention.ms"), value("flush.ms")), ("2", "9"));
}

#[test]
fn only_create_adopts_a_topic_and_only_the_one_that_was_promoted() {
    let world = &mut unlinked();
    world.run(&world.create_topic(new_topic("orders", 1, 1, &[]), false));
    assert_eq!(send(world, request("create", &[])).notes[0].kind, "name-taken");
    let mut create = request("create", &[]);
    create.sync.topics[0].promoted_from = world.at("orders", 0).topic_id.0;
    assert!(!sync(world, |sync| sync.topics.clone_from(&create.sync.topics)).is_changed);
    send(world, create);
    assert_eq!(mirror(world).state, Adopting);
}

#[test]
fn a_rewind_returns_to_the_later_of_both_clusters_switches() {
    // This cluster failed over at offset 7. Each case gives the offset at which the source cluster promoted its own
    // copy (if it did), the source log's start and end, and the expected `needed_from` and `common_end`.
    for (promoted_end, (start, end), needed_from, common_end) in [
        (None, (2, 9), 2, 7),
        (Some(5), (2, 9), 2, 7),
        (Some(8), (2, 9), 2, 8),
        (None, (8, 9), -1, 7),
        (None, (0, 6), 0, 0),
    ] {
        let world = &mut linked();
        send(world, request("failover", &[]));
        advance(world, Aborting, |_| ());
        advance(world, FailedOver, |_| ());
        let mut rewind = request("rewind", &[]);
        let source = &mut rewind.sync.topics[0];
        source.logs = vec![SourceLog { start, first_wanted: start, end }];
        if let Some(end) = promoted_end {
            (source.promoted_from, source.promoted_ends) = (world.at("orders", 0).topic_id.0, vec![end]);
        }
        assert!(send(world, rewind.clone()).is_changed && !send(world, rewind.clone()).is_changed);
        let offsets = mirror(world).offsets[0];
        assert_eq!((offsets.needed_from, offsets.common_end), (needed_from, common_end));
        assert_eq!(
            (advance(world, Following, |_| ()), world.image.links["old"].state),
            (LinkState::Stopping, Following)
        );

        // Fail over again before the rewind has truncated the log. The log still has local records after `common_end`,
        // and they must not count as records mirrored from the source cluster.
        send(world, request("failover", &[]));
        advance(world, Aborting, |update| update.ends[0].end_offset = 20);
        assert_eq!(mirror(world).ends[0].offset, common_end);
        world.image.features.insert(features::RAFTSMAN_METADATA_VERSION.into(), 3);
        assert!(rejection(world, rewind).contains("raftsman.metadata.version=4"));
    }
}

#[test]
fn topics_need_their_own_permissions() {
    let world = &mut linked();
    world.authorizer = Authorizer::standard(AuthorizerSettings::default());
    world.image.allow_all_but("alice", &[(Operation::Delete, Resource::Topic("orders"))]);
    assert!(rejection(world, request("recopy", &["orders"])).contains("Delete permission"));
    world.image.allow_all_but("alice", &["orders", "secret"].map(|name| (Operation::Alter, Resource::Topic(name))));
    for action in ["create", "update", "pause", "resume", "promote", "failover", "delete"] {
        assert!(rejection(world, request(action, &[])).contains("Alter permission"), "{action}");
    }
    let response = sync(world, |sync| sync.topics = vec![source("secret", 1)]);
    assert!(!response.is_changed && response.notes[0].kind == "permission");
}

#[test]
fn group_settings_are_checked_like_a_change_by_the_links_owner() {
    let world = &mut linked();
    world.authorizer = Authorizer::standard(AuthorizerSettings::default());
    let dead_letters = "errors.deadletterqueue.topic.name";
    for (key, denied, expected) in [
        (dead_letters, Some((Operation::AlterConfigs, Resource::Group("workers"))), Some("group-settings")),
        (dead_letters, Some((Operation::Write, Resource::Topic("dlq.jobs"))), Some("group-settings")),
        ("share.delivery.order", None, Some("group")),
        (dead_letters, None, None),
    ] {
        world.image.allow_all_but("alice", denied.as_slice());
        let configs = vec![SourceGroupConfig { key: key.into(), value: "dlq.jobs".into() }];
        let group = SourceGroupConfigs { group_id: "workers".into(), configs };
        let response = sync(world, |sync| sync.group_configs.push(group));
        assert_eq!(response.notes.first().map(|note| &*note.kind), expected, "{response:?}");
        assert_eq!(world.image.configs.contains_key(&ConfigResource::group("workers")), expected.is_none());
    }
}

#[test]
fn a_link_deletes_only_the_acls_that_it_has_added() {
    let world = &mut unlinked();
    world.authorizer = Authorizer::standard(AuthorizerSettings::default());
    world.image.allow_all_but("alice", &[]);
    let [local, copied] = ["local", "copied"].map(|name| Acl::allow("bob", Operation::Read, Resource::Topic(name)));
    world.image.replay_record(&MetadataRecord::CreateAcl { id: Uuid([77; 16]), acl: local.clone().into() });
    let before = world.image.acls.len();
    send(world, AlterLinkRequest { copies_acls: true, ..request("create", &[]) });
    let acls = [(2, "local"), (2, "copied"), (4, "kafka-cluster")].map(|(resource_type, name)| SourceAcl {
        resource_type,
        resource_name: name.into(),
        pattern_type: 3,
        principal: "User:bob".into(),
        host: "*".into(),
        operation: 3,
        permission_type: 3,
    });
    sync(world, |sync| sync.acls = Some(acls.into()));
    sync(world, |sync| sync.acls = None);
    assert!(world.image.acls.contains(&copied) && world.image.acls.len() == before + 1);
    sync(world, |sync| sync.acls = Some(Vec::new()));
    assert!(world.image.acls.contains(&local) && world.image.acls.len() == before);
}

#[test]
fn a_forced_resume_affects_only_named_or_failed_topics() {
    let world = &mut linked();
    for topics in [&[][..], &["orders"]] {
        send(world, AlterLinkRequest { force: true, ..request("resume", topics) });
        assert_eq!(mirror(world).accepts_gaps, !topics.is_empty());
    }
}

/// Asks to move `topics` to `state` in one request, and returns the resulting states of `a`, `b` and `orders`.
fn advance_all(world: &mut World, state: LinkState, topics: &[&str]) -> [LinkState; 3] {
    let update = |name: &&str| {
        let (topic_id, leader_epoch) = (world.at(name, 0).topic_id, world.partition(name, 0).leader_epoch.0);
        let (mirror_epoch, ends) =
            (world.image.mirrors[&topic_id].epoch, vec![UpdatedEnd { leader_epoch, ..Default::default() }]);
        MirrorUpdate { topic_id: topic_id.0, mirror_epoch, state: state.code(), ends, ..Default::default() }
    };
    let updates = topics.iter().map(update).collect();
    sync(world, |sync| sync.updates = updates);
    ["a", "b", "orders"].map(|name| world.image.mirrors[&world.at(name, 0).topic_id].state)
}

#[test]
fn the_topics_of_a_promotion_finish_together_and_are_cancelled_together() {
    let world = &mut linked();
    sync(world, |sync| sync.topics = vec![source("a", 1), source("b", 1)]);
    send(world, request("promote", &[]));
    assert_eq!(advance_all(world, Sealing, &["a", "b"]), [Sealing, Sealing, Promoting]);
    assert_eq!(advance_all(world, Promoted, &["a", "b"]), [Sealing, Sealing, Promoting]);
    assert_eq!(send(world, request("resume", &["orders"])).topics.len(), 3);
    assert_eq!((advance_all(world, Promoted, &[]), world.image.links["old"].state), ([Following; 3], Following));

    send(world, request("promote", &["a", "b"]));
    send(world, request("promote", &["orders"]));
    send(world, request("pause", &["b"]));
    assert_eq!(advance_all(world, Sealing, &["orders"]), [Following, LinkState::Paused, Sealing]);
    send(world, request("promote", &["a", "b"]));
    advance_all(world, Sealing, &["a", "b"]);
    assert_eq!(advance_all(world, Promoted, &["a", "orders"]), [Sealing, Sealing, Promoted]);
    assert_eq!(advance_all(world, Promoted, &["a", "b"]), [Promoted; 3]);
}

fn promote_orders(world: &mut World) {
    send(world, request("promote", &["orders"]));
    advance(world, Sealing, |_| ());
    assert_eq!(advance(world, Promoted, |_| ()), Promoted);
}

#[test]
fn a_promoted_topic_stays_deleted_while_its_link_exists() {
    let world = &mut linked();
    let promote_and_delete = |world: &mut World| {
        promote_orders(world);
        let delete = DeleteTopicsRequest { topic_names: vec!["orders".into()], ..Default::default() };
        world.run(&world.forwarded(1, KafkaRequest::DeleteTopics(delete)));
        assert!(!sync(world, |_| ()).is_changed && !send(world, request("create", &[])).is_changed);
    };
    promote_and_delete(world);
    send(world, request("recopy", &["orders"]));
    assert!(sync(world, |_| ()).is_changed);
    promote_and_delete(world);
    assert!(sync(world, |sync| sync.topics[0].topic_id = Uuid([8; 16])).is_changed, "the source has a new topic");
    assert!(world.image.deleted_mirrors.is_empty());
    promote_orders(world);
    let delete = DeleteTopicsRequest { topic_names: vec!["orders".into()], ..Default::default() };
    world.run(&world.forwarded(1, KafkaRequest::DeleteTopics(delete)));
    send(world, request("delete", &[]));
    assert!(world.image.deleted_mirrors.is_empty());
}

#[test]
fn a_rewind_ends_a_drill_but_leaves_a_promoted_topic_deleted_and_its_growth_known() {
    for is_promoted in [true, false] {
        let world = &mut linked();
        if is_promoted {
            promote_orders(world);
        }
        send(world, request("failover", &[]));
        advance(world, Aborting, |_| ());
        advance(world, FailedOver, |_| ());
        sync(world, |sync| sync.grown_topics = vec![GrownTopic { name: "orders".into(), missing_offsets: 90 }]);
        let delete = DeleteTopicsRequest { topic_names: vec!["orders".into()], ..Default::default() };
        world.run(&world.forwarded(1, KafkaRequest::DeleteTopics(delete)));
        send(world, request("rewind", &[]));
        send(world, request("create", &[]));
        let link = &world.image.links["old"];
        assert_eq!((link.state, link.grown_topics.get("orders")), (Following, is_promoted.then_some(&90)));
        assert_eq!(world.image.topic_by_name("orders").is_none(), is_promoted);
        send(world, request("rewind", &["orders"]));
        assert!(mirror(world).state == Following && world.image.links["old"].grown_topics.is_empty());
    }
}

#[test]
fn only_the_failover_of_a_named_topic_is_a_clean_switch() {
    for topics in [&[][..], &["orders"]] {
        let world = &mut linked();
        send(world, request("failover", topics));
        send(world, request("failover", &["orders"]));
        assert_eq!(mirror(world).may_have_diverged, topics.is_empty());
    }
}

#[test]
fn exclusions_take_exact_names_and_need_the_feature_level() {
    let world = &mut linked();
    assert!(rejection(world, request("exclude", &["orders"])).contains("read-only mirror topic"));
    let exclude = |topics| AlterLinkRequest { groups: vec!["g (1)".into()], ..request("exclude", topics) };
    assert!(send(world, exclude(&["a.b"])).is_changed && !send(world, exclude(&["a.b"])).is_changed);
    send(world, exclude(&["c"]));
    let settings = &world.image.links["old"].settings;
    assert_eq!((&*settings.excluded_topics, &*settings.excluded_groups), (r"c|a\.b", r"g \(1\)"));

    let world = &mut linked();
    world.image.features.insert(features::RAFTSMAN_METADATA_VERSION.into(), 3);
    assert!(rejection(world, exclude(&[])).contains("raftsman.metadata.version=4"));
    promote_orders(world);
}

#[test]
fn a_moved_application_is_not_locked_out_by_changes_in_the_source() {
    let world = &mut unlinked();
    world.authorizer = Authorizer::standard(AuthorizerSettings::default());
    world.image.allow_all_but("alice", &[]);
    send(world, AlterLinkRequest { copies_acls: true, ..request("create", &[]) });
    let (topic, group, literal, prefixed, deny, allow) = (2, 3, 3, 4, 2, 3);
    let acl = |resource_type, name: &'static str, pattern_type, permission_type| SourceAcl {
        resource_type,
        resource_name: name.into(),
        pattern_type,
        principal: "User:bob".into(),
        host: "*".into(),
        operation: 3,
        permission_type,
    };
    let copy = |world: &mut World, acls: &[SourceAcl]| {
        sync(world, |sync| sync.acls = Some(acls.into()));
        let of_bob = world.image.acls.iter().filter(|(_, acl)| &*acl.principal == "User:bob");
        let mut names = Vec::from_iter(of_bob.map(|(_, acl)| acl.name.to_string()));
        names.sort();
        names.join(" ")
    };
    let granted =
        [(topic, "orders", literal), (topic, "ord", prefixed), (topic, "other", literal), (group, "g", literal)];
    assert_eq!(
        copy(world, &granted.map(|(kind, name, pattern)| acl(kind, name, pattern, allow))),
        "g ord orders other"
    );
    promote_orders(world);
    let fenced =
        [acl(topic, "orders", literal, deny), acl(topic, "*", literal, deny), acl(topic, "new", literal, deny)];
    assert_eq!(copy(world, &fenced), "g new ord orders");
}

#[test]
fn tiered_storage_cannot_be_turned_off_on_a_mirror_topic() {
    let world = &mut linked();
    let (resource, key) = (ConfigResource::topic("orders"), "remote.storage.enable");
    world.image.replay_record(&MetadataRecord::SetConfig { resource, key: key.into(), value: Some("true".into()) });
    let set = |name: &'static str, value: &'static str| AlterableConfig {
        name: name.into(),
        config_operation: 0,
        value: Some(value.into()),
    };
    for off in [set(key, "false"), AlterableConfig { config_operation: 1, ..set(key, "") }] {
        let configs = vec![off, set("remote.log.delete.on.disable", "true")];
        let resources = vec![AlterConfigsResource { resource_type: 2, resource_name: "orders".into(), configs }];
        let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
        let outcome = world.run(&world.forwarded(1, KafkaRequest::IncrementalAlterConfigs(request)));
        assert!(outcome.entries.is_empty() && text::reply(&outcome.reply)[0].contains("link old"), "{outcome:?}");
    }
}

#[test]
fn a_link_cannot_act_for_a_user_whose_groups_it_would_forget() {
    let world = &mut unlinked();
    world.authorizer = Authorizer::standard(AuthorizerSettings::default());
    world.image.allow_all_but("alice", &[]);
    let mut create = world.forwarded(0, KafkaRequest::AlterLink(request("create", &[])));
    let Request::Forwarded(forwarded) = &mut create else { panic!("not forwarded") };
    forwarded.caller.groups = UserGroups::new(vec!["staff".to_owned()]);
    let reply = format!("{:?}", world.run(&create).reply);
    assert!(reply.contains("without groups") && world.image.links.is_empty(), "{reply}");
}
