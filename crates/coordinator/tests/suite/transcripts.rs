//! Each file under `transcripts/` has commands, each followed by its effects (lines that start with
//! `>`). `UPDATE_TRANSCRIPTS=1` rewrites the files with the actual effects; review the diff.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::harness::script::{Line, show};
use crate::harness::story::{Scripted, play};
use crate::harness::{Bench, Seen, consumer, share, streams};
use raftsman_coordinator::groups::{
    Bounded, Call, CallResult, ConsumerGroupConfig, CoordinatorConfig, Groups, Request, ShareGroupConfig,
    StreamsGroupConfig,
};
use raftsman_coordinator::transactions::Transactions;

#[test]
fn group_transcripts_match() {
    check::<Groups>("");
}

#[test]
fn transaction_transcripts_match() {
    check::<Transactions>("transactions");
}

fn check<M: Scripted>(dir: &str) {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/transcripts").join(dir);
    let entries = std::fs::read_dir(directory).expect("the folder of transcripts");
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.expect("an entry").path()).collect();
    files.retain(|file| file.extension().is_some_and(|extension| extension == "txt"));
    files.sort();
    assert!(files.len() >= 8, "the transcripts are missing");
    let mut changed = Vec::new();
    for file in files {
        let before = std::fs::read_to_string(&file).expect("a transcript");
        let after = play::<M>(&before);
        if before != after {
            if std::env::var_os("UPDATE_TRANSCRIPTS").is_some() {
                std::fs::write(&file, &after).expect("a transcript can be written");
            }
            changed.push(format!("{}:\n{after}", file.display()));
        }
    }
    let updates = std::env::var_os("UPDATE_TRANSCRIPTS").is_some();
    assert!(updates || changed.is_empty(), "transcripts differ; now:\n{}", changed.join("\n"));
}

impl Scripted for Groups {
    fn config(line: Option<&Line>) -> CoordinatorConfig {
        let plain = CoordinatorConfig::default();
        let nothing = Line::default();
        let line = line.unwrap_or(&nothing);
        let default_delay_ms = plain.initial_rebalance_delay.as_millis() as u64;
        CoordinatorConfig {
            initial_rebalance_delay: Duration::from_millis(line.number("initial-delay", default_delay_ms)),
            max_size: line.number("max-size", plain.max_size),
            offsets_retention_check_interval: Duration::from_millis(line.number("expiry-check", 600_000)),
            offsets_retention_ms: line.number("retention", plain.offsets_retention_ms),
            offset_metadata_max_bytes: line.number("max-metadata", plain.offset_metadata_max_bytes),
            consumer: ConsumerGroupConfig {
                assignment_interval: Bounded {
                    default_ms: line.number("assignment-interval", 0),
                    ..ConsumerGroupConfig::default().assignment_interval
                },
                max_size: line.number("consumer-max-size", usize::MAX),
                allows_upgrade: line.text("upgrade").is_none(),
                allows_downgrade: line.text("downgrade").is_none(),
                ..ConsumerGroupConfig::default()
            },
            share: ShareGroupConfig {
                assignment_interval: Bounded {
                    default_ms: line.number("share-interval", 0),
                    ..ShareGroupConfig::default().assignment_interval
                },
                ..ShareGroupConfig::default()
            },
            streams: StreamsGroupConfig {
                initial_rebalance_delay: Bounded {
                    default_ms: line.number("first-tasks", 0),
                    ..StreamsGroupConfig::default().initial_rebalance_delay
                },
                assignment_interval: Bounded {
                    default_ms: line.number("tasks-interval", 0),
                    ..StreamsGroupConfig::default().assignment_interval
                },
                standby_replicas: line.number("standbys", 0),
                ..StreamsGroupConfig::default()
            },
            ..plain
        }
    }

    /// Returns the line's request and its API version. The version is the newest one that needs no additional fields.
    fn request(line: &Line) -> Option<(i16, Request)> {
        Some((if line.verb == "sync" { 4 } else { 5 }, line.request()?))
    }

    fn run(bench: &mut Bench, line: &Line) -> Vec<Seen> {
        if line.verb == "created" || line.verb == "initialized" {
            let response = match bench.calls.remove(0) {
                Call::CreateTopics(asked) => CallResult::TopicsCreated {
                    group_id: asked.group_id,
                    failure: line.text("failure").map(String::from),
                },
                Call::InitializeSharePartitions(mut asked) => {
                    asked.partitions.truncate(line.number("only", usize::MAX));
                    CallResult::SharePartitionsInitialized(asked)
                }
            };
            return bench.respond_to_call(response);
        }
        let image = consumer::change(&bench.image, line).unwrap_or_else(|| panic!("{} is no command", line.verb));
        // With `unseen=1`, the change happens while the groups have no coordinator. A `reload` must follow.
        if line.text("unseen").is_some() {
            bench.image = image.into();
            return Vec::new();
        }
        bench.change_topics(image)
    }

    fn show(bench: &Bench, seen: &Seen) -> String {
        match seen {
            Seen::Called(call) => match &bench.calls[*call] {
                Call::CreateTopics(asked) => streams::show_call(asked),
                Call::InitializeSharePartitions(asked) => share::show_call(asked),
            },
            other => show(other),
        }
    }
}
