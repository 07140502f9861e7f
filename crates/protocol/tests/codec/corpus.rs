//! Compares with bodies written by Kafka's own classes, for every message and version that they
//! know.

use std::process::Command;

use bytes::Bytes;

use crate::entry::Entry;

/// Runs Kafka's classes, which write lines `<message> <version> <body in hexadecimal>`.
fn corpus() -> String {
    let run = |script: &str, arguments: &[&str]| {
        let path = format!("{}/../../tests/compat/{script}", env!("CARGO_MANIFEST_DIR"));
        let output = Command::new("bash").arg(path).args(arguments).output().expect("bash can be started");
        let [printed, errors] =
            [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        if output.status.success() { Ok(printed) } else { Err(printed + &errors) }
    };
    run("install.sh", &["jdk"]).unwrap_or_else(|why| panic!("skipped: {why}"));
    let printed = run("codec-oracle/corpus.sh", &[]).expect("Kafka's classes write the corpus");
    std::fs::read_to_string(printed.lines().last().expect("its path is printed")).expect("the corpus can be read")
}

fn unhex(text: &str) -> Bytes {
    let digit = |c: u8| (c as char).to_digit(16).expect("the corpus is hexadecimal") as u8;
    text.as_bytes().chunks(2).map(|pair| digit(pair[0]) << 4 | digit(pair[1])).collect()
}

#[test]
#[ignore = "needs Java"]
fn what_kafka_wrote_comes_back_byte_for_byte() {
    let corpus = corpus();
    let mut seen = std::collections::BTreeSet::new();
    for (number, line) in corpus.lines().enumerate() {
        let mut words = line.split(' ');
        let (Some(name), Some(version), Some(hex)) = (words.next(), words.next(), words.next()) else {
            panic!("corpus line {}: {line:?}", number + 1);
        };
        let version: i16 = version.parse().expect("a version is a number");
        let body = unhex(hex);
        let recoded = (Entry::find(name).recode)(body.clone(), version);
        assert_eq!(recoded, Ok(body), "{name} version {version}, corpus line {}", number + 1);
        seen.insert((name, version));
    }
    let missing: Vec<String> = crate::registry::ENTRIES
        .iter()
        // The corpus comes from Kafka, which lacks this record and these APIs.
        .filter(|entry| entry.name != "HiddenOffsetKey")
        .filter(|entry| {
            !raftsman_protocol::ApiKey::ALL.iter().any(|key| key.is_extension() && entry.name.starts_with(key.name()))
        })
        .flat_map(|entry| entry.versions.clone().map(|version| (entry.name, version)))
        .filter(|message| !seen.contains(message))
        .map(|(name, version)| format!("{name} {version}"))
        .collect();
    assert_eq!(missing, Vec::<String>::new(), "not in the corpus");
}
