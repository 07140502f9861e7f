//! The mistakes that beginners make most often: each is reported with its cause and its remedy, or
//! just works.

use std::io::Write;
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use raftsman_testkit::{ClusterOptions, ProcessCluster, RunningCommand, wait_until};

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// Lines of a `server.properties` with a mistake, and what the message says. These nodes do not
/// start.
const FILES: &[(&str, &str, &[&str])] = &[
    ("the address to listen on is advertised", "advertised.listeners=PLAINTEXT://0.0.0.0:9092", &["can connect to"]),
    ("a listener without a name", "listeners=127.0.0.1:9092", &["PLAINTEXT://127.0.0.1:9092"]),
    ("the port of another node", "listeners=PLAINTEXT://{node}", &["in use", "change the port"]),
    ("a copied file", "node.id=4\ncontroller.quorum.voters=1@a:9093,2@b:9093", &["node.id 4", "in the list"]),
    ("a Windows path", "log.dirs=C:\\kafka\\data", &["log.dirs", "/var/lib/raftsman"]),
    (
        "a folder that cannot be written",
        "listeners=PLAINTEXT://{closed},CONTROLLER://{free}\nlog.dirs={file}/data",
        &["{file}/data", "may write there"],
    ),
    ("a comment behind a value", "num.partitions=3 # for each topic", &["num.partitions", "lines of their own"]),
    ("a unit behind a number", "log.retention.hours=7d", &["log.retention.hours=7d", "an integer"]),
];

/// Command lines with a mistake, and what the message says. A `+` stands for a blank within a word.
const COMMANDS: &[(&str, &str, &[&str])] = &[
    ("a file that is not there", "server kafka.properties", &["kafka.properties", "`raftsman server` alone"]),
    ("a tool by half its name", "topics --list", &["did you mean kafka-topics?"]),
    ("no address", "kafka-topics --list", &["--bootstrap-server localhost:9092"]),
    ("an address without a port", "kafka-topics --bootstrap-server localhost --list", &["localhost:9092"]),
    (
        "a port where nobody listens",
        "kafka-topics --bootstrap-server {closed} --list --command-config brief.properties",
        &["refused", "`raftsman server`"],
    ),
    ("the controller's port", "kafka-topics --bootstrap-server {controller} --list", &["a controller's address"]),
    ("an address from a browser", "kafka-topics --bootstrap-server http://{node}/ --list", &["orders"]),
    ("dashes from a web page", "kafka-topics –bootstrap-server {node} —list", &["orders"]),
    ("a topic without its flag", "kafka-topics --bootstrap-server {node} --create new", &["--topic new"]),
    ("a topic with a blank", "kafka-topics --bootstrap-server {node} --create --topic my+topic", &["ASCII letters"]),
    (
        "more replicas than brokers",
        "kafka-topics --bootstrap-server {node} --create --topic new --replication-factor 3",
        &["replication factor of 3", "only 1 broker"],
    ),
    (
        "fewer partitions",
        "kafka-topics --bootstrap-server {node} --alter --topic orders --partitions 1",
        &["currently has 2", "not be an increase"],
    ),
    (
        "a broker's setting for a topic",
        "kafka-configs --bootstrap-server {node} --topic orders --alter --add-config retention.hours=2",
        &["retention.hours", "did you mean retention.ms?"],
    ),
    (
        "old records without --from-beginning",
        "kafka-console-consumer --bootstrap-server {node} --topic orders --timeout-ms 500",
        &["use --from-beginning"],
    ),
    (
        "a group reads for the first time",
        "kafka-console-consumer --bootstrap-server {node} --topic orders --group old --from-beginning --max-messages 9",
        &["total of 9 messages"],
    ),
    (
        "--from-beginning for a group that has read",
        "kafka-console-consumer --bootstrap-server {node} --topic orders --group old --from-beginning --timeout-ms 500",
        &["group old has read all records", "another --group"],
    ),
    (
        "a misspelt topic",
        "kafka-console-consumer --bootstrap-server {node} --topic ordres --from-beginning --timeout-ms 500",
        &["ordres is empty", "did you mean orders?"],
    ),
    (
        "an advertised address that clients cannot reach",
        "kafka-console-consumer --bootstrap-server {wrong} --topic orders --from-beginning --timeout-ms 2000",
        &["broker 1 cannot be reached at its advertised address", "{closed}"],
    ),
];

