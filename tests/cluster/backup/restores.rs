use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use raftsman_client::{
    Client, ClientError, Found, GroupMetadata, NewTopic, Offsets, Producer, ProducerOptions, ProducerRecord,
    TransactionOptions, TransactionalProducer,
};
use raftsman_testkit::{
    ClusterOptions, Minio, ProcessCluster, ProcessNode, Protection, RunningCommand, Tools, WAIT_TIMEOUT, crash_in,
    raftsman_binary, read_committed_log, wait_until, wait_until_some,
};
use raftsman_types::TopicPartition;
use rustix::fs::{CWD, Mode, mkfifoat};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::cluster::registry::rig::{RegistryCluster, record_named};

const SETTINGS: [(&str, &str); 8] = [
    ("remote.log.storage.system.enable", "true"),
    ("remote.log.manager.task.interval.ms", "100"),
    ("backup.interval.ms", "500"),
    ("offsets.topic.num.partitions", "2"),
    ("transaction.state.log.num.partitions", "1"),
    ("share.coordinator.state.topic.num.partitions", "1"),
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("super.users", "User:ANONYMOUS"),
];

pub fn directory_bucket() -> (TempDir, String) {
    let directory = tempfile::tempdir().expect("a temporary folder can be made");
    let url = format!("file://{}", directory.path().display());
    (directory, url)
}

fn one_node(url: &str) -> ProcessCluster {
    ProcessCluster::start(&ClusterOptions::new(1, &[&SETTINGS[..], &[("remote.storage.url", url)]].concat()))
}

fn record(topic: &str, partition: i32, value: &str) -> ProducerRecord {
    let (key, value) = (Some(value[..1].to_owned().into()), Some(value.to_owned().into()));
    ProducerRecord { topic: topic.into(), partition: Some(partition), key, value, ..Default::default() }
}

fn write(tools: &Tools, topic: &str, partition: i32, values: &[&str]) {
    let writing = async |client: &Client| {
        let producer = Producer::new(client.clone(), ProducerOptions::default());
        for value in values {
            producer.send(record(topic, partition, value)).await?.await?;
        }
        Ok(())
    };
    tools.ask(writing).expect("records can be written");
}

fn read(cluster: &ProcessCluster, topic: &str, partitions: i32) -> Vec<(i32, i64, String)> {
    let reading = read_committed_log(cluster.access(), topic, partitions, WAIT_TIMEOUT);
    let found = Runtime::new().expect("a runtime starts").block_on(reading).expect("the topic can be read");
    found.into_iter().map(|Found { partition, offset, name }| (partition, offset, name)).collect()
}

fn offsets(topic: &str, of_partitions: &[i64]) -> Offsets {
    (0..)
        .zip(of_partitions)
        .map(|(partition, offset)| (TopicPartition { topic: topic.into(), partition }, *offset))
        .collect()
}

fn committed(tools: &Tools, group: &str) -> Offsets {
    let found = tools.ask(async |client| client.committed_offsets(group).await).expect("offsets can be read");
    found.into_iter().map(|(at, committed)| (at, committed.offset)).collect()
}

/// Waits for a backup whose topics have these numbers of offsets, and returns its time.
pub fn wait_for_backup(bucket: &[&str], topics: &[(&str, i64)]) -> String {
    wait_until_some("a backup of all that was written", WAIT_TIMEOUT, || {
        let listed =
            Command::new(raftsman_binary()).args(["restore", "--list"]).args(bucket).output().expect("it starts");
        assert_eq!(crash_in(&String::from_utf8_lossy(&listed.stderr)), None);
        let listed = String::from_utf8_lossy(&listed.stdout);
        let rows: Vec<Vec<&str>> = listed.lines().map(|line| line.split_whitespace().collect()).collect();
        let has =
            |(topic, offsets): &(&str, i64)| rows.iter().any(|row| row[0] == *topic && row[2] == offsets.to_string());
        let title = rows.iter().find(|row| row[0] == "Topics")?;
        topics.iter().all(has).then(|| title[5].to_owned())
    })
}

/// The sum of the end offsets of a topic.
pub fn size(tools: &Tools, topic: &str) -> i64 {
    let listed = tools.run("kafka-get-offsets", &["--topic", topic]).expect("offsets can be listed");
    listed.lines().filter_map(|line| line.rsplit(':').next()?.parse::<i64>().ok()).sum()
}

