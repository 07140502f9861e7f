//! What an operator sees in lag, logs and health checks.

use std::process::Command;

use raftsman_client::{ProducerRecord, TransactionOptions, TransactionalProducer};
use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, http, raftsman_binary, wait_until};
use raftsman_types::TopicPartition;
use serde_json::{Value, json};

/// Offsets 0-1 and 3-5 are committed records, 7-10 are aborted, and 2, 6 and 11 are markers.
fn write_transactions(cluster: &ProcessCluster) {
    let written = cluster.tools().ask(async |client| {
        let options = TransactionOptions { transactional_id: "shop".to_owned(), ..TransactionOptions::default() };
        let mut producer = TransactionalProducer::start(client.clone(), options).await?;
        for records in [2, 3, 4] {
            let mut transaction = producer.begin().await?;
            for _ in 0..records {
                transaction.send(ProducerRecord { topic: "orders".into(), ..ProducerRecord::default() }).await?.await?;
            }
            if records == 4 { transaction.abort().await? } else { transaction.commit().await? }
        }
        Ok(())
    });
    written.expect("the transactions end");
}

#[test]
fn commands_console_and_metrics_agree_on_lag_and_the_log_has_the_changes() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    let [console, metrics] = ["console.listener", "health.listener"].map(|key| {
        let address = cluster.node(1).free_address();
        cluster.node(1).set(key, &address.to_string());
        address
    });
    cluster.start_nodes();
    let (tools, at) = (cluster.tools(), TopicPartition { topic: "orders".into(), partition: 0 });
    tools.create_topic("orders", 1, 1);
    write_transactions(&cluster);
    let check = |offset: i64, lag: Value, problem: Value| {
        let offsets = [(at.clone(), offset)].into();
        let commit = || tools.ask(async |client| client.alter_offsets("billing", &offsets).await).is_ok();
        wait_until("the offset to be committed", WAIT_TIMEOUT, commit);
        let expected = json!([[lag, problem], [lag, problem], [lag, !problem.is_null(), lag == 0]]);
        wait_until(&format!("offset {offset} to have {expected}"), WAIT_TIMEOUT, || {
            let parse = |text: &str| serde_json::from_str::<Value>(text).unwrap_or_default();
            let listed = parse(&tools.run("groups", &["list", "--json"]).unwrap_or_default());
            let request =
                http::Request { headers: "X-Raftsman-Console: 1", ..http::Request::get("/api/group?name=billing") };
            let (shown, page) = (parse(&request.send(console).body), http::get(metrics, "/metrics"));
            let metric = |name: &str| {
                let line = page.lines().find(|line| line.starts_with(&format!("{name}{{")));
                parse(line.and_then(|line| line.rsplit(' ').next()).unwrap_or_default())
            };
            let is_out_of_range = metric("raftsman_consumergroup_offset_out_of_range") == 1;
            expected
                == json!([
                    [listed[0]["lag"], listed[0]["problems"][0]["problem"]],
                    [shown["lag"], shown["partitions"][0]["rangeProblem"]],
                    [
                        metric("kafka_consumergroup_lag"),
                        is_out_of_range,
                        metric("kafka_consumergroup_lag_seconds") == 0
                    ],
                ])
        });
    };
    check(0, json!(5), Value::Null);
    check(6, json!(0), Value::Null);
    check(13, Value::Null, json!("offset 13 is out of range: it is beyond the end of the log"));
    let deleted = tools.ask(async |client| Ok(client.delete_records(&[(at.clone(), 4)].into()).await));
    assert!(deleted.expect("the broker responds")[&at].is_ok());
    check(1, json!(2), json!("offset 1 is out of range: up to 3 unread records were deleted"));

    let rejection = tools.run("topics", &["delete", "orders", "__consumer_offsets"]).expect_err("it is internal");
    assert!(rejection.contains("nothing was deleted"), "{rejection}");
    tools.run("topics", &["alter", "orders", "-c", "retention.ms=9999999"]).expect("the topic is still there");
    tools.run("groups", &["reset", "billing", "--to", "end"]).expect("the group has no members");
    for change in ["set retention.ms=9999999", "deleted records of topic orders", "reset offsets of group billing"] {
        cluster.node(1).wait_for_line(&["audit: changed", "User:ANONYMOUS", change]);
    }
}

