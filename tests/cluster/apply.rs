//! `raftsman apply` and `raftsman export`.

use std::io::Write;
use std::process::{Command, Stdio};

use raftsman_testkit::{Access, ClusterOptions, ProcessCluster, Protection, WAIT_TIMEOUT, raftsman_binary, wait_until};
use serde_json::{Value, json};

pub const AUTHORIZER: [(&str, &str); 2] = [
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("super.users", "User:ANONYMOUS"),
];

const FILE: &str = r#"topics:
  - name: "no"
    partitions: 1
    replication-factor: 1
  - name: orders
    partitions: 2
    replication-factor: 1
    config:
      retention.ms: -1
      segment.ms: 3600000
groups:
  - name: emails
    config:
      share.auto.offset.reset: earliest
acls:
  - principal: User:alice
    topic: orders
    operations: [Read, DescribeConfigs]
quotas:
  - default-user: true
    config:
      producer_byte_rate: 1048576
"#;

#[derive(Debug)]
pub struct Outcome {
    pub code: i32,
    pub output: String,
    pub errors: String,
}

impl Outcome {
    /// Asserts the exit code and a part of what was printed. Returns the standard output.
    #[track_caller]
    pub fn expect(self, code: i32, part: &str) -> String {
        assert!(self.code == code && (self.output.contains(part) || self.errors.contains(part)), "{self:#?}");
        self.output
    }
}

pub fn raftsman(access: &Access, arguments: &str, input: &str) -> Outcome {
    let properties = tempfile::NamedTempFile::new().expect("a temporary file can be made");
    std::fs::write(&properties, access.identity.properties()).expect("the file can be written");
    let mut command = Command::new(raftsman_binary());
    command.args(arguments.split_whitespace()).args(["-b", &access.servers, "--command-config"]).arg(properties.path());
    let started = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    let mut child = started.expect("raftsman can be started");
    child.stdin.take().expect("the input is a pipe").write_all(input.as_bytes()).expect("raftsman reads its input");
    let ended = child.wait_with_output().expect("raftsman ends");
    let [output, errors] = [ended.stdout, ended.stderr].map(|bytes| String::from_utf8(bytes).expect("it prints UTF-8"));
    Outcome { code: ended.status.code().expect("no signal ends raftsman"), output, errors }
}

#[test]
fn a_file_is_applied_completely_or_not_at_all() {
    let cluster = ProcessCluster::start(&ClusterOptions::new(2, &AUTHORIZER));
    let access = cluster.access();
    let apply = |flags: &str, file: &str| raftsman(&access, &format!("apply - {flags}"), file);
    let export = || raftsman(&access, "export", "").expect(0, "");

    apply("--dry-run", FILE).expect(3, "+ topic orders: partitions 2");
    apply("", &FILE.replace("earliest", "first")).expect(1, "standard input:14: group emails: Invalid value first");
    apply("", &FILE.replace("segment.ms", "segmnt.ms")).expect(1, ":10: topic orders: Unknown topic config name");
    assert_eq!(export(), "topics: []\ngroups: []\nacls: []\nquotas: []\n");

    apply("", FILE).expect(0, "Applied 6 changes.");
    apply("--prune", &format!("\u{feff}{FILE}")).expect(0, "No changes");
    assert_eq!(export(), FILE);

    let risky = FILE.replace("      retention.ms: -1\n", "").replace("partitions: 2", "partitions: 3");
    let risky = risky.replace("[Read, ", "[Write, ").replace("1048576", "2048");
    apply("--dry-run", &risky).expect(3, "retention.ms -1 -> default (604800000)  [--allow-data-loss");
    apply("", &risky).expect(1, "add --allow-data-loss --allow-access-loss --allow-new-partitions.");
    apply("--allow-data-loss --allow-new-partitions", &risky).expect(1, "add --allow-access-loss.");
    apply("--prune --allow-access-loss", "acls: []").expect(1, "has no entries");
    apply("--prune --allow-access-loss", "topics: [{name: 'no'}]\nacls:\n").expect(1, ":2: acls has no list");
    let too_long = "a".repeat(3000);
    let restricted = format!(
        "acls:
- {{principal: 'User:bob', topic: a, pattern: prefixed, operations: Read}}
- {{principal: 'User:bob', group: {too_long}, permission: deny, operations: Read}}"
    );
    apply("--allow-access-loss", &restricted).expect(1, "standard input:3: ACL deny User:bob");
    wait_until("the ALLOW without its DENY to be gone", WAIT_TIMEOUT, || export() == FILE);
    assert_eq!(export(), FILE);
    apply("--allow-data-loss --allow-access-loss --allow-new-partitions", &risky).expect(0, "Applied 5 changes.");
    assert_eq!(export(), risky);

    apply("", FILE).expect(1, ":6: topic orders: has 3 partitions");
    let only_topic = "topics: [{name: 'no'}]\ngroups: []\nacls: []\nquotas: []\n";
    apply("--prune --allow-access-loss", only_topic).expect(1, "earliest -> default (latest)  [--allow-data-loss");
    apply("--prune --allow-access-loss --allow-data-loss", only_topic).expect(0, "Applied 4 changes.");
    let topics = risky.split("groups:").next().expect("the topics come first");
    assert_eq!(export(), format!("{topics}groups: []\nacls: []\nquotas: []\n"));
}

