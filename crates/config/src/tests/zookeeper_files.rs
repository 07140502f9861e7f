//! Brokers with a ZooKeeper-era configuration, to which only `controller.quorum.voters` was added.

use super::load_path;
use crate::ServerConfig;

const PAIR: &str = "0@kafka-0:9099,1@kafka-1:9099";

fn broker_0(voters: &str, more: &[(&str, &str)]) -> ServerConfig {
    let variables = [
        ("KAFKA_CFG_ZOOKEEPER_CONNECT", "zookeeper:2181"),
        ("KAFKA_CFG_BROKER_ID", "0"),
        ("KAFKA_CFG_CONTROLLER_QUORUM_VOTERS", voters),
    ];
    load_path(None, &[], &[&variables[..], more].concat()).unwrap().0
}

#[test]
fn internal_topics_need_no_more_brokers_than_there_are() {
    for (voters, more, expected) in [
        (PAIR, &[][..], (2, 2, 2)),
        ("0@kafka-0:9099", &[], (1, 1, 1)),
        ("0@a:9099,1@b:9099,2@c:9099", &[], (3, 3, 2)),
        (PAIR, &[("KAFKA_CFG_OFFSETS_TOPIC_REPLICATION_FACTOR", "1")], (1, 2, 2)),
        (PAIR, &[("KAFKA_CFG_PROCESS_ROLES", "broker,controller")], (2, 2, 2)),
    ] {
        let config = broker_0(voters, more);
        let found = (
            config.offsets_topic_replication_factor,
            config.transactions_topic_replication_factor,
            config.transactions_topic_min_insync_replicas,
        );
        assert_eq!(found, expected, "{voters} {more:?}");
    }
}

#[test]
fn a_voter_advertises_the_host_that_the_others_know() {
    for (voters, more, expected) in [
        (PAIR, &[][..], "kafka-0"),
        (PAIR, &[("KAFKA_CFG_LISTENERS", "PLAINTEXT://:9092")], "kafka-0"),
        (PAIR, &[("KAFKA_CFG_ADVERTISED_LISTENERS", "PLAINTEXT://proxy:9092")], "proxy"),
        ("0@kafka-0:9099", &[], "kafka-0"),
        ("0@127.0.0.1:9098,1@127.0.0.1:9099", &[], "localhost"),
    ] {
        assert_eq!(broker_0(voters, more).host_of("PLAINTEXT"), Some(expected), "{voters} {more:?}");
    }
}
