//! `raftsman export` and `raftsman apply` with Apache Kafka.

use raftsman_testkit::{Access, ClusterOptions, Need, ProcessCluster, WAIT_TIMEOUT, apache_kafka, require, wait_until};

use crate::cluster::apply::{AUTHORIZER, raftsman};

/// Other tools than `apply` set Kafka up, with values that are not normalized.
const COMMANDS: [&str; 12] = [
    "topics create orders -p 6 -r 1 -c cleanup.policy=delete,compact -c retention.ms=+0086400000 -c preallocate=TRUE",
    "topics create no -r 1 -c min.cleanable.dirty.ratio=1 -c flush.ms=9223372036854775807 -c retention.bytes=-5",
    "topics create 1e3 -r 1 -c cleanup.policy= -c leader.replication.throttled.replicas=0:1",
    "topics create _schemas -r 1",
    "kafka-configs --alter --group émails --add-config share.auto.offset.reset=earliest,share.session.timeout.ms=50000",
    "kafka-configs --alter --user-defaults --add-config producer_byte_rate=10485760",
    "kafka-configs --alter --user CN=shop,O=Zürich --client-defaults --add-config request_percentage=12.5",
    "kafka-configs --alter --ip 127.0.0.9 --add-config connection_creation_rate=10",
    "kafka-acls --add --allow-principal User:CN=shop,O=Zürich --producer --topic orders --transactional-id null",
    "kafka-acls --add --allow-principal User:ops --operation Describe --cluster",
    "kafka-acls --add --allow-principal User:ops --operation All --group team. --resource-pattern-type prefixed",
    "kafka-acls --add --deny-principal User:* --deny-host 127.0.0.9 --topic *",
];

const FILE: &str = r#"topics:
  - name: "1e3"
    partitions: 1
    replication-factor: 1
    config:
      cleanup.policy: ""
  - name: "no"
    partitions: 1
    replication-factor: 1
    config:
      flush.ms: "9223372036854775807"
      min.cleanable.dirty.ratio: "1.0"
      retention.bytes: -1
  - name: orders
    partitions: 6
    replication-factor: 1
    config:
      cleanup.policy: compact,delete
      preallocate: true
      retention.ms: 86400000
groups:
  - name: "émails"
    config:
      share.auto.offset.reset: earliest
      share.session.timeout.ms: 50000
acls:
  - principal: "User:*"
    topic: "*"
    host: "127.0.0.9"
    permission: deny
    operations: [All]
  - principal: "User:CN=shop,O=Zürich"
    topic: orders
    operations: [Write, Create, Describe]
  - principal: "User:CN=shop,O=Zürich"
    transactional-id: "null"
    operations: [Write, Describe]
  - principal: User:ops
    group: team.
    pattern: prefixed
    operations: [All]
  - principal: User:ops
    cluster: true
    operations: [Describe]
quotas:
  - user: "CN=shop,O=Zürich"
    default-client-id: true
    config:
      request_percentage: 12.5
  - ip: "127.0.0.9"
    config:
      connection_creation_rate: 10
  - default-user: true
    config:
      producer_byte_rate: 10485760
"#;

#[test]
#[ignore = "long: runs Kafka, and needs Java"]
fn an_export_from_kafka_is_applied_and_exported_again_unchanged() {
    require(&[Need::Jdk]);
    let program = Some(apache_kafka().expect("Kafka can be installed"));
    let options = ClusterOptions { program, ends_with_thread: true, ..ClusterOptions::new(2, &AUTHORIZER) };
    let kafka_cluster = ProcessCluster::start(&options);
    let kafka = kafka_cluster.access();
    let export = |access: &Access| raftsman(access, "export", "");
    for command in COMMANDS {
        raftsman(&kafka, command, "").expect(0, "");
    }
    wait_until("Kafka to show the last ACL", WAIT_TIMEOUT, || export(&kafka).output.contains("permission: deny"));
    let exported = export(&kafka).expect(0, "");
    assert_eq!(exported, FILE);
    raftsman(&kafka, "apply - --prune", &exported).expect(0, "No changes");

    let cluster = ProcessCluster::start(&ClusterOptions::new(1, &AUTHORIZER));
    let ours = cluster.access();
    raftsman(&ours, "apply - --allow-access-loss", &exported).expect(0, "Applied");
    assert_eq!(export(&ours).expect(0, ""), exported);

    // Every kind of change, on both clusters.
    let changed = FILE.replace("\"no\"", "nothing").replace("partitions: 6", "partitions: 7");
    let changed = changed.replace("      retention.ms: 86400000\n", "");
    let changed = changed.replace("émails", "jobs").replace("User:ops", "User:team").replace("12.5", "25");
    let changed = changed.replace("default-user: true", "user: bob");
    let apply = "apply - --prune --allow-data-loss --allow-access-loss --allow-new-partitions";
    for access in [&kafka, &ours] {
        raftsman(access, apply, &changed.replace("preallocate", "prealocate")).expect(1, ":19: topic orders: Unknown");
        raftsman(access, apply, &changed.replace("50000", "5")).expect(1, ":24: group jobs: ");
        assert_eq!(export(access).expect(0, ""), exported);
        raftsman(access, apply, &changed).expect(0, "Applied 14 changes.");
        raftsman(access, apply, &changed).expect(0, "No changes");
    }
    assert_eq!(export(&kafka).expect(0, ""), export(&ours).expect(0, ""));
}
