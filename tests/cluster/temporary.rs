//! `raftsman cluster --temporary`.

use std::fs;
use std::io::ErrorKind;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::time::Duration;

use raftsman_testkit::disk_faults::{DiskCall, DiskFault, DiskFiles};
use raftsman_testkit::{
    ClusterOptions, ProcessCluster, RunningCommand, TemporaryCluster, WAIT_TIMEOUT, http, is_alive,
    produce_consume_and_transact, raftsman_binary, signal_process, wait_until,
};
use rustix::process::{Pid, Signal, getpgid, kill_process_group};
use serde_json::Value;
use tempfile::TempDir;

fn start(arguments: &str) -> TemporaryCluster {
    TemporaryCluster::start(&mut TemporaryCluster::command(arguments))
}

/// A command with its own TMPDIR, so that no other test's cluster cleans up for it.
fn isolated(arguments: &str) -> (Command, TempDir) {
    let (mut command, home) = (TemporaryCluster::command(arguments), TempDir::new().expect("a directory can be made"));
    command.env("TMPDIR", home.path());
    (command, home)
}

fn is_empty(home: &TempDir) -> bool {
    fs::read_dir(home).expect("the directory exists").next().is_none()
}

fn nodes(description: &Value) -> &[Value] {
    description["nodes"].as_array().expect("the nodes are a list")
}

fn process_ids(description: &Value) -> Vec<u32> {
    nodes(description).iter().map(|node| node["pid"].to_string().parse().expect("the node has a process")).collect()
}

fn address(value: &Value) -> SocketAddr {
    value.as_str().and_then(|url| url.trim_start_matches("http://").parse().ok()).expect("the value is an address")
}

#[test]
fn clusters_of_each_size_serve_despite_the_applications_variables() {
    for count in 1..=3 {
        let (mut command, home) = isolated(&format!("--nodes {count} --topic orders:6 --topic plain"));
        command.env("KAFKA_NUM_PARTITIONS", "many").env("JAVA_TOOL_OPTIONS", "-Djava.security.auth.login.config=/none");
        let mut cluster = TemporaryCluster::start(&mut command);
        for (topic, partitions) in [("orders", 6), ("plain", 1), ("__consumer_offsets", 1), ("__transaction_state", 1)]
        {
            assert_eq!(cluster.tools().describe(topic).unwrap().len(), partitions, "{topic}");
        }
        assert_eq!(http::get(address(&cluster.description["schema_registry_url"]), "/subjects"), "[]");
        assert!(http::get(address(&cluster.description["http_proxy_url"]), "/topics").contains("orders"));
        http::get(address(&cluster.description["console_url"]), "/");
        http::get(address(&nodes(&cluster.description)[count - 1]["health_url"]), "/metrics");
        produce_consume_and_transact(&cluster.tools(), "orders");
        assert!(cluster.process.wait().unwrap().success());
        assert!(is_empty(&home) && !process_ids(&cluster.description).into_iter().any(is_alive));
    }
}

#[test]
fn a_leader_fails_over_and_returns_on_its_port() {
    let mut cluster = start("--topic orders");
    for (fault, state, repair) in
        [("kill", "stopped", "start"), ("stop", "stopped", "start"), ("pause", "paused", "resume")]
    {
        let leader = cluster.request("leader orders 0")["node"].take();
        let (id, address) = (&leader["id"], address(&leader["address"]));
        assert_eq!(cluster.request(&format!("{fault} {id}"))["node"]["state"], state);
        let next = cluster.request("leader orders 0");
        assert!(next["ok"] == true && next["node"]["id"] != *id, "{next}");
        if state == "stopped" {
            assert_eq!(TcpStream::connect(address).unwrap_err().kind(), ErrorKind::ConnectionRefused);
            assert_eq!(TcpListener::bind(address).unwrap_err().kind(), ErrorKind::AddrInUse);
        }
        let repaired = cluster.request(&format!("{repair} {id}"));
        assert_eq!(repaired["node"]["state"], "running", "{repaired}");
        TcpStream::connect(address).unwrap();
    }
    for line in ["kill 1", "kill 2", "kill 3", "start 3", "start 2", "start 1"] {
        let response = cluster.request(line);
        assert_eq!(response["ok"], true, "{line}: {response}");
    }
    produce_consume_and_transact(&cluster.tools(), "orders");
}

