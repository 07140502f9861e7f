//! Links between secured clusters.

use std::process::Command;

use raftsman_protocol::messages::alter_link::{AlterLinkRequest, LinkProperty};
use raftsman_testkit::{
    Access, ClusterOptions, Identity, ProcessCluster, Protection, RunningCommand, WAIT_TIMEOUT, wait_until,
};

use super::rig::{GROUP, SETTINGS, Side, assert_has, start};
use crate::security::secrets::spellings;

const INTO_OPEN_CLUSTER: &str = "--into-open-cluster";

/// Starts a secured node. Returns its administrator, and a user without permissions.
fn start_secured(protection: Protection) -> (ProcessCluster, Side, Identity) {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &SETTINGS));
    let user = protection.identity(Protection::USER, &cluster.close(protection));
    cluster.start_nodes();
    let administrator = Side(cluster.access());
    (cluster, administrator, user)
}

/// Grants the permissions that the manual lists for the source.
fn allow_reading(source: &ProcessCluster) {
    source.allow(Protection::USER, &["--topic", "orders", "--operation", "Read", "--operation", "DescribeConfigs"]);
    source.allow(Protection::USER, &["--group", GROUP, "--operation", "Describe"]);
}

fn create_command(source: &ProcessCluster, properties: &str) -> String {
    let file = source.nodes[0].directory().join("source.properties");
    std::fs::write(&file, properties).expect("the file is writable");
    format!("link create east --from {} --source-config {}", source.bootstrap_servers(), file.display())
}

#[test]
fn read_permissions_suffice_and_the_password_is_in_no_output_log_or_backup() {
    let (source, old, user) = start_secured(Protection::Scram);
    let password = &user.password.as_ref().unwrap().secret;
    let bucket = tempfile::tempdir().unwrap();
    let url = format!("file://{}", bucket.path().display());
    let (mut destination, new) = start(&[
        ("remote.log.storage.system.enable", "true"),
        ("remote.storage.url", &url),
        ("backup.interval.ms", "500"),
    ]);
    destination.node(1).set_environment("RUST_LOG", "trace");
    destination.node(1).kill();
    destination.start_nodes();
    old.write("orders", "a b");
    old.commit("orders", 1);

    let mistyped = user.properties().replace(password, &format!("{password}x"));
    let mut printed = new.try_run(&create_command(&source, &mistyped)).expect_err("the password is wrong");
    assert_has(&printed.to_lowercase(), &["authentication"]);
    let unconfirmed = create_command(&source, &user.properties());
    assert_has(&new.try_run(&unconfirmed).expect_err("this cluster has no authorizer"), &[INTO_OPEN_CLUSTER]);
    let create = format!("{unconfirmed} {INTO_OPEN_CLUSTER}");
    source.allow(Protection::USER, &["--topic", "orders", "--operation", "Describe"]);
    assert_has(&new.run(&format!("{create} --dry-run")), &["Note: orders", "Read"]);
    allow_reading(&source);
    printed += &new.run(&create);
    assert_has(&printed, &["Warning: The credentials in sasl.jaas.config are stored unencrypted"]);
    printed += &new.wait_for_row("orders 0 following 2 2 0");
    printed += &new.run("kafka-configs --describe --all --topic orders");
    let is_in_backup = |text: &str| {
        Command::new("grep").args(["-rqF", "--", text]).arg(bucket.path()).status().expect("grep runs").success()
    };
    wait_until("a backup with the mirror topic", WAIT_TIMEOUT, || is_in_backup("orders"));
    printed += &new.promote("");
    assert_eq!((new.read("orders").as_str(), new.committed("orders")), ("0:a 1:b", Some(1)));

    destination.kill_all_at_once();
    printed += &destination.node(1).output();
    for spelling in spellings(password) {
        assert_eq!(printed.lines().find(|line| line.contains(&spelling)), None);
        assert!(!is_in_backup(&spelling));
    }
}