/// Warnings of a node that starts in spite of a mistake.
const WARNINGS: &[(&str, &[&str])] = &[
    ("a misspelt setting", &["unknown key log.retention.hrs", "did you mean log.retention.hours?"]),
    ("ZooKeeper's address", &["zookeeper.connect", "there is no ZooKeeper"]),
    ("an advertised port where nobody listens", &["WRONG", "{closed}", "correct advertised.listeners"]),
];

/// The values of the `{name}` placeholders in the tables.
struct Placeholders(Vec<(&'static str, String)>);

impl Placeholders {
    fn fill(&self, text: &str) -> String {
        self.0.iter().fold(text.to_owned(), |text, (name, place)| text.replace(&format!("{{{name}}}"), place))
    }

    /// What is wrong with a response, if something is.
    fn judge(&self, mistake: &str, said: &str, words: &[&str]) -> Option<String> {
        let missing: Vec<String> =
            words.iter().map(|word| self.fill(word)).filter(|word| !said.contains(word)).collect();
        (!missing.is_empty()).then(|| format!("{mistake}: {missing:?} is not in what was said:\n{said}"))
    }
}

/// What `raftsman` prints when it is called with these words. It has to end.
fn raftsman(directory: &Path, line: &str) -> String {
    let words: Vec<String> = line.split(' ').map(|word| word.replace('+', " ")).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let mut command = RunningCommand::start(&words, |command| {
        command.current_dir(directory).stdin(Stdio::null());
    });
    command.wait(WAIT_TIMEOUT);
    command.output()
}

#[test]
fn settings_are_checked_without_a_start() {
    let directory = tempfile::tempdir().expect("a temporary folder can be made");
    let taken = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let listeners = format!("listeners=A://{}\ninter.broker.listener.name=A", taken.local_addr().unwrap());
    let file = format!("{listeners}\nlistener.security.protocol.map=A:PLAINTEXT\nlog.dirs=data\nlog.retention.hrs=1");
    std::fs::write(directory.path().join("file"), file).expect("a file can be written");
    let health_clash = format!("health.listener=:{}", taken.local_addr().unwrap().port());
    for (setting, is_valid, words) in [
        ("num.partitions=2", true, "did you mean log.retention.hours?"),
        (health_clash.as_str(), true, "health.listener and listeners both use port"),
        ("listeners=A://192.0.2.1:9092", true, "192.0.2.1 is not an address of this machine"),
        ("log.dirs=file", false, "file is not a directory"),
        ("log.retention.hours=7d", false, "an integer"),
        ("listener.security.protocol.map=A:SSL", false, "ssl.keystore"),
        ("backup.interval.ms=60000", false, "needs a bucket"),
        ("initial.scram.users=ann", false, "initial.scram.users"),
        ("metrics.lag.group.include=(", false, "metrics.lag.group.include"),
    ] {
        let mut command = RunningCommand::start(&["server", "--check", "file", "--override", setting], |command| {
            command.current_dir(directory.path());
        });
        let (status, said) = (command.wait(WAIT_TIMEOUT), command.output());
        assert!(status.success() == is_valid && said.contains(words), "{setting}: {said}");
    }
    assert!(!directory.path().join("data").exists());
}

#[test]
fn the_check_rejects_settings_that_contradict_the_data_of_a_running_node() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    cluster.tools().create_topic("orders", 1, 1);
    let node = cluster.node(1);
    node.write_settings_file();
    let check = |settings: &[&str], is_valid: bool, words: &str| {
        let mut command = RunningCommand::start(&["server", "--check"], |command| {
            command.current_dir(node.directory()).arg(node.settings_file());
            command.args(settings.iter().flat_map(|setting| ["--override", setting]));
        });
        let (status, said) = (command.wait(WAIT_TIMEOUT), command.output());
        assert!(status.success() == is_valid && said.contains(words), "{settings:?}: {said}");
    };
    let voters = node.setting("controller.quorum.voters").expect("the quorum is static").replace("1@", "2@");
    check(&[], true, "are valid");
    check(&["node.id=2", &format!("controller.quorum.voters={voters}")], false, "says node.id=1");
    check(&["metadata.log.dir=new"], false, "set metadata.log.dir=");
    check(&[&format!("log.dirs={},new", node.data().display())], true, "are valid");
    std::os::unix::fs::symlink("new", node.directory().join("link")).unwrap();
    for alias in ["other/../new", "link"] {
        check(&[&format!("log.dirs={},new,{alias}", node.data().display())], false, "are the same directory");
    }
    assert!(!node.directory().join("new").exists());

    let copy = node.directory().join("copy");
    std::fs::create_dir_all(copy.join("orders-0")).unwrap();
    check(&["log.dirs=copy"], false, "meta.properties is missing");
    std::fs::copy(node.data().join("meta.properties"), copy.join("meta.properties")).unwrap();
    check(&[&format!("log.dirs={},copy", node.data().display())], false, "one is a copy of the other");
    check(&["log.dirs=copy"], false, "has no metadata log");
    for emptied in ["store/blobs", "snapshots"] {
        std::fs::create_dir_all(copy.join("__cluster_metadata-0").join(emptied)).unwrap();
    }
    check(&["log.dirs=copy"], false, "has no metadata log");
}

#[test]
fn the_check_reads_the_metadata_log_and_leaves_it_unchanged() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    cluster.tools().create_topic("orders", 1, 1);
    let node = cluster.node(1);
    node.write_settings_file();
    node.stop(WAIT_TIMEOUT);
    let store = node.data().join("__cluster_metadata-0/store");
    let check = |setting: &str, temporary: &str, is_success: bool, words: &str| {
        let before = std::fs::read(store.join("db")).unwrap();
        let mut command = RunningCommand::start(&["server", "--check", "--override", setting], |command| {
            command.arg(node.settings_file()).env("TMPDIR", node.directory().join(temporary));
        });
        let status = command.wait(WAIT_TIMEOUT);
        assert!(status.success() == is_success && command.output().contains(words), "{words}: {}", command.output());
        assert!(std::fs::read(store.join("db")).unwrap() == before, "{words}");
    };
    check("node.id=1", "", true, "are valid");
    check("node.id=1", "missing", true, "was not checked");

    let identity = node.data().join("meta.properties");
    let text = std::fs::read_to_string(&identity).unwrap();
    let cluster_id = text.lines().find(|line| line.starts_with("cluster.id=")).unwrap();
    std::fs::write(&identity, text.replace(cluster_id, "cluster.id=kVTQiJDNRlSb4ZNXo2IT5A")).unwrap();
    std::fs::remove_file(node.data().join("raftsman-identity")).unwrap();
    check("node.id=1", "", false, "it belongs to cluster");
    std::fs::write(&identity, text).unwrap();

    std::fs::write(store.join("db"), "").unwrap();
    check("node.id=1", "", false, "raftsman quorum reform");
    let voters = node.setting("controller.quorum.voters").expect("the quorum is static");
    check(&format!("controller.quorum.voters={voters},2@127.0.0.1:1"), "", true, "rejoins as a new member");
    std::fs::remove_dir_all(&store).unwrap();
    std::fs::create_dir(&store).unwrap();
    std::fs::write(store.join("db"), "").unwrap();
    check("node.id=1", "", false, "has no metadata log");
}