#[test]
fn the_registry_url_survives_the_loss_of_any_node() {
    let mut cluster = start("--first-node-id 0");
    let registry = address(&cluster.description["schema_registry_url"]);
    wait_until("an empty list of subjects", WAIT_TIMEOUT, || {
        http::Request::get("/subjects").send(registry).body == "[]"
    });
    for line in ["kill 0", "start 0", "pause 1"] {
        assert_eq!(cluster.request(line)["ok"], true, "{line}");
        // The node responds to this request without waiting for a failover.
        assert!(http::get(registry, "/schemas/types").contains("AVRO"), "{line}");
    }
}

#[test]
fn a_cluster_in_the_background_runs_until_a_signal_and_keeps_its_logs() {
    let logs = TempDir::new().unwrap();
    let home = TempDir::new().unwrap();
    let flags = "--nodes 1 --topic t --topic-config t:cleanup.policy=compact,delete --keep-logs";
    // A script starts its background jobs with SIGINT ignored.
    let mut command = Command::new("sh");
    command.args(["-c", &format!("trap '' INT; exec \"$0\" cluster --temporary {flags} \"$1\"")]);
    command.arg(raftsman_binary()).env("TMPDIR", home.path());
    let mut cluster = TemporaryCluster::start(command.arg(logs.path()).stdin(Stdio::null()));
    let described = cluster.tools().run("topics", &["describe", "t"]);
    signal_process(cluster.process.id(), Signal::TERM);
    assert!(cluster.process.wait().unwrap().success() && is_empty(&home));
    assert!(described.unwrap().contains("compact,delete"));
    assert!(fs::read_to_string(logs.path().join("node-1.log")).unwrap().contains("node 1 starts"));
}

#[test]
fn a_cluster_in_the_foreground_says_that_it_ends_for_lack_of_input() {
    let mut command = Command::new("env");
    command.arg("--default-signal=INT").arg(raftsman_binary()).args(["cluster", "--temporary", "--nodes=1"]);
    let output = command.stdin(Stdio::null()).output().unwrap();
    assert!(output.status.success() && String::from_utf8_lossy(&output.stderr).contains("the input is /dev/null"));
}

#[test]
fn a_leader_request_names_a_missing_majority() {
    let mut cluster = start("--nodes 2 --topic orders");
    for line in ["kill 1", "kill 2", "start 1"] {
        assert_eq!(cluster.request(line)["ok"], true, "{line}");
    }
    let response = cluster.request("leader orders 0").to_string();
    assert!(response.contains("start or resume more nodes"), "{response}");
}

#[test]
fn a_cluster_with_a_late_node_survives_a_kill_as_soon_as_it_is_ready() {
    let (mut command, home) = isolated("--topic orders");
    let starting = std::thread::spawn(move || TemporaryCluster::start(&mut command));
    let read = |file: &str| fs::read_to_string(fs::read_dir(&home).ok()?.next()?.ok()?.path().join(file)).ok();
    let late = || read("node-3/raftsman.pid")?.trim().parse::<u32>().ok();
    wait_until("node 3 to start", WAIT_TIMEOUT, || late().is_some());
    signal_process(late().unwrap(), Signal::STOP);
    wait_until("the other nodes to wait or to form the cluster", WAIT_TIMEOUT, || {
        read("node-1/raftsman.log").is_some_and(|log| log.contains("waiting for all 3") || log.contains("INFO ready"))
    });
    signal_process(late().unwrap(), Signal::CONT);
    let mut cluster = starting.join().unwrap();
    assert_eq!(cluster.request("kill 1")["ok"], true);
    cluster.tools().create_topic("later", 1, 2);
}

