//! `raftsman schemas`, as a pipeline calls it.

use std::fs;
use std::process::Command;

use raftsman_testkit::raftsman_binary;

fn order(fields: &str) -> String {
    format!(r#"{{"type":"record","name":"Order","fields":[{{"name":"id","type":"int"}}{fields}]}}"#)
}

#[test]
fn files_are_checked_and_compared_with_exit_codes() {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in [
        ("1.avsc", order("")),
        ("2.avsc", order(r#",{"name":"note","type":"string","default":""}"#)),
        ("3.AVSC", format!("\u{feff}\r\n{}", order(r#",{"name":"note","type":"string"}"#))),
        ("avro.json", order("")),
        ("open.json", r#"{"type":"object"}"#.to_owned()),
        ("id.proto", "syntax = \"proto3\"; message Id { int32 id = 1; }".to_owned()),
        ("order.proto", "syntax = \"proto3\"; import \"id.proto\"; message Order { Id id = 1; }".to_owned()),
        ("order.txt", order("")),
    ] {
        fs::write(folder.path().join(name), text).unwrap();
    }
    for (words, code, expected) in [
        ("check 1.avsc 3.AVSC open.json id.proto", 0, "id.proto is valid."),
        ("check avro.json 1.avsc", 1, "add --format avro"),
        ("check --format Avro avro.json order.txt", 0, "order.txt is valid."),
        ("check order.proto", 1, "id.proto"),
        ("check order.proto --reference id.proto", 0, "order.proto is valid."),
        ("check id.proto order.proto --reference ./id.proto", 0, "order.proto is valid."),
        ("check 1.avsc --reference a=1.avsc --reference a=2.avsc", 2, "two references are named a"),
        ("check --format avro /dev/zero", 2, "is too large"),
        ("check order.txt", 2, "names no format"),
        ("check missing.avsc", 2, "cannot read missing.avsc"),
        ("compare 1.avsc 2.avsc 3.AVSC", 0, "At level BACKWARD, 3.AVSC is compatible."),
        ("compare --level full-transitive 1.avsc 2.avsc 3.AVSC", 1, "the writer 1.avsc writes:\n    Order.note: "),
        ("compare --level forward 3.AVSC 1.avsc", 1, "The reader 3.AVSC cannot read"),
        ("compare 1.avsc id.proto", 1, "SCHEMA_TYPE_CHANGED"),
        ("compare 1.avsc avro.json", 2, "avro.json is not valid"),
        ("compare 1.avsc", 2, "2 values required"),
    ] {
        let mut command = Command::new(raftsman_binary());
        let output = command.arg("schemas").args(words.split(' ')).current_dir(folder.path()).output().unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.code() == Some(code) && printed.contains(expected), "{words}: {printed}");
    }
}