#[test]
fn beginners_mistakes_get_cause_and_remedy() {
    let directory = tempfile::tempdir().expect("a temporary folder can be made");
    let directory = directory.path();
    let (mut node, placeholders) = node_with_mistakes(directory);
    for (mistake, words) in WARNINGS {
        let words: Vec<String> = words.iter().map(|word| placeholders.fill(word)).collect();
        let is_said = |line: &str| words.iter().all(|word| line.contains(word));
        node.wait_for(mistake, WAIT_TIMEOUT, |said| said.lines().any(is_said).then_some(()));
    }
    let topics = placeholders.fill("kafka-topics --bootstrap-server {node} --create --topic orders --partitions 2");
    wait_until("the node to take topics", WAIT_TIMEOUT, || {
        let said = raftsman(directory, &topics);
        said.contains("Created topic orders") || said.contains("already exists")
    });
    let filled =
        placeholders.fill("kafka-verifiable-producer --bootstrap-server {node} --topic orders --max-messages 9");
    raftsman(directory, &filled);

    std::fs::write(directory.join("brief.properties"), "default.api.timeout.ms=500").expect("a file can be written");
    let mut wrong = Vec::new();
    for (mistake, lines, words) in FILES {
        let data = if lines.contains("log.dirs") {
            String::new()
        } else {
            format!("log.dirs={}\n", directory.join("other").display())
        };
        let file = directory.join("server.properties");
        std::fs::write(&file, format!("{data}{}\n", placeholders.fill(lines))).expect("a file can be written");
        wrong.extend(placeholders.judge(mistake, &raftsman(directory, "server server.properties"), words));
    }
    for (mistake, line, words) in COMMANDS {
        wrong.extend(placeholders.judge(mistake, &raftsman(directory, &placeholders.fill(line)), words));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));

    let large = directory.join("large");
    std::fs::write(&large, "x".repeat(2 << 20)).expect("a file can be written");
    let producer = placeholders.fill("kafka-console-producer --bootstrap-server {node} --topic orders");
    let mut producer = RunningCommand::start(&producer.split(' ').collect::<Vec<_>>(), |command| {
        command.stdin(std::fs::File::open(&large).expect("the file is there"));
    });
    producer
        .wait_for("a record that is too large", WAIT_TIMEOUT, |said| said.contains("max.message.bytes").then_some(()));

    let group = placeholders.fill("kafka-console-consumer --bootstrap-server {node} --topic orders --group readers");
    let _consumer = RunningCommand::start(&group.split(' ').collect::<Vec<_>>(), |_| {});
    let reset = placeholders.fill(
        "kafka-consumer-groups --bootstrap-server {node} --group readers --reset-offsets --to-earliest --topic orders",
    );
    wait_until("the offsets of a group with members to stay", WAIT_TIMEOUT, || {
        raftsman(directory, &reset).contains("Stop its consumers first")
    });
}

