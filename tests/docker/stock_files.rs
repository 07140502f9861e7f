//! Scripts that start from the image's stock files, or write their own files at the same paths.

use std::fs;

use raftsman_testkit::raftsman_binary;

use super::container::{Container, JOINED, ROOT, assert_rejected, assert_started};

const FILE: &str = "/opt/kafka/config/server.properties";

/// Has a node's data in its default directory, with these marker files.
fn container_with_data(marks: &[&str]) -> Container {
    let mut container = Container::new();
    let data = container.mount("data", "/var/lib/raftsman");
    fs::write(data.join("meta.properties"), JOINED).expect("written");
    for mark in marks {
        fs::write(data.join(mark), "").expect("written");
    }
    container
}

#[test]
#[ignore = "needs root"]
fn scripts_start_from_the_stock_files_and_find_the_ready_line_on_standard_output() {
    let kraft = "sed -i s/num.partitions=1/num.partitions=2/ config/kraft/server.properties
        ./bin/kafka-storage.sh format --standalone -t any -c config/kraft/server.properties
        ./bin/kafka-server-start.sh config/kraft/server.properties";
    let zookeeper = "for role in server broker controller; do raftsman server --check config/$role.properties; done
        bin/kafka-server-start.sh config/server.properties --override zookeeper.connect=zookeeper:2181 \
        --override broker.id=0 --override listeners=PLAINTEXT://:9092";
    let appended = "echo broker.id=5 >>/opt/kafka/config/server.properties
        /opt/kafka/bin/kafka-server-start.sh /opt/kafka/config/server.properties";
    // The stock `log.dirs` would override `log.dir`, and is made unusable.
    let own_directory = "rm -rf /tmp/kraft-combined-logs; touch /tmp/kraft-combined-logs
        echo log.dir=/tmp/own >>/opt/kafka/config/server.properties
        /opt/kafka/bin/kafka-server-start.sh /opt/kafka/config/server.properties";
    for (user, start) in [(ROOT, kraft), (ROOT, appended), (ROOT, own_directory), ("1001:0", zookeeper)] {
        let script = format!(
            "{start} >/tmp/out &
            for _ in $(seq 1200); do grep -s is-ready /tmp/out && exit; kill -0 $!; sleep 0.1; done; exit 1"
        );
        let container = Container::new().with_program(raftsman_binary());
        let command = ["/entrypoint.sh", "sh", "-ec", &script];
        assert_started(container.run(user, &["RAFTSMAN_READY_MESSAGE=is-ready"], &command), &[]);
    }
}

#[test]
#[ignore = "needs root"]
fn appended_lines_replace_a_stock_file_if_they_are_complete_or_lead_to_older_data() {
    let stock = "/opt/kafka/config/kraft/server.properties";
    let own = "/tmp/raftsman-without-stock.properties";
    for (lines, expected) in
        [("log.dir=/new", stock), ("log.dir=/old", own), ("process.roles=broker controller.listener.names=C", own)]
    {
        let container = Container::new();
        container.write("/old/meta.properties", JOINED);
        container.write("/old/.image-rules", "");
        let script = format!("printf '%s\\n' {lines} >>{stock}; /entrypoint.sh server {stock}");
        assert_started(container.run(ROOT, &[], &["sh", "-ec", &script]), &[&format!("words=server {expected}")]);
    }
}

#[test]
#[ignore = "needs root"]
fn an_older_script_never_starts_empty_from_a_stock_file() {
    let mut container = Container::new();
    container.mount("own", "/var/lib/raftsman");
    let data = container.mount("kafka", "/old").join("kafka/logs");
    fs::create_dir_all(&data).unwrap();
    fs::write(data.join("meta.properties"), JOINED).unwrap();
    let run = |script: &str| container.run(ROOT, &[], &["sh", "-ec", &format!("cd /opt/kafka/config; {script}")]);
    let start = "/entrypoint.sh server server.properties";
    for before in ["true", "echo num.partitions=2 >>server.properties"] {
        assert_rejected(run(&format!("{before}; {start}")), "without the data in /old/kafka/logs");
    }
    let appended = run(&format!("echo log.dir=/old/kafka/logs >>server.properties; {start}"));
    assert_started(appended, &["words=server /tmp/raftsman-without-stock.properties"]);
}