#[test]
fn a_stopped_group_has_lag_in_a_partition_without_an_offset() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    let metrics = cluster.node(1).free_address();
    cluster.node(1).set("health.listener", &metrics.to_string());
    cluster.start_nodes();
    let tools = cluster.tools();
    tools.create_topic("orders", 2, 1);
    let script = r#"echo a | "$0" produce orders -p 0; "$0" consume orders -g billing -n 1
        seq 5 | "$0" produce orders -p 1"#;
    let mut shell = Command::new("sh");
    shell.args(["-ec", script]).arg(raftsman_binary()).env("KAFKA_BOOTSTRAP_SERVERS", cluster.bootstrap_servers());
    let output = shell.output().expect("a shell can be started");
    assert!(output.status.success(), "{output:?}");
    let listed = tools.run("groups", &["list", "--json"]).expect("the groups are listed");
    assert!(listed.contains(r#""lag":null,"max_lag":5,"min_lag":0"#), "{listed}");
    wait_until("the lag in the second partition", WAIT_TIMEOUT, || {
        let page = http::get(metrics, "/metrics");
        let has = |sample: &str| {
            page.contains(&sample.replace("{}", r#"{consumergroup="billing",topic="orders",partition="1"}"#))
        };
        has("_lag{} 5\n") && has("_uncommitted_records{} 5\n") && has("_lag_seconds{}") && !has("_current_offset{}")
    });
}

#[test]
fn a_stopped_group_has_lag_in_its_last_subscription_and_a_standalone_consumer_only_in_its_partitions() {
    let cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    let tools = cluster.tools();
    tools.create_topic("orders", 1, 1);
    tools.create_topic("refunds", 2, 1);
    let script = r#"echo a | "$0" produce orders; "$0" consume orders -g billing -n 1
        seq 5 | "$0" produce refunds -p 1
        "$0" kafka-console-consumer --topic refunds --group billing --from-beginning --max-messages 1 \
            --consumer-property enable.auto.commit=false
        "$0" kafka-consumer-groups --reset-offsets --group standalone --topic refunds:0 --to-latest --execute"#;
    let mut shell = Command::new("sh");
    shell.args(["-ec", script]).arg(raftsman_binary()).env("KAFKA_BOOTSTRAP_SERVERS", cluster.bootstrap_servers());
    let output = shell.output().expect("a shell can be started");
    assert!(output.status.success(), "{output:?}");
    let lag = |group| {
        let described = tools.run("groups", &["describe", group, "--json"]).expect("the group is described");
        let described: Value = serde_json::from_str(&described).expect("the output is JSON");
        json!([described["lag"], described["max_lag"]])
    };
    assert_eq!([lag("billing"), lag("standalone")], [json!([null, 5]), json!([0, null])]);
    let deletion = ["--delete-offsets", "--group", "billing", "--topic", "refunds"];
    tools.run("kafka-consumer-groups", &deletion).expect("the offsets are deleted");
    assert_eq!(lag("billing"), json!([0, null]));
}

#[test]
fn the_lag_before_a_long_aborted_or_an_open_transaction_is_told_apart() {
    let cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    let (tools, at) = (cluster.tools(), TopicPartition { topic: "orders".into(), partition: 0 });
    tools.create_topic("orders", 1, 1);
    let open = tools.ask(async |client| {
        let options = TransactionOptions { transactional_id: "shop".to_owned(), ..TransactionOptions::default() };
        let mut producer = TransactionalProducer::start(client.clone(), options).await?;
        let mut transaction = producer.begin().await?;
        for _ in 0..250 {
            transaction.send(ProducerRecord { topic: "orders".into(), ..ProducerRecord::default() }).await?.await?;
        }
        let open = client.open_transaction_offsets(vec![at.clone()], &[(at.clone(), 250)].into()).await;
        transaction.abort().await?;
        Ok(open)
    });
    assert_eq!(open.expect("the transaction ends").get(&at), Some(&0));
    let commit = || tools.ask(async |client| client.alter_offsets("billing", &[(at.clone(), 0)].into()).await).is_ok();
    wait_until("the offset to be committed", WAIT_TIMEOUT, commit);
    wait_until("the lag to be called an upper bound", WAIT_TIMEOUT, || {
        let words = ["groups", "list", "-b", &cluster.bootstrap_servers()];
        let output = Command::new(raftsman_binary()).args(words).output().expect("the command starts");
        String::from_utf8_lossy(&output.stderr).contains("in orders-0 is an upper bound")
    });
}

#[test]
fn the_example_configurations_differ_only_in_the_log_directory() {
    let settings = |path: &str| {
        let text = std::fs::read_to_string(raftsman_testkit::repository().join(path)).expect("the file exists");
        Vec::from_iter(text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).map(str::to_owned))
    };
    let for_clones = settings("config/server.properties").join("\n");
    let for_servers = for_clones.replace("log.dirs=raftsman-data/server", "log.dirs=/var/lib/raftsman");
    assert_eq!(settings("deploy/config/server.properties").join("\n"), for_servers);
}

#[test]
fn a_reassignment_to_a_broker_that_has_died_is_cancelled_with_its_throttles() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(3, &[]));
    let tools = cluster.tools();
    tools.run("kafka-topics", &["--create", "--topic", "t", "--replica-assignment", "1"]).expect("the topic is new");
    let plan = cluster.node(1).directory().join("plan.json").display().to_string();
    std::fs::write(&plan, r#"{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[3]}]}"#)
        .expect("a file");
    let reassign = |flags: &[&str]| {
        tools.run("kafka-reassign-partitions", &[flags, &["--reassignment-json-file", &plan]].concat())
    };
    wait_until("the move to start", WAIT_TIMEOUT, || {
        reassign(&["--execute", "--additional", "--throttle", "1"]).is_ok()
    });
    let is_throttled = || {
        let settings = tools.run("kafka-configs", &["--describe", "--broker", "3"]);
        settings.ok().map(|settings| settings.contains("throttled.rate"))
    };
    wait_until("the throttle", WAIT_TIMEOUT, || is_throttled() == Some(true));
    cluster.node(3).kill();
    reassign(&["--cancel"]).expect("a dead target is no failure");
    cluster.node(3).start();
    wait_until("the throttle to be gone", WAIT_TIMEOUT, || is_throttled() == Some(false));
}