/// Starts a node from a file as Windows' editor saves it (UTF-16, with a byte-order mark), with
/// quotation marks around values. Clients of its second listener are told a port where nobody
/// listens.
fn node_with_mistakes(directory: &Path) -> (RunningCommand, Placeholders) {
    let cluster = ProcessCluster::prepare(&ClusterOptions { nodes: 1, ..Default::default() });
    let client = cluster.nodes[0].client_address;
    let voter = cluster.nodes[0].setting("controller.quorum.voters").expect("a node knows its voters").to_owned();
    let controller = voter.trim_start_matches("1@").to_owned();
    // The node has a loopback address of its own, so nobody else takes a port that is free there.
    // All ports are held until the last is found, so that no two are the same.
    let any = SocketAddr::new(client.ip(), 0).to_string();
    let held = [&client.to_string(), &controller, &any, &any, &any]
        .map(|address| TcpListener::bind(address.as_str()).expect("a port is free"));
    let [_, _, wrong, closed, spare] = held.each_ref().map(|socket| socket.local_addr().expect("it has an address"));
    drop(held);
    let data = directory.join("data").display().to_string();
    let lines = [
        "node.id=\"1\"".to_owned(),
        "process.roles=broker, controller".to_owned(),
        format!("controller.quorum.voters={voter}"),
        format!("listeners=\"PLAINTEXT://{client},WRONG://{wrong},CONTROLLER://{controller}\""),
        format!("advertised.listeners=PLAINTEXT://{client},WRONG://{closed}"),
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,WRONG:PLAINTEXT,CONTROLLER:PLAINTEXT".to_owned(),
        "inter.broker.listener.name=PLAINTEXT".to_owned(),
        format!("log.dirs='{data}'"),
        "log.retention.hrs=24".to_owned(),
        "zookeeper.connect=localhost:2181".to_owned(),
        "console.listener=none".to_owned(),
    ];
    let text = format!("\u{feff}{}\r\n", lines.join("\r\n"));
    let file = directory.join("windows.properties");
    let bytes: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(&file, bytes).expect("a file can be written");
    let path = file.display().to_string();
    let mut node = RunningCommand::start(&["server", &path], |_| {});
    node.wait_for("the node to serve", WAIT_TIMEOUT, |said| said.contains("ready").then_some(()));
    let placeholders = [
        ("node", client.to_string()),
        ("controller", controller),
        ("wrong", wrong.to_string()),
        ("closed", closed.to_string()),
        ("free", spare.to_string()),
        ("file", path),
    ];
    (node, Placeholders(placeholders.into()))
}

#[test]
fn a_rejected_line_is_reported_while_its_pipe_is_open() {
    let cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    cluster.tools().run("topics", &["create", "small", "-c", "max.message.bytes=1000"]).expect("a topic");
    for words in [&["produce", "small"][..], &["kafka-console-producer", "--topic", "small"]] {
        let (input, mut lines) = std::io::pipe().expect("a pipe can be made");
        let servers = cluster.bootstrap_servers();
        let words = [words, &["--bootstrap-server", &servers]].concat();
        let mut command = RunningCommand::start(&words, |command| _ = command.stdin(input));
        writeln!(lines, "{}", "x".repeat(2_000)).expect("the command reads");
        command.wait_for("the error", WAIT_TIMEOUT, |output| output.contains("max.message.bytes").then_some(()));
        drop(lines);
        assert!(!command.wait(WAIT_TIMEOUT).success());
    }
}
