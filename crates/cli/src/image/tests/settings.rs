//! The variables and files of other images.

use super::check;

const MIGRATED: &str = "kafka /var/lib/kafka/data";

#[test]
fn a_mounted_file_is_passed_to_the_node() {
    let bitnamis = "file /opt/bitnami/kafka/config/server.properties";
    let apaches = "file /mnt/shared/config/server.properties";
    check(&[
        (&[apaches, "KAFKA_A=b"], &["start_node server /mnt/shared/config/server.properties\n", "!unset"]),
        (&[apaches, "run server my.properties"], &["start_node server my.properties\n"]),
        (
            &[bitnamis, apaches, "KAFKA_A=b", "KAFKA_HEALTH_LISTENER=:1"],
            &["server /opt/bitnami/kafka/config/server.properties\n", "unset KAFKA_A\n", "!unset KAFKA_HEALTH"],
        ),
        (
            &["file /bitnami/kafka/config/kafka_jaas.conf", "KAFKA_OPTS=-x"],
            &[
                "warn settings have to name",
                "=-x -Djava.security.auth.login.config=/bitnami/kafka/config/kafka_jaas.conf",
            ],
        ),
    ]);
}

#[test]
fn variables_come_from_files_commands_and_earlier_shells() {
    check(&[
        (&["KAFKA_OPTS_FILE=/f", "file /f -x\n\n"], &["export KAFKA_OPTS=-x\ncreate", "unset KAFKA_OPTS_FILE"]),
        (&["KAFKA_OPTS_FILE=/f"], &["fail cannot read /f, which KAFKA_OPTS_FILE asks for"]),
        (&["KAFKA_NODE_ID_COMMAND=echo 7", "NODE_ID=2"], &["export KAFKA_CFG_NODE_ID=7\n", "!KAFKA_NODE_ID="]),
        (&["KAFKA_NODE_ID_COMMAND=false"], &["fail KAFKA_NODE_ID_COMMAND has failed"]),
        (
            &["DASHED_FIRST_KAFKA_A___B=1", "DASHED_KAFKA_A___B=2"],
            &["export KAFKA_A___B=2", "unset DASHED_KAFKA_A___B"],
        ),
        (&["DASHED_KAFKA_A___B=2", "node /var/lib/raftsman 0.2"], &["!export KAFKA_A___B"]),
    ]);
}

#[test]
fn a_migrated_node_rejects_what_may_have_meant_something_else() {
    check(&[
        (&[MIGRATED, "KAFKA_A=1", "KAFKA_CFG_A=2"], &["fail KAFKA_CFG_A and KAFKA_A differ"]),
        (&[MIGRATED, "KAFKA_A=1", "KAFKA_CFG_A=1", "KAFKA_CFG_LOG_DIRS=/var/lib/kafka/data"], &["start_node"]),
        (&["KAFKA_A=1", "KAFKA_CFG_A=2"], &["start_node"]),
        (&[MIGRATED, "KAFKA_EXTRA_FLAGS=-x"], &["fail KAFKA_EXTRA_FLAGS"]),
        (&["KAFKA_EXTRA_FLAGS=-x"], &["warn KAFKA_EXTRA_FLAGS", "start_node"]),
    ]);
}

#[test]
fn confluents_secrets_become_settings() {
    let secret = "file /etc/kafka/secrets/s open sesame\n";
    let named = "KAFKA_SSL_KEY_CREDENTIALS=s";
    check(&[
        (&[secret, named], &["export KAFKA_SSL_KEY_PASSWORD=open sesame\n", "unset KAFKA_SSL_KEY_CREDENTIALS"]),
        (&[secret, named, "KAFKA_SSL_KEY_PASSWORD=own"], &["!sesame"]),
        (&[secret, named, "KAFKA_SSL_KEY_PASSWORD=own", "KAFKA_ADVERTISED_LISTENERS=SSL://a:1"], &["sesame"]),
        (&[named], &["warn there is no /etc/kafka/secrets/s", "!KAFKA_SSL_KEY_PASSWORD"]),
        (&["KAFKA_SSL_TRUSTSTORE_FILENAME=t"], &["warn there is no", "TRUSTSTORE_LOCATION=/etc/kafka/secrets/t\n"]),
    ]);
}

