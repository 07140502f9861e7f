//! A day with only Raftsman's own commands: from an empty secured cluster to an application, and back.

use raftsman_testkit::{Need, WAIT_TIMEOUT, installed_clients, require, wait_until};

use super::short_records::{check, run, start};

const PROTOBUF: &str = r#"mkdir common
    echo 'syntax = "proto3"; message Cents { int64 count = 1; }' > common/cents.proto
    echo 'syntax = "proto3"; import "common/cents.proto"; message Money { Cents cents = 1; }' > common/money.proto
    echo 'syntax = "proto3"; import "common/money.proto"; import "google/protobuf/timestamp.proto";
        message Item { string id = 1; } message Order { string id = 1; Money total = 2; }' > order.proto
    raftsman schemas register order.proto --subject shop.Order --json"#;

#[test]
fn an_incompatible_schema_is_no_dead_end_and_produce_rejects_other_forms() {
    let cluster = start("--topic orders:1 --topic users:1");
    let register =
        |kind: &str| format!(r#"echo '"{kind}"' > a.avsc; raftsman schemas register a.avsc --subject a-value"#);
    let order = |flags: &str| format!(r#"echo '{{"id": "a"}}' | raftsman produce orders {flags}"#);
    check(
        &cluster,
        &[
            (&register("int"), 0, ""),
            (&register("string"), 1, "schemas compatibility"),
            ("raftsman schemas compatibility a-value", 0, "BACKWARD\n"),
            ("raftsman schemas compatibility a-value --set none --json", 0, r#""compatibility":"NONE""#),
            (&register("string"), 0, ""),
            (
                "raftsman schemas delete a-value latest; raftsman schemas list a-value --json",
                0,
                "version 2 of a-value.\n[1]",
            ),
            ("raftsman schemas delete a-value; raftsman schemas show --id 1 --json", 0, r#""format":"AVRO""#),
            ("raftsman schemas delete a-value --permanent; raftsman schemas show --id 1", 1, "Deleted subject"),
            ("raftsman schemas delete a-value", 1, "40401"),
            (PROTOBUF, 0, "common/money.proto is version 1"),
            (
                "raftsman schemas check order.proto; raftsman schemas check order.proto --subject shop.Order",
                0,
                "compatible",
            ),
            ("mkdir v2; cp order.proto v2; raftsman schemas check v2/order.proto --json", 1, r#""passed":false"#),
            ("raftsman schemas compare order.proto v2/order.proto -I . --json", 0, r#""passed":true"#),
            ("raftsman schemas check a.avsc -I .", 2, "only for Protobuf"),
            ("cp -r common v2; sed s/int64/string/ common/cents.proto > v2/common/cents.proto", 0, ""),
            ("raftsman schemas compare order.proto v2/order.proto -I . -I v2", 1, "not compatible"),
            (
                "mkdir api; cp order.proto api; cp -r common api; raftsman schemas check order.proto -I api -I v2",
                2,
                "different versions",
            ),
            ("raftsman schemas check v2/order.proto --subject shop.Order", 1, "not compatible with version 1"),
            ("sed 's/count = 1;/& int32 added = 2;/' common/cents.proto > v2/common/cents.proto", 0, ""),
            ("sed 's/string id/int32 id/' order.proto > v2/order.proto", 0, ""),
            ("raftsman schemas register v2/order.proto --subject shop.Order", 1, "not compatible"),
            ("raftsman schemas list common/cents.proto --json", 0, "[1]"),
            (&order("--subject shop.Order --message Oder"), 1, "no message Oder"),
            (&order("--subject shop.Order --message Order"), 0, "with schema"),
            (&order("--subject shop.Order"), 1, "the recent values of orders are of the message Order"),
            (&order(""), 1, "the recent values of orders are encoded with a schema"),
            ("echo a | raftsman produce users -k x --key-type long", 1, "64 bits"),
            (
                "for n in 42 42 42 42 4702394921427289928; do echo a | raftsman produce users -k $n --key-type long; done 2>&1 | grep -c WARN",
                1,
                "0",
            ),
            ("echo a | raftsman produce users -k 42", 1, "--key-type long"),
            ("raftsman produce users -k 42 --tombstone; raftsman consume users --latest | grep -c ' 42 '", 1, "\n0\n"),
        ],
    );
}

#[test]
fn records_and_offsets_are_removed_only_as_shown() {
    let cluster = start("--topic prices:1 --topic other:1");
    let fill = r"printf 'a:1\nb:2\nc:3\na:4\n' | raftsman produce prices --key-separator :
        raftsman produce prices -k b --tombstone";
    let nested = r#"echo '{"lines": [{"orderId": 1}]}' | raftsman produce other
        raftsman consume other --where 'lines[0].order_id = 1'"#;
    let follow = "raftsman queues create emails --max-delay 7d; echo later | raftsman produce emails --delay 2h
        echo now | raftsman produce emails; raftsman consume emails --follow -n 2 --values";
    check(
        &cluster,
        &[
            (fill, 0, ""),
            ("echo $(raftsman consume prices --latest --values).", 0, "3 4.\n"),
            ("echo $(raftsman consume prices --latest --values -w '$value = 1').", 0, ".\nFound 0 of 2"),
            ("raftsman topics trim prices --before 2 --dry-run", 0, "would delete up to 2 records"),
            ("raftsman topics trim prices --before -1M", 2, "months or minutes"),
            ("raftsman topics trim prices --before 2999-01-01", 2, "in the future"),
            ("raftsman topics create wide -p 2; raftsman topics trim wide --before 0", 1, "add --partition"),
            ("raftsman topics trim prices --before 99", 1, "Nothing was deleted"),
            ("raftsman topics trim prices --before -3 --json", 0, r#""new_start_offset":2"#),
            ("raftsman topics trim prices --before 1", 0, "nothing to delete"),
            ("raftsman groups reset g --to start -t prices,other", 0, ""),
            ("raftsman groups delete-offsets g -t prices,typo", 1, "no offsets for typo"),
            ("raftsman groups delete-offsets g -t prices; raftsman groups describe g | grep -c prices", 1, "g.\n0"),
            ("raftsman topics trim __consumer_offsets --before end", 1, "not trimmed"),
            ("raftsman topics alter prices --delete-config retension.ms", 1, "did you mean retention.ms?"),
            ("raftsman topics alter prices -c retention.ms=1ms", 0, "Up to 3 records of prices are older"),
            ("raftsman topics alter prices -c retention.bytes=1B", 0, "exceed the new retention.bytes"),
            ("raftsman topics create kept -c cleanup.policy=compact -c retention.bytes=1B", 0, ""),
            (
                "echo a | raftsman produce kept -k a; raftsman topics alter kept --delete-config cleanup.policy",
                0,
                "exceed",
            ),
            (nested, 0, "did you mean lines[0].orderId?"),
            ("raftsman queues create jobs --attempts 25", 1, "group.share.max.delivery.count.limit, which is 10"),
            (
                "raftsman queues create jobs; echo a | raftsman produce jobs --delay 1h",
                1,
                "queues alter jobs --max-delay 61m",
            ),
            ("raftsman topics create sized -c retention.bytes=1GB -c retention.ms=7d", 0, ""),
            ("echo $(raftsman topics describe sized)", 0, "retention.ms 604800000"),
            (follow, 0, "later\nnow\n"),
        ],
    );
}

#[test]
fn a_denied_user_is_told_the_line_that_grants_the_permission() {
    let cluster = start("--secure");
    let admin = "secure/admin.properties";
    let as_admin = |script: &str| format!("unset KAFKA_BOOTSTRAP_SERVERS; export RAFTSMAN_PROFILE=admin; {script}");
    let as_shop = |script: &str| as_admin(&format!("{script} --profile shop"));
    let succeeds = |script: String| wait_until(&script, WAIT_TIMEOUT, || run(&cluster, &script).0 == Some(0));
    let profiles = format!(
        r#"raftsman profile create admin --command-config {admin}; printf '%s\n' 'a "secret\' > secret.txt
        raftsman profile create shop --command-config {admin} --user shop --password-file secret.txt"#
    );
    let create = "raftsman topics create orders; raftsman users create shop --password-file - < secret.txt";
    check(&cluster, &[(&profiles, 0, ""), (&as_admin(create), 0, "Created user shop.")]);
    succeeds(as_shop("raftsman topics list"));
    let produce = as_shop("echo a | raftsman produce orders --raw");
    let (_, denial) = run(&cluster, &produce);
    let grant = denial.lines().last().expect("a message").trim();
    assert_eq!(grant, "raftsman acls create User:shop --operation Write --topic orders", "{denial}");
    check(
        &cluster,
        &[
            (&as_admin(grant), 0, "Created ACL allow User:shop Write on topic orders."),
            (&as_shop("raftsman users list"), 1, "--operation Describe --cluster"),
            (&as_admin("raftsman acls create shop --consumer -t orders -g shop"), 0, "Read on group shop"),
            (&as_admin("raftsman users create shop"), 1, "set-password"),
            (&as_admin("raftsman users create other --json"), 0, r#""password":""#),
            (&as_admin("raftsman users create third > saved; grep -c . saved"), 0, "1\n"),
        ],
    );
    succeeds(produce);
    succeeds(as_shop("raftsman consume orders --group shop -n 1"));
    check(
        &cluster,
        &[
            (&as_shop("raftsman --log-level warn kafka-topics --list"), 0, "orders\n"),
            ("raftsman kafka-topics --help", 0, "--profile NAME"),
            (
                &as_shop(r#"echo '"int"' > a.avsc; raftsman schemas register a.avsc --subject a-value"#),
                2,
                "\n  raftsman acls create User:shop --operation Write --topic a\n",
            ),
            (&as_admin("raftsman acls delete shop --producer -t other"), 1, "no such ACL"),
            (&as_admin("raftsman users delete shop"), 0, "would get its 4 ACLs"),
            (&as_admin("raftsman acls delete shop --all | grep -c Deleted"), 0, "4\n"),
            (&as_admin("raftsman users delete admin"), 1, "your own user"),
        ],
    );
}

#[test]
fn the_advised_permissions_suffice_for_each_action_on_a_queue() {
    let cluster = start("--secure");
    let profiles = "raftsman profile create admin --command-config secure/admin.properties; echo secret > secret.txt
        raftsman profile create shop --command-config secure/admin.properties --user shop --password-file secret.txt
        raftsman users create shop --password-file secret.txt --profile admin";
    check(&cluster, &[(profiles, 0, "")]);
    let run_as = |user: &str, script: &str| {
        run(&cluster, &format!("unset KAFKA_BOOTSTRAP_SERVERS; export RAFTSMAN_PROFILE={user}; {script}"))
    };
    wait_until("the user", WAIT_TIMEOUT, || run_as("shop", "raftsman topics list").0 == Some(0));
    for action in [
        "create",
        "describe",
        "alter --attempts 3 -c retention.ms=1d",
        "redrive",
        "purge",
        "purge --dead-letters",
        "delete",
    ] {
        let mut grants = 0;
        loop {
            let (code, printed) = run_as("shop", &format!("raftsman queues {action} jobs"));
            if code == Some(0) {
                break;
            }
            let advice = Vec::from_iter(printed.lines().filter(|line| line.starts_with("  raftsman acls create")));
            // One denial for the groups, and one for the topics.
            assert!(!advice.is_empty() && grants < 2, "{action}: {printed}");
            assert_eq!(run_as("admin", &advice.join("\n")).0, Some(0));
            grants += 1;
        }
        assert!(grants > 0, "{action}");
        assert_eq!(run_as("admin", "raftsman acls delete shop --all").0, Some(0));
    }
    assert!(!run_as("admin", "raftsman topics list").1.contains("jobs"));
}

#[test]
#[ignore = "needs Python"]
fn a_terminal_and_a_script_get_the_same_tables() {
    require(&[Need::Python]);
    let cluster = start("--topic orders:1");
    let python = installed_clients().join("venv/bin/python");
    let spawn = format!("{} -c 'import pty, sys; pty.spawn(sys.argv[1:])' \"$0\"", python.display());
    let prepare = "raftsman queues create jobs; raftsman groups reset g --to start -t orders
        echo a | raftsman produce orders";
    check(&cluster, &[(prepare, 0, "")]);
    let both =
        |words: &str| [run(&cluster, &format!("{spawn} {words}")).1, run(&cluster, &format!("raftsman {words}")).1];
    for (words, text) in [
        ("topics describe orders", "SIZE"),
        ("topics describe orders", " B "),
        ("groups list", "classic"),
        ("groups list", "REDRIVES-OF"),
        ("consume ordres", "did you mean orders?"),
    ] {
        let outputs = both(words);
        assert!(outputs.iter().all(|it| it.contains(text)), "{outputs:?}");
    }
    assert_eq!(both("queues describe jobs").map(|it| it.find("READY") < it.find("SETTING")), [true; 2]);
}
