//! `raftsman schemas`, as a pipeline calls it.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;
use std::sync::mpsc::{Receiver, channel};

use raftsman_testkit::raftsman_binary;

#[track_caller]
fn run(directory: &Path, words: &str, code: i32, expected: &str) {
    let mut command = Command::new(raftsman_binary());
    let output = command.arg("schemas").args(words.split(' ')).current_dir(directory).output().expect("it starts");
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.code() == Some(code) && printed.contains(expected), "{words}: {printed}");
}

/// A server that gives these responses in turn and then ends. Returns its URL, and the method and
/// path of each request. Every response names a path on the same server to go on to.
pub fn serve(responses: &[(u16, &'static str)]) -> (String, Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let url = format!("http://{}/api/", listener.local_addr().expect("it is bound"));
    let (responses, (sender, requests)) = (responses.to_vec(), channel());
    std::thread::spawn(move || -> std::io::Result<()> {
        for (status, body) in responses {
            let (mut stream, mut head) = (BufReader::new(listener.accept()?.0), String::new());
            while stream.read_line(&mut head)? > 2 {}
            let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
            stream.read_exact(&mut vec![0; length.unwrap_or(0)])?;
            sender.send(head.split(" HTTP/").take(1).collect()).map_err(std::io::Error::other)?;
            let head = format!("HTTP/1.1 {status} X\r\nlocation: /moved\r\ncontent-length: {}", body.len());
            write!(stream.get_mut(), "{head}\r\n\r\n{body}")?;
        }
        Ok(())
    });
    (url, requests)
}

fn order(fields: &str) -> String {
    format!(r#"{{"type":"record","name":"Order","fields":[{{"name":"id","type":"int"}}{fields}]}}"#)
}

#[test]
fn files_are_checked_and_compared_with_exit_codes() {
    let directory = tempfile::tempdir().unwrap();
    for (name, text) in [
        ("1.avsc", order("")),
        ("2.avsc", order(r#",{"name":"note","type":"string","default":""}"#)),
        ("3.AVSC", format!("\u{feff}\r\n{}", order(r#",{"name":"note","type":"string"}"#))),
        ("avro.json", order("")),
        ("open.json", r#"{"type":"object"}"#.to_owned()),
        ("id.proto", "syntax = \"proto3\"; message Id { int32 id = 1; }".to_owned()),
        ("lost.proto", "syntax = \"proto3\"; import \"absent.proto\"; message Lost { Id id = 1; }".to_owned()),
        ("order.proto", "syntax = \"proto3\"; import \"id.proto\"; message Order { Id id = 1; }".to_owned()),
        ("order.txt", order("")),
    ] {
        fs::write(directory.path().join(name), text).unwrap();
    }
    for (words, code, expected) in [
        ("check 1.avsc 3.AVSC open.json id.proto", 0, "id.proto is valid."),
        ("check avro.json 1.avsc", 1, "add --format avro"),
        ("check --format Avro avro.json order.txt", 0, "order.txt is valid."),
        ("check order.proto", 0, "order.proto is valid."),
        ("check lost.proto", 1, "absent.proto"),
        ("check order.proto --reference id.proto", 0, "order.proto is valid."),
        ("check id.proto order.proto --reference ./id.proto", 0, "order.proto is valid."),
        ("check 1.avsc --reference a=1.avsc --reference a=2.avsc", 2, "two references are named a"),
        ("check --format avro /dev/zero", 2, "is too large"),
        ("check order.txt", 2, "cannot infer the format"),
        ("check missing.avsc", 2, "cannot read missing.avsc"),
        ("compare 1.avsc 2.avsc 3.AVSC", 0, "At level BACKWARD, 3.AVSC is compatible."),
        ("compare --level full-transitive 1.avsc 2.avsc 3.AVSC", 1, "the writer 1.avsc writes:\n    Order.note: "),
        ("compare --level forward 3.AVSC 1.avsc", 1, "The reader 3.AVSC cannot read"),
        ("compare 1.avsc id.proto", 1, "SCHEMA_TYPE_CHANGED"),
        ("compare 1.avsc avro.json", 2, "avro.json is not valid"),
        ("compare 1.avsc", 2, "2 values required"),
        ("check 1.avsc --command-property a=b", 2, "`check --subject SUBJECT` asks a registry"),
        ("check 1.avsc --subject s --registry=", 2, "name the registry"),
        ("register 1.avsc --subject s --reference 2.avsc", 2, "--registered NAME=SUBJECT"),
        ("list --format avro", 2, "this reads none"),
    ] {
        run(directory.path(), words, code, expected);
    }
}

#[test]
fn other_registries_and_other_servers_get_clear_responses() {
    const LOOP: &str = r#"{"id":1,"version":1,"schemaType":"JSON","schema":"{}",
                           "references":[{"name":"a","subject":"a b","version":1}]}"#;
    const NO_SCHEMA: &str = r#"{"error_code":40403}"#;
    const BUSY: (u16, &str) = (503, r#"{"message":"loading"}"#);
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("a.json"), "{}").unwrap();
    let check = "check a.json --subject s";
    let looping = "register a.json --subject :.c:s --normalize --registered a=b@1";
    for (words, responses, code, expected, last_request) in [
        ("list", &[BUSY, (200, r#"["a"]"#)][..], 0, "a\n", "GET /api/subjects"),
        ("list --command-property max.retries=1", &[BUSY, BUSY], 2, "503: loading", "GET /api/subjects"),
        ("list", &[(307, "")], 2, "redirects are not followed", "GET /api/subjects"),
        ("list", &[(200, "<html>")], 2, "does not respond with JSON", "GET /api/subjects"),
        ("list a/b?", &[(404, "")], 2, "returned 404", "GET /api/subjects/a%2Fb%3F/versions"),
        ("show s --id 1", &[(404, NO_SCHEMA), (200, LOOP)], 0, "a=a b@1", "GET /api/schemas/ids/1?"),
        ("show :.c:s --id 1", &[(404, NO_SCHEMA)], 1, "40403", "subject=%3A.c%3As"),
        (check, &[(200, "{}")], 2, "lacks is_compatible", "/subjects/s/versions?"),
        (check, &[(404, ""), (200, r#"{"is_compatible":false}"#)], 1, "latest only", "/versions/latest?"),
        (
            looping,
            &[(200, LOOP), (404, NO_SCHEMA), (200, r#"{"id":9}"#)],
            0,
            "with id 9",
            "/%3A.c%3As/versions?normalize=true",
        ),
    ] {
        let (url, requests) = serve(responses);
        run(directory.path(), &format!("{words} --registry {url}"), code, expected);
        let requests = Vec::from_iter(requests.try_iter());
        assert!(
            requests.len() == responses.len() && requests[responses.len() - 1].contains(last_request),
            "{requests:?}"
        );
    }
}
