//! `raftsman topics`, `produce`, `consume`, `groups` and `profile`, as people type them into a shell.

use std::process::Command;

use raftsman_testkit::{TemporaryCluster, WAIT_TIMEOUT, raftsman_binary, wait_until};
use tempfile::TempDir;

/// A shell with its own home directory, whose environment names a new cluster.
struct Shell {
    cluster: TemporaryCluster,
    home: TempDir,
}

impl Shell {
    fn new(cluster_flags: &str) -> Shell {
        let cluster = TemporaryCluster::start(&mut TemporaryCluster::command(cluster_flags));
        Shell { cluster, home: TempDir::new().expect("a directory can be made") }
    }

    /// The exit code, and standard output followed by standard error.
    fn run(&self, script: &str) -> (Option<i32>, String) {
        let mut shell = Command::new("sh");
        shell.args(["-ec", &format!("raftsman() {{ \"$0\" \"$@\"; }}\n{script}")]).arg(raftsman_binary());
        shell.current_dir(&self.home).env_clear().env("HOME", self.home.path()).env("DIR", self.cluster.directory());
        shell.env("KAFKA_BOOTSTRAP_SERVERS", self.cluster.description["bootstrap_servers"].as_str().expect("text"));
        let output = shell.output().expect("the shell starts");
        (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
    }

    fn check(&self, steps: &[(&str, i32, &str)]) {
        for (script, code, expected) in steps {
            let (exit_code, printed) = self.run(script);
            assert!(exit_code == Some(*code) && printed.contains(expected), "{script}: {exit_code:?}\n{printed}");
        }
    }

    /// Brokers learn of a change shortly after the controller has confirmed it.
    fn wait_for(&self, script: &str, expected: &str) {
        wait_until(&format!("{script} to print {expected}"), WAIT_TIMEOUT, || self.run(script).1.contains(expected));
    }

    /// The examples of `--help` that follow the start of a cluster.
    fn examples(&self) -> String {
        let help = self.run("raftsman --help").1;
        let examples = help.lines().skip_while(|line| *line != "Examples:").skip(2);
        Vec::from_iter(examples.take_while(|line| !line.is_empty())).join("\n")
    }
}

#[test]
fn the_examples_of_the_help_work_with_avro() {
    let shell = Shell::new("--nodes 1");
    shell.check(&[
        (&shell.examples(), 0, "Found 1 of 1 record"),
        ("raftsman consume orders --raw --json", 0, r#""value":"AAAAAAH0Aw==""#),
        ("raftsman groups describe billing --json", 0, r#""group":"billing","lag":1,"#),
        ("raftsman groups reset billing --to end --dry-run", 0, "NEW-OFFSET"),
        ("raftsman consume orders -g billing -n 1 --values", 0, r#"{"total":250}"#),
        ("raftsman groups describe billing --json", 0, r#""group":"billing","lag":0,"#),
        (r#"printf '{"total": 7}\n\nseven\n' | raftsman produce orders -k a"#, 1, "1 record to orders, with schema 1"),
        ("raftsman consume orders --values -w 'total < 100'", 0, "{\"total\":7}\nFound 1 of 2"),
        ("raftsman consume orders -w 'totl = 7'", 0, "no record has the field totl"),
        ("raftsman consume orders -w 'total = 7' --registry none", 1, "could not be decoded"),
        ("raftsman groups delete billing biling", 1, "did you mean billing?"),
        ("raftsman groups delete billing; raftsman groups list --json", 0, "Deleted group billing.\n[]"),
    ]);
}

#[test]
fn topics_and_plain_records_need_no_registry() {
    let shell = Shell::new("--nodes 1 --topic prices --override schema.registry.listener=none");
    let address_as_property = "address=$KAFKA_BOOTSTRAP_SERVERS; KAFKA_BOOTSTRAP_SERVERS=no-port
        raftsman consume prices --values -X bootstrap.servers=$address";
    shell.check(&[
        (r"printf 'a:1\nb:2\na:X' | raftsman produce prices --key-separator : --null-marker X -H h=v", 0, "3 records"),
        ("raftsman consume prices --from -1 --json", 0, r#""key":"a","key_encoding":"text","value":null"#),
        ("raftsman consume prices --from 1 --until 2 --values -w '$headers.h = v'", 0, "2\nFound 1 of 1"),
        ("raftsman consume prices --from 1 --follow -n 2 --values", 0, "2\nnull\n"),
        (address_as_property, 0, "1\n2\nnull\n"),
        (r#"echo "[$(raftsman consume prices -n 0 2>&1)]""#, 0, "[]"),
        ("raftsman consume prices -p 1", 1, "no partition 1"),
        ("echo 1 | raftsman produce prises", 1, "did you mean prices?"),
        ("raftsman kafka-get-offsets --topic prices", 0, "prices:0:3"),
        ("raftsman topics create prices --if-not-exists --json", 0, r#""result":"kept""#),
        ("raftsman topics alter prices -p 2 -c retention.ms=123456789", 0, "Altered"),
    ]);
    shell.wait_for("raftsman topics list --json", r#""partition_count":2"#);
    shell
        .check(&[("raftsman topics describe prices", 0, "123456789"), ("raftsman topics delete prices", 0, "Deleted")]);
    shell.wait_for("raftsman topics deleted --json", r#""topic":"prices""#);
}

#[test]
fn a_profile_authenticates_to_the_brokers_and_their_registry() {
    let shell = Shell::new("--nodes 1 --secure");
    let select = r#"raftsman profile create secured --command-config "$DIR/secure/admin.properties"
        raftsman profile use secured; unset KAFKA_BOOTSTRAP_SERVERS"#;
    shell.check(&[
        (&format!("{select}\n{}", shell.examples()), 0, "Found 1 of 1 record"),
        ("raftsman topics deleted --profile secured", 0, "no deleted topic"),
        ("raftsman profile delete secured; raftsman profile list --json", 0, "[]"),
    ]);
}

#[test]
fn properties_from_a_pipe_supply_the_address_and_the_credentials() {
    let shell = Shell::new("--nodes 1 --secure --topic orders");
    for command in ["topics list", "kafka-topics --list"] {
        let script = format!(
            "address=$KAFKA_BOOTSTRAP_SERVERS
            export KAFKA_BOOTSTRAP_SERVERS=invalid
            {{ cat $DIR/secure/admin.properties; echo; echo bootstrap.servers=$address; }} | raftsman {command} --command-config /dev/stdin"
        );
        shell.check(&[(&script, 0, "orders")]);
    }
}
