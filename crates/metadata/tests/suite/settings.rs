//! Tests which configuration layer provides the effective value of a setting.

use std::sync::Arc;

use raftsman_metadata::{
    ConfigResource, ConfigSource, Durability, MetadataImage, MetadataRecord, PartitionImage, Settings, StaticSettings,
    ThrottledSide, TopicImage,
};
use raftsman_settings::{GroupSettings, TimestampType, TopicConfig};
use raftsman_types::{BrokerId, DirectoryId, TopicId, Uuid};

fn set(image: &mut MetadataImage, resource: ConfigResource, key: &str, value: &str) {
    image.replay_record(&MetadataRecord::SetConfig { resource, key: key.into(), value: Some(value.into()) });
}

#[test]
fn kafkas_defaults_hold_for_a_topic_without_settings() {
    let defaults =
        MetadataImage::default().topic_config("t", None, &StaticSettings::new()).expect("defaults are valid");
    assert_eq!(defaults.retention_ms, 604_800_000);
    assert_eq!(defaults.segment_bytes, 1 << 30);
    assert_eq!(defaults.message_timestamp_type, TimestampType::CreateTime);
    assert_eq!(defaults.durability, Durability::Flushed);
    assert!(defaults.cleanup_policy.delete && !defaults.cleanup_policy.compact);
}

#[test]
fn a_topics_settings_must_not_contradict_those_that_it_inherits() {
    let mut image = MetadataImage::default();
    let mut file = StaticSettings::new();
    let checked = |image: &MetadataImage, file: &StaticSettings, settings: &[(&str, &str)]| {
        let settings: Settings = settings.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect();
        image.check_topic_settings("t", &settings, file).map_err(|error| error.to_string())
    };
    let rejected = |min: i64, max: i64| {
        let (min_key, max_key) = ("min.compaction.lag.ms", "max.compaction.lag.ms");
        Err(format!("conflict topic config setting {min_key} ({min}) > {max_key} ({max})"))
    };
    assert_eq!(checked(&image, &file, &[("min.compaction.lag.ms", "7"), ("max.compaction.lag.ms", "7")]), Ok(()));
    assert_eq!(
        checked(&image, &file, &[("min.compaction.lag.ms", "8"), ("max.compaction.lag.ms", "7")]),
        rejected(8, 7)
    );
    file.insert("log.cleaner.max.compaction.lag.ms".into(), "5".into());
    assert_eq!(checked(&image, &file, &[("min.compaction.lag.ms", "6")]), rejected(6, 5), "the controller's file");
    set(&mut image, ConfigResource::cluster(), "log.cleaner.max.compaction.lag.ms", "6");
    assert_eq!(checked(&image, &file, &[("min.compaction.lag.ms", "6")]), Ok(()), "the cluster's before the file's");
    set(&mut image, ConfigResource::broker(BrokerId(1)), "log.cleaner.max.compaction.lag.ms", "1");
    assert_eq!(checked(&image, &file, &[("min.compaction.lag.ms", "6")]), Ok(()), "one broker's is not the topic's");
}