/// Commits one transaction and aborts one, each with an offset of `workers`.
async fn transact(client: &Client) -> Result<(), ClientError> {
    let options = TransactionOptions { transactional_id: "shop".to_owned(), ..TransactionOptions::default() };
    let mut producer = TransactionalProducer::start(client.clone(), options).await?;
    let group = GroupMetadata {
        group_id: "workers".to_owned(),
        generation_id: -1,
        member_id: String::new(),
        instance_id: None,
    };
    for (value, offset) in [("committed", 1), ("aborted", 2)] {
        let mut transaction = producer.begin().await?;
        transaction.send(record("orders", 1, value)).await?.await?;
        transaction.send_offsets(&group, &offsets("orders", &[offset])).await?;
        if value == "committed" { transaction.commit().await } else { transaction.abort().await }?;
    }
    // The next producer starts only after the markers are written.
    let options = TransactionOptions { transactional_id: "shop".to_owned(), ..TransactionOptions::default() };
    TransactionalProducer::start(client.clone(), options).await.map(drop)
}

fn fill(registry: &RegistryCluster) {
    let tools = registry.cluster.tools();
    tools.create_topic("orders", 3, 3);
    let configs = BTreeMap::from([("cleanup.policy".to_owned(), "compact".to_owned())]);
    tools.create(&NewTopic { name: "prices".to_owned(), partitions: Some(1), configs, ..NewTopic::default() });
    write(&tools, "orders", 0, &["a", "b", "c"]);
    write(&tools, "prices", 0, &["a1", "b1", "a2"]);
    Runtime::new()
        .expect("a runtime starts")
        .block_on(async {
            let client = Client::connect(&registry.cluster.bootstrap_servers(), Default::default()).await?;
            transact(&client).await?;
            client.alter_offsets("readers", &offsets("orders", &[2, 99])).await?;
            client.alter_share_offsets("sharers", &offsets("orders", &[1])).await
        })
        .expect("transactions and groups work");
    for name in ["First", "Second"] {
        assert_eq!(registry.ask(1, "POST", &format!("/subjects/{name}/versions"), &record_named(name)).0, 200);
    }
    for (tool, words) in [
        ("kafka-acls", "--add --allow-principal User:ann --operation Read --topic orders"),
        ("kafka-configs", "--alter --user ann --add-config producer_byte_rate=77777"),
        ("kafka-configs", "--alter --user ann --add-config SCRAM-SHA-256=[password=ann-secret]"),
        ("kafka-configs", "--alter --broker-defaults --add-config log.segment.bytes=7777777"),
    ] {
        tools.run(tool, &Vec::from_iter(words.split(' '))).expect("the cluster can be set up");
    }
    tools.create_topic("last", 1, 3);
}

fn lose_all_disks_and_restore(bucket_settings: &[(&str, &str)]) {
    let mut registry = RegistryCluster::start(3, &[&SETTINGS[..], bucket_settings].concat());
    let url = registry.cluster.node(1).setting("remote.storage.url").expect("it is set").to_owned();
    let file = tempfile::NamedTempFile::new().expect("a temporary file can be made");
    let lines: String = bucket_settings.iter().map(|(key, value)| format!("{key}={value}\n")).collect();
    std::fs::write(&file, lines).expect("the file can be written");
    let bucket = ["--from", &url, "--bucket-config", file.path().to_str().expect("the path is text")];
    fill(&registry);
    let tools = registry.cluster.tools();
    let topics = ["orders", "prices", "last", "_schemas", "__consumer_offsets", "__share_group_state"];
    wait_for_backup(&bucket, &topics.map(|topic| (topic, size(&tools, topic))));
    let before = [read(&registry.cluster, "orders", 3), read(&registry.cluster, "prices", 1)];
    assert_eq!(Vec::from_iter(before[0].iter().map(|(.., value)| value)), ["a", "b", "c", "committed"]);
    registry.cluster.kill_all_at_once();
    registry.cluster.nodes.iter_mut().for_each(|node| node.wipe());
    registry.cluster.start_nodes();

    let printed = tools.run("restore", &bucket).expect("the cluster is restored");
    assert!(printed.contains("Restored 4 topics.") && printed.contains("with kafka-configs: ann"), "{printed}");
    assert_eq!([read(&registry.cluster, "orders", 3), read(&registry.cluster, "prices", 1)], before);
    assert_eq!(committed(&tools, "readers"), offsets("orders", &[2, 4]), "no further than the records");
    assert_eq!(committed(&tools, "workers"), offsets("orders", &[1]));
    assert_eq!(registry.ask(2, "GET", "/subjects/Second/versions/1", "").1["id"], 2);
    for (tool, words, expected) in [
        ("kafka-share-groups", "--describe --group sharers", "orders 0 1 "),
        ("kafka-acls", "--list", "User:ann"),
        ("kafka-configs", "--describe --user ann", "77777"),
        ("kafka-configs", "--describe --broker-defaults", "7777777"),
    ] {
        let printed = tools.run(tool, &Vec::from_iter(words.split(' '))).expect("the cluster answers");
        assert!(Vec::from_iter(printed.split_whitespace()).join(" ").contains(expected), "{printed}");
    }
    for topic in ["orders", "prices"] {
        tools.wait_until_in_sync(topic, 3);
        write(&tools, topic, 0, &["new"]);
        assert!(read(&registry.cluster, topic, 1).contains(&(0, 3, "new".to_owned())), "{topic}");
    }
    // A second run moves no group back.
    tools.ask(async |client| client.alter_offsets("readers", &offsets("orders", &[4])).await).expect("it commits");
    tools.run("restore", &bucket).expect("there is nothing to do");
    assert_eq!(committed(&tools, "readers"), offsets("orders", &[4, 4]));
}

