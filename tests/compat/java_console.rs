use raftsman_testkit::{Need, require};

use crate::compat::clients::java;
use crate::compat::lost_node::{RECORDS, all_acked, bring_back, feed_through_a_kill, read_all, start_cluster};

/// Apache Kafka's own console producer (idempotent by default) and console consumer.
#[test]
#[ignore = "long: the same failover with another client, and needs Java"]
fn kafkas_console_tools_lose_a_node_and_no_record() {
    require(&[Need::KafkaTools]);
    let mut cluster = start_cluster();
    let bootstrap = cluster.bootstrap_servers();
    cluster.tools().create_topic("orders", 3, 3);

    let mut producer = java("org.apache.kafka.tools.ConsoleProducer");
    producer.args(["--bootstrap-server", &bootstrap, "--topic", "orders"]);
    // The consumer ends after this number of records. The timeout matters only if records are
    // missing.
    let read = |records: usize| {
        let mut reader = java("org.apache.kafka.tools.consumer.ConsoleConsumer");
        reader.args([
            "--bootstrap-server",
            &bootstrap,
            "--topic",
            "orders",
            "--from-beginning",
            "--timeout-ms",
            "60000",
            "--max-messages",
            &records.to_string(),
        ]);
        reader.args(["--formatter-property", "print.partition=true", "--formatter-property", "print.offset=true"]);
        let mut command = std::process::Command::new("bash");
        // "Partition:0<tab>Offset:7<tab>value" becomes `0 7 value`, the format of [`read_all`].
        let sed = r"sed -E 's/^Partition:([0-9]+)\tOffset:([0-9]+)\t/\1 \2 /'";
        command.arg("-c").arg(format!("\"$0\" \"$@\" | {sed}")).arg(reader.get_program()).args(reader.get_args());
        read_all(command)
    };
    feed_through_a_kill(&mut cluster, "orders", producer, || read(1).len());
    bring_back(&mut cluster, "orders");

    let found = read(RECORDS);
    let verdict = all_acked(&found).judge(&found);
    assert!(verdict.is_clean(), "{verdict}");
}
