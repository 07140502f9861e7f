//! Unknown keys: those that health checks report, and those that prevent startup.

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

#[test]
fn a_misspelled_security_setting_prevents_startup() {
    let class = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    for (key, value, intended) in [
        ("authoriser.class.name", "987654321", "authorizer.class.name"),
        ("AUTHORIZER_CLASS_NAME", "987654321", "authorizer.class.name"),
        ("authorization.class", class, "authorizer.class.name"),
        ("kafka.authorizer.class.name", class, "authorizer.class.name"),
        ("ssl.client-auth", "required", "ssl.client.auth"),
        ("metrics.baerer.token", "987654321", "metrics.bearer.token"),
        ("listener", "SASL_SSL://:9092", "listeners"),
        ("listeners.security.protocol.map", "PLAINTEXT:SSL", "listener.security.protocol.map"),
        ("sasl.oauthbearer.group.claim.name", "groups", "sasl.oauthbearer.groups.claim.name"),
        ("listener.name.a_b.ssl.clients.auth", "required", "listener.name.a_b.ssl.client.auth"),
        ("listener.name.a.plain.sasl.jass.config", "987654321", "listener.name.a.plain.sasl.jaas.config"),
        ("listener.name.ssl.client.auth", "required", "ssl.client.auth"),
        ("listeners.name.a.ssl.client.auth", "required", "listener.name.a.ssl.client.auth"),
    ] {
        let error = load(&format!("{key}={value}"), &[], &[]).unwrap_err().to_string();
        let names_both = error.contains(&format!("{key} (")) && error.contains(&format!("resembles {intended}."));
        assert!(names_both && !error.contains("987654321"), "{error}");
    }
    let error =
        load("ssl.client.aut=required", &[], &[("KAFKA_AUTHORISER_CLASS_NAME", class)]).unwrap_err().to_string();
    assert!(error.contains("ssl.client.aut (") && error.contains("KAFKA_AUTHORISER_CLASS_NAME"), "{error}");
}

#[test]
fn a_misspelled_security_setting_prevents_startup_if_the_correct_one_has_another_value() {
    for file in [
        "ssl.client.auth=none\nssl.client.auht=required",
        "authorizer.class.name=\nauthoriser.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "listeners=PLAINTEXT://:9092\nlistener=SASL_SSL://:9092",
    ] {
        let error = load(file, &[], &[]).unwrap_err().to_string();
        assert!(error.contains("resembles") && error.contains("Before a takeover, remove it"), "{error}");
    }
}

#[test]
fn an_unknown_key_that_requires_client_certificates_prevents_startup_if_an_ssl_listener_requires_none() {
    let error = |file: String| load(&file, &[], &[]).err().map(|error| error.to_string());
    let tls = "listeners=SSL://:9092\ninter.broker.listener.name=SSL";
    for line in ["ssl.client.authentication=REQUIRED", "client_tls.ssl.client.auth=required"] {
        let found = error(format!("{tls}\n{line}")).unwrap();
        assert!(found.contains("resembles listener.name.ssl.ssl.client.auth"), "{found}");
        assert_eq!(error(format!("{tls}\n{line}\nssl.client.auth=required")), None);
        assert_eq!(error(line.to_owned()), None);
    }
    assert_eq!(error(format!("{tls}\nconfluent.metadata.server.ssl.client.authentication=REQUIRED")), None);
}

#[test]
fn other_unknown_keys_do_not_prevent_startup() {
    for file in [
        "authoriser.class.name=",
        "ssl.client.aut=none\nssl.client.auth=none",
        "listener=PLAINTEXT://:9092",
        "super.user=User:admin",
        "sasl.oauthbearer.groups.unknown.if.missing=true",
        "security.protocol=SSL\nsasl.mechanism=PLAIN\nssl.client.authentication=NONE",
        "zookeeper.ssl.keystore.location=a\nzookeeper.ssl.client.enable=true",
        "confluent.metrics.reporter.sasl.jaas.config=a\nconfluent.authorizer.access.rule.providers=ZK_ACL",
        "listeners=PLAINTEXT://:9092\nlistener.name.a.gssapi.sasl.jaas.config=a\n\
         listener.name.a.scram.sha.256.sasl.jaas.config=a",
        "listener.name.a.confluent.ssl.x=1\nlistener.name.plaintext.max.conections=1",
    ] {
        assert_eq!(load(file, &[], &[]).err().map(|error| error.to_string()), None, "{file}");
    }
    let of_images = [
        "KAFKA_SSL_KEYSTORE_FILENAME",
        "KAFKA_SSL_TRUSTSTORE_CREDENTIALS",
        "KAFKA_TLS_CLIENT_AUTH",
        "KAFKA_CLIENT_LISTENER_NAME",
        "KAFKA_INTER_BROKER_USER",
        "KAFKA_REST_SSL_CLIENT_AUTH",
        "KAFKA_SASL_JAAS_CONFIG_FILE",
    ];
    load("", &[], &of_images.map(|name| (name, "SSL"))).unwrap();
}