#[test]
fn bitnamis_users_become_jaas_configurations() {
    let sasl = "KAFKA_CFG_LISTENERS=SASL_SSL://:9092";
    let users = "KAFKA_CLIENT_USERS=alice;bob";
    let passwords = "KAFKA_CLIENT_PASSWORDS=a,b\"";
    let plain = "export KAFKA_LISTENER_NAME_SASL__SSL_PLAIN_SASL_JAAS_CONFIG=";
    let inter_broker = "KAFKA_CFG_INTER_BROKER_LISTENER_NAME=SASL_SSL";
    let controller = "KAFKA_CFG_CONTROLLER_LISTENER_NAMES=SASL_SSL";
    check(&[
        (&[sasl, users, passwords], &[plain, r#"required user_alice="a" user_bob="b\"";"#, "unset KAFKA_CLIENT_PASS"]),
        (&[sasl, passwords], &["fail KAFKA_CLIENT_PASSWORDS has more passwords"]),
        (&[sasl, users, "KAFKA_CLIENT_PASSWORDS=a"], &["fail KAFKA_CLIENT_PASSWORDS has no password for bob"]),
        (&[sasl, users], &["!JAAS"]),
        (&[users, passwords], &["warn KAFKA_CLIENT_PASSWORDS protects nothing"]),
        (&[sasl, users, passwords, "KAFKA_SASL_JAAS_CONFIG=own"], &["gets no users from", "!user_alice"]),
        (&[sasl, users, passwords, "KAFKA_SASL_JAAS_CONFIG=own", MIGRATED], &["user_alice"]),
        (&[sasl, users, passwords, "file /opt/bitnami/kafka/config/kafka_jaas.conf"], &["=PLAIN,SCRAM", "!user_alice"]),
        (&[sasl, users, passwords, inter_broker], &["because KAFKA_INTER_BROKER_PASSWORD is not set", "!JAAS"]),
        (
            &[sasl, users, passwords, inter_broker, "KAFKA_INTER_BROKER_USER=bob", "KAFKA_INTER_BROKER_PASSWORD=n"],
            &[r#"required username="bob" password="n" user_alice="a" user_bob="n";"#],
        ),
        (&[users, passwords, controller, "KAFKA_CONTROLLER_PASSWORD=c"], &["user_controller_user=\"c\";", "!alice"]),
        (&[sasl, "KAFKA_CFG_LISTENER_NAME_SASL_SSL_A=b"], &["export KAFKA_CFG_LISTENER_NAME_SASL__SSL_A=b"]),
    ]);
}

#[test]
fn bitnamis_stores_configure_tls() {
    let tls = "KAFKA_CFG_LISTENERS=SSL://:9092";
    let jks = "file /opt/bitnami/kafka/config/certs/kafka.keystore.jks";
    let pem = "file /opt/bitnami/kafka/config/certs/kafka.keystore.pem chain";
    let key = "file /opt/bitnami/kafka/config/certs/kafka.keystore.key key";
    let is_pem = "KAFKA_TLS_TYPE=PEM";
    check(&[
        (&[tls], &["!export"]),
        (&[jks], &["!export"]),
        (
            &[tls, jks],
            &["CLIENT_AUTH=required", "TRUSTSTORE_LOCATION=/opt/bitnami/kafka/config/certs/kafka.truststore.jks"],
        ),
        (&[tls, jks, "KAFKA_TLS_CLIENT_AUTH=none"], &["export KAFKA_SSL_CLIENT_AUTH=none"]),
        (&["KAFKA_TLS_A_B_CLIENT_AUTH=none"], &["export KAFKA_LISTENER_NAME_A__B_SSL_CLIENT_AUTH=none"]),
        (&[tls, is_pem, pem, key], &["fail cannot read /opt/bitnami/kafka/config/certs/kafka.truststore.pem"]),
        (
            &[tls, is_pem, pem, key, "KAFKA_TLS_TRUSTSTORE_FILE=/t", "file /t"],
            &["CERTIFICATE_CHAIN=chain", "KEYSTORE_KEY=key", "TRUSTSTORE_CERTIFICATES=empty"],
        ),
    ]);
}

#[test]
fn conventions_apply_to_nodes_that_began_with_them() {
    let controllers = "KAFKA_INITIAL_CONTROLLERS=0@a:9093:AAA, 1@[::1]:9093:BBB";
    let bootstrap = "export KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=a:9093,[::1]:9093\n";
    let rest = "KAFKA_REST_LISTENERS=http://0.0.0.0:8082";
    check(&[
        (&["NODE_ROLE=broker", "KAFKA_CONTROLLER_QUORUM_VOTERS=2@a:1"], &["KAFKA_NODE_ID=1", "PROCESS_ROLES=broker"]),
        (&["NODE_ROLE=broker", "NODE_ID=web"], &["!KAFKA_NODE_ID", "!PROCESS_ROLES"]),
        (&["NODE_ID=2", "file /f broker.id=5", "run server /f"], &["!KAFKA_NODE_ID"]),
        (&["NODE_ID=2", "KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9092"], &["KAFKA_ADVERTISED_HOST_NAME=container"]),
        (&["NODE_ID=2", "node /var/lib/raftsman 0.4"], &["before 0.5.0: NODE_ID (", "!KAFKA_NODE_ID"]),
        (&[controllers], &[bootstrap, "store_initial_controllers 0@a:9093:AAA,1@[::1]:9093:BBB 1 /var/lib/raftsman"]),
        (&[controllers, "node /var/lib/raftsman"], &[bootstrap, "!store_initial_controllers"]),
        (&[controllers, "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=a:1"], &[bootstrap]),
        (&[controllers, "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=a:1,b:1"], &["!export"]),
        (&[controllers, "KAFKA_CONTROLLER_QUORUM_VOTERS=0@a:1"], &["!export", "!store_initial_controllers"]),
        (&[rest], &["export KAFKA_HTTP_PROXY_LISTENER=http://0.0.0.0:8082"]),
        (&[rest, "KAFKA_REST_AUTHENTICATION_METHOD=BASIC"], &["warn KAFKA_REST_LISTENERS", "!export"]),
    ]);
}

#[test]
fn topics_are_created_through_a_plaintext_listener() {
    let topics = "KAFKA_CREATE_TOPICS=a:1:1";
    let map = "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,A:SSL,B:PLAINTEXT";
    check(&[
        (&[topics], &["create_topics localhost:9092 a:1:1 ,\n", "unset KAFKA_CREATE_TOPICS"]),
        (&["CREATE_TOPICS=a", "KAFKA_PORT=tcp://10.0.0.1:1"], &["create_topics localhost:9092 a ,\n"]),
        (&[topics, map, "KAFKA_LISTENERS=CONTROLLER://:1,A://:2,B://kafka:3"], &["create_topics kafka:3 "]),
        (&[topics, map, "KAFKA_ADVERTISED_LISTENERS=B://edge:3"], &["create_topics localhost:3 "]),
        (&[topics, "KAFKA_LISTENERS=SSL://:1"], &["warn KAFKA_CREATE_TOPICS is ignored", "!create_topics"]),
        (&[topics, "run takeover"], &["!create_topics"]),
    ]);
}