#[test]
#[ignore = "needs root"]
fn the_script_of_an_older_node_finds_no_stock_files() {
    for (user, setup) in [
        (ROOT, "[ -f $d/server.properties ] || { mkdir $d; cp /own/* $d; }"),
        (ROOT, "ln -sfn /own $d"),
        (ROOT, "[ -d $d ] || cp -r /own $d"),
        (ROOT, "mkdir /tmp/logs; cat /own/server.properties >>$d/server.properties"),
        ("1001:0", "[ -f $d/server.properties ] || cp /own/* $d"),
    ] {
        let container = container_with_data(&[".image-rules"]);
        container.write("/own/server.properties", "own=true\n");
        let script = format!("d=/opt/kafka/config; {setup}; cat {FILE}");
        assert_started(container.run(user, &[], &["/entrypoint.sh", "sh", "-ec", &script]), &["own=true"]);
    }
}

#[test]
#[ignore = "needs root"]
fn only_a_script_that_creates_their_directory_finds_no_stock_files_on_a_newer_node() {
    for (directory, expected) in [("'/opt/kafka/config'", "own=true"), ("/opt/kafka/config/certs", "node.id=1")] {
        let script = format!("[ -f {FILE} ] || {{ mkdir -p /tmp/a {directory}; echo own=true >{FILE}; }}\ncat {FILE}");
        for command in
            [&["/entrypoint.sh", "sh", "-ec", &script][..], &["/entrypoint.sh", "sh", "-c", "true; sh /start.sh"]]
        {
            let container = container_with_data(&[".image-rules", ".image-rules-2"]);
            container.write("/start.sh", &script);
            assert_started(container.run(ROOT, &[], command), &[expected]);
        }
    }
}

#[test]
#[ignore = "needs root"]
fn scripts_for_kafkas_images_keep_the_stock_files() {
    for setup in [
        "mkdir -p /opt/kafka/config; [ -f $HOME/meta.properties ] || echo format",
        "ln -sf /tmp/client.properties /opt/kafka/config",
        "ln -s /opt/kafka/config /settings",
    ] {
        let script = format!("{setup}; cat {FILE}");
        assert_started(Container::new().run(ROOT, &[], &["/entrypoint.sh", "sh", "-ec", &script]), &["node.id=1"]);
    }
}

#[test]
#[ignore = "needs root"]
fn the_entrypoint_removes_no_file_of_the_user() {
    let mut container = container_with_data(&[]);
    container.write(FILE, "own=true\n");
    let mounted = container.mount("kraft", "/opt/kafka/config/kraft").join("server.properties");
    let original = container.path("/usr/local/lib/raftsman/config/kraft/server.properties");
    fs::hard_link(original, &mounted).unwrap();
    let listed = container.run(ROOT, &[], &["/entrypoint.sh", "find", "/opt/kafka/config", "-type", "f"]);
    let printed = assert_started(listed, &[FILE, "/opt/kafka/config/kraft/server.properties"]);
    assert!(!printed.contains("broker.properties"), "{printed}");
}

#[test]
#[ignore = "needs root"]
fn an_older_node_does_not_start_from_a_stock_file_if_its_script_bypasses_the_entrypoint() {
    for (edit, start) in [
        ("sed -i s/=168/=1/", "raftsman server"),
        ("sed -i s/=168/=1/", "kafka-server-start.sh"),
        ("echo num.partitions=3 >>", "kafka-server-start.sh"),
        ("sed -i '2a zookeeper.connect=zookeeper:2181'", "kafka-server-start.sh"),
    ] {
        let container = container_with_data(&[".image-rules"]).with_program(raftsman_binary());
        let script = format!("{edit} {FILE}; timeout 60 {start} {FILE}");
        assert_rejected(container.run(ROOT, &[], &["sh", "-ec", &script]), "was created with other settings");
    }
}
