use raftsman_metadata::{
    Acl, ConfigResource, MetadataImage, MetadataRecord, Operation, PartitionImage, Permission, Resource, StaticSettings,
};
use raftsman_protocol::messages::cluster_metadata_records::*;
use raftsman_takeover::kraft::{KafkaMetadata, KafkaRecord, LogReader};
use raftsman_takeover::{Export, ExportOptions, NodeFacts, check_node, export, missing_directories};
use raftsman_types::{BrokerId, DirectoryId, TopicId, Uuid, WallTime};

use crate::support::*;

fn orders(further: impl IntoIterator<Item = KafkaRecord>) -> PartitionImage {
    let (image, findings) = imported(&kafka(further));
    assert_eq!(findings.obstacles, Vec::<String>::new());
    PartitionImage::clone(image.topic_by_name("orders").unwrap().partition(0).unwrap())
}

fn exported(image: &MetadataImage, may_upgrade: bool) -> (Export, KafkaMetadata) {
    let export = export(image, ExportOptions { voters: &[], may_upgrade, now: WallTime(0) }).unwrap();
    let mut reader = LogReader::default();
    reader.read_snapshot(export.position, &export.snapshot[..]).unwrap();
    (export, reader.finish())
}

fn ids<const N: usize>(ids: [i32; N]) -> Vec<BrokerId> {
    ids.map(BrokerId).into()
}

#[test]
fn epochs_go_on_above_kafkas() {
    let same_leader = change(PartitionChangeRecord { leader: 1, ..Default::default() });
    let smaller_isr = change(PartitionChangeRecord { isr: Some(vec![1, 3]), ..Default::default() });
    let partition = orders([same_leader, smaller_isr]);
    assert_eq!((partition.leader_epoch.0, partition.partition_epoch.0), (7, 11));
    assert_eq!((partition.leader, partition.last_known_leader), (None, Some(BrokerId(1))));
    assert_eq!((partition.isr, partition.elr), (Vec::new(), ids([1, 3])));
    let (image, _) = imported(&kafka([]));
    assert_eq!(image.version, 101);
    assert!(
        image.brokers.values().all(|broker| image.origin.unwrap().is_source_of(broker) && !image.is_active(broker.id))
    );
}

#[test]
fn eligible_replicas_stay_so_unless_cleared_or_lost() {
    let (lost, disk) = (Uuid(2u128.to_be_bytes()), Uuid([5; 16]));
    let offline = change(PartitionChangeRecord {
        leader: -1,
        isr: Some(Vec::new()),
        eligible_leader_replicas: Some(vec![2, 3]),
        last_known_elr: Some(vec![3]),
        directories: Some(vec![disk, lost, Uuid(1u128.to_be_bytes())]),
        ..Default::default()
    });
    let partition = orders([offline.clone()]);
    assert_eq!((partition.elr, partition.last_known_leader), (ids([3]), Some(BrokerId(3))));
    assert_eq!(partition.directories, [DirectoryId(disk), DirectoryId::ZERO, DirectoryId::ZERO]);
    let clear = |name: &'static str| KafkaRecord::ClearElr(ClearElrRecord { topic_name: name.into() });
    assert_eq!(orders([offline.clone(), clear("other")]).elr, ids([3]));
    assert_eq!(orders([offline, clear("")]).elr, ids([]));
}

#[test]
fn a_node_that_is_given_up_is_waited_for_only_if_no_other_was_in_sync() {
    for (isr, eligible) in [(vec![4, 2], 2), (vec![4], 4)] {
        let led_by_4 =
            PartitionChangeRecord { replicas: Some(vec![4, 1, 2]), isr: Some(isr), leader: 4, ..Default::default() };
        let partition = orders([change(led_by_4)]);
        assert_eq!((partition.elr, partition.last_known_leader), (ids([eligible]), Some(BrokerId(eligible))));
    }
}