#[test]
fn a_cluster_whose_disks_are_all_lost_comes_back_from_a_directory() {
    let (_directory, url) = directory_bucket();
    lose_all_disks_and_restore(&[("remote.storage.url", &url)]);
}

#[test]
#[ignore = "needs MinIO"]
fn a_cluster_whose_disks_are_all_lost_comes_back_from_s3_with_object_lock_and_kms() {
    let minio = Minio::start_locked();
    let mut settings = minio.settings();
    settings.push(("remote.storage.kms.key.id".to_owned(), Minio::KMS_KEY_ID.to_owned()));
    lose_all_disks_and_restore(&Vec::from_iter(settings.iter().skip(1).map(|(key, value)| (&**key, &**value))));
}

#[test]
fn a_deleted_topic_comes_back_as_of_a_time() {
    let (_directory, url) = directory_bucket();
    let cluster = one_node(&url);
    let tools = cluster.tools();
    let restore = |words: &[&str]| tools.run("restore", &[&["--from", &url, "--topic", "orders"], words].concat());
    let values = |topic| Vec::from_iter(read(&cluster, topic, 1).into_iter().map(|(.., value)| value));
    tools.create_topic("orders", 1, 1);
    write(&tools, "orders", 0, &["a", "b"]);
    let earlier = wait_for_backup(&["--from", &url], &[("orders", 2)]);
    write(&tools, "orders", 0, &["c"]);
    tools.ask(async |client| client.alter_offsets("readers", &offsets("orders", &[3])).await).unwrap();
    wait_for_backup(&["--from", &url], &[("orders", 3), ("__consumer_offsets", size(&tools, "__consumer_offsets"))]);
    assert!(restore(&[]).unwrap_err().contains("orders exists and is left alone"));
    assert!(restore(&["--as-of", "2020-01-01"]).unwrap_err().contains("has no backup that old"));
    tools.delete_topic("orders");

    restore(&[]).unwrap();
    assert_eq!(values("orders"), ["a", "b", "c"]);
    assert_eq!(committed(&tools, "readers"), offsets("orders", &[3]));
    restore(&["--as-of", &earlier, "--as", "earlier"]).unwrap();
    assert_eq!(values("earlier"), ["a", "b"]);
    assert!(restore(&["--as", "earlier"]).unwrap_err().contains("earlier exists and is left alone"));
    // The id of a deleted topic cannot be used again.
    tools.delete_topic("earlier");
    restore(&["--as-of", &earlier, "--as", "earlier"]).unwrap();
    assert_eq!(values("earlier"), ["a", "b"]);
}