#[test]
fn the_most_specific_layer_is_in_force() {
    let key = TopicConfig::key("retention.ms").expect("a topic setting");
    let mut image = MetadataImage::default();
    let mut file = StaticSettings::new();
    let broker = Some(BrokerId(1));
    let held = |image: &MetadataImage, file: &StaticSettings| {
        let layers = image.topic_setting_layers("t", key, broker, file);
        let first = layers.first().expect("there is a default").clone();
        (first.topic_value().to_string(), first.name.to_string(), first.source, layers.len())
    };
    let expected = |value: &str, name: &str, source, layers| (value.to_owned(), name.to_owned(), source, layers);
    assert_eq!(held(&image, &file), expected("604800000", "log.retention.hours", ConfigSource::DefaultConfig, 1));
    file.insert("log.retention.hours".into(), "2".into());
    assert_eq!(held(&image, &file), expected("7200000", "log.retention.hours", ConfigSource::StaticBrokerConfig, 2));
    file.insert("log.retention.minutes".into(), "-1".into());
    assert_eq!(held(&image, &file), expected("-1", "log.retention.minutes", ConfigSource::StaticBrokerConfig, 3));
    set(&mut image, ConfigResource::cluster(), "log.retention.ms", "9");
    assert_eq!(held(&image, &file), expected("9", "log.retention.ms", ConfigSource::DynamicDefaultBrokerConfig, 4));
    set(&mut image, ConfigResource::broker(BrokerId(2)), "log.retention.ms", "7");
    assert_eq!(held(&image, &file).0, "9", "another broker's");
    set(&mut image, ConfigResource::broker(BrokerId(1)), "log.retention.ms", "8");
    assert_eq!(held(&image, &file), expected("8", "log.retention.ms", ConfigSource::DynamicBrokerConfig, 5));
    set(&mut image, ConfigResource::topic("t"), "retention.ms", "5");
    assert_eq!(held(&image, &file), expected("5", "retention.ms", ConfigSource::TopicConfig, 6));
    assert_eq!(image.topic_config("t", broker, &file).map(|config| config.retention_ms), Ok(5));
    assert_eq!(image.topic_config("u", broker, &file).map(|config| config.retention_ms), Ok(8));
}

#[test]
fn a_value_in_the_file_that_is_not_allowed_for_topics_leaves_their_other_settings_in_force() {
    let of = |name: &str, value: &str| {
        let file = [("log.cleanup.policy", "compact"), (name, value)];
        let file: StaticSettings = file.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let config = MetadataImage::default().topic_config("t", None, &file).expect("the rest holds");
        assert!(config.cleanup_policy.compact && !config.cleanup_policy.delete, "{name}={value}");
        config
    };
    for name in ["log.retention.hours", "log.retention.minutes", "log.retention.ms"] {
        assert_eq!(of(name, "-7").retention_ms, -1, "{name}: no limit, as in Kafka");
    }
    assert_eq!(of("log.retention.bytes", "-7").retention_bytes, -1);
    assert_eq!(of("log.roll.ms", "0").segment_ms, 604_800_000);
    assert_eq!(of("log.flush.interval.ms", "-1").flush_ms, i64::MAX);
    assert_eq!(of("compression.gzip.level", "0").compression_gzip_level, -1);
}

#[test]
fn settings_on_which_nodes_must_agree_ignore_their_files() {
    let replicas = vec![BrokerId(1), BrokerId(2)];
    let state = PartitionImage { replicas, directories: vec![DirectoryId::ZERO; 2], ..PartitionImage::default() };
    let id = TopicId(Uuid([1; 16]));
    let topic = TopicImage { id, name: Arc::from("t"), partitions: imbl::OrdMap::new() };
    let mut image = MetadataImage::default();
    assert_eq!(image.min_insync_replicas(&topic, &state), 1);
    set(&mut image, ConfigResource::cluster(), "min.insync.replicas", "2");
    assert_eq!(image.min_insync_replicas(&topic, &state), 2);
    set(&mut image, ConfigResource::topic("t"), "min.insync.replicas", "5");
    assert_eq!(image.min_insync_replicas(&topic, &state), 2, "at most the replicas");
    let file = StaticSettings::from([("min.insync.replicas".to_owned(), "3".to_owned())]);
    let layers = image.broker_setting_layers("min.insync.replicas", BrokerId(1), &file);
    assert_eq!(Vec::from_iter(layers.iter().map(|layer| &*layer.value)), ["2", "1"]);

    assert!(image.unclean_leader_election("t", true) && !image.unclean_leader_election("t", false));
    set(&mut image, ConfigResource::cluster(), "unclean.leader.election.enable", "false");
    assert!(!image.unclean_leader_election("t", true));

    assert_eq!(image.durability_of("t", &[BrokerId(1)]), Durability::Flushed);
    set(&mut image, ConfigResource::cluster(), "log.durability", "written");
    assert_eq!(image.durability_of("t", &[BrokerId(1)]), Durability::Written);
    set(&mut image, ConfigResource::topic("t"), "durability", "flushed");
    assert_eq!(image.durability_of("t", &[BrokerId(1)]), Durability::Flushed);
}

