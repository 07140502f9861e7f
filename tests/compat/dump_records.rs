//! Compares the output of `dump-log` and of Kafka's tool for the records of Kafka's internal
//! topics. The logs are written by Kafka's classes and have every type and version of record.

use std::path::{Path, PathBuf};
use std::process::Command;

use raftsman_testkit::{Need, require};

use crate::compat::clients::{java_of, kafkas_jars, succeed};
use crate::compat::dump_tools::agree;

const INTEGERS: &str = "org.apache.kafka.tools.api.IntegerDecoder";
const LONGS: &str = "org.apache.kafka.tools.api.LongDecoder";

#[test]
#[ignore = "long: a JVM for each comparison"]
fn dump_log_prints_records_of_all_types_and_formats_like_kafkas_tool() {
    require(&[Need::KafkaTools, Need::Jdk]);
    let temporary = tempfile::tempdir().expect("a temporary folder can be made");
    let logs = temporary.path().join("logs");
    write_logs(temporary.path(), &logs);
    let log = |name: &str| [logs.join(name).join("00000000000000000000.log")];

    let decoders = [
        ("group", "--offsets-decoder"),
        ("transaction", "--transaction-log-decoder"),
        ("share", "--share-group-state-decoder"),
        ("metadata", "--cluster-metadata-decoder"),
    ];
    for (name, decoder) in decoders {
        agree(&log(name), &[decoder]);
        agree(&log(name), &[decoder, "--skip-record-metadata"]);
    }
    // With several decoders, the first in Kafka's order is used.
    agree(
        &log("transaction"),
        &["--share-group-state-decoder", "--cluster-metadata-decoder", "--transaction-log-decoder"],
    );
    for flags in [&["--cluster-metadata-decoder"][..], &["--deep-iteration"], &[]] {
        agree(&log("controls"), flags);
    }
    for name in ["old-formats", "old-formats-damaged"] {
        for flags in
            [&["--print-data-log"][..], &["--deep-iteration"], &[], &["--max-bytes", "700", "--print-data-log"]]
        {
            agree(&log(name), flags);
        }
    }
    for flags in
        [&["--key-decoder-class", INTEGERS, "--value-decoder-class", LONGS][..], &["--key-decoder-class", INTEGERS]]
    {
        agree(&log("numbers"), flags);
    }
    // Without its argument the flag does not change the decoder, but it still prints the records'
    // content.
    agree(&log("old-formats"), &["--key-decoder-class"]);
}

/// Writes the logs with Kafka's classes.
fn write_logs(work: &Path, logs: &Path) {
    let sources = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("compat/codec-oracle");
    let jars = kafkas_jars();
    let mut compile = Command::new("javac");
    compile.args(["-nowarn", "-encoding", "UTF-8", "-cp", &jars, "-d"]).arg(work);
    compile.args([sources.join("Corpus.java"), sources.join("Logs.java")]);
    succeed(compile);
    let mut write = java_of(&format!("{}:{jars}", work.display()), "Logs");
    write.arg(logs);
    succeed(write);
}
