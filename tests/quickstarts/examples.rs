//! Runs the examples of the manual's other pages.

use std::path::{Path, PathBuf};
use std::process::Command;

use raftsman_testkit::{Need, TemporaryCluster, raftsman_binary, repository, require};

use crate::cluster::short_records::run;

/// The reader's own files. They have ten records for `orders`, together with the one that the page types.
const FILES: &str = r#"echo '{"type": "record", "name": "Order", "fields": [{"name": "total", "type": "int"},
        {"name": "id", "type": "int", "default": 0}]}' > order.avsc
    echo 'syntax = "proto3"; message Order { int32 total = 1; }' > order.proto
    for n in 1 2; do echo '{"total": 1}' > order-$n.json; done
    { echo id,total; for n in 1 2 3 4 5 6 7; do echo $n,5; done; } > orders.csv
    echo apple:1 > prices.txt
    for name in client shop; do cp secure/admin.properties $name.properties; done
    raftsman profile create admin --command-config secure/admin.properties
    echo '{"email": "a@example.com"}' | { raftsman topics create users --profile admin; raftsman produce users --profile admin; }"#;

/// What an example may lack, because it continues the text around it, or is for a client.
const FRAGMENTS: [(&str, &str); 10] = [
    ("", "no such file"),
    ("", "there is no file"),
    ("", "cannot read /etc/kafka/"),
    ("", "unknown key security.protocol"),
    ("", "unknown key sasl.mechanism "),
    ("", "there are JAAS settings, but no listener uses SASL"),
    ("tls.md", "the default listener has no TLS"),
    ("backup.md", "backup.interval.ms needs a bucket"),
    ("security.md", "TLS needs a key and a certificate"),
    ("acls.md", "nodes do not authenticate"),
];

fn blocks<'a>(page: &'a str, language: &str) -> Vec<&'a str> {
    let fenced = page.split("```").skip(1).step_by(2);
    fenced.filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).collect()
}

fn pages(directory: &Path) -> Vec<PathBuf> {
    let paths = directory.read_dir().expect("it can be listed").map(|entry| entry.expect("it can be read").path());
    let paths = paths.flat_map(|path| if path.is_dir() { pages(&path) } else { vec![path] });
    paths.filter(|path| path.extension().is_some_and(|it| it == "md")).collect()
}

#[test]
#[ignore = "needs jq"]
fn the_everyday_commands_work_in_their_order() {
    require(&[Need::Jq]);
    let cluster = TemporaryCluster::start(&mut TemporaryCluster::command("--nodes 3 --secure"));
    let page = std::fs::read_to_string(repository().join("docs/command-line.md")).unwrap();
    let [servers, registry] =
        ["bootstrap_servers", "schema_registry_url"].map(|it| cluster.description[it].as_str().unwrap());
    let page = page.replace("kafka1:9092,kafka2:9092", servers).replace("https://kafka1:8081", registry);
    let page = page.replace("\\\n  ", "").replace("|\n  ", "| ");
    assert_eq!(run(&cluster, FILES).0, Some(0));
    let lines = Vec::from_iter(blocks(&page, "sh").into_iter().flat_map(str::lines));
    assert!(lines.len() > 30);
    for line in lines {
        // In place of Ctrl-C.
        let limit = if line.ends_with("--follow") { " -n 1" } else { "" };
        let (code, printed) =
            run(&cluster, &format!("unset KAFKA_BOOTSTRAP_SERVERS; export RAFTSMAN_PROFILE=admin; {line}{limit}"));
        assert_eq!(code, Some(0), "{line}\n{printed}");
    }
}

#[test]
#[ignore = "needs network namespaces"]
fn the_examples_of_settings_pass_the_check() {
    require(&[Need::Namespaces]);
    let (directory, mut checked) = (tempfile::tempdir().unwrap(), 0);
    for path in pages(&repository().join("docs")) {
        for block in blocks(&std::fs::read_to_string(&path).unwrap(), "properties") {
            std::fs::write(directory.path().join("server.properties"), block).unwrap();
            // The examples name hosts, which the check must not reach.
            let mut command = Command::new("unshare");
            command.args(["--map-root-user", "--net"]).arg(raftsman_binary()).args([
                "server",
                "--check",
                "server.properties",
            ]);
            command.envs(block.split("${env:").skip(1).filter_map(|rest| Some((rest.split_once('}')?.0, "example"))));
            let output = command.current_dir(directory.path()).output().unwrap();
            let errors = String::from_utf8_lossy(&output.stderr);
            let is_expected =
                |line: &str| FRAGMENTS.iter().any(|(page, lack)| path.ends_with(page) && line.contains(lack));
            let mut problems = errors.lines().filter(|line| line.contains("unknown key") || !line.contains(" WARN "));
            let is_explained = output.status.success() || errors.lines().any(is_expected);
            assert!(is_explained && problems.all(is_expected), "{}:\n{block}\n{errors}", path.display());
            checked += 1;
        }
    }
    assert!(checked > 20);
}