#[test]
fn all_layers_of_a_broker_setting_are_listed() {
    let mut image = MetadataImage::default();
    let mut file = StaticSettings::from([("log.retention.hours".to_owned(), "05".to_owned())]);
    let layers = |image: &MetadataImage, file: &StaticSettings, name: &str| -> Vec<(String, String, i8)> {
        let layers = image.broker_setting_layers(name, BrokerId(1), file);
        layers.iter().map(|layer| (layer.name.to_string(), layer.value.to_string(), layer.source.code())).collect()
    };
    let layer = |name: &str, value: &str, source| (name.to_owned(), value.to_owned(), source);
    let hours = [layer("log.retention.hours", "5", 4), layer("log.retention.hours", "168", 5)];
    assert_eq!(layers(&image, &file, "log.retention.hours"), hours);
    assert_eq!(layers(&image, &file, "log.retention.ms"), [], "hours are no value of this one");
    set(&mut image, ConfigResource::cluster(), "log.retention.ms", " 7");
    set(&mut image, ConfigResource::broker(BrokerId(2)), "log.retention.ms", "8");
    assert_eq!(layers(&image, &file, "log.retention.ms"), [&[layer("log.retention.ms", "7", 3)], &hours[..]].concat());
    file.insert("min.insync.replicas".to_owned(), "2".to_owned());
    assert_eq!(layers(&image, &file, "min.insync.replicas"), [layer("min.insync.replicas", "1", 5)]);
    assert_eq!(layers(&image, &file, "health.listener"), []);
}

#[test]
fn a_brokers_own_throttled_rate_overrides_that_of_all_brokers() {
    let mut image = MetadataImage::default();
    let (side, key) = (ThrottledSide::Leader, "leader.replication.throttled.rate");
    let rates = |image: &MetadataImage| [1, 2].map(|broker| image.throttled_rate(side, BrokerId(broker)));
    assert_eq!(rates(&image), [i64::MAX, i64::MAX]);
    set(&mut image, ConfigResource::cluster(), key, "1000");
    set(&mut image, ConfigResource::broker(BrokerId(2)), key, " 7 ");
    assert_eq!(rates(&image), [1000, 7]);
    assert_eq!(image.throttled_rate(ThrottledSide::Follower, BrokerId(2)), i64::MAX, "the other side's");
}

#[test]
fn the_deprecated_timestamp_bound_applies_if_the_newer_ones_are_not_set() {
    let file = StaticSettings::new();
    let mut image = MetadataImage::default();
    let bounds = |image: &MetadataImage| {
        let config = image.topic_config("t", None, &file).expect("valid settings");
        (config.message_timestamp_before_max_ms, config.message_timestamp_after_max_ms)
    };
    assert_eq!(bounds(&image), (i64::MAX, 3_600_000));
    set(&mut image, ConfigResource::topic("t"), "message.timestamp.difference.max.ms", "500");
    assert_eq!(bounds(&image), (500, 500));
    set(&mut image, ConfigResource::topic("t"), "message.timestamp.after.max.ms", "7");
    assert_eq!(bounds(&image), (500, 7));
    set(&mut image, ConfigResource::topic("t"), "message.timestamp.before.max.ms", "8");
    assert_eq!(bounds(&image), (8, 7));
}