#[test]
fn records_that_acls_protect_go_into_an_open_cluster_only_on_request() {
    let ((_from, from_url), (to, to_url)) = (directory_bucket(), directory_bucket());
    let old = one_node(&from_url);
    old.allow("ann", &["--operation", "Read", "--topic", "orders"]);
    old.tools().create_topic("orders", 1, 1);
    write(&old.tools(), "orders", 0, &["secret"]);
    wait_for_backup(&["--from", &from_url], &[("orders", 1)]);
    drop(old);

    let mut new = one_node(&to_url);
    let tools = new.tools();
    let restore = |words: &[&str]| tools.run("restore", &[&["--from", &from_url], words].concat());
    new.node(1).stop(WAIT_TIMEOUT);
    new.node(1).set("allow.everyone.if.no.acl.found", "true");
    new.start_nodes();
    assert!(restore(&["--topic", "orders"]).unwrap_err().contains("no ACL for orders"));
    let only_logs: fn(&mut ProcessNode) = |node| node.set("authorizer.log.only", "true");
    let has_none: fn(&mut ProcessNode) =
        |node| ["authorizer.log.only", "authorizer.class.name", "super.users"].iter().for_each(|key| node.unset(key));
    for open in [only_logs, has_none] {
        new.node(1).stop(WAIT_TIMEOUT);
        open(new.node(1));
        new.start_nodes();
        for words in [&[][..], &["--topic", "orders"]] {
            assert!(restore(words).unwrap_err().contains("--into-open-cluster"), "{words:?}");
        }
    }
    assert!(files_below(to.path(), ".log").is_empty());
    assert!(restore(&["--into-open-cluster"]).unwrap().contains("The ACLs are left out"));
    assert_eq!(read(&new, "orders", 1), [(0, 0, "secret".to_owned())]);
}

#[test]
fn records_that_authentication_protects_go_into_an_open_cluster_only_on_request() {
    let (_from, from_url) = directory_bucket();
    let with_certificates = |url: &str| {
        let settings = [&SETTINGS[..], &[("remote.storage.url", url)]].concat();
        let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &settings));
        let certificates = cluster.close(Protection::MutualTls);
        cluster.node(1).unset("ssl.client.auth");
        for listener in ["plaintext", "controller"] {
            cluster.node(1).set(&format!("listener.name.{listener}.ssl.client.auth"), "required");
        }
        cluster.start_nodes();
        (cluster, certificates)
    };
    let (old, _certificates) = with_certificates(&from_url);
    old.tools().create_topic("orders", 1, 1);
    write(&old.tools(), "orders", 0, &["secret"]);
    wait_for_backup(&["--from", &from_url], &[("orders", 1)]);
    drop(old);

    let (_open_bucket, url) = directory_bucket();
    let open = one_node(&url);
    assert!(open.tools().run("restore", &["--from", &from_url]).unwrap_err().contains("this cluster requires none"));
    open.tools().run("restore", &["--from", &from_url, "--into-open-cluster"]).unwrap();
    let (_secured_bucket, url) = directory_bucket();
    let (secured, _certificates) = with_certificates(&url);
    secured.tools().run("restore", &["--from", &from_url]).unwrap();
}

fn files_below(directory: &Path, ending: &str) -> Vec<PathBuf> {
    let entries = directory.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
    let files = entries.flat_map(|path| if path.is_dir() { files_below(&path, ending) } else { vec![path] });
    files.filter(|path| path.to_string_lossy().ends_with(ending)).collect()
}

#[test]
fn verify_and_restore_name_each_corrupt_object() {
    let ((from, from_url), (_to, to_url)) = (directory_bucket(), directory_bucket());
    let old = one_node(&from_url);
    wait_for_backup(&["--from", &from_url], &[]);
    old.tools().create_topic("orders", 1, 1);
    for (value, offsets) in [("a", 1), ("b", 2)] {
        write(&old.tools(), "orders", 0, &[value]);
        wait_for_backup(&["--from", &from_url], &[("orders", offsets)]);
    }
    drop(old);
    let new = one_node(&to_url);
    let restore = |words: &[&str]| new.tools().run("restore", &[&["--from", &from_url], words].concat());
    for ending in [".log", ".meta", ".manifest"] {
        let path = files_below(from.path(), ending).into_iter().max().unwrap();
        let content = std::fs::read(&path).unwrap();
        std::fs::write(&path, [&content[..content.len() - 1], b"?"].concat()).unwrap();
        for words in [&["--verify"][..], &[]] {
            let printed = restore(words).unwrap_err();
            assert!(printed.contains(path.file_name().unwrap().to_str().unwrap()), "{printed}");
        }
        std::fs::remove_file(&path).unwrap();
        assert!(restore(&["--list"]).unwrap().contains("orders is damaged"), "{ending}");
        std::fs::write(&path, content).unwrap();
    }
    // The newest and the oldest backup stay intact: one has the second manifest, and one no topic.
    let first_manifest = files_below(from.path(), ".manifest").into_iter().min().unwrap();
    std::fs::rename(&first_manifest, first_manifest.with_extension("away")).unwrap();
    let listed = restore(&["--list"]).unwrap();
    assert!(listed.contains("orders is damaged") && !listed.lines().nth(1).unwrap().contains("not fully"), "{listed}");
    std::fs::rename(first_manifest.with_extension("away"), first_manifest).unwrap();
    assert!(!restore(&["--list"]).unwrap().contains("damaged"));
    assert!(restore(&["--verify"]).unwrap().contains("Verified 1 topic"));
    assert_eq!(new.tools().run("kafka-topics", &["--list"]).unwrap().trim(), "");
}

