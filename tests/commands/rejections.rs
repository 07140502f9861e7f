//! Commands that stop before they do harm, and that keep what they were not asked to change.

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, wait_until};

use crate::cluster::short_records::{check, run, start};

#[test]
fn produce_writes_nothing_that_it_knows_to_be_wrong() {
    let cluster = start("--topic plain:1");
    let old = r#"echo '{"value": 1, "timestamp_ms": 1700000000000}' | raftsman produce plain --records"#;
    let key_schema = |more: &str| {
        format!(
            r#"echo '{{"type": "record", "name": "Key", "fields": [{{"name": "id", "type": "int"}}{more}]}}' > key.avsc
            raftsman schemas register key.avsc --subject customers-key"#
        )
    };
    let proto = |messages: &str| {
        format!(
            r#"echo 'syntax = "proto3"; {messages}' > o.proto; raftsman schemas register o.proto --subject orders-value"#
        )
    };
    let (order, item) = ("message Order { string id = 1; }", "message Item { string id = 1; }");
    check(
        &cluster,
        &[
            (old, 1, "the next retention check could delete it"),
            (r"printf '[\n 1,\n 2\n]' | raftsman produce plain", 1, "--json-array"),
            ("raftsman produce plain -k nobody --tombstone", 1, "no record of plain has the key nobody"),
            ("raftsman consume plain", 0, "no records"),
            ("raftsman produce plain -k nobody --tombstone --partitioner murmur2", 0, "Produced 1 record"),
            (
                "raftsman topics alter plain -c cleanup.policy=compact",
                0,
                "Compaction deletes all records of plain without",
            ),
            ("raftsman topics create customers -p 5 -c cleanup.policy=compact; raftsman topics create orders", 0, ""),
            (&key_schema(""), 0, ""),
            (r#"for id in 7 8; do echo old | raftsman produce customers -k "{\"id\": $id}"; done"#, 0, ""),
            (&key_schema(r#", {"name": "region", "type": "string", "default": "eu"}"#), 0, ""),
            (r#"raftsman produce customers -k '{"id":7}' --tombstone"#, 0, ""),
            (r#"echo new | raftsman produce customers -k '{"region": "eu", "id": 8}'"#, 0, ""),
            ("echo [$(raftsman consume customers --latest --values)]", 0, "[new]"),
            (&proto(order), 0, ""),
            (r#"echo '{"id": "a"}' | raftsman produce orders"#, 0, ""),
            (&proto(&format!("{item} {order}")), 0, ""),
            (r#"echo '{"id": "b"}' | raftsman produce orders"#, 1, "are of the message Order"),
            (r#"echo '{"id": "b"}' | raftsman produce orders --message Order"#, 0, "Produced 1 record"),
        ],
    );
}

#[test]
fn schema_commands_register_what_serializers_look_up_and_keep_the_level() {
    let cluster = start("");
    let files = r#"file() { name=$1; shift; echo "syntax = \"proto3\"; $*" > $name.proto; }
        file money 'message Money {}'; file item 'import "money.proto"; message Item { Money price = 1; }'
        file order 'import "money.proto"; import "item.proto"; message Order { Item item = 1; Money total = 2; }'
        file reversed 'import "item.proto"; import "money.proto"; message Order { Item item = 1; Money total = 2; }'
        file first 'import public "money.proto";'; file second 'import public "first.proto";'
        file public 'import "second.proto"; message Order { Money total = 2; }'
        file indirect 'import "item.proto"; message Order { Money total = 2; }'"#;
    let references = |name: &str| {
        format!(
            "raftsman schemas register {name}.proto --subject {name} >&2
            echo $(raftsman schemas show {name} --json | grep -o '\"name\":\"[a-z]*' | cut -c9-)"
        )
    };
    check(
        &cluster,
        &[
            (files, 0, ""),
            (&references("order"), 0, "money item\n"),
            (&references("reversed"), 0, "item money\n"),
            ("raftsman schemas check public.proto", 0, "is valid"),
            ("raftsman schemas check indirect.proto", 1, "not valid"),
            ("raftsman schemas register order.proto --subject order", 0, "Nothing has changed: it is version 1"),
            ("raftsman schemas compatibility order --set FULL_TRANSITIVE; raftsman schemas delete order", 0, ""),
            ("echo [$(raftsman schemas compatibility order)]", 0, "[FULL_TRANSITIVE]"),
            ("echo [$(raftsman schemas compatibility order --unset)]", 0, "[BACKWARD]"),
            ("raftsman schemas register money.proto --subject :.staging:pay-value; raftsman topics create pay", 0, ""),
            ("raftsman schemas show pay-value", 1, "not found"),
            ("echo plain | raftsman produce pay; echo [$(raftsman consume pay --values)]", 0, "[plain]"),
        ],
    );
}

#[test]
fn acl_commands_are_judged_by_their_effect() {
    let cluster = start("--secure");
    let as_user =
        |user: &str, script: &str| format!("unset KAFKA_BOOTSTRAP_SERVERS; export RAFTSMAN_PROFILE={user}; {script}");
    let admin = |script: &str| as_user("admin", script);
    let profiles = r"raftsman profile create admin --command-config secure/admin.properties; echo secret > secret
        raftsman profile create ops --command-config secure/admin.properties --user ops --password-file secret
        printf '\357\273\277secret\r\n' | raftsman users create ops --password-file - --profile admin
        raftsman acls create ops --operation All --cluster --profile admin";
    let grants = "raftsman acls create shop --consumer -t orders -g shop; raftsman acls create shop --producer -t orders --host 127.0.0.1";
    let kafka_deny = "raftsman kafka-acls --profile admin --add --deny-principal User:a --topic '*.secret'";
    let kafka_removal =
        "raftsman kafka-acls --profile admin --remove --force --allow-principal User:shop --producer --topic orders";
    check(&cluster, &[(profiles, 0, "")]);
    wait_until("the user's permission", WAIT_TIMEOUT, || {
        run(&cluster, &as_user("ops", "raftsman acls list")).0 == Some(0)
    });
    check(
        &cluster,
        &[
            (&admin("raftsman acls create a --deny -o Write -t '*.secret'"), 1, "would have no effect"),
            (&admin(kafka_deny), 1, "would deny nothing"),
            (&admin("raftsman acls create admin --deny -o Write -t orders"), 1, "super.users"),
            (&admin(grants), 0, ""),
            (&admin("raftsman acls delete shop --producer -t orders"), 1, "would keep its access"),
            (&admin(kafka_removal), 1, "grants that access"),
            (&admin("raftsman acls create shop --consumer -t other -g shop"), 0, ""),
            (&admin("raftsman acls delete shop --consumer -t other -g shop"), 1, "also needed for topic orders"),
            (&admin("raftsman acls delete shop --producer -t orders --host 127.0.0.1"), 0, "Deleted"),
            (&as_user("ops", "raftsman acls delete ops --all"), 1, "--allow-lockout"),
            (&as_user("ops", "raftsman acls create ops --deny -o Alter --cluster"), 1, "--allow-lockout"),
            (
                &admin(
                    "raftsman acls create ops -o Alter,Describe --cluster; raftsman acls delete ops -o All --cluster --allow-remaining-access",
                ),
                0,
                "",
            ),
            (&admin("raftsman kafka-acls --profile ops --remove --force --cluster"), 1, "last administrator"),
            (&admin("raftsman acls delete ops --all"), 0, "Deleted"),
        ],
    );
}

#[test]
fn a_user_who_sees_only_a_part_gets_no_verdict_on_the_whole() {
    let cluster = start("--secure");
    let as_user =
        |user: &str, script: &str| format!("unset KAFKA_BOOTSTRAP_SERVERS; export RAFTSMAN_PROFILE={user}; {script}");
    let shop = |script: &str| as_user("shop", script);
    let profiles = "raftsman profile create admin --command-config secure/admin.properties; echo secret > secret
        raftsman profile create shop --command-config secure/admin.properties --user shop --password-file secret";
    let prepare = r#"raftsman users create shop --password-file secret; raftsman queues create jobs; raftsman topics create events -c retention.ms=-1
        echo '{"key": "a", "value": 1, "timestamp_ms": 1000}' | raftsman produce events --records
        raftsman groups reset audit -t jobs --to start; raftsman topics create secret; raftsman groups reset jobs-mixed -t jobs -t secret --to start
        raftsman acls create shop -o All -t jobs,dlq.jobs -g jobs --prefixed
        raftsman acls create shop -o Write,Delete -t events"#;
    check(&cluster, &[(profiles, 0, ""), (&as_user("admin", prepare), 0, "")]);
    wait_until("the last ACL", WAIT_TIMEOUT, || run(&cluster, &shop("raftsman topics describe events")).0 == Some(0));
    check(
        &cluster,
        &[
            (&shop("raftsman topics trim events --before -1d"), 1, "--operation Delete,Read --topic events"),
            (&shop("raftsman produce events -k a --tombstone"), 0, "Produced 1 record"),
            (&shop("raftsman groups reset jobs-mixed --to end"), 1, "may not describe"),
            (&shop("raftsman queues delete jobs"), 1, "needs Describe on the cluster"),
            (&shop("raftsman groups list --check-stalls"), 1, "needs Describe on the cluster"),
            (&shop("raftsman health"), 1, "Permission denied"),
            (&as_user("admin", "raftsman acls create shop -o Describe --cluster"), 0, ""),
        ],
    );
    let list = shop("raftsman groups list --check-stalls");
    wait_until("the whole list", WAIT_TIMEOUT, || {
        run(&cluster, &list).1.contains("cannot be described: audit, jobs-mixed")
    });
    check(&cluster, &[(&shop("raftsman queues delete jobs"), 1, "cannot tell whether other groups")]);
}

#[test]
fn a_slow_reader_keeps_its_session_and_a_withheld_commit_is_reported() {
    let cluster = start("--topic orders:1 --override group.min.session.timeout.ms=1000");
    let consume =
        "raftsman consume orders --group g --values -n 8 -X session.timeout.ms=4000 -X heartbeat.interval.ms=200";
    check(
        &cluster,
        &[
            ("seq 8 | raftsman produce orders", 0, ""),
            (&format!("{consume} | head -1"), 0, "gets some records again"),
            (&format!("{consume} | while read line; do sleep 1; done"), 0, ""),
            ("raftsman groups describe g --json", 0, r#""lag":0"#),
        ],
    );
}

#[test]
fn a_reader_that_blocks_the_output_gets_each_record_once_also_if_a_member_joins() {
    let cluster = start("--topic orders:1 --override group.min.session.timeout.ms=1000");
    let timeouts = "session.timeout.ms=4000 -X heartbeat.interval.ms=200";
    let member =
        |group: &str, count: u32| format!("raftsman consume orders --group {group} --values -n {count} -X {timeouts}");
    let tool = "raftsman kafka-console-consumer --topic orders --group tool --from-beginning --max-messages 3000 \
        --command-property session.timeout.ms=4000 --command-property heartbeat.interval.ms=200";
    let slowly = "(read first; echo $first; touch began; sleep 6; cat)";
    let joined = format!(
        "rm began; {} | {slowly} > first &
        until [ -e began ]; do sleep 0.1; done
        timeout 30 \"$0\" consume orders --group two --values -X {timeouts} > second & second=$!
        until raftsman groups describe two --json | grep -q '\"lag\":0'; do sleep 0.2; done
        kill $second; wait; sort first second | cmp - numbers",
        member("two", 400)
    );
    // The member leaves while it is blocked. It must neither undo the reset nor hide the repeats.
    let removed = format!(
        "rm began; raftsman groups reset three -t orders --to 2000
        ({} -X max.poll.interval.ms=1000 || touch failed) | (read first; touch began; until [ -e reset ]; do sleep 0.1; done; cat) > third &
        until [ -e began ]; do sleep 0.1; done
        until raftsman groups reset three --to start; do sleep 0.5; done
        touch reset; wait; test -e failed; grep -x '0*1' third | cut -c1-4 | sed 's/.*/[&]/'",
        member("three", 600)
    );
    check(
        &cluster,
        &[
            ("seq -f %0200.0f 3000 > numbers; raftsman produce orders numbers", 0, ""),
            (&format!("{} | {slowly} | cmp - numbers; {tool} | {slowly} | cmp - numbers", member("one", 3000)), 0, ""),
            ("raftsman groups describe one --json", 0, r#""lag":0"#),
            ("raftsman groups describe tool --json", 0, r#""lag":0"#),
            (&joined, 0, ""),
            (&removed, 0, "[0000]"),
        ],
    );
}

#[test]
fn a_misspelled_broker_setting_is_rejected() {
    let alter = "raftsman kafka-configs --alter --broker-defaults --add-config";
    let steps = [
        (&*format!("{alter} log.retension.ms=-1"), 1, "did you mean log.retention.ms"),
        (&*format!("{alter} retention.ms=-1"), 1, "a setting of topics"),
        (&*format!("{alter} log.retention.ms=-1,my.plugin.setting=1"), 0, "Completed"),
    ];
    check(&start(""), &steps);
}

#[test]
fn retention_cannot_be_turned_on_for_the_offsets_topic() {
    let alter = "raftsman kafka-configs --alter --topic __consumer_offsets";
    let steps = [
        ("raftsman groups reset billing -t orders --to start", 0, ""),
        (&*format!("{alter} --add-config cleanup.policy=delete,retention.ms=1000"), 1, "still needs"),
        (&*format!("{alter} --add-config cleanup.policy=[compact,delete]"), 1, "still needs"),
        (&*format!("{alter} --delete-config cleanup.policy"), 1, "still needs"),
        (&*format!("{alter} --add-config segment.ms=3600000"), 0, "Completed"),
    ];
    check(&start("--topic orders:1"), &steps);
}

#[test]
fn balance_keeps_the_throttles_of_the_operator() {
    let cluster = ProcessCluster::start(&ClusterOptions::new(2, &[("broker.session.timeout.ms", "20000")]));
    let tools = cluster.tools();
    let run = |words: &str| {
        let words = Vec::from_iter(words.split(' '));
        tools.run(words[0], &words[1..]).unwrap_or_else(|error| panic!("{error}"))
    };
    run(
        "kafka-topics --create --topic orders --replica-assignment 1,1,1,1 --config leader.replication.throttled.replicas=9:1",
    );
    run("kafka-configs --alter --broker 1 --add-config leader.replication.throttled.rate=7000000");
    let throttles = || {
        let both = run("kafka-configs --describe --topic orders") + &run("kafka-configs --describe --broker 1");
        Vec::from_iter(
            both.split_whitespace().filter(|it| it.contains("throttled") && !it.contains('{')).map(str::to_owned),
        )
    };
    let own = ["leader.replication.throttled.replicas=9:1", "leader.replication.throttled.rate=7000000"];
    wait_until("the operator's throttles", WAIT_TIMEOUT, || throttles() == own);
    wait_until("a plan", WAIT_TIMEOUT, || run("balance --max-disk-usage 100").contains("holds more replicas"));
    for _ in 0..2 {
        run("balance --execute --throttle 50MB --max-disk-usage 100");
        wait_until("only the operator's throttles", WAIT_TIMEOUT, || throttles() == own);
    }
    let records = "--topic orders --num-records 4000 --record-size 1000 --throughput -1";
    run(&format!("kafka-producer-perf-test {records}"));
    let home = tempfile::tempdir().expect("a directory");
    let drain = |throttle: &str| {
        let mut command = std::process::Command::new(raftsman_testkit::raftsman_binary());
        command.args(["balance", "--drain", "2", "--execute", "--max-disk-usage", "100", "--throttle", throttle]);
        command.args(["--bootstrap-server", &cluster.nodes[0].client_address.to_string()]);
        command.env("XDG_CONFIG_HOME", home.path());
        command
    };
    let mut killed = drain("1KB").spawn().expect("the command starts");
    wait_until("the command's rate", WAIT_TIMEOUT, || !throttles().iter().any(|it| it == own[1]));
    killed.kill().and_then(|()| killed.wait()).expect("the command ends");
    let resumed = drain("50MB").output().expect("the command starts");
    assert!(String::from_utf8_lossy(&resumed.stdout).contains("earlier moves are removed"), "{resumed:?}");
    wait_until("only the operator's throttles", WAIT_TIMEOUT, || throttles() == own);
}

#[test]
fn the_throttles_of_a_removed_broker_and_topic_do_not_block_balance() {
    let balance = "raftsman balance --execute --max-disk-usage 100";
    let left = r#"lock=$(ls .config/raftsman/throttles/*.lock)
        echo '{"replicas": {"gone": {"leader.replication.throttled.replicas": ["0:9"]}},
            "rates": {"9": {"leader.replication.throttled.rate": {"before": null, "set": ["5"]}}}}' > ${lock%lock}json"#;
    let remaining = "echo [$(ls .config/raftsman/throttles | grep json)]";
    check(
        &start(""),
        &[(balance, 0, ""), (left, 0, ""), (balance, 0, "earlier moves are removed"), (remaining, 0, "[]")],
    );
}

#[test]
fn jobs_that_the_reader_of_a_pipe_has_not_used_stay_in_the_queue() {
    let cluster = start("");
    let work = "raftsman kafka-console-share-consumer --topic jobs --group jobs --timeout-ms 60000 --max-messages";
    check(
        &cluster,
        &[
            ("raftsman queues create jobs -p 1 --backoff 0; seq 20 | raftsman produce jobs", 0, ""),
            (&format!("{work} 20 | head -1"), 0, "1\n"),
            // The first job is finished if it has arrived alone.
            (&format!("echo [$({work} 19 | wc -l)]"), 0, "[19]"),
        ],
    );
}

#[test]
fn describe_prints_what_it_knows_right_after_a_kill() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(3, &[]));
    cluster
        .tools()
        .run("kafka-topics", &["--create", "--topic", "orders", "--replica-assignment", "1,2,3"])
        .expect("a topic");
    cluster.tools().wait_until_in_sync("orders", 1);
    let mut command = std::process::Command::new(raftsman_testkit::raftsman_binary());
    command.args(["topics", "describe", "orders", "--json", "-b", &cluster.nodes[0].client_address.to_string()]);
    cluster.node(3).kill();
    let output = command.output().expect("the command starts");
    let described: serde_json::Value = serde_json::from_slice(&output.stdout).expect("the known part is printed");
    let ends = Vec::from_iter((0..3).map(|partition| described["partitions"][partition]["end_offset"].as_i64()));
    assert_eq!((output.status.code(), ends), (Some(1), vec![Some(0), Some(0), None]));
}