#[test]
fn a_deleted_topic_takes_its_settings_along() {
    let removal = KafkaRecord::RemoveTopic(RemoveTopicRecord { topic_id: ORDERS });
    let (image, _) =
        imported(&kafka([config(2, "orders", "retention.ms", "1"), removal, topic("orders", Uuid([8; 16]))]));
    assert_eq!(Vec::from_iter(image.configs.keys()), [&ConfigResource::cluster()]);
    assert_eq!(image.cluster_setting(raftsman_settings::node::BALANCER_LOST_BROKER_TIMEOUT_MS), Some(-1));
}

#[test]
fn obstacles_name_their_remedies() {
    let KafkaRecord::Acl(denied) = acl(3) else { panic!("it is an ACL") };
    let migrating = KafkaRecord::ZkMigrationState(ZkMigrationStateRecord { zk_migration_state: 1 });
    for (record, words) in [
        (feature("metadata.version", 34), "after 4.4"),
        (feature("metadata.version", 3), "before Kafka 3.3"),
        (feature("transaction.version", 3), "transaction.version=3 is not supported"),
        (config(4, "", "log.retention.ms", "${env:RETENTION}"), "use the literal value"),
        (migrating, "finalize it"),
        (acl(99), "remove it with kafka-acls"),
        (KafkaRecord::Acl(AccessControlEntryRecord { host: "10.0.0.0/8".into(), ..denied }), "would match a network"),
        (config(2, "orders", "remote.storage.enable", "true"), "tiered storage is on for topic orders"),
        (config(2, "orders", "cleanup.policy", "archive"), "cleanup.policy of topic orders cannot be migrated"),
        (config(4, "1", "listener.name.a.principal.builder.class", "org.Mine"), "of broker 1 cannot be migrated"),
        (change(PartitionChangeRecord { replicas: Some(Vec::new()), ..Default::default() }), "has no replicas"),
    ] {
        assert_one(&imported(&kafka([record])).1.obstacles, words);
    }
}

#[test]
fn settings_that_do_not_work_are_named_and_never_spoil_the_others() {
    for (record, words, is_kept) in [
        (config(2, "orders", "of.a.plugin", "1"), "of.a.plugin of topic orders is kept, but has no effect", true),
        (config(2, "orders", "segment.bytes", "1000"), "segment.bytes of topic orders is left out", false),
        (config(4, "", "log.retention.hours", "1"), "Kafka reads it only from its file", false),
        (config(4, "", "log.segment.bytes", "1000"), "log.segment.bytes of all brokers is left out", false),
        (
            config(4, "1", "listener.name.a.plain.sasl.jaas.config", "hunter2"),
            "only server.properties can set it",
            false,
        ),
    ] {
        let (image, findings) = imported(&kafka([record]));
        assert_one(&findings.losses, words);
        // One setting is the takeover's own.
        let count: usize = image.configs.values().map(|settings| settings.len()).sum();
        assert_eq!((findings.obstacles.len(), count > 1), (0, is_kept), "{words}");
        assert!(!findings.losses[0].contains("hunter2"));
        image.topic_config("orders", Some(BrokerId(1)), &StaticSettings::new()).unwrap();
    }
}

#[test]
fn validation_of_schemas_comes_along_with_its_registry_and_does_not_go_back() {
    let validation = config(2, "orders", "confluent.value.schema.validation", "true");
    assert_one(
        &imported(&kafka([validation.clone()])).1.obstacles,
        "on for orders, but the cluster has no topic _schemas",
    );
    let own_class = config(2, "orders", "confluent.value.subject.name.strategy", "org.Mine");
    assert_one(&imported(&kafka([own_class])).1.obstacles, "strategy of topic orders cannot be migrated");
    let with_schemas = |partitions, policy| {
        let topic_id = Uuid([8; 16]);
        let first = PartitionRecord { topic_id, replicas: vec![1], isr: vec![1], leader: 1, ..Default::default() };
        let partition = |partition_id| KafkaRecord::Partition(PartitionRecord { partition_id, ..first.clone() });
        let records =
            [validation.clone(), topic("_schemas", topic_id), config(2, "_schemas", "cleanup.policy", policy)];
        imported(&kafka(records.into_iter().chain((0..partitions).map(partition))))
    };
    assert_one(&with_schemas(2, "compact").1.obstacles, "_schemas has 2 partitions");
    assert_one(&with_schemas(1, "compact,delete").1.obstacles, "give it cleanup.policy=compact");
    let (image, findings) = with_schemas(1, "compact");
    assert!(findings == Default::default() && image.schema_validation("orders").is_some(), "{findings:?}");
    let (export, kafka) = exported(&image, false);
    assert_one(&export.findings.losses, "confluent.value.schema.validation is left out");
    assert_eq!(kafka.configs.len(), 1, "only _schemas keeps a setting");
}