#[test]
fn missing_permissions_are_named() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    let certificates = cluster.close(Protection::MutualTls);
    cluster.start_nodes();
    let admin = cluster.access();
    let alice = Access { identity: Protection::MutualTls.identity(Protection::USER, &certificates), ..admin.clone() };
    raftsman(&admin, "apply -", FILE).expect(0, "Applied");

    assert_eq!(raftsman(&alice, "export", "").expect(1, "listing ACLs needs Describe on the cluster"), "");
    let partial = raftsman(&alice, "export --allow-incomplete", "").expect(0, "# Incomplete: topics may be missing");
    assert!(partial.contains("name: orders") && !partial.contains("[]"), "{partial}");
    raftsman(&alice, "apply -", &partial).expect(0, "No changes");
    let changed = partial.replace("3600000", "7200000");
    raftsman(&alice, "apply - --dry-run", &changed).expect(3, "has not validated all changes");
    raftsman(&alice, "apply -", &changed).expect(1, "needs AlterConfigs on the topic");

    cluster.allow(Protection::USER, &["--cluster", "--operation", "Describe", "--operation", "DescribeConfigs"]);
    raftsman(&alice, "export --only topics", "").expect(1, "the user lacks Describe on the topics no");
    raftsman(&alice, "export --only acls,quotas", "").expect(0, "default-user: true");
    let acl = "acls: [{principal: 'User:bob', topic: orders, operations: Read}]";
    raftsman(&alice, "apply -", acl).expect(1, "changing ACLs needs Alter on the cluster\nNothing was changed.");

    cluster.allow(Protection::USER, &["--cluster", "--operation", "Alter"]);
    raftsman(&alice, "apply - --prune --allow-access-loss --dry-run", acl).expect(3, "the plan locks you out");
    raftsman(&alice, "apply - --prune --allow-access-loss", acl)
        .expect(1, "add --allow-lockout.\nNothing was changed.");
    raftsman(&alice, "apply - --prune --allow-access-loss --allow-lockout", acl).expect(0, "Applied");
}

#[test]
fn teams_apply_and_export_their_own_files() {
    let cluster = ProcessCluster::start(&ClusterOptions::new(1, &AUTHORIZER));
    let directory = tempfile::tempdir().unwrap();
    let teams = directory.path();
    let run = |words: &str| raftsman(&cluster.access(), &words.replace("DIR", teams.to_str().unwrap()), "");
    let report = |words, code| serde_json::from_str::<Value>(&run(words).expect(code, "")).unwrap();
    let file = "topics: [{name: TEAM-log, config: {retention.ms: 7d, retention.bytes: 1GB}}]
acls:
- {principal: 'User:*', topic: TEAM-log, permission: deny, operations: Delete}
- {principal: 'User:TEAM', topic: TEAM-log, operations: Read}
quotas: [{user: TEAM, config: {producer_byte_rate: 1MiB}}]";
    let write = |path, team| std::fs::write(teams.join(path), file.replace("TEAM", team)).unwrap();
    std::fs::create_dir(teams.join("more")).unwrap();
    std::os::unix::fs::symlink(teams, teams.join("more/cycle")).unwrap();
    write(".hidden.yaml", "shop");
    write("shop.yaml.orig", "shop");
    run("apply DIR").expect(1, "has no .yaml");
    write("shop.yaml", "shop");
    write("more/bank.YML", "bank");

    let rejected = report("apply DIR --json", 1);
    assert_eq!([&rejected["status"], &rejected["missing_flags"]], [&json!("rejected"), &json!(["--allow-new-denies"])]);
    assert_eq!(rejected["changes"][0]["config"], json!({"retention.bytes": "1000000000", "retention.ms": "604800000"}));
    assert_eq!(report("apply DIR/shop.yaml --allow-new-denies --json", 0)["status"], "applied");
    run("apply DIR/more/bank.YML --allow-new-denies").expect(0, "keeping ACL deny User:* Delete on topic shop-log");
    run("apply DIR/shop.yaml --allow-new-denies --allow-access-loss").expect(0, "No changes");
    run("apply DIR/shop.yaml --dry-run").expect(3, "may be another team's; --allow-new-denies keeps it");
    run("apply DIR/shop.yaml --allow-access-loss").expect(0, "- ACL deny User:* Delete on topic bank-log");
    run("apply DIR --allow-new-denies").expect(0, "Applied 1 change");
    run("apply DIR DIR/shop.yaml --prune").expect(0, "the cluster matches");
    run("apply DIR/shop.yaml --prune --allow-new-denies").expect(1, "add --allow-access-loss.");
    run("apply DIR/shop.yaml --prune --dry-run").expect(3, "deletes no topics, and the file omits bank-log");
    run("apply DIR DIR/.hidden.yaml").expect(1, ".hidden.yaml:1: topic shop-log is already declared in");

    let part = run("export --topics shop-.* --principals shop").expect(0, "producer_byte_rate: 1048576");
    assert!(part.contains("name: shop-log") && part.contains("User:shop") && !part.contains("bank"), "{part}");
    raftsman(&cluster.access(), "apply -", &part).expect(0, "No changes");
    raftsman(&cluster.access(), "apply - --prune --allow-access-loss", &part).expect(1, "is a filtered export");
    raftsman(&cluster.access(), &format!("apply - {}/more/bank.YML --prune --dry-run", teams.display()), &part)
        .expect(3, "1 change planned");
    std::os::unix::fs::symlink("missing", teams.join("unmounted")).unwrap();
    run("apply DIR --prune").expect(1, "unmounted");
    assert!(!run("export --only topics --exclude-topics shop-.*").expect(0, "bank-log").contains("shop"));
    run("export --topics shop-*").expect(1, "--topics matches nothing");
}
