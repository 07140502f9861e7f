//! The rows of the table and the checks of their values.

use raftsman_settings::{
    BrokerConfigScope, ConfigKey, ConfigUpdate, Copied, Danger, Durability, DynamicBrokerConfig, GroupSettings, Guard,
    Restored, TopicConfig, node, topic,
};

#[test]
fn every_row_of_the_table_is_valid() {
    let mut names = std::collections::BTreeSet::new();
    for key in ConfigKey::of_nodes().chain(TopicConfig::KEYS) {
        if let Some(default) = key.default {
            assert_eq!(key.validate(default), Ok(()), "{}", key.name);
            assert_eq!(key.kind.canonical(default), default, "{}", key.name);
        }
        assert!(key.documentation.ends_with('.'), "{}: {}", key.name, key.documentation);
    }
    for key in ConfigKey::of_nodes() {
        assert!(names.insert(key.name), "{} is in the table twice", key.name);
        let is_of_topics = TopicConfig::defaulted_by(key.name).is_some();
        let changes = matches!(key.update, ConfigUpdate::Running | ConfigUpdate::ClusterWide);
        let follows = changes || key.update == ConfigUpdate::OnlyRunning;
        assert!(follows || !is_of_topics, "{}: topics follow their defaults at once", key.name);
        assert!(!changes || key.has_effect || is_of_topics, "{}: a change that does nothing", key.name);
    }
    assert!(TopicConfig::KEYS.windows(2).all(|pair| pair[0].name < pair[1].name));
}

#[test]
fn a_topics_default_is_that_of_the_broker_setting_it_falls_back_to() {
    for key in TopicConfig::KEYS {
        let Some((last, others)) = key.synonyms.split_last() else { continue };
        let of_broker =
            |name: &str| ConfigKey::of_node(name).unwrap_or_else(|| panic!("{name} is a setting of brokers"));
        assert!(others.iter().all(|synonym| of_broker(synonym.name).default.is_none()), "{}", key.name);
        let default = of_broker(last.name).default.unwrap_or_default();
        let scaled = default.parse::<i64>().map(|number| if number < 0 { number } else { number * last.factor });
        assert_eq!(Some(scaled.map_or(default.to_owned(), |number| number.to_string()).as_str()), key.default);
        assert_eq!(of_broker(last.name).has_effect, key.has_effect, "{}", last.name);
    }
}

#[test]
fn rejected_values_are_reported_with_kafkas_messages() {
    let table = [
        ("nosuch", "1", "Unknown topic config name: nosuch"),
        ("retention.ms", "x", "Invalid value x for configuration retention.ms: Not a number of type LONG"),
        ("retention.ms", "-2", "Invalid value -2 for configuration retention.ms: Value must be at least -1"),
        (
            "segment.bytes",
            "4294967296",
            "Invalid value 4294967296 for configuration segment.bytes: Not a number of type INT",
        ),
        ("segment.bytes", "14", "Invalid value 14 for configuration segment.bytes: Value must be at least 1048576"),
        (
            "min.cleanable.dirty.ratio",
            "1.5",
            "Invalid value 1.5 for configuration min.cleanable.dirty.ratio: Value must be no more than 1",
        ),
        (
            "min.cleanable.dirty.ratio",
            "NaN",
            "Invalid value NaN for configuration min.cleanable.dirty.ratio: Not a number of type DOUBLE",
        ),
        (
            "preallocate",
            "yes",
            "Invalid value yes for configuration preallocate: Expected value to be either true or false",
        ),
        (
            "message.timestamp.type",
            "createtime",
            "Invalid value createtime for configuration message.timestamp.type: String must be one of: CreateTime, LogAppendTime",
        ),
        (
            "compression.gzip.level",
            "0",
            "Invalid value 0 for configuration compression.gzip.level: Value must be between 1 and 9 or equal to -1",
        ),
        (
            "cleanup.policy",
            "delete,shred",
            "Invalid value delete,shred for configuration cleanup.policy: String must be one of: compact, delete",
        ),
    ];
    for (key, value, message) in table {
        assert_eq!(TopicConfig::validate(key, value).map_err(|error| error.to_string()), Err(message.to_owned()));
    }
    for (key, value) in [
        ("retention.ms", " -1 "),
        ("compression.gzip.level", "-1"),
        ("compression.gzip.level", "9"),
        ("preallocate", "TRUE"),
        ("cleanup.policy", "compact, delete"),
        ("cleanup.policy", ""),
        ("leader.replication.throttled.replicas", "*"),
        ("leader.replication.throttled.replicas", "0:1,1:2"),
        ("leader.replication.throttled.replicas", ""),
    ] {
        assert_eq!(TopicConfig::validate(key, value), Ok(()), "{key}={value}");
    }
    for value in ["0-1", "0:", ":1", "0:1:2", "-1:2", "*, 0:1", "0:2147483648"] {
        let key = "leader.replication.throttled.replicas";
        let message = format!(
            "Invalid value [{value}] for configuration {key}: {key} must be the literal '*' or a list of replicas in the \
             following format: [partitionId]:[brokerId],[partitionId]:[brokerId],..."
        );
        assert_eq!(TopicConfig::validate(key, value).map_err(|error| error.to_string()), Err(message));
    }
}