#[test]
fn a_node_may_not_be_more_open_than_it_was() {
    let file = StaticSettings::from([("listener.name.a.ssl.client.auth".to_owned(), "required".to_owned())]);
    let same = NodeFacts {
        node_id: BrokerId(1),
        has_authorizer: false,
        listeners: vec![("CLIENTS", 2), ("NEW", 1)],
        controller_listeners: vec![("CONTROLLER", 0)],
        file: &file,
    };
    let in_the_file = config(4, "1", "listener.name.a.ssl.client.auth", "required");
    assert_eq!(check_node(&kafka([in_the_file]), &same).obstacles, Vec::<String>::new());
    for (listener, words) in
        [(("CLIENTS", 1), "would be SSL, but under Kafka it was SASL_PLAINTEXT"), (("NEW", 0), "all listeners")]
    {
        assert_one(&check_node(&kafka([]), &NodeFacts { listeners: vec![listener], ..same.clone() }).obstacles, words);
    }
    let endpoint = ControllerEndpoint { name: "CONTROLLER".into(), security_protocol: 1, ..Default::default() };
    let with_tls = RegisterControllerRecord { controller_id: 1, end_points: vec![endpoint], ..Default::default() };
    for (record, words) in [
        (acl(3), "has no authorizer"),
        (config(4, "1", "listener.name.b.ssl.client.auth", "required"), "write the same into server.properties"),
        (config(4, "1", "min.insync.replicas", "2"), "set it for all brokers"),
        (KafkaRecord::RegisterController(with_tls), "listener CONTROLLER would be PLAINTEXT"),
    ] {
        assert_one(&check_node(&kafka([record]), &same).obstacles, words);
    }
    let of_controller = ["listener.name.b.ssl.client.auth", "listener.name.controller.ssl.client.auth"]
        .map(|key| config(4, "1", key, "required"));
    let found = check_node(&kafka(of_controller), &NodeFacts { listeners: Vec::new(), ..same.clone() });
    assert_one(&found.obstacles, "has set listener.name.controller.ssl.client.auth for");
    let unclean = config(2, "orders", "unclean.leader.election.enable", "true");
    assert_one(&check_node(&kafka([feature("metadata.version", 20), unclean]), &same).obstacles, "Raftsman applies it");
}

#[test]
fn a_directory_is_missed_by_its_id_or_by_its_replicas() {
    let missing = |kafka, ids: &[DirectoryId], replicas: &[_]| {
        missing_directories(kafka, BrokerId(1), ids, &replicas.iter().copied().collect())
    };
    let with_id = BrokerRegistrationChangeRecord { broker_id: 1, log_dirs: vec![ORDERS], ..Default::default() };
    let (old, new) = (kafka([]), kafka([KafkaRecord::BrokerChange(with_id)]));
    assert_eq!((missing(&old, &[], &[("orders", 0)]), missing(&new, &[DirectoryId(ORDERS)], &[])), (None, None));
    assert_one(missing(&old, &[], &[]).as_slice(), "orders-0, which is not in log.dirs");
    assert_one(missing(&new, &[], &[]).as_slice(), "directory.id=");
}

#[test]
fn a_tiered_topic_does_not_go_back() {
    let (mut image, _) = imported(&kafka([]));
    let (resource, key) = (raftsman_metadata::ConfigResource::topic("orders"), "remote.storage.enable".into());
    image.replay_record(&raftsman_metadata::MetadataRecord::SetConfig { resource, key, value: Some("true".into()) });
    assert_one(&exported(&image, false).0.findings.obstacles, "Kafka cannot read the tiered records of orders");
}

