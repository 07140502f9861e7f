//! The command-line tools as clients of the registry, over TLS and with a login.

use std::fs::{self, File};

use raftsman_testkit::{Password, ProcessCluster, Protection, RunningCommand, WAIT_TIMEOUT};
use tempfile::TempDir;

use super::rig::RegistryCluster;
use crate::cluster::schemas::serve;

const CUSTOMER: &str = r#"{"type":"record","name":"Customer","fields":[{"name":"name","type":"string"}]}"#;
const ORDER: &str = r#"{"type":"record","name":"Order","fields":[{"name":"customer","type":"Customer"}]}"#;
const PARCEL: &str = "syntax = \"proto3\"; package shop; message Label { string to = 1; } \
                      message Parcel { Label label = 1; int32 grams = 2; }";
const NOTE: &str = r#"{"title":"Note","type":"object","properties":{"n":{"type":"integer"}}}"#;
const ANNS_ORDER: &str = r#"{"customer":{"name":"Änn"}}"#;

/// A secured node, and a directory with schemas and with properties for the node and its registry.
struct Desk {
    cluster: ProcessCluster,
    directory: TempDir,
}

impl Desk {
    fn start() -> Desk {
        let prepared = RegistryCluster::prepare(1, &[]);
        let (address, mut cluster) = (prepared.address(1), prepared.cluster);
        let certificates = cluster.close(Protection::Scram);
        let node = cluster.node(1);
        let kafka = node.client_address;
        let keystore = certificates.issue("registry", &[&address.ip().to_string()]);
        node.set("listener.name.registry.ssl.keystore.type", "PEM");
        node.set("listener.name.registry.ssl.keystore.location", &keystore.display().to_string());
        cluster.start_nodes();
        let Password { user, secret, .. } = Password::of(Protection::ADMINISTRATOR, None);
        // The first URL is the port for Kafka's clients, which does not respond to HTTP.
        let registry = format!(
            "schema.registry.url=http://{kafka},https://{address}\nbasic.auth.credentials.source=USER_INFO\n\
             basic.auth.user.info={user}:{secret}\nschema.registry.ssl.truststore.type=PEM\n\
             schema.registry.ssl.truststore.location={}\n",
            certificates.trusted().display()
        );
        let directory = tempfile::tempdir().expect("a folder can be made");
        for (name, text) in [
            ("client", cluster.access().identity.properties().as_str()),
            ("registry", &registry),
            ("customer.avsc", CUSTOMER),
            ("order.avsc", ORDER),
            ("broken.avsc", &ORDER.replace("]}", r#",{"name":"note","type":"string"}]}"#)),
            ("parcel.proto", PARCEL),
            ("note.json", NOTE),
        ] {
            fs::write(directory.path().join(name), text).expect("a file can be written");
        }
        Desk { cluster, directory }
    }

    /// Runs a command with this input, and checks its exit code and a part of what it prints.
    #[track_caller]
    fn run(&self, line: &str, input: &str, code: i32, expected: &str) {
        let path = self.directory.path().join("input");
        fs::write(&path, input).expect("a file can be written");
        let mut tool = RunningCommand::start(&Vec::from_iter(line.split_whitespace()), |command| {
            command.current_dir(self.directory.path()).stdin(File::open(path).expect("the file is there"));
        });
        let (status, printed) = (tool.wait(WAIT_TIMEOUT), tool.output());
        assert!(status.code() == Some(code) && printed.contains(expected), "{line}: {status}\n{printed}");
        assert!(code != 0 || !printed.contains("without effect"), "{line}: {printed}");
    }

    #[track_caller]
    fn schemas(&self, words: &str, code: i32, expected: &str) {
        self.run(&format!("schemas {words} --command-config registry"), "", code, expected);
    }

    /// Runs a console tool. Words with `=` are properties of its reader or formatter.
    #[track_caller]
    fn console(&self, words: &str, input: &str, code: i32, expected: &str) {
        let own = if words.contains("producer") { "--reader-config" } else { "--from-beginning --formatter-config" };
        let word = |word: &str| {
            if word.contains('=') { format!("--property {word} ") } else { format!("{word} ") }
        };
        let (words, servers) =
            (String::from_iter(words.split_whitespace().map(word)), self.cluster.bootstrap_servers());
        let line = format!("{words} {own} registry --bootstrap-server {servers} --command-config client");
        self.run(&line, input, code, expected);
    }
}

#[test]
fn schemas_are_registered_and_records_written_and_read_with_them() {
    let desk = Desk::start();
    register_and_show(&desk);
    write_and_read(&desk);
    reject_and_skip(&desk);
    for subject in [".", ".."] {
        desk.schemas(&format!("register customer.avsc --subject {subject}"), 0, "");
        desk.schemas(&format!("show {subject}"), 0, "Customer");
    }
}

fn register_and_show(desk: &Desk) {
    let to_orders = "--subject orders-value --registered Customer=shop/customer";
    desk.schemas("check customer.avsc --subject shop/customer", 0, "shop/customer has no versions yet");
    desk.schemas("register customer.avsc --subject shop/customer", 0, "under shop/customer with id 1.");
    desk.schemas("register order.avsc --subject orders-value", 1, "order.avsc is not valid");
    desk.schemas(&format!("register order.avsc {to_orders}@2"), 2, "the reference Customer is missing");
    desk.schemas(&format!("register order.avsc {to_orders}"), 0, "with id 2.");
    desk.schemas(&format!("check order.avsc {to_orders}@1"), 0, "order.avsc is compatible with orders-value.");
    desk.schemas(&format!("check broken.avsc order.avsc {to_orders}"), 1, "Order.note");
    desk.schemas(&format!("register broken.avsc {to_orders}"), 1, "Order.note");
    desk.schemas("list", 0, "orders-value\nshop/customer\n");
    desk.schemas("list orders-value", 0, "1\n");
    desk.schemas("list other", 1, "40401");
    desk.schemas("show orders-value", 0, "id 2, AVRO\nIt refers to Customer=shop/customer@1\n{");
    desk.schemas("show orders-value 2", 1, "40402");
    desk.schemas("show --id 1", 0, CUSTOMER);
    desk.schemas("list --command-property basic.auth.user.info=admin:wrong", 2, "needs valid credentials");
    desk.schemas("list --command-property schema.registry.ssl.truststore.location=", 2, "certificate");
}

fn write_and_read(desk: &Desk) {
    let avro = "kafka-avro-console-producer --topic orders";
    let keyed = format!("{avro} parse.key=true null.marker=NULL key.schema=\"long\" value.schema.id=2");
    desk.console(&keyed, &format!("7\t{ANNS_ORDER}\n\n8\tNULL"), 0, "");
    desk.console(&format!("{avro} use.latest.version=true"), ANNS_ORDER, 0, "");
    let references = r#"value.refs=[{"name":"Customer","subject":"shop/customer","version":1}]"#;
    desk.console(&format!("{avro} auto.register=false value.schema={ORDER} {references}"), ANNS_ORDER, 0, "");
    let protobuf = "kafka-console-producer --topic orders value.schema.file=parcel.proto value.schema.full.name=Parcel \
                    --line-reader io.confluent.kafka.formatter.protobuf.ProtobufMessageReader \
                    value.subject.name.strategy=RecordNameStrategy";
    let parcel = r#"{"label":{"to":"Bob"},"grams":5}"#;
    desk.console(protobuf, parcel, 0, "");
    desk.schemas("list shop.Parcel", 0, "1\n");
    let all = "kafka-console-consumer --topic orders --max-messages 5 print.key=true print.schema.ids=true \
               --formatter io.confluent.kafka.formatter.AvroMessageFormatter schema.id.separator=@";
    let unkeyed = format!("null@null\t{ANNS_ORDER}@2\n");
    let lines = format!("7@3\t{ANNS_ORDER}@2\n8@3\tnull@null\n{unkeyed}{unkeyed}null@null\t{parcel}@4\n");
    desk.console(all, "", 0, &lines);
}

fn reject_and_skip(desk: &Desk) {
    let json = "kafka-json-schema-console-producer --topic notes value.schema.file=note.json parse.key=true \
                key.serializer=StringSerializer";
    desk.console(json, "a\t{\"n\":\"x\"}", 1, "line 1: the value does not fit its schema");
    desk.console(&format!("{json} auto.register=false"), "a\t{}", 1, "40401");
    desk.console(json, "a\t{\"n\":1}\nb\t{", 1, "line 2: ");
    let servers = desk.cluster.bootstrap_servers();
    let plain = format!("kafka-console-producer --topic notes --bootstrap-server {servers} --command-config client");
    desk.run(&plain, "plain\n\0\0\0\0\x63{}\n\0\0\0\0\x05{", 0, "");
    let read = "kafka-json-schema-console-consumer --topic notes print.key=true --max-messages 4";
    desk.console(read, "", 1, "offset 0 of notes-0: the key has no schema");
    let read = format!("{read} key.deserializer=StringDeserializer");
    desk.console(&read, "", 1, "a\t{\"n\":1}\n");
    let read = format!("{read} --skip-message-on-error");
    desk.console(&read, "", 0, "offset 2 of notes-0: the value cannot be read with schema 99");
    // Intact records are not skipped because the registry cannot be asked.
    desk.console(&format!("{read} basic.auth.user.info=admin:wrong"), "", 1, "cannot fetch schema 5");

    desk.run(&format!("{plain} --property parse.headers=true"), "__value_schema_id:\0\0\0\0\x02\t\x02B", 0, "");
    let fifth = "kafka-avro-console-consumer --topic notes --max-messages 5 --skip-message-on-error";
    desk.console(fifth, "", 0, r#"{"customer":{"name":"B"}}"#);

    // The subject adds a rule to the schema that is registered.
    let with_rule = r#"{"schema":"\"int\"","ruleSet":{"domainRules":[{"name":"hide","type":"ENCRYPT"}]}}"#;
    let (url, _requests) = serve(&[(200, r#"{"id":1}"#), (200, with_rule)]);
    let write = format!("kafka-avro-console-producer --topic notes value.schema=\"int\" schema.registry.url={url}");
    desk.console(&write, "1", 1, "the schema has rules");
}