#[test]
fn groups_inherit_what_brokers_change_while_they_run() {
    let (mut image, name) = (MetadataImage::default(), "group.share.assignment.interval.ms");
    for (resource, value) in [(ConfigResource::cluster(), "2000"), (ConfigResource::broker(BrokerId(1)), "3000")] {
        image.replay_record(&MetadataRecord::SetConfig { resource, key: name.into(), value: Some(value.into()) });
    }
    let key = GroupSettings::key("share.assignment.interval.ms").unwrap();
    let file = StaticSettings::from([(name.to_owned(), "1500".to_owned())]);
    let values = |broker| {
        let layers = image.group_setting_layers("g", key, BrokerId(broker), &file);
        layers.iter().map(|layer| layer.value.to_string()).collect::<Vec<_>>()
    };
    assert_eq!(values(1), ["3000", "2000", "1500", "1000"]);
    assert_eq!(values(2), ["2000", "1500", "1000"]);
}

#[test]
fn validation_of_schemas_needs_the_level_that_keeps_earlier_releases_out() {
    let mut image = MetadataImage::default();
    let checked = |image: &MetadataImage, name: &str, value: &str| {
        let settings = Settings::from([(name.into(), value.into())]);
        image.check_topic_settings("t", &settings, &StaticSettings::new()).map_err(|error| error.to_string())
    };
    let switch = "confluent.value.schema.validation";
    assert_eq!(checked(&image, switch, "false"), Ok(()));
    assert!(checked(&image, switch, "true").unwrap_err().ends_with("--feature raftsman.metadata.version=1"));
    image.features.insert("raftsman.metadata.version".into(), 1);
    assert_eq!(checked(&image, switch, "true"), Ok(()));
    assert!(checked(&image, "schema.validation.payload", "true").is_err());

    let listed = |image: &MetadataImage| image.listed_topic_keys("t").filter(|key| key.name.contains("schema")).count();
    assert_eq!(listed(&image), 0, "Kafka lists none");
    set(&mut image, ConfigResource::topic("t"), switch, "true");
    assert_eq!(listed(&image), 1);
}

#[test]
fn the_time_of_a_restore_needs_the_level_that_rules_out_a_rollback() {
    let settings = Settings::from([("restore.timestamp.ms".into(), "1".into())]);
    let checked = |level| {
        let mut image = MetadataImage::default();
        image.features.insert("raftsman.metadata.version".into(), level);
        image.check_topic_settings("t", &settings, &StaticSettings::new()).map_err(|error| error.to_string())
    };
    let error = checked(6).unwrap_err();
    assert!(error.contains("restore.timestamp.ms") && error.ends_with("raftsman.metadata.version=7"), "{error}");
    assert_eq!(checked(7), Ok(()));
}

#[test]
fn a_stored_default_retention_of_zero_is_unlimited() {
    for name in ["log.retention.ms", "log.retention.minutes", "log.retention.hours"] {
        let mut image = MetadataImage::default();
        set(&mut image, ConfigResource::cluster(), name, "00");
        set(&mut image, ConfigResource::topic("own"), "retention.ms", "0");
        let retention = |topic| {
            let (config, invalid) = image.topic_config_or_keep(topic, BrokerId(1), &StaticSettings::new());
            (config.retention_ms, invalid.is_some())
        };
        assert_eq!([retention("t"), retention("own")], [(-1, true), (0, false)], "{name}");
    }
}

