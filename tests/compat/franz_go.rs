use std::process::Command;

use raftsman_client::NewTopic;
use raftsman_testkit::{Need, repository, require};

use crate::cluster::registry::rig::RegistryCluster;
use crate::compat::clients::succeed;

#[test]
#[ignore = "needs Go"]
fn franz_go_writes_and_reads_all_three_formats() {
    require(&[Need::Go]);
    let registry = RegistryCluster::start(2, &[]);
    for name in ["avro", "json", "protobuf"] {
        let switches = ["confluent.value.schema.validation", "schema.validation.payload"];
        let configs = switches.map(|key| (key.to_owned(), "true".to_owned())).into();
        registry.cluster.tools().create(&NewTopic { name: name.to_owned(), configs, ..NewTopic::default() });
    }
    let mut go = Command::new("go");
    // Compiling takes most of the test's time, and less without optimizations.
    go.args(["run", "-gcflags=all=-N -l -dwarf=false", "."]).envs([("CGO_ENABLED", "0"), ("GOGC", "400")]);
    go.args([registry.cluster.nodes[0].client_address.to_string(), registry.url(1), registry.url(2)]);
    go.current_dir(repository().join("tests/compat/go"));
    let expected = [
        r#"2 AVRO [] [] "\x06tea""#,
        r#"3 JSON [] [] "{\"item\":\"tea\"}""#,
        r#"4 PROTOBUF [{item.proto shop/item 1}] [1] "\n\x05\n\x03tea""#,
        "409",
    ];
    assert_eq!(Vec::from_iter(succeed(go).lines()), expected);
}