#[test]
fn each_line_gets_one_response() {
    let mut cluster = start("--nodes 1");
    let long = format!("kill 1{}x", " ".repeat(5_000));
    for (line, expected) in [
        ("", "expected kill ID"),
        ("kill", "expected kill ID"),
        (long.as_str(), "expected kill ID"),
        ("kill 0", "there is no node 0"),
        ("leader missing 0", "does not exist"),
        ("start 1", r#""state":"running""#),
        ("\u{feff} PAUSE\t1\r", r#""state":"paused""#),
        ("stop 1", r#""state":"stopped""#),
        ("resume 1", "start it first"),
        ("leader missing 0", "no node is running"),
        ("status", r#""pid":null"#),
    ] {
        let response = cluster.request(line).to_string();
        assert!(response.contains(expected), "{line}: {response}");
    }
}

#[test]
fn nothing_is_left_after_a_kill_while_a_node_is_paused() {
    for victim in ["test", "command", "process group", "janitor"] {
        let (mut command, home) = isolated("--nodes 2");
        let mut cluster = TemporaryCluster::start(command.process_group(0));
        assert_eq!(cluster.request("pause 2")["ok"], true);
        let mut processes = process_ids(&cluster.description);
        let janitor =
            getpgid(Pid::from_raw(processes[0].cast_signed())).unwrap().as_raw_nonzero().get().cast_unsigned();
        processes.extend([janitor, cluster.process.id()]);
        match victim {
            "test" => {
                let input = cluster.process.stdin.take().unwrap();
                let mut test = Command::new("sleep").arg("600").stdout(input).spawn().unwrap();
                test.kill().unwrap();
                test.wait().unwrap();
            }
            "command" => cluster.process.kill().unwrap(),
            "process group" => kill_process_group(Pid::from_child(&cluster.process), Signal::KILL).unwrap(),
            _ => {
                signal_process(janitor, Signal::KILL);
                cluster.process.stdin = None;
            }
        }
        wait_until(&format!("all processes to exit with the {victim}"), WAIT_TIMEOUT, || {
            !processes.iter().copied().any(is_alive)
        });
        assert!(is_empty(&home), "{victim}");
    }
}

#[test]
fn a_new_cluster_removes_only_abandoned_prefixes() {
    let (mut command, _home) = isolated("--nodes 1");
    let (living, killed) = (TemporaryCluster::start(&mut command), TemporaryCluster::start(&mut command));
    let copy = killed.directory().with_extension("copy");
    fs::create_dir(&copy).unwrap();
    for file in [".janitor.lock", ".started"] {
        fs::copy(killed.directory().join(file), copy.join(file)).unwrap();
    }
    let group = getpgid(Pid::from_raw(process_ids(&killed.description)[0].cast_signed())).unwrap();
    kill_process_group(group, Signal::KILL).unwrap();
    signal_process(killed.process.id(), Signal::KILL);
    wait_until("a new cluster to remove the directory", WAIT_TIMEOUT, || {
        drop(TemporaryCluster::start(&mut command));
        !killed.directory().exists()
    });
    assert!(living.directory().exists() && copy.exists());
}

#[test]
fn a_command_gets_the_addresses_and_determines_the_exit_code() {
    let script = r#""$0" kafka-topics --bootstrap-server "$KAFKA_BOOTSTRAP_SERVERS" --list --exclude-internal | grep orders
        echo "${SCHEMA_REGISTRY_URL%:*} $1"; exit 7"#;
    let binary = raftsman_binary().display().to_string();
    for (words, code, printed) in [
        (&["sh", "-c", script, &binary, "-version"][..], 7, "orders\nhttp://127.0.0.1 -version\n"),
        (&["sh", "-c", "kill -9 $$"], 137, ""),
        (&["/no/such/program"], 127, ""),
    ] {
        let (mut command, home) = isolated("--nodes 1 --topic orders --");
        let output = command.args(words).stdin(Stdio::null()).output().unwrap();
        assert_eq!((output.status.code(), &*String::from_utf8_lossy(&output.stdout)), (Some(code), printed));
        assert_eq!(String::from_utf8_lossy(&output.stderr).contains("--- node 1 at"), code != 127);
        assert!(is_empty(&home));
    }
    let words = ["cluster", "--temporary", "--nodes=1", "--", "sh", "-c", "echo started; exec sleep 600"];
    let mut command = RunningCommand::start(&words, |_| ());
    command.wait_for("the command to start", WAIT_TIMEOUT, |printed| printed.contains("started").then_some(()));
    command.signal(Signal::TERM);
    assert_eq!(command.wait(WAIT_TIMEOUT).code(), Some(143));
}

#[test]
fn a_command_receives_repeated_signals_and_does_not_outlive_a_kill() {
    let script = "trap 'trap finish TERM; echo first' TERM; finish() { exit 5; }; echo $$
        for _ in $(seq 6000); do sleep 0.1; done";
    for (last, code) in [(Signal::TERM, Some(5)), (Signal::KILL, None)] {
        let words = ["cluster", "--temporary", "--nodes=1", "--", "sh", "-c", script];
        let mut command = RunningCommand::start(&words, |_| ());
        let shell: u32 = command.wait_for("the command", WAIT_TIMEOUT, |printed| printed.trim().parse().ok());
        command.signal(Signal::TERM);
        command.wait_for("the first signal", WAIT_TIMEOUT, |printed| printed.contains("first").then_some(()));
        // Signals in quick succession count as one.
        wait_until("the command to exit", WAIT_TIMEOUT, || {
            command.signal(last);
            !is_alive(shell)
        });
        assert_eq!(command.wait(WAIT_TIMEOUT).code(), code);
    }
}

#[test]
fn a_bad_option_is_explained_and_leaves_nothing() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port();
    for (arguments, expected) in [
        ("--override num.partitions=many", "num.partitions"),
        ("--override num.partition=2", "did you mean num.partitions"),
        ("--override log.dirs=data", "cannot be overridden"),
        ("--override log.dir=data", "cannot be overridden"),
        (&format!("--override advertised.listeners=PLAINTEXT://127.0.0.1:{port}"), "cannot be overridden"),
        (&format!("--override controller.quorum.bootstrap.servers=127.0.0.1:{port}"), "cannot be overridden"),
        ("--", "no command follows"),
        ("pytest", "--temporary -- pytest"),
        ("--override console.listener=nonsense", "127.0.0.1:PORT"),
        ("--secure --override ssl.keystore.location=/no/such.pem", "/no/such.pem"),
        ("--override offsets.topic.replication.factor=3", "needs 3 nodes"),
        ("--topic a/b", "a/b"),
        ("--topic a:0", "at least one partition"),
        ("--topic a --topic a:2", "twice"),
        ("--topic a --topic-config b:retention.ms=1", "add --topic b"),
        ("--dir data", "--dir"),
        (&format!("--base-port {port}"), "change --base-port"),
        (&format!("--override schema.registry.listener=localhost:{port}"), "change schema.registry.listener"),
    ] {
        let (mut command, home) = isolated(&format!("--nodes 1 {arguments}"));
        let output = command.output().unwrap();
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && errors.contains(expected), "{arguments}: {errors}");
        assert!(output.stdout.is_empty() && is_empty(&home), "{arguments}");
    }
}

#[test]
#[ignore = "long: starts 120 clusters"]
fn twenty_concurrent_and_a_hundred_consecutive_clusters_work() {
    // Sixty unoptimized nodes overload a small machine. `cargo xtask bench temporary` uses three nodes each.
    TemporaryCluster::run_concurrently(20, 1);
    (0..100).for_each(|_| TemporaryCluster::run_concurrently(1, 1));
}

#[test]
fn a_cluster_waits_for_earlier_clusters_to_start() {
    let (mut command, home) = isolated("--nodes 1");
    let cores = std::thread::available_parallelism().unwrap().get();
    let earlier: Vec<_> = (0..cores + 20).map(|n| home.path().join(format!("raftsman-temporary-00{n}"))).collect();
    let mut locks = Vec::new();
    for directory in &earlier {
        fs::create_dir(directory).unwrap();
        let path = directory.join(".janitor.lock");
        fs::write(&path, directory.file_name().unwrap().as_encoded_bytes()).unwrap();
        let lock = fs::File::open(path).unwrap();
        lock.lock().unwrap();
        locks.push(lock);
        // A directory without a janitor is not in the queue.
        fs::create_dir(directory.with_extension("stale")).unwrap();
    }
    let waiting = std::thread::spawn(move || TemporaryCluster::start(&mut command));
    // Meanwhile, a larger cluster in another TMPDIR starts and ends.
    let (mut other, _other_home) = isolated("--nodes 3");
    drop(TemporaryCluster::start(&mut other));
    assert!(!waiting.is_finished());
    for directory in &earlier {
        fs::write(directory.join(".started"), "").unwrap();
    }
    wait_until("the cluster to start", WAIT_TIMEOUT, || waiting.is_finished());
    assert!(waiting.join().unwrap().directory().join(".started").exists());
}

#[test]
fn a_node_omits_syncs_only_if_all_its_data_ends_with_a_temporary_cluster() {
    let temporary = start("--nodes 1");
    let inside = |name: &str| temporary.directory().join(name).display().to_string();
    let kept = TempDir::new().unwrap();
    let count_syncs = |settings: &[(&str, &str)]| {
        let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[("log.durability", "written")]));
        settings.iter().for_each(|(key, value)| cluster.node(1).set(key, value));
        let disk = cluster.node(1).use_faulty_disk();
        disk.add_fault(DiskFault::Slow(DiskCall::Flush, DiskFiles::All, Duration::from_millis(1)));
        cluster.start_nodes();
        cluster.tools().create_topic("orders", 6, 1);
        // The metadata store must survive being closed.
        cluster.node(1).stop(WAIT_TIMEOUT);
        let syncs = disk.hits();
        cluster.start_nodes();
        assert_eq!(cluster.tools().describe("orders").unwrap().len(), 6);
        syncs
    };
    assert_eq!(count_syncs(&[("log.dirs", &inside("a"))]), 0);
    assert!(count_syncs(&[]) > 20);
    assert!(count_syncs(&[("log.dirs", &inside("b")), ("log.durability", "flushed")]) > 20);
    assert!(count_syncs(&[("log.dirs", &inside("c")), ("metadata.log.dir", kept.path().to_str().unwrap())]) > 20);
}