#[test]
fn restarts_continue_the_backups_and_restored_metadata_begins_a_generation() {
    let (directory, url) = directory_bucket();
    let mut cluster = one_node(&url);
    let tools = cluster.tools();
    let verify = || tools.run("restore", &["--from", &url, "--verify"]);
    let mut restart = |topic| {
        cluster.node(1).stop(WAIT_TIMEOUT);
        cluster.start_nodes();
        tools.create_topic(topic, 1, 1);
        wait_for_backup(&["--from", &url], &[(topic, 0)]);
    };
    restart("first");
    restart("second");
    assert!(verify().unwrap().contains("Verified 2 topics"));
    // To the broker, a snapshot with a version from the future means that its metadata went back.
    let snapshot = files_below(directory.path(), ".snapshot").into_iter().max().unwrap();
    std::fs::copy(&snapshot, snapshot.with_file_name("0000000000001-9999-0.snapshot")).unwrap();
    restart("third");
    assert!(verify().unwrap_err().contains("add --as-of 1970-01-01T00:00:00.001Z"));
}

#[test]
fn a_killed_restore_goes_on_where_it_was() {
    let ((from, from_url), (to, to_url)) = (directory_bucket(), directory_bucket());
    let old = one_node(&from_url);
    old.tools().create_topic("orders", 2, 1);
    for partition in 0..2 {
        write(&old.tools(), "orders", partition, &["only"]);
    }
    wait_for_backup(&["--from", &from_url], &[("orders", 2)]);
    let before = read(&old, "orders", 2);
    drop(old);
    // The restore hangs at a piece that is a pipe.
    let piece = files_below(from.path(), ".log").pop().unwrap();
    let content = std::fs::read(&piece).unwrap();
    std::fs::remove_file(&piece).unwrap();
    mkfifoat(CWD, &piece, Mode::RWXU).unwrap();

    let new = one_node(&to_url);
    let killed = RunningCommand::start(
        &["restore", "--bootstrap-server", &new.bootstrap_servers(), "--from", &from_url],
        |_| (),
    );
    wait_until("the other piece to be copied", WAIT_TIMEOUT, || files_below(to.path(), ".log").len() == 1);
    drop(killed);
    assert_eq!(new.tools().run("kafka-topics", &["--list"]).unwrap().trim(), "");
    // What is copied is not read again.
    files_below(from.path(), ".log").iter().for_each(|path| std::fs::remove_file(path).unwrap());
    assert!(new.tools().run("restore", &["--from", &from_url]).unwrap_err().contains("the bucket has no object"));
    std::fs::write(&piece, content).unwrap();
    new.tools().run("restore", &["--from", &from_url]).unwrap();
    assert_eq!(read(&new, "orders", 2), before);
}

#[test]
fn another_broker_takes_the_snapshots_if_the_first_cannot_reach_the_bucket() {
    let (_directory, url) = directory_bucket();
    let settings = [&SETTINGS[..], &[("remote.storage.url", &url)]].concat();
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(3, &settings));
    cluster.node(1).stop(WAIT_TIMEOUT);
    cluster.node(1).set("remote.storage.url", &format!("{url}/unmounted"));
    cluster.start_nodes();
    let tools = cluster.tools();
    tools.run("kafka-topics", &["--create", "--topic", "orders", "--replica-assignment", "2:1"]).unwrap();
    tools.wait_until_in_sync("orders", 2);
    write(&tools, "orders", 0, &["a"]);
    wait_for_backup(&["--from", &url], &[("orders", 1)]);
    tools.run("restore", &["--from", &url, "--verify"]).unwrap();
}
