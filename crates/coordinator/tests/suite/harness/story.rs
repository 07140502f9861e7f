//! Runs test transcripts. A transcript lists commands, each followed by its expected effects on lines that start with
//! `>`.

use raftsman_coordinator::runtime::{DeletedTopic, Machine, TransactionEnd};
use raftsman_types::{ErrorCode, ProducerId};

use super::script::{Line, producer, topic_id};
use super::{BenchOf, SeenOf};

/// How a coordinator state machine parses transcript commands and formats their effects.
pub trait Scripted: Machine {
    /// Returns the configuration that a `config` line sets, or the default configuration if `line` is `None`.
    fn config(line: Option<&Line>) -> Self::Config;
    /// Parses a line as a request, with its version.
    fn request(line: &Line) -> Option<(i16, Self::Request)>;
    /// Runs a command that is specific to this state machine and is not a request.
    fn run(_bench: &mut BenchOf<Self>, line: &Line) -> Vec<SeenOf<Self>> {
        panic!("{} is no command", line.verb)
    }
    fn show(bench: &BenchOf<Self>, seen: &SeenOf<Self>) -> String;
}

/// Plays the commands of a transcript, and returns the transcript with their actual effects.
pub fn play<M: Scripted>(script: &str) -> String {
    let mut out = String::new();
    let mut bench = BenchOf::<M>::new(M::config(None));
    let mut requests = 0;
    for line in script.lines().filter(|line| !line.starts_with('>')) {
        println!("{line}");
        let command = line.split('#').next().unwrap_or_default().trim();
        if command.is_empty() {
            out += &format!("{line}\n");
            continue;
        }
        let parsed = Line::parse(command);
        let seen = match M::request(&parsed) {
            Some((version, request)) => {
                requests += 1;
                out += &format!("{command}  # {requests}\n");
                let client = match parsed.text("client").as_deref() {
                    Some("py") => "py",
                    Some(_) => "other",
                    None => "c",
                };
                bench.connected_ms = parsed.text("connected").map(|ms| ms.parse().expect("milliseconds"));
                bench.ask(parsed.number("v", version), client, &request).1
            }
            None => {
                out += &format!("{line}\n");
                run(&mut bench, &parsed, &mut out)
            }
        };
        tell(&bench, &seen, &mut out);
        assert_eq!(bench.replayed().state(), bench.shard.state(), "after {line}");
    }
    out
}

fn run<M: Scripted>(bench: &mut BenchOf<M>, line: &Line, out: &mut String) -> Vec<SeenOf<M>> {
    match line.verb.as_str() {
        "config" => {
            *bench = BenchOf::new(M::config(Some(line)));
            bench.max_record_bytes = line.number("max-record", usize::MAX);
            Vec::new()
        }
        "pass" => {
            let until = line.subject.parse().expect("milliseconds since the start");
            for (at, seen) in bench.pass_to(until) {
                if !seen.is_empty() {
                    out.push_str(&format!("> at {at}\n"));
                    tell(bench, &seen, out);
                }
            }
            Vec::new()
        }
        "log" | "events" => {
            let shown = bench.incidents.drain(..).filter(|incident| line.verb == "events" || incident.is_logged());
            out.extend(shown.map(|incident| format!("> {incident}\n")));
            Vec::new()
        }
        "hold" => {
            bench.commits = false;
            Vec::new()
        }
        "settle" => bench.commit(),
        "refuse-next" => {
            bench.reject_next = Some(code(&line.subject));
            Vec::new()
        }
        "abandon" => bench.abandon(code(&line.subject)),
        "reload" => bench.reload(),
        "commit-transaction" => bench.end_transaction(transaction(line), TransactionEnd::Committed),
        "abort-transaction" => bench.end_transaction(transaction(line), TransactionEnd::Aborted),
        "topic-deleted" => bench
            .delete_topics(&[DeletedTopic { name: line.subject.clone(), id: topic_id(line.number("topic-id", 0)) }]),
        _ => M::run(bench, line),
    }
}

/// Returns the producer id from a line such as `commit-transaction 7`.
fn transaction(line: &Line) -> ProducerId {
    producer(line.subject.parse().expect("a producer id")).id
}

pub fn code(name: &str) -> ErrorCode {
    *ErrorCode::ALL.iter().find(|error| error.name() == name).unwrap_or_else(|| panic!("{name} is no error code"))
}

fn tell<M: Scripted>(bench: &BenchOf<M>, seen: &[SeenOf<M>], out: &mut String) {
    for seen in seen {
        let text = M::show(bench, seen);
        println!("> {text}");
        out.push_str(&format!("> {text}\n"));
    }
}