#[test]
fn a_finer_retention_unit_takes_precedence_unless_it_shortens_the_retention() {
    const HOUR: i64 = 3_600_000;
    // Columns: the per-broker dynamic setting, the cluster-wide dynamic setting, the setting in server.properties, the
    // expected retention, and whether a conflict is reported.
    for (own, cluster, file, retention_ms, is_reported) in [
        ("", "hours=1", "ms=-1", -1, true),
        ("", "hours=1", "ms=7200000", 2 * HOUR, true),
        ("", "hours=1", "minutes=180", 3 * HOUR, true),
        ("minutes=1", "", "ms=3600000", HOUR, true),
        ("hours=1", "ms=-1", "", -1, true),
        ("hours=1", "hours=9", "ms=7200000", 2 * HOUR, true),
        ("", "hours=5", "ms=1000", 5 * HOUR, true),
        ("hours=-1", "", "minutes=1", -1, true),
        ("", "hours=1", "hours=9", HOUR, false),
        ("", "minutes=60", "hours=9", HOUR, false),
        ("ms=5", "hours=1", "ms=-1", 5, false),
    ] {
        let setting =
            |text: &str| text.split_once('=').map(|(unit, n)| (format!("log.retention.{unit}"), n.to_owned()));
        let mut image = MetadataImage::default();
        for (resource, text) in [(ConfigResource::broker(BrokerId(1)), own), (ConfigResource::cluster(), cluster)] {
            setting(text).into_iter().for_each(|(name, value)| set(&mut image, resource.clone(), &name, &value));
        }
        set(&mut image, ConfigResource::topic("own"), "retention.ms", "7");
        let retention = |topic| {
            let (config, invalid) =
                image.topic_config_or_keep(topic, BrokerId(1), &setting(file).into_iter().collect());
            (config.retention_ms, invalid.is_some())
        };
        assert_eq!(
            [retention("t"), retention("own")],
            [(retention_ms, is_reported), (7, false)],
            "{own} {cluster} {file}"
        );
    }
}

#[test]
fn an_invalid_stored_value_stops_all_deletion() {
    for (resource, name, value) in [
        (ConfigResource::topic("t"), "retention.ms", "a year"),
        (ConfigResource::topic("t"), "cleanup.policy", "Compact"),
        (ConfigResource::topic("t"), "internal.segment.bytes", "x"),
        (ConfigResource::cluster(), "log.cleaner.delete.retention.ms", "-1"),
        (ConfigResource::broker(BrokerId(1)), "log.segment.bytes", "14"),
    ] {
        let mut image = MetadataImage::default();
        set(&mut image, ConfigResource::topic("t"), "remote.storage.enable", "true");
        set(&mut image, resource, name, value);
        let (config, invalid) = image.topic_config_or_keep("t", BrokerId(1), &StaticSettings::new());
        assert!(invalid.is_some() && config.remote_storage_enable, "{name}");
        assert!(!config.cleanup_policy.delete && !config.cleanup_policy.compact, "{name}");
    }
}

#[test]
fn a_broker_whose_defaults_would_remove_delayed_records_keeps_them() {
    let mut image = MetadataImage::default();
    set(&mut image, ConfigResource::topic("t"), "delivery.delay.ms", "3600000");
    for (key, value, is_safe) in [
        ("log.retention.hours", "2", true),
        ("log.retention.hours", "1", false),
        ("log.cleanup.policy", "compact", false),
    ] {
        let (config, error) = image.topic_config_or_keep("t", BrokerId(1), &[(key.into(), value.into())].into());
        assert_eq!(error.is_none(), is_safe, "{key}={value}");
        assert_eq!(config.cleanup_policy.delete || config.cleanup_policy.compact, is_safe, "{key}={value}");
    }
}

#[test]
fn a_delivery_delay_needs_the_level_that_keeps_earlier_releases_out() {
    let mut image = MetadataImage::default();
    let check = |image: &MetadataImage, topic: &str, delay_ms: &str| {
        let settings = Settings::from([("delivery.delay.ms".into(), delay_ms.into())]);
        image.check_topic_settings(topic, &settings, &StaticSettings::new()).map_err(|error| error.to_string())
    };
    image.features.insert("raftsman.metadata.version".into(), 3);
    assert_eq!(check(&image, "t", "-1"), Ok(()));
    assert!(check(&image, "t", "0").unwrap_err().ends_with("--feature raftsman.metadata.version=4"));
    image.features.insert("raftsman.metadata.version".into(), 4);
    assert_eq!(check(&image, "t", "0"), Ok(()));
    assert!(check(&image, "__share_group_state", "0").unwrap_err().contains("internal topic"));
}
