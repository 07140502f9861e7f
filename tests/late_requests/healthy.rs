//! Applications whose connections resemble abandoned ones, although the network is healthy. They must work as on Kafka.

use std::process::Command;

use raftsman_testkit::{NEWEST_KAFKA, ProcessCluster, Tools, WAIT_TIMEOUT, wait_until, wait_until_some};

use super::client::{self, ClientProcess};
use super::cluster::{addresses, start_behind_proxies, write_input};
use super::proxy::Proxy;
use crate::compat::real_kafka::RealKafka;

const ROUNDS: i64 = 10;

struct Library {
    name: &'static str,
    program: Command,
    /// Whether it can commit offsets without joining the group.
    commits_from_outside: bool,
    /// Whether it hides a broker's restart from the application, as it does with Kafka.
    hides_restarts: bool,
}

impl Library {
    fn new(name: &'static str, program: Command) -> Library {
        Library {
            name,
            program,
            commits_from_outside: name != "kafkajs",
            hides_restarts: !["kafkajs", "kafka-go"].contains(&name),
        }
    }

    fn all(directory: &std::path::Path) -> Vec<Library> {
        let scripts = ["librdkafka", "kafka_python", "asyncio_kafka"].map(|it| Library::new(it, client::script(it)));
        let go = ["sarama", "franz-go", "kafka-go"].map(|it| Library::new(it, client::go(it, directory)));
        let others = [Library::new("java", client::java(NEWEST_KAFKA)), Library::new("kafkajs", client::kafkajs())];
        scripts.into_iter().chain(go).chain(others).collect()
    }

    #[track_caller]
    fn run(&self, instance: &mut ClientProcess, commands: &[&str]) {
        instance.run(commands).unwrap_or_else(|error| panic!("{}: {error}", self.name));
    }

    /// Two instances share a group ID and a transactional ID. Returns the one that has taken over, as a group member.
    fn hand_over(&self, servers: &str, tools: &Tools) -> ClientProcess {
        let [mut standby, mut active] = [(); 2].map(|()| ClientProcess::spawn(&self.program, servers));
        let connect = format!("connect {}", self.name);
        self.run(&mut standby, &[&connect]);
        self.run(&mut active, &[&connect]);
        for offset in (1..=ROUNDS).filter(|_| self.commits_from_outside) {
            self.run(&mut active, &[&format!("commit-offset {}", offset + 2)]);
            self.run(&mut standby, &[&format!("commit-offset {offset}")]);
            self.expect_offset(tools, offset);
        }
        self.run(&mut active, &["init", "join"]);
        self.work(&mut active, 100, tools);
        self.run(&mut active, &["close"]);
        self.run(&mut standby, &["init", "join"]);
        (0..ROUNDS).for_each(|round| self.work(&mut standby, 200 - round, tools));
        standby
    }

    /// Commits an offset in a transaction, aborts another transaction, and rewinds outside of both.
    fn work(&self, instance: &mut ClientProcess, offset: i64, tools: &Tools) {
        self.run(instance, &["begin", "send 0 a", &format!("send-offset {offset}"), "send 1 b", "commit"]);
        self.expect_offset(tools, offset);
        self.run(instance, &["begin", "send 0 c", "abort", &format!("commit-offset {}", offset - 50)]);
        self.expect_offset(tools, offset - 50);
    }

    fn expect_offset(&self, tools: &Tools, expected: i64) {
        wait_until(&format!("offset {expected} of {}", self.name), WAIT_TIMEOUT, || {
            let offsets = tools.ask(async |client| client.offsets_with_metadata(self.name, true).await);
            offsets.is_ok_and(|it| it.into_values().any(|(committed, _)| committed.offset == expected))
        });
    }
}

fn prepare(tools: &Tools, libraries: &[Library], replicas: usize) {
    for (topic, partitions) in libraries.iter().map(|it| (it.name, 2)).chain([("input", 1)]) {
        tools.create_topic(topic, partitions, replicas);
        tools.wait_until_in_sync(topic, replicas);
    }
    wait_until_some("the input and the coordinators", WAIT_TIMEOUT, || {
        let prepared = tools.ask(async |client| {
            client.group_coordinator("probe").await?;
            client.fence_producer("probe").await?;
            write_input(client).await
        });
        prepared.ok()
    });
}

fn restart(cluster: &mut ProcessCluster, id: i32, libraries: &[Library]) {
    assert!(cluster.node(id).stop(WAIT_TIMEOUT).is_some_and(|status| status.success()));
    cluster.node(id).start();
    cluster.wait_until_complete();
    for topic in libraries.iter().map(|it| it.name).chain(["input", "__consumer_offsets", "__transaction_state"]) {
        cluster.tools().wait_until_in_sync(topic, 3);
    }
}

#[test]
#[ignore = "needs Python, Go, Java and Node.js"]
fn standbys_pools_and_shared_ids_see_no_error_and_no_close() {
    let directory = tempfile::tempdir().unwrap();
    let libraries = Library::all(directory.path());
    let (mut cluster, proxies) = start_behind_proxies(3, &[("auto.leader.rebalance.enable", "false")]);
    let (servers, tools) = (addresses(&proxies), cluster.tools());
    prepare(&tools, &libraries, 3);
    let mut instances = Vec::new();
    for library in &libraries {
        let mut instance = library.hand_over(&servers, &tools);
        assert_eq!(proxies.iter().map(Proxy::closed_by_broker).sum::<usize>(), 0, "{}", library.name);
        match library.hides_restarts {
            true => instances.push((library, instance)),
            false => library.run(&mut instance, &["close"]),
        }
    }
    for id in 1..=3 {
        restart(&mut cluster, id, &libraries);
        instances.iter_mut().for_each(|(library, instance)| library.work(instance, 100 + i64::from(id), &tools));
    }
    for library in libraries.iter().filter(|it| !it.hides_restarts) {
        library.hand_over(&servers, &tools);
    }
}

#[test]
#[ignore = "long: checks the applications themselves"]
fn the_same_applications_work_on_kafka() {
    let directory = tempfile::tempdir().unwrap();
    let libraries = Library::all(directory.path());
    let kafka = RealKafka::start(directory.path());
    let tools = Tools::at(kafka.bootstrap_servers.clone());
    prepare(&tools, &libraries, 1);
    for library in &libraries {
        library.hand_over(&kafka.bootstrap_servers, &tools);
    }
}