#[test]
fn a_key_or_a_reference_keeps_the_password_off_the_destinations_disk() {
    let (source, old, user) = start_secured(Protection::Scram);
    let (password, keys) = (&user.password.as_ref().unwrap().secret, ["1".repeat(32), "2".repeat(32)]);
    allow_reading(&source);
    old.write("orders", "a");
    let (mut destination, new) = start(&[("link.credentials.key", &keys[0])]);
    let create = create_command(&source, &format!("{}\n{password}\n", user.properties()));
    let create = format!("{create} {INTO_OPEN_CLUSTER}");
    let mut command = RunningCommand::start(
        &format!("{create} --bootstrap-server {}", new.0.servers).split(' ').collect::<Vec<_>>(),
        |_| {},
    );
    assert!(command.wait(WAIT_TIMEOUT).success());
    assert_has(&command.output(), &["without effect on the link: line"]);
    assert!(!command.output().contains(password) && !command.output().contains("unencrypted"));
    assert_has(&new.run(&create), &["already exists"]);
    new.wait_for_row("orders 0 following 1");

    let mut restart = |key: &str, value: &str| {
        destination.node(1).kill();
        destination.node(1).set(key, value);
        destination.node(1).set_environment("LINK_PASSWORD", password);
        destination.start_nodes();
    };
    restart("link.credentials.key", &keys[1]);
    new.wait_for_output("link describe", "cannot decrypt");
    restart("link.credentials.old.key", &keys[0]);
    new.wait_for_row("orders 0 following 1");
    assert_has(&new.run(&create), &["new options"]);
    restart("link.credentials.old.key", &keys[1]);
    new.wait_for_row("orders 0 following 1");

    destination.node(1).kill();
    ["link.credentials.key", "link.credentials.old.key"].iter().for_each(|key| destination.node(1).unset(key));
    destination.start_nodes();
    new.run("link exclude east --topic private");
    let update = |properties: &str| {
        create_command(&source, properties).replace(&format!("create east --from {}", old.0.servers), "update east")
    };
    let reference = |name: &str| update(&user.properties().replace(password, name));
    for misplaced in [
        "sasl.mechanism=${env:LINK_PASSWORD}",
        r#"sasl.jaas.config=ScramLoginModule required username="${env:LINK_PASSWORD}" password="wrong";"#,
    ] {
        let printed = new.try_run(&update(&format!("{}\n{misplaced}", user.properties()))).unwrap_err();
        assert!(printed.contains("${env:LINK_PASSWORD}") && !printed.contains(password), "{printed}");
    }
    let resolved_here = [
        "config.providers=env",
        "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
        r#"sasl.jaas.config=ScramLoginModule required username="${env:PATH}" password="wrong";"#,
    ];
    let printed = new.try_run(&update(&format!("{}\n{}", user.properties(), resolved_here.join("\n")))).unwrap_err();
    assert_has(&printed, &["authentication of <username>"]);
    assert_has(&new.try_run(&reference("${env:PATH}")).unwrap_err(), &["only to variables named LINK_"]);
    assert!(!new.run(&reference("${env:LINK_PASSWORD}")).contains("unencrypted"));
    old.write("orders", "b");
    assert_has(&new.wait_for_row("orders 0 following 2"), &["Excluded topics: private"]);
    let log = destination.node(1).output();
    assert!(!log.contains(password) && !log.contains(&std::env::var("PATH").unwrap()), "{log}");
    let data = destination.node(1).data();
    let is_on_disk =
        |text: &str| Command::new("grep").args(["-rqF", "--", text]).arg(&data).status().unwrap().success();
    assert!(is_on_disk("LINK_PASSWORD") && !spellings(password).iter().any(|it| is_on_disk(it)));
}

#[test]
fn acls_follow_over_mtls_and_managing_a_link_needs_permissions() {
    let (source, old, certificate) = start_secured(Protection::MutualTls);
    let (destination, new, identity) = start_secured(Protection::MutualTls);
    let user = Side(Access { identity, ..destination.access() });
    old.write("orders", "a");
    allow_reading(&source);
    source.allow(Protection::USER, &["--cluster", "--operation", "Describe", "--operation", "DescribeConfigs"]);
    let acl = |name: &str| format!("--allow-principal User:{name} --topic orders --operation Read --force");
    old.run(&format!("kafka-acls --add {}", acl("copied")));
    new.run(&format!("kafka-acls --add {}", acl("local")));
    old.run("kafka-configs --alter --user copied --add-config producer_byte_rate=12345");
    let create = create_command(&source, &certificate.properties());
    new.run(&format!("{create} --acls --quotas"));
    new.wait_for_row("orders 0 following 1");
    new.wait_for_output("kafka-acls --list", "User:copied");
    new.wait_for_output("kafka-configs --describe --user copied", "12345");
    old.run(&format!("kafka-acls --remove {}", acl("copied")));
    wait_until("the ACL's removal", WAIT_TIMEOUT, || !new.run("kafka-acls --list").contains("User:copied"));
    assert_has(&new.run("kafka-acls --list"), &["User:local"]);

    let assert_denied = |line: &str, permission| assert_has(&user.try_run(line).expect_err(line), &[permission]);
    assert_denied("link list", "Describe");
    destination.allow(Protection::USER, &["--cluster", "--operation", "Describe"]);
    assert_denied(&format!("{create} --dry-run"), "Alter");
    for verb in ["pause", "resume", "promote", "failover", "delete", "rewind", "recopy --topic orders"] {
        assert_denied(&format!("link {verb} east"), "Alter");
    }
    destination.allow(Protection::USER, &["--cluster", "--operation", "Alter"]);
    assert_denied("link failover east", "Alter");
    new.run("link failover east");
    new.write("orders", "drill");
    new.run("link rewind east");
    let denial = format!("--deny-principal User:{} --topic orders --operation All --force", Protection::USER);
    new.run(&format!("kafka-acls --add {denial}"));
    assert_denied("quarantine export orders", "Describe");
    for line in ["health", "link rewind east", "quarantine list"] {
        let printed = user.try_run(line).unwrap_or_else(|error| error);
        assert!(!printed.contains("orders"), "{printed}");
        new.wait_for_output(line, "orders");
    }
    new.run(&format!("kafka-acls --remove {denial}"));
    destination.allow(Protection::USER, &["--topic", "orders", "--operation", "Alter"]);
    user.promote("");
}

