//! `docker compose up` on a fresh checkout: with an image of the program under test, and in a long
//! run with `deploy/Dockerfile` and a builder image that `builder.sh` makes on this machine. Each is
//! one test, because the nodes have fixed ports.
//! [`start`], [`conventions`], [`volumes`] and [`scripts`] try the image without Docker.

mod checkout;
mod container;
mod conventions;
mod scripts;
mod start;
mod stock_files;
mod volumes;

use std::net::TcpListener;

use raftsman_testkit::{
    Load, LoadOptions, Need, Tools, WAIT_TIMEOUT, crash_in, http, report_crash, require, skip, try_wait_until,
    wait_until,
};

use crate::compat::clients::python;
use crate::compat::lost_node::{ProducerThroughAKill, RECORDS, read_all};
use crate::quickstarts::document::Document;
use checkout::Checkout;

const BOOTSTRAP: &str = "127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094";
/// The README's first command. People leave it running and use another terminal.
const UP: &str = "docker compose up";

#[test]
#[ignore = "needs Docker and Python"]
fn compose_runs_a_cluster_that_loses_nothing_with_a_container() {
    require_docker();
    run_clusters(&Checkout::new());
}

#[test]
#[ignore = "long: compiles the program in Docker"]
fn compose_builds_the_image_once_from_the_sources() {
    require_docker();
    let checkout = Checkout::with_builder();
    checkout.write("target/large", "must not be sent to Docker");
    run_clusters(&checkout);
    dependencies_are_built_once(&checkout);
}

fn require_docker() {
    if BOOTSTRAP.split(',').any(|address| TcpListener::bind(address).is_err()) {
        skip(&format!("one of {BOOTSTRAP} is in use: stop the cluster that runs there"));
    }
    require(&[Need::Python, Need::Docker]);
}

fn run_clusters(checkout: &Checkout) {
    up(checkout, "docker compose");
    follow_the_readme(checkout);
    librdkafka_loses_nothing(checkout);
    check_logs(checkout, "docker compose");
    checkout.run("docker compose down --timeout 1");
    files_for_other_images_keep_their_data(checkout);
    checkout.remove_everything();

    up(checkout, "docker-compose");
    Tools::at(BOOTSTRAP).create_topic("payments", 3, 3);
    let load = Load::start(BOOTSTRAP, LoadOptions::new("payments", 3));
    load.wait_for_acks(100, WAIT_TIMEOUT);
    checkout.run(&format!("docker-compose kill node{}", Tools::at(BOOTSTRAP).leader("payments", 0)));
    load.wait_for_acks(500, WAIT_TIMEOUT);
    load.stop_and_check();
    check_logs(checkout, "docker-compose");
    checkout.remove_everything();

    the_closed_cluster_serves_only_its_administrator(checkout);
}

/// Builds the image and starts the nodes. All must become healthy, and their consoles must respond.
fn up(checkout: &Checkout, compose: &str) {
    let to_build = checkout.prepare_image();
    let printed = checkout.run(&format!("{compose} up --detach 2>&1"));
    let is_new_image = |line: &&str| line.contains("naming to ") && line.ends_with(" done");
    assert_eq!(printed.lines().filter(is_new_image).count(), to_build, "{printed}");
    wait_until_healthy(checkout, compose);
    for node in 1..=3 {
        let console = checkout.run(&format!("{compose} port node{node} 7092")).trim().parse().expect("an address");
        let page = http::get(console, "/");
        assert!(page.contains("<title>"), "{page}");
    }
}

fn wait_until_healthy(checkout: &Checkout, compose: &str) {
    let states = format!("docker inspect --format '{{{{.State.Health.Status}}}}' $({compose} ps --quiet)");
    let is_healthy = || checkout.run(&states) == "healthy\n".repeat(3);
    if let Err(timed_out) = try_wait_until("three healthy containers", WAIT_TIMEOUT, is_healthy) {
        let checks = checkout.run(&format!("docker inspect --format '{{{{json .State}}}}' $({compose} ps --quiet)"));
        panic!("{timed_out}\n{checks}");
    }
}

fn follow_the_readme(checkout: &Checkout) {
    let readme = Document::read("README.md");
    let commands: Vec<&str> = readme.commands().filter(|command| command.contains("docker ")).collect();
    assert!(commands[0] == UP && commands.len() > 5, "{commands:?}");
    let printed = checkout.run(&format!("set -eo pipefail\n{}", commands[1..].join("\n")));
    assert!(printed.lines().any(|line| line == "hello"), "{printed}");
    // The rows of partitions begin with the partition and its leader.
    let rows = printed.lines().skip_while(|line| !line.starts_with("PARTITION ")).skip(1).take(3);
    let leaders = Vec::from_iter(rows.filter_map(|row| row.split_whitespace().nth(1)));
    assert!(leaders.len() == 3 && leaders.iter().all(|leader| ["1", "3"].contains(leader)), "{printed}");
    let logs = checkout.run("docker compose logs --no-color node1");
    assert!(!logs.to_lowercase().replace('_', ".").contains("bootstrap.servers"), "{logs}");
}

