//! Which settings of the bucket a node starts with, and which it takes while it runs.

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, http, wait_until, wait_until_some};

const ENABLE: &str = "remote.log.storage.system.enable";

#[test]
fn missing_settings_end_the_start_and_a_dead_bucket_does_not() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    let absent = format!("file://{}/absent", directory.path().display());
    for (key, value, expected) in [
        ("backup.interval.ms", "3600000", "backup.interval.ms needs a bucket"),
        (ENABLE, "true", "less than remote.delete.delay.ms (3600000)"),
        ("backup.interval.ms", "200", "remote.storage.url is not set"),
    ] {
        cluster.node(1).set(key, value);
        let printed = cluster.node(1).start_expecting_failure();
        assert!(printed.contains(expected), "{printed}");
    }
    cluster.node(1).set("remote.storage.url", &absent);
    cluster.node(1).set("remote.delete.delay.ms", "500");
    let health = cluster.node(1).free_address();
    cluster.node(1).set("health.listener", &health.to_string());
    cluster.start_nodes();
    let age = || -> f64 {
        let page = http::get(health, "/metrics");
        page.lines().find_map(|line| line.strip_prefix("raftsman_backup_age_seconds ")?.parse().ok()).unwrap()
    };
    wait_until("the missing backup to show", WAIT_TIMEOUT, || age() > 1.0);
    cluster.node(1).wait_for_line(&["backups of the metadata fail", "create or mount it"]);
    std::fs::create_dir(directory.path().join("absent")).unwrap();
    cluster.node(1).wait_for_line(&["backups of the metadata succeed again"]);
    wait_until("a recent backup", WAIT_TIMEOUT, || age() < 1.0);
    let of_cluster = directory.path().join("absent").read_dir().unwrap().next().unwrap().unwrap().path();
    let first = wait_until_some("a snapshot", WAIT_TIMEOUT, || {
        let mut files = of_cluster.join("backups").read_dir().ok()?.flatten().map(|entry| entry.path());
        files.find(|path| path.extension().is_some_and(|ending| ending == "snapshot"))
    });
    wait_until("the snapshot to expire", WAIT_TIMEOUT, || !first.exists());

    let tools = cluster.tools();
    for setting in ["remote.storage.url=file:///tmp", "rsm.config.storage.s3.endpoint.url=http://localhost"] {
        let altered = tools.run("kafka-configs", &["--alter", "--broker", "1", "--add-config", setting]);
        assert!(altered.unwrap_err().contains("Cannot update these configs dynamically"), "{setting}");
    }
    let limits = "remote.log.manager.copier.thread.pool.size=6,remote.list.offsets.request.timeout.ms=1000";
    tools.run("kafka-configs", &["--alter", "--broker", "1", "--add-config", limits]).unwrap();
    tools.run("kafka-topics", &["--create", "--topic", "old", "--config", "remote.storage.enable=true"]).unwrap();
    cluster.node(1).kill();
    cluster.node(1).unset(ENABLE);
    cluster.node(1).unset("backup.interval.ms");
    let printed = cluster.node(1).start_expecting_failure();
    assert!(printed.contains("before disabling tiered storage cluster-wide: old is one"), "{printed}");

    cluster.node(1).set(ENABLE, "true");
    cluster.start_nodes();
    tools.run("kafka-topics", &["--delete", "--topic", "old"]).unwrap();
    cluster.node(1).kill();
    cluster.node(1).unset(ENABLE);
    cluster.start_nodes();
    let rejection = tools.run("topics", &["undelete", "old"]).unwrap_err();
    assert!(rejection.contains("Tiered Storage functionality is disabled"), "{rejection}");
    let rejection = tools.run("topics", &["undelete", "old", "--as", "__transaction_state"]).unwrap_err();
    assert!(rejection.contains("internal topic"), "{rejection}");
}

/// Released versions start with such a file.
#[test]
fn a_file_that_names_only_kafkas_plugin_starts_without_tiered_storage() {
    let settings = [(ENABLE, "true"), ("remote.log.storage.manager.class.name", "org.example.Store")];
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &settings));
    cluster.node(1).wait_for_line(&["has no effect without remote.storage.url"]);
    cluster.tools().create_topic("t", 1, 1);
    let alter = ["--alter", "--topic", "t", "--add-config", "remote.storage.enable=true"];
    let rejection = cluster.tools().run("kafka-configs", &alter).unwrap_err();
    assert!(rejection.contains("Tiered Storage functionality is disabled"), "{rejection}");
}

#[test]
fn settings_of_tiered_topics_are_checked_as_in_kafka() {
    let directory = tempfile::tempdir().unwrap();
    let url = format!("file://{}", directory.path().display());
    let cluster = ProcessCluster::start(&ClusterOptions::new(1, &[(ENABLE, "true"), ("remote.storage.url", &url)]));
    let tools = cluster.tools();
    tools.create_topic("t", 1, 1);
    for (settings, rejection) in [
        ("local.retention.ms=-1,retention.ms=9", ""),
        ("remote.storage.enable=true", "local.retention.ms: Value must not be -1 as retention.ms value is set as 9."),
        ("remote.storage.enable=true,local.retention.ms=5", ""),
        ("retention.ms=4", "Value must not be more than retention.ms property value: 4"),
        ("retention.bytes=4,local.retention.bytes=5", "Value must not be more than retention.bytes property value: 4"),
        ("remote.copy.lag.ms=6", "Value must not exceed local.retention.ms (effective value: 5)"),
        ("cleanup.policy=[compact,delete]", "only supports topics with cleanup.policy=delete"),
        ("remote.log.copy.disable=true", "`local.retention.ms` and `retention.ms` must be set to the identical value"),
        ("remote.log.copy.disable=true,local.retention.ms=-2", ""),
        ("remote.storage.enable=false", "It is invalid to disable remote storage without deleting remote data."),
        ("remote.storage.enable=false,remote.log.delete.on.disable=true", ""),
    ] {
        match tools.run("kafka-configs", &["--alter", "--topic", "t", "--add-config", settings]) {
            Ok(_) => assert_eq!(rejection, "", "{settings}"),
            Err(printed) => assert!(!rejection.is_empty() && printed.contains(rejection), "{printed}"),
        }
    }
}