#[test]
fn only_some_broker_settings_can_be_altered_while_brokers_run() {
    use BrokerConfigScope::{Broker, Cluster};
    assert_eq!(DynamicBrokerConfig::validate("log.retention.ms", "5", Broker), Ok(()));
    assert_eq!(DynamicBrokerConfig::validate("min.insync.replicas", "2", Cluster), Ok(()));
    let rejected = |key: &str, value: &str, scope| {
        DynamicBrokerConfig::validate(key, value, scope).err().map(|error| error.to_string())
    };
    assert_eq!(
        rejected("min.insync.replicas", "2", Broker).as_deref(),
        Some(
            "min.insync.replicas cannot be set for a single broker: alter the cluster-wide default (empty broker name) instead"
        )
    );
    let at_start = "listeners cannot be updated dynamically in this version: set it in server.properties and restart";
    assert_eq!(rejected("listeners", "PLAINTEXT://:1", Broker).as_deref(), Some(at_start));
    assert_eq!(rejected("max.connections", "5", Broker), None);
    let limits = |value| rejected("max.connections.per.ip.overrides", value, Broker);
    assert_eq!((limits("127.0.0.1:5, [::1]:0"), limits("")), (None, None));
    assert!(limits("127.0.0.1").is_some_and(|message| message.contains("Expected host:count")));
    for key in ["leader.replication.throttled.rate", "follower.replication.throttled.rate"] {
        assert_eq!(DynamicBrokerConfig::validate(key, "0", Broker), Ok(()));
        assert_eq!(DynamicBrokerConfig::validate(key, "9223372036854775807", Cluster), Ok(()));
        let message = format!("Invalid value -1 for configuration {key}: Value must be at least 0");
        assert_eq!(rejected(key, "-1", Cluster), Some(message));
    }
    assert_eq!(
        rejected("node.id", "2", Cluster).as_deref(),
        Some("Cannot update these configs dynamically: [node.id]")
    );
    let only_prefixed = rejected("ssl.truststore.type", "PKCS12", Broker);
    assert!(only_prefixed.is_some_and(|message| message.contains("listener.name.NAME.ssl.truststore.type")));
    for (of_listener, part) in [
        ("ssl.client.auth", "set it in server.properties"),
        ("scram-sha-256.sasl.jaas.config", "set it in server.properties"),
        ("max.connections.per.ip", "no effect"),
    ] {
        let name = format!("listener.name.outside.{of_listener}");
        assert!(rejected(&name, "2", Broker).is_some_and(|message| message.contains(part)), "{name}");
    }
    let keystore = "listener.name.outside.ssl.keystore.location";
    assert_eq!(rejected(keystore, "/new.p12", Broker), None);
    assert!(rejected(keystore, "/new.p12", Cluster).is_some_and(|message| message.contains("broker id")));
    assert!(rejected(keystore, "${env:HOME}", Broker).is_some_and(|message| message.contains("placeholder")));
    assert!(rejected("ssl.client.auth", "required", Broker).is_some());
    assert_eq!(rejected("background.threads", "2", Cluster), None, "without effect, as in files");
    assert!(rejected("background.threads", "many", Cluster).is_some_and(|message| message.contains("type INT")));
    assert_eq!(rejected("a.plugins.own", "2", Broker), None, "as in Kafka");
    assert_eq!(
        rejected("log.retention.hours", "x", Cluster).as_deref(),
        Some("Invalid value x for configuration log.retention.hours: Not a number of type LONG")
    );
}