#[test]
fn kafka_4_gets_the_last_leader_back() {
    let (image, _) =
        imported(&kafka([feature("metadata.version", 25), feature("eligible.leader.replicas.version", 1)]));
    let partition = exported(&image, false).1.topics[&TopicId(ORDERS)].partitions[&0].clone();
    let members = (partition.isr, partition.eligible_leader_replicas, partition.last_known_elr);
    assert_eq!(members, (Vec::new(), Some(vec![1, 2, 3]), Some(vec![1])));
}

#[test]
fn kafka_gets_back_what_it_had() {
    let entity = vec![EntityData { entity_type: "user".into(), entity_name: None }];
    let before = kafka([
        acl(3),
        config(2, "orders", "retention.ms", "1"),
        config(2, "orders", "of.a.plugin", "1"),
        KafkaRecord::ClientQuota(ClientQuotaRecord {
            entity,
            key: "producer_byte_rate".into(),
            value: 5.0,
            remove: false,
        }),
        KafkaRecord::ProducerIds(ProducerIdsRecord { next_producer_id: 3000, ..Default::default() }),
        KafkaRecord::ScramCredential(UserScramCredentialRecord {
            name: "ann".into(),
            mechanism: 2,
            salt: "salt".into(),
            stored_key: "stored".into(),
            server_key: "server".into(),
            iterations: 4096,
        }),
        KafkaRecord::DelegationToken(DelegationTokenRecord {
            owner: "User:ann".into(),
            requester: "User:bob".into(),
            renewers: vec!["User:cy".into()],
            issue_timestamp: 1,
            max_timestamp: 3,
            expiration_timestamp: 2,
            token_id: "id".into(),
        }),
        change(PartitionChangeRecord { isr: Some(vec![1, 2]), adding_replicas: Some(vec![3]), ..Default::default() }),
    ]);
    let (mut image, _) = imported(&before);
    let (resource, value) = (ConfigResource::topic("orders"), Some("written".into()));
    image.replay_record(&MetadataRecord::SetConfig { resource, key: "durability".into(), value });
    let (export, after) = exported(&image, false);
    assert_one(&export.findings.losses, "durability");
    assert!(after.position.epoch > before.position.epoch && after.position.end_offset > 101);
    assert!(after.brokers.values().map(|it| (it.broker_epoch, it.fenced)).eq([(11, true), (12, true), (13, true)]));
    let partition = &after.topics[&TopicId(ORDERS)].partitions[&0];
    assert_eq!((&partition.isr[..], &partition.adding_replicas[..]), (&[1, 2][..], &[3][..]));
    assert_eq!((partition.leader, partition.leader_epoch), (-1, 7));
    let rest = |kafka| KafkaMetadata {
        position: before.position,
        brokers: Default::default(),
        topics: Default::default(),
        ..kafka
    };
    assert_eq!(rest(after), rest(before.clone()));
}

#[test]
fn what_kafka_would_not_understand_needs_a_newer_one() {
    let (mut image, _) = imported(&kafka([]));
    image.replay_record(&MetadataRecord::SetFeatureLevel { name: "group.version".into(), level: 1 });
    assert_one(&exported(&image, false).0.findings.obstacles, "group.version=1, which Kafka 3.9 lacks");
    let (export, kafka) = exported(&image, true);
    assert_eq!((export.findings.obstacles.len(), kafka.metadata_version(), kafka.features.len()), (0, 22, 2));
}

#[test]
fn topic_defaults_keep_their_effect_under_kafka() {
    for (stored, expected) in [
        ("log.retention.hours=8760", "log.retention.ms=31536000000"),
        ("log.retention.hours=1 log.retention.minutes=-1", "log.retention.ms=-1"),
        ("log.retention.hours=1 log.retention.ms=5 log.local.retention.ms=6", "log.retention.ms=5"),
        ("log.retention.ms=0", "log.retention.ms=-1"),
        ("log.roll.hours=1", "log.roll.ms=3600000"),
        ("log.cleanup.policy=compact,", "log.cleanup.policy=compact"),
    ] {
        let (mut image, _) = imported(&kafka([]));
        for (key, value) in stored.split(' ').map(|pair| pair.split_once('=').unwrap()) {
            let (resource, value) = (ConfigResource::broker(BrokerId(1)), Some(value.into()));
            image.replay_record(&MetadataRecord::SetConfig { resource, key: key.into(), value });
        }
        let settings = exported(&image, false).1.configs.into_values().flatten();
        assert_eq!(Vec::from_iter(settings.map(|(key, value)| format!("{key}={value}"))), [expected], "{stored}");
    }
}