#[test]
fn protected_topics_are_copied_to_a_cluster_that_enforces_no_acls_only_on_request() {
    let authorizer = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let (_source, old) = start(&[authorizer, ("super.users", "User:ANONYMOUS")]);
    let (_destination, new) = start(&[authorizer, ("authorizer.log.only", "true")]);
    old.write("orders", "a");
    let rejection = new.try_run(&format!("link create east --from {}", old.0.servers)).unwrap_err();
    assert_has(&rejection, &["enforces none", INTO_OPEN_CLUSTER]);
    assert!(!new.run("topics list").contains("orders"));
    new.follow(&old, INTO_OPEN_CLUSTER);
    new.wait_for_row("orders 0 following 1");
}

#[test]
fn a_cluster_that_allows_everyone_without_an_acl_has_to_copy_the_acls() {
    let authorizer = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let (_source, old) = start(&[authorizer, ("super.users", "User:ANONYMOUS")]);
    let (_destination, new) = start(&[authorizer, ("allow.everyone.if.no.acl.found", "true")]);
    old.write("orders", "a");
    let create = format!("link create east --from {} --dry-run", old.0.servers);
    assert_has(&new.try_run(&create).unwrap_err(), &["Add --acls", INTO_OPEN_CLUSTER]);
    new.run(&format!("{create} --acls"));
}

#[test]
fn a_source_with_authentication_is_copied_to_a_cluster_without_any_only_on_request() {
    let (_destination, new) = start(&[]);
    for protection in [Protection::Scram, Protection::MutualTls] {
        let mut source = ProcessCluster::prepare(&ClusterOptions::new(1, &SETTINGS));
        let user = protection.identity(Protection::USER, &source.close(protection));
        ["authorizer.class.name", "super.users"].iter().for_each(|key| source.node(1).unset(key));
        source.start_nodes();
        Side(source.access()).write("orders", "a");
        let create = format!("{} --dry-run", create_command(&source, &user.properties()));
        assert_has(&new.try_run(&create).unwrap_err(), &["requires no authentication", INTO_OPEN_CLUSTER]);
        new.run(&format!("{create} {INTO_OPEN_CLUSTER}"));
    }
}

#[test]
fn a_link_does_not_use_the_authentication_in_the_brokers_jaas_file() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &SETTINGS));
    let file = tempfile::NamedTempFile::new().unwrap();
    let module = "org.apache.kafka.common.security.plain.PlainLoginModule";
    std::fs::write(&file, format!("KafkaClient {{ {module} required username=admin password=secret; }};")).unwrap();
    let option = format!("-Djava.security.auth.login.config={}", file.path().display());
    cluster.node(1).set_environment("KAFKA_OPTS", &option);
    cluster.start_nodes();
    let properties = [("security.protocol", "SASL_PLAINTEXT"), ("sasl.mechanism", "PLAIN")];
    let request = AlterLinkRequest {
        name: "east".into(),
        action: "create".into(),
        bootstrap_servers: cluster.bootstrap_servers().into(),
        properties: properties.map(|(key, value)| LinkProperty { key: key.into(), value: value.into() }).into(),
        ..Default::default()
    };
    let error = Side(cluster.access()).call(async |client| client.alter_link(&request).await).unwrap_err();
    assert_has(&error.to_string(), &["reads no JAAS file"]);
}
