//! The ignored settings that health checks report.

use super::{fixture, load, load_path};

fn mistakes(file: &str, env: &[(&str, &str)]) -> String {
    let (config, _) = load(file, &[], env).unwrap();
    config.mistakes().iter().map(ToString::to_string).collect()
}

#[test]
fn an_unknown_key_in_a_file_is_reported_without_its_value() {
    for key in [
        "log.retention.days",
        "min.isr",
        "replication.factor",
        "max.message.bytes",
        "backup.interval",
        "auto.create.topics",
        "listener.name.typo.max.connections",
        "listener.name.plaintext.max.conections",
    ] {
        let found = mistakes(&format!("{key}=987654321"), &[]);
        assert!(found.contains(key) && !found.contains("987654321"), "{key}: {found}");
    }
    assert!(mistakes("max.message.bytes=1", &[]).ends_with("did you mean message.max.bytes?"));
}

#[test]
fn the_rest_of_a_secret_on_its_own_line_is_not_shown() {
    let found = mistakes("node.id=1\nMIIEvQIBADANBg==", &[]);
    assert!(found.contains("server.properties:2") && !found.contains("MIIE"), "{found}");
}

#[test]
fn the_keys_of_kafka_vendors_and_images_are_no_mistakes() {
    let file = "confluent.support.metrics.enable=false\nreserved.broker.max.id=5\nzookeeper.session.timeout.ms=5\n\
                socket.send.buffer.bytes=1\nlistener.name.plaintext.max.connections=5\n\
                listener.name.controller.ssl.client.auth=none\nlistener.name.plaintext.confluent.x=1";
    let env = [("KAFKA_CREATE_TOPICS", "a:1:1"), ("KAFKA_MAX_MESSAGE_BYTES", "1"), ("KAFKA_CFG_ANYTHING", "1")];
    assert_eq!(mistakes(file, &env), "");
    for name in ["stock-3.9-kraft.properties", "stock-4.x.properties"] {
        assert_eq!(load_path(Some(&fixture(name)), &[], &[]).unwrap().0.mistakes(), [], "{name}");
    }
}