#[test]
fn a_rollback_leaves_out_and_reports_each_broker_setting_that_kafka_lacks() {
    for name in ["groups.max.bytes", "log.scrub.interval.ms", "topic.max.partitions", "broker.demotion.threshold.ms"] {
        let (mut image, _) = imported(&kafka([]));
        let before = exported(&image, false).1;
        let (resource, value) = (ConfigResource::cluster(), Some("5".into()));
        image.replay_record(&MetadataRecord::SetConfig { resource, key: name.into(), value });
        let (export, after) = exported(&image, false);
        assert_one(&export.findings.losses, name);
        assert_eq!(after.configs, before.configs);
    }
}

#[test]
fn a_groups_deny_blocks_a_rollback_and_its_allow_is_reported_as_lost() {
    let findings = |permission| {
        let (mut image, _) = imported(&kafka([]));
        let denial = Acl::deny("", Operation::All, Resource::Topic("orders"));
        image.acls = [Acl { principal: "Group:guests".into(), permission, ..denial }].into_iter().collect();
        exported(&image, false).0.findings
    };
    assert_one(&findings(Permission::Deny).obstacles, "DENY entries of Group:guests");
    let of_allow = findings(Permission::Allow);
    assert_one(&of_allow.losses, "ALLOW entries of Group:guests");
    assert_eq!(of_allow.rejection(), None);
}

#[test]
fn a_setting_that_postpones_jobs_blocks_a_rollback_while_it_has_an_effect() {
    for (resource, key, in_use, unused) in [
        (ConfigResource::topic("orders"), "delivery.delay.ms", "0", "-1"),
        (ConfigResource::group("orders"), "share.delivery.order", "key", "none"),
    ] {
        let findings = |value: &str| {
            let (mut image, _) = imported(&kafka([]));
            image.configs.insert(resource.clone(), std::sync::Arc::new([(key.into(), value.into())].into()));
            exported(&image, false).0.findings
        };
        assert_one(&findings(in_use).obstacles, &format!("Kafka ignores {key} of orders"));
        assert_eq!(findings(unused).rejection(), None, "{key}");
    }
}

#[test]
fn records_that_are_kept_beyond_their_retention_stay_under_kafka() {
    let with = |group: &str, of_group: &str, of_topic: &str| {
        let (mut image, _) = imported(&kafka([]));
        for (resource, pairs) in [(ConfigResource::group(group), of_group), (ConfigResource::topic("orders"), of_topic)]
        {
            for (key, value) in pairs.split(' ').filter_map(|pair| pair.split_once('=')) {
                let (resource, value) = (resource.clone(), Some(value.into()));
                image.replay_record(&MetadataRecord::SetConfig { resource, key: key.into(), value });
            }
        }
        let export = export(&image, ExportOptions { voters: &[], may_upgrade: false, now: WallTime(100) }).unwrap();
        let mut reader = LogReader::default();
        reader.read_snapshot(export.position, &export.snapshot[..]).unwrap();
        let settings = reader.finish().configs.remove(&(2, "orders".into())).into_iter().flatten();
        (String::from_iter(settings.map(|(key, value)| format!("{key}={value}"))), export.findings)
    };
    let (backoff, dead_letters) = ("share.retry.backoff.ms=1", "errors.deadletterqueue.topic.name=orders");
    for (of_group, of_topic, expected) in [
        (backoff, "", "retention.ms=-1"),
        (backoff, "retention.ms=2592000000", "retention.ms=-1"),
        (backoff, "retention.ms=5", "retention.ms=5"),
        ("errors.deadletterqueue.topic.name=dlq.orders", "", "retention.ms=-1"),
        ("share.retry.backoff.ms=0", "", ""),
        ("", "restore.timestamp.ms=1", "retention.ms=-1"),
        ("", "restore.timestamp.ms=1 retention.ms=99", "retention.ms=-1"),
        ("", "restore.timestamp.ms=1 retention.ms=98", "retention.ms=98"),
    ] {
        let (settings, findings) = with("orders", of_group, of_topic);
        assert_eq!((&*settings, findings.rejection()), (expected, None), "{of_group} {of_topic}");
        let is_reported = findings.losses.iter().any(|it| it.contains("retention.ms=-1 is written to orders"));
        assert_eq!(is_reported, expected.ends_with("-1"), "{findings:?}");
    }
    let (settings, findings) = with("workers", &format!("{backoff} {dead_letters}"), "");
    assert_eq!((&*settings, findings.rejection()), ("retention.ms=-1", None));
    assert_eq!(with("workers", dead_letters, "").0, "");
}