#[test]
fn protection_and_placeholders_cannot_be_set_while_brokers_run_but_limits_of_listeners_can() {
    let rejection = |key, value| {
        let checked = DynamicBrokerConfig::validate(key, value, BrokerConfigScope::Cluster);
        checked.err().map(|error| error.to_string()).unwrap_or_default()
    };
    assert!(rejection("principal.builder.class", "com.example.Strict").contains("is unsafe to ignore"));
    assert!(rejection("super.users", "User:admin").contains("these configs dynamically"));
    assert!(rejection("ssl.provider", "${file:/secrets:key}").contains("placeholder"));
    assert!(rejection("listener.name.outside.max.connections", "-1").contains("at least 0"));
    for (key, value) in
        [("listener.name.outside.max.connections", "3"), ("listener.name.outside.max.connection.creation.rate", "3")]
    {
        assert_eq!(rejection(key, value), "", "{key}");
    }
}

#[test]
fn a_constant_reads_its_value_in_its_type() {
    let file = std::collections::BTreeMap::from([
        ("log.retention.ms", " 7 "),
        ("auto.create.topics.enable", "FALSE"),
        ("log.dirs", "/a, /b,"),
    ]);
    assert_eq!(node::LOG_RETENTION_MS.set_in(&file), Some(7_i64));
    assert_eq!(node::AUTO_CREATE_TOPICS_ENABLE.value_in(&file), Some(false));
    assert_eq!(node::LOG_DIRS.value_in(&file), Some(vec!["/a".to_owned(), "/b".to_owned()]));
    assert_eq!((node::NUM_PARTITIONS.set_in(&file), node::NUM_PARTITIONS.value_in(&file)), (None, Some(1_i32)));
    assert_eq!(node::BROKER_RACK.value_in(&file), None);
    assert_eq!(topic::DURABILITY.default_value(), Some(Durability::Flushed));
}

#[test]
fn remote_copy_lags_have_dynamic_broker_defaults() {
    for name in ["remote.copy.lag.ms", "remote.copy.lag.bytes"] {
        let of_brokers = format!("log.{name}");
        assert_eq!(TopicConfig::defaulted_by(&of_brokers).map(|key| key.name), Some(name));
        let is_allowed = |value| DynamicBrokerConfig::validate(&of_brokers, value, BrokerConfigScope::Cluster).is_ok();
        assert_eq!([is_allowed("-1"), is_allowed("-2")], [true, false]);
    }
}

#[test]
fn the_columns_of_a_row_agree() {
    for key in TopicConfig::KEYS.iter().chain(GroupSettings::KEYS) {
        let (name, handling) = (key.name, key.handling);
        if matches!(handling.copied, Copied::Effective | Copied::EffectiveOr(_)) {
            assert_eq!(handling.restored, Restored::Effective, "{name}: a restore keeps what a link keeps");
        }
        if let Copied::EffectiveOr(value) = handling.copied {
            assert_eq!(key.validate(value), Ok(()));
        }
        if let Guard::Records(Danger::Becomes(value), _) | Guard::Jobs(Danger::Becomes(value), _) = handling.guard {
            assert_eq!(key.validate(value), Ok(()));
        }
        for synonym in key.synonyms {
            assert_eq!(ConfigKey::of_node(synonym.name).map(|it| it.origin), Some(key.origin), "{name}");
        }
    }
}