fn librdkafka_loses_nothing(checkout: &Checkout) {
    let (tools, topic) = (Tools::at(BOOTSTRAP), "invoices");
    tools.wait_until_in_sync("greetings", 3);
    let mut producer = python("confluent_produce.py");
    producer.args([BOOTSTRAP, topic, &RECORDS.to_string()]);
    let history = ProducerThroughAKill::start(producer).run(|| {
        checkout.run(&format!("docker compose kill node{}", tools.leader(topic, 0)));
    });
    checkout.run("docker compose start");
    tools.wait_until_in_sync(topic, 3);
    let mut reader = python("confluent_consume.py");
    reader.args([BOOTSTRAP, topic, "readers"]);
    let verdict = history.judge(&read_all(reader));
    assert!(verdict.is_clean(), "{verdict}");
}

/// Each file has an application that waits for its brokers' health checks, writes a record and reads all records.
fn files_for_other_images_keep_their_data(checkout: &Checkout) {
    let styles = ["apache", "bitnami", "confluent", "dynamic", "wurstmeister"];
    let files = styles.map(|style| format!("--file tests/docker/compose/{style}.yml")).join(" ");
    let applications = styles.map(|style| format!("{style}-application"));
    for (run, expected) in [(1, "record 1\n"), (2, "record 1\nrecord 2\n")] {
        let compose = format!("RUN={run} docker compose {files}");
        checkout.run(&format!("{compose} up --detach"));
        for application in &applications {
            let printed = checkout.run(&format!(
                "id=$({compose} ps --all --quiet {application}) && timeout 120 docker wait $id && docker logs $id"
            ));
            assert!(printed.starts_with("0\n") && printed.ends_with(expected), "{application}: {printed}");
        }
        // The other containers have used these brokers under other addresses.
        wait_until("the host reaches both brokers", WAIT_TIMEOUT, || {
            let printed = Tools::at("127.0.0.1:9093").run("kafka-broker-api-versions", &[]);
            printed.is_ok_and(|printed| printed.contains("localhost:9093") && printed.contains("localhost:9094"))
        });
        let logs = checkout.run(&format!("{compose} logs --no-color"));
        assert!(crash_in(&logs).is_none() && !logs.contains("is lost when"), "{logs}");
        // Each `timeout` of its health check leaves an orphan.
        let processes = checkout.run(&format!("{compose} exec -T apache ps -o stat,ppid"));
        assert!(!processes.lines().any(|line| line.split_whitespace().eq(["Z", "1"])), "{processes}");
        checkout.run(&format!("{compose} down --timeout 1"));
    }
    checkout.run(&format!("RUN=0 docker compose {files} down --volumes"));
}

/// Follows `docs/security/tls.md`.
fn the_closed_cluster_serves_only_its_administrator(checkout: &Checkout) {
    let compose = "docker compose --file docker-compose.secure.yml";
    checkout.prepare_image();
    checkout.run(&format!(
        "{compose} up --detach && {compose} exec -T node1 cat /secure/admin.properties >admin.properties"
    ));
    wait_until_healthy(checkout, compose);
    let file = checkout.path().join("admin.properties").display().to_string();
    let create = ["--create", "--topic", "secrets", "--replication-factor", "3", "--command-config", &file];
    Tools::at(BOOTSTRAP).run("kafka-topics", &create).expect("the administrator may");
    let raftsman = format!("{compose} exec -T node2 raftsman");
    let printed = checkout.run(&format!(
        "set -e; {raftsman} topics create notes -r 3; echo hello | {raftsman} produce notes
        {raftsman} consume notes --group readers -n 1 --values; {raftsman} groups list"
    ));
    assert!(printed.contains("\nhello\n") && printed.contains("readers"), "{printed}");
    let rejection = Tools::at(BOOTSTRAP).ask(async |client| client.describe_cluster().await).expect_err("no TLS");
    assert!(rejection.to_string().contains("TLS"), "{rejection}");
    check_logs(checkout, compose);
}

/// Docker restarts a node that has ended by itself, so only its log and a counter show that.
fn check_logs(checkout: &Checkout, compose: &str) {
    if let Some(crash) = crash_in(&checkout.run(&format!("{compose} logs --no-color"))) {
        report_crash("a container", &crash);
    }
    let restarts =
        format!("docker inspect --format '{{{{.RestartCount}}}}' $({compose} ps --all --quiet node1 node2 node3)");
    assert_eq!(checkout.run(&restarts), "0\n".repeat(3));
}

/// A changed and a new source file must leave the stage with the dependencies in the cache.
fn dependencies_are_built_once(checkout: &Checkout) {
    checkout.write("crates/broker/src/lib.rs", "changed");
    checkout.write("crates/broker/src/new.rs", "new");
    let build = "docker build --file deploy/Dockerfile --build-arg BUILDER=$RAFTSMAN_BUILDER";
    let printed =
        checkout.run(&format!("{build} --progress plain --target dependencies --output type=cacheonly . 2>&1"));
    assert!(printed.contains("RUN cargo build") && !printed.contains("Compiling"), "{printed}");
    let skeleton = checkout.run(&format!("{build} --quiet --target skeleton ."));
    let context = checkout.run(&format!("docker run --rm --pull never {} ls /context", skeleton.trim()));
    assert!(context.contains("crates") && !context.contains("target"), "{context}");
}
