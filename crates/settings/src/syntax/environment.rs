//! Settings from environment variables, which override those of the file. A variable is named like
//! `KAFKA_NUM_PARTITIONS`, as in Kafka's own container image, or `KAFKA_CFG_NUM_PARTITIONS`, as in
//! another popular one. In its name `_` means `.`, `__` means `_` and `___` means `-`.

/// Variables with the prefix `KAFKA_` that are not settings of a node. They belong to the JVM, to
/// Kafka's start scripts, to container images and to the commands that run beside a node.
const NOT_SETTINGS: &[&str] = &[
    "KAFKA_BOOTSTRAP_SERVERS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_JMX_PORT",
    "KAFKA_JMX_HOSTNAME",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_LOG4J_CMD_OPTS",
    "KAFKA_LOG4J_LOGGERS",
    "KAFKA_LOG4J_ROOT_LOGLEVEL",
    "KAFKA_TOOLS_LOG4J_LOGLEVEL",
    "KAFKA_DEBUG",
    "KAFKA_DEBUG_OPTS",
    "KAFKA_CLASSPATH",
    "KAFKA_HOME",
    "KAFKA_VERSION",
    "KAFKA_SCALA_VERSION",
    "KAFKA_USER",
    "KAFKA_VOLUME_DIR",
    "KAFKA_MOUNTED_CONF_DIR",
    "KAFKA_CLUSTER_ID",
    "KAFKA_KRAFT_CLUSTER_ID",
    "KAFKA_ENABLE_KRAFT",
    "KAFKA_DAEMON_USER",
    "KAFKA_DAEMON_GROUP",
    "KAFKA_GID",
    "KAFKA_UID",
];

/// The key that a variable sets, if any, and whether it has the prefix `KAFKA_CFG_`. If both forms
/// of a key are set, the one with `KAFKA_CFG_` wins.
pub fn key_of(variable: &str, value: &str) -> Option<(String, bool)> {
    if NOT_SETTINGS.contains(&variable) || is_of_service(variable, value) {
        return None;
    }
    let (rest, has_cfg_prefix) = match variable.strip_prefix("KAFKA_CFG_") {
        Some(rest) => (rest, true),
        None => (variable.strip_prefix("KAFKA_")?, false),
    };
    let mut key = String::with_capacity(rest.len());
    let mut underscores = 0;
    for c in rest.chars() {
        if c == '_' {
            underscores += 1;
            continue;
        }
        push_separator(&mut key, underscores);
        underscores = 0;
        key.extend(c.to_lowercase());
    }
    push_separator(&mut key, underscores);
    (!key.is_empty()).then_some((key, has_cfg_prefix))
}

/// Whether the variable asks for metrics over JMX, in Kafka's start scripts or its container images.
pub fn is_jmx_port(variable: &str) -> bool {
    matches!(variable, "JMX_PORT" | "KAFKA_JMX_PORT")
}

/// Whether Kubernetes (or a link between containers) has set the variable to describe a service
/// whose name begins with `kafka`: `KAFKA_SERVICE_HOST`, `KAFKA_HEADLESS_SERVICE_PORT_CLIENT`,
/// `KAFKA_PORT_9092_TCP_ADDR`, or `KAFKA_PORT` with a URL.
fn is_of_service(variable: &str, value: &str) -> bool {
    let is_port = |(_, rest): (&str, &str)| {
        let mut words = rest.split('_');
        let is_number = words.next().is_some_and(|port| !port.is_empty() && port.bytes().all(|b| b.is_ascii_digit()));
        is_number && matches!(words.next(), Some("TCP" | "UDP" | "SCTP"))
    };
    let is_url = ["tcp://", "udp://", "sctp://"].iter().any(|scheme| value.starts_with(scheme));
    variable.ends_with("_SERVICE_HOST")
        || variable.ends_with("_SERVICE_PORT")
        || variable.contains("_SERVICE_PORT_")
        || variable.split_once("_PORT_").is_some_and(is_port)
        || (variable.ends_with("_PORT") && is_url)
}

fn push_separator(key: &mut String, underscores: usize) {
    match underscores {
        0 => {}
        1 => key.push('.'),
        2 => key.push('_'),
        3 => key.push('-'),
        more => key.extend(std::iter::repeat_n('_', more / 2)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_become_keys() {
        for (variable, key) in [
            ("KAFKA_NODE_ID", "node.id"),
            ("KAFKA_LISTENER_NAME_MY__LISTENER_SSL_KEYSTORE_TYPE", "listener.name.my_listener.ssl.keystore.type"),
            ("KAFKA_A___B", "a-b"),
        ] {
            assert_eq!(key_of(variable, "1"), Some((key.to_owned(), false)), "{variable}");
        }
        assert_eq!(key_of("KAFKA_CFG_NODE_ID", "1"), Some(("node.id".to_owned(), true)));
    }

    #[test]
    fn variables_that_are_not_settings_are_ignored() {
        for variable in ["KAFKA_HEAP_OPTS", "KAFKA_JMX_PORT", "PATH", "XKAFKA_NODE_ID", "KAFKA_", "KAFKA_CFG_"] {
            assert_eq!(key_of(variable, "1"), None, "{variable}");
        }
    }

    #[test]
    fn what_kubernetes_tells_about_a_service_named_kafka_is_ignored() {
        for (variable, value) in [
            ("KAFKA_PORT", "tcp://10.0.0.7:9092"),
            ("KAFKA_SERVICE_HOST", "10.0.0.7"),
            ("KAFKA_SERVICE_PORT", "9092"),
            ("KAFKA_SERVICE_PORT_TCP_CLIENT", "9092"),
            ("KAFKA_HEADLESS_SERVICE_HOST", "10.0.0.7"),
            ("KAFKA_PORT_9092_TCP", "tcp://10.0.0.7:9092"),
            ("KAFKA_PORT_9092_TCP_PROTO", "tcp"),
            ("KAFKA_PORT_9092_TCP_PORT", "9092"),
            ("KAFKA_PORT_9092_TCP_ADDR", "10.0.0.7"),
        ] {
            assert_eq!(key_of(variable, value), None, "{variable}");
        }
        assert_eq!(key_of("KAFKA_PORT", "9092"), Some(("port".to_owned(), false)), "an old setting of Kafka");
    }
}