#[test]
fn topics_keep_their_retention_if_kafka_ignores_the_dynamic_defaults() {
    let (cluster, broker) = (ConfigResource::cluster(), ConfigResource::broker(BrokerId(1)));
    let orders = ConfigResource::topic("orders");
    for (stored, expected) in [
        (vec![(&cluster, "log.retention.hours=1"), (&cluster, "log.roll.ms=5")], "retention.ms=3600000"),
        (vec![(&cluster, "log.retention.ms=5"), (&orders, "retention.ms=4")], "retention.ms=4"),
        (vec![(&cluster, "log.retention.ms=5"), (&broker, "log.retention.ms=4")], "retention.ms=5"),
        (vec![(&cluster, "log.retention.bytes=5"), (&broker, "log.retention.bytes=-1")], "retention.bytes=-1"),
        (vec![(&cluster, "log.cleanup.policy=compact,")], "cleanup.policy=compact"),
        // The other brokers may keep more.
        (vec![(&broker, "log.retention.ms=4")], ""),
    ] {
        let (mut image, _) = imported(&kafka([]));
        for (resource, pair) in &stored {
            let (key, value) = pair.split_once('=').unwrap();
            let resource = ConfigResource::clone(resource);
            image.replay_record(&MetadataRecord::SetConfig { resource, key: key.into(), value: Some(value.into()) });
        }
        let settings = exported(&image, false).1.configs.remove(&(2, "orders".into())).into_iter().flatten();
        let found = Vec::from_iter(settings.map(|(key, value)| format!("{key}={value}"))).join(" ");
        assert_eq!(found, expected, "{stored:?}");
    }
}

#[test]
fn no_combination_of_dynamic_defaults_lets_kafka_shorten_a_retention() {
    let file = StaticSettings::from([("log.retention.ms".to_owned(), "2".to_owned())]);
    let values = [None, Some("1"), Some("3"), Some("4"), Some("-1")];
    let brokers = ids([1, 2, 3]);
    let resources =
        Vec::from_iter(brokers.iter().copied().map(ConfigResource::broker).chain([ConfigResource::cluster()]));
    for combination in 0..values.len().pow(4) {
        let (mut image, _) = imported(&kafka([]));
        for (digit, resource) in (0..).zip(&resources) {
            let value = values[combination / values.len().pow(digit) % values.len()].map(Into::into);
            let (resource, key) = (resource.clone(), "log.retention.ms".into());
            image.replay_record(&MetadataRecord::SetConfig { resource, key, value });
        }
        // Any replica can become the leader, so the shortest retention is all that a consumer can rely on.
        let shortest = |image: &MetadataImage| {
            let on_broker = |id: &BrokerId| image.topic_config("orders", Some(*id), &file).unwrap().retention_ms;
            brokers.iter().map(|id| on_broker(id).cast_unsigned()).min()
        };
        let (mut ignoring, _) = imported(&exported(&image, false).1);
        for resource in &resources {
            ignoring.configs.remove(resource);
        }
        assert!(shortest(&ignoring) >= shortest(&image), "{:?}", image.configs);
    }
}
