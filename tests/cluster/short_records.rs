//! `raftsman produce`, `consume` and `groups reset` with files, other clients' records and ordinary ACLs.

use std::process::Command;

use raftsman_client::{Client, ClientOptions, ProducerRecord, TransactionOptions, TransactionalProducer};
use raftsman_testkit::{TemporaryCluster, WAIT_TIMEOUT, raftsman_binary, wait_until};
use tokio::runtime::Runtime;

pub fn start(flags: &str) -> TemporaryCluster {
    TemporaryCluster::start(&mut TemporaryCluster::command(&format!("--nodes 1 {flags}")))
}

fn servers(cluster: &TemporaryCluster) -> &str {
    cluster.description["bootstrap_servers"].as_str().expect("text")
}

/// Runs a script in the cluster's directory. Returns the exit code, and standard output followed by standard error.
pub fn run(cluster: &TemporaryCluster, script: &str) -> (Option<i32>, String) {
    let mut shell = Command::new("sh");
    shell.args(["-ec", &format!("raftsman() {{ \"$0\" \"$@\"; }}\n{script}")]).arg(raftsman_binary());
    shell.current_dir(cluster.directory()).env_clear().env("KAFKA_BOOTSTRAP_SERVERS", servers(cluster));
    let output = shell.env("HOME", cluster.directory()).output().expect("the shell starts");
    (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

pub fn check(cluster: &TemporaryCluster, steps: &[(&str, i32, &str)]) {
    for (script, code, expected) in steps {
        let (exit_code, printed) = run(cluster, script);
        assert!(exit_code == Some(*code) && printed.contains(expected), "{script}: {exit_code:?}\n{printed}");
    }
}

#[test]
fn files_and_copies_arrive_whole_or_not_at_all() {
    let cluster = start("--topic orders:1 --topic copy:1 --topic ids:1 --topic keyed:5 --topic keyed-copy:5");
    let register = r#"echo '{"type": "record", "name": "Order", "fields": [{"name": "zip", "type": "string"},
        {"name": "total", "type": "int"}]}' > order.avsc; raftsman schemas register order.avsc --subject orders-value"#;
    let bad_second_file = r#"printf '{\n "zip": "1",\n "total": 7\n}' > a.json; echo '{"total": "x"}' > b.json
        raftsman produce orders a.json b.json"#;
    let copy = r#"raftsman consume orders --json | raftsman produce copy --records
        for topic in orders copy; do raftsman consume $topic --raw --json | cut -d, -f2- > $topic; done; cmp orders copy"#;
    let streamed =
        "{ echo first; raftsman consume copy --from 2 --follow -n 1 --values >&2; } | raftsman produce copy --raw";
    let binary_key = r#"echo '{"key": "AAAABw==", "key_encoding": "base64", "value": 1}' | raftsman produce ids --records
        echo X | raftsman produce ids -k 7 --null-marker X"#;
    // crc32 happens to put the first key where it was placed by hand.
    let by_chance = r#"echo x | raftsman produce strict -k test -p 4; echo v | raftsman produce strict -k a
        raftsman consume strict | awk '{print $4, "in", $1}'"#;
    // Another hash happens to lead to the key's old partition.
    let grown = r#"raftsman topics create grown -p 3; echo old | raftsman produce grown -k k12
        raftsman topics alter grown -p 5; printf 'new\nX\n' | raftsman produce grown -k k12 --null-marker X
        raftsman consume grown | awk '{print $1}'"#;
    let tombstones = "seq 1 30 | sed 's/$/:v/' | raftsman produce keyed --key-separator : --partitioner crc32
        seq 1 30 | sed 's/$/:X/' | raftsman produce keyed --key-separator : --null-marker X
        raftsman consume keyed --json | raftsman produce keyed-copy --records
        for topic in keyed keyed-copy; do raftsman consume $topic; done | awk '{print $1, $4}' | sort -u | grep -vc KEY";
    check(
        &cluster,
        &[
            (register, 0, ""),
            (bad_second_file, 1, "Produced 0 records"),
            ("raftsman produce orders a.json -H source=shop", 0, "1 record to orders, with schema 1"),
            (r"printf 'zip;total\r\n1000;250\r\n' | raftsman produce orders --csv --key-field zip", 0, "1 record"),
            ("raftsman consume orders --values", 0, "{\"zip\":\"1\",\"total\":7}\n{\"zip\":\"1000\",\"total\":250}\n"),
            ("raftsman consume orders -w '$timestamp > -1d'", 0, "  source=shop\n"),
            ("raftsman consume orders -w 'total > today'", 0, "WARN cannot compare total with the time today"),
            (copy, 0, "Produced 2 records to copy."),
            (binary_key, 1, "the recent keys of ids are binary"),
            (streamed, 0, "first\n"),
            (&format!("({tombstones}) 2>&1"), 0, "keyed-copy.\n30\n"),
            ("raftsman topics create strict -p 6 -c max.message.bytes=200 -c cleanup.policy=compact", 0, ""),
            ("printf 'a\\n%0200d\\n' 0 > big; raftsman produce strict -k a big", 1, "big: line 2: the record takes"),
            ("raftsman produce strict a.json", 1, "a.json: line 1: the record has no key"),
            (by_chance, 0, "a in 4\n"),
            (grown, 0, "\n0\n4\n4\n"),
            ("raftsman consume grown --json | tee lines | raftsman produce ids", 1, "add --records"),
            ("raftsman produce ids lines", 1, "add --records"),
            ("raftsman consume keyed --json | raftsman produce ids --records", 0, "--keep-partitions"),
            ("raftsman groups reset g --topic orders --to 3", 1, "offset 3 is beyond every partition"),
            ("raftsman groups reset g --topic orders --to 1700000000 --json", 0, r#""new_offset":0"#),
            ("raftsman consume orders --from 3", 0, "WARN offset 3 is beyond every partition"),
            ("raftsman consume orders --to 1700000000000", 0, "no records in this range"),
        ],
    );
}

#[test]
fn aborted_records_are_marked_and_not_copied() {
    let cluster = start("--topic payments:1 --topic copy:1");
    Runtime::new().expect("a runtime can be made").block_on(async {
        let client = Client::connect(servers(&cluster), ClientOptions::default()).await.expect("the node responds");
        let options = TransactionOptions { transactional_id: "pay".to_owned(), ..TransactionOptions::default() };
        let mut producer = TransactionalProducer::start(client, options).await.expect("a producer starts");
        for (value, commits) in [("lost", false), ("paid", true)] {
            let mut transaction = producer.begin().await.expect("a transaction begins");
            let record = ProducerRecord { topic: "payments".into(), value: Some(value.into()), ..Default::default() };
            transaction.send(record).await.expect("it is sent").await.expect("it is written");
            if commits { transaction.commit().await } else { transaction.abort().await }.expect("it ends");
        }
    });
    let is_committed = || run(&cluster, "raftsman consume payments --read-committed").1.contains("paid");
    wait_until("the commit marker", WAIT_TIMEOUT, is_committed);
    check(
        &cluster,
        &[
            ("raftsman consume payments", 0, "lost  (aborted)\n"),
            ("raftsman consume payments --follow -n 2 --json", 0, r#""transaction":"aborted""#),
            ("raftsman consume payments --from -1 --values", 0, "paid\n"),
            ("raftsman consume payments --json | raftsman produce copy --records", 0, "Produced 1 record"),
        ],
    );
}

#[test]
fn the_acls_of_a_producer_or_consumer_suffice() {
    let cluster = start("--secure --topic orders:2");
    let users = r#"admin='--command-config secure/admin.properties'
        for user in writer reader; do
            raftsman kafka-configs $admin --alter --entity-type users --entity-name $user \
                --add-config 'SCRAM-SHA-256=[password=secret],SCRAM-SHA-512=[password=secret]'
            sed "s/username=.*/username=\"$user\" password=\"secret\";/" secure/admin.properties > $user
        done
        raftsman kafka-acls $admin --add --allow-principal User:writer --producer --topic orders
        raftsman kafka-acls $admin --add --allow-principal User:reader --consumer --topic orders --group g"#;
    let register = r#"echo '"int"' > n.avsc
        raftsman schemas register n.avsc --subject orders-value --command-config secure/admin.properties"#;
    check(&cluster, &[(users, 0, "")]);
    wait_until("the last ACL", WAIT_TIMEOUT, || {
        run(&cluster, "raftsman consume orders --command-config reader").0 == Some(0)
    });
    check(
        &cluster,
        &[
            ("echo one | raftsman produce orders -k a --command-config writer", 0, "Produced 1 record"),
            ("echo two | raftsman produce orders -k a --command-config writer", 0, "you may not read orders"),
            ("raftsman consume orders --from -2 --values --command-config reader", 0, "one\ntwo\n"),
            ("raftsman consume orders -g g -n 2 --values --command-config reader", 0, "one\ntwo\n"),
            (register, 0, ""),
            ("echo 7 | raftsman produce orders -k a --command-config writer", 0, "with schema 1"),
            ("raftsman consume orders --from -1 --json --command-config reader", 0, r#"7,"value_encoding":"schema""#),
        ],
    );
}

#[test]
fn a_queue_is_created_redriven_and_deleted() {
    let cluster = start("--topic plain:1");
    let work = |flags: &str| {
        format!("raftsman kafka-console-share-consumer --topic jobs --group jobs --timeout-ms 60000 {flags}")
    };
    let create = "raftsman queues create jobs -p 1 --max-delay 1d --job-timeout 1h";
    check(
        &cluster,
        &[
            ("raftsman queues create jobs --job-timeout 2h", 1, "--job-timeout: "),
            ("raftsman queues describe jobs", 1, "there is no queue jobs"),
            ("echo a | raftsman produce plain --delay 1m", 1, "delivers all records immediately"),
            ("echo a | raftsman produce plain; raftsman queues create plain", 1, "--use-existing-topic"),
            ("raftsman queues create jobs -c cleanup.policy=compact", 1, "would remove jobs"),
            ("raftsman queues create grown -p 1 && raftsman topics alter grown -p 2", 0, ""),
            ("seq 7 | raftsman produce grown --partition 1", 0, ""),
            ("raftsman queues describe grown --json", 0, r#""unfinished":7"#),
            ("raftsman queues delete grown", 0, "Deleted topic grown.\nDeleted topic dlq.grown.\nDeleted queue"),
            (create, 0, "Created queue jobs."),
            (create, 1, "already exists"),
            ("echo never | raftsman produce jobs --delay 2d", 1, "allows a delay of at most"),
            ("echo later | raftsman produce jobs --delay 2h; seq 3 | raftsman produce jobs -H a=b", 0, ""),
            ("raftsman queues list --json", 0, r#""unfinished":4"#),
            (&work("--max-messages 3 --reject"), 0, "1\n2\n3\n"),
            ("raftsman consume dlq.jobs --follow -n 3 --json > letters", 0, ""),
            ("tail -1 letters | raftsman produce dlq.jobs --records", 0, ""),
            ("raftsman queues redrive jobs --dry-run", 0, "Would redrive 3 jobs"),
            ("raftsman queues redrive jobs -n 1", 0, "Redrove 1 job"),
            ("raftsman queues redrive jobs", 0, "Redrove 2 jobs"),
            ("raftsman queues redrive jobs", 0, "Redrove 0 jobs"),
            ("raftsman queues describe jobs --json", 0, r#""dead_letters":0"#),
            (&work("--max-messages 3 --formatter-property print.headers=true"), 0, "a:b\t1\na:b\t2\na:b\t3\n"),
            ("raftsman groups reset audit --topic jobs --to start", 0, ""),
            ("raftsman queues delete jobs", 0, "Topic jobs is kept, because group audit uses it"),
            ("raftsman topics describe dlq.jobs", 1, "there is no topic"),
            ("raftsman queues describe jobs", 1, "there is no queue jobs"),
        ],
    );
}
