//! The files of a closed Kafka work unchanged: `server.properties`, a JAAS file, keytool's stores.

use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;

use raftsman_testkit::{
    Need, RunningCommand, Tools, WAIT_TIMEOUT, execute, free_ports, raftsman_binary, repository, require, wait_until,
};

const SASL: &str = "security.protocol=SASL_SSL\nsasl.jaas.config=org.apache.kafka.common.security";

#[test]
#[ignore = "needs Java and openssl"]
fn a_closed_kafkas_files_work_unchanged() {
    require(&[Need::Jdk]);
    let (sources, directory) =
        (repository().join("tests/security/kafkas_files"), tempfile::tempdir().expect("a folder"));
    let directory = directory.path();
    execute(Command::new("bash").arg(sources.join("make-stores.sh")).current_dir(directory))
        .expect("the stores are made");
    let ports = free_ports::<3>(Ipv4Addr::LOCALHOST).map(|address| format!("localhost:{}", address.port()));
    let mut settings = std::fs::read_to_string(sources.join("server.properties")).expect("the file can be read");
    for (usual, free) in ["localhost:9092", "localhost:9093", "localhost:9094"].iter().zip(&ports) {
        settings = settings.replace(usual, free);
    }
    std::fs::write(directory.join("server.properties"), settings).expect("the file can be written");

    let mut format = Command::new(raftsman_binary());
    format.args(["kafka-storage", "format", "-t", "XbQ3n0TfRu2kVw7yHc9LmA", "-c", "server.properties"]);
    format.args(["--add-scram", "SCRAM-SHA-512=[name=admin,password=admin-secret]"]);
    let options = format!("-Djava.security.auth.login.config={}", sources.join("kafka_server_jaas.conf").display());
    execute(format.current_dir(directory).env("KAFKA_OPTS", &options)).expect("the directory is formatted");
    let _node = RunningCommand::start(&["kafka-server-start", "server.properties"], |command| {
        command.current_dir(directory).env("KAFKA_OPTS", &options);
    });

    let scram = r#".scram.ScramLoginModule required username="admin" password="admin-secret";"#;
    let administrator = client(directory, &ports[0], &format!("{SASL}{scram}\nsasl.mechanism=SCRAM-SHA-512"));
    let plain = r#".plain.PlainLoginModule required username="alice" password="alice-secret";"#;
    let alice = client(directory, &ports[0], &format!("{SASL}{plain}\nsasl.mechanism=PLAIN"));
    let keystore = format!("ssl.keystore.location={}/client.keystore.jks", directory.display());
    let billing = client(
        directory,
        &ports[2],
        &format!("security.protocol=SSL\n{keystore}\nssl.keystore.password=client-secret"),
    );
    for (topic, user) in [("orders", "User:alice"), ("invoices", "User:billing")] {
        let create = || administrator("kafka-topics", &["--create", "--if-not-exists", "--topic", topic]);
        wait_until("the node to create a topic", WAIT_TIMEOUT, || {
            create().inspect_err(|error| eprintln!("{error}")).is_ok()
        });
        let allow = ["--add", "--allow-principal", user, "--producer", "--topic", topic];
        administrator("kafka-acls", &allow).expect("the administrator may add ACLs");
    }
    assert_eq!(alice("kafka-topics", &["--list"]), Ok("orders\n".to_owned()));
    assert_eq!(billing("kafka-topics", &["--list"]), Ok("invoices\n".to_owned()));
}

/// Runs tools with a client's properties, to which the truststore is added.
fn client(
    directory: &Path,
    server: &str,
    properties: &str,
) -> impl Fn(&str, &[&str]) -> Result<String, String> + use<> {
    let file = tempfile::NamedTempFile::new().expect("a temporary file can be made");
    let trust =
        format!("ssl.truststore.location={}/truststore.jks\nssl.truststore.password=trust-secret", directory.display());
    std::fs::write(&file, format!("{properties}\n{trust}\n")).expect("the file can be written");
    let tools = Tools::at(server);
    move |tool, arguments| tools.run(tool, &[arguments, &["--command-config", &file.path().to_string_lossy()]].concat())
}
