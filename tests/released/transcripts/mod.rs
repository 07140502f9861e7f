//! Replays what the latest release did with ordinary commands and requests. `steps.txt` describes the format.

mod expectation;
mod session;

use std::fs;
use std::path::{Path, PathBuf};

use raftsman_testkit::{RELEASES, raftsman_binary, repository};

use expectation::{generalize, satisfies};
use session::Session;

/// Begins each line of a step's result.
const INDENT: &str = "    ";

fn file(name: &str) -> PathBuf {
    repository().join(format!("tests/released/transcripts/{name}.txt"))
}

/// The steps of a file, each with the lines of its result.
fn read(name: &str) -> Vec<(String, Vec<String>)> {
    let text = fs::read_to_string(file(name)).unwrap_or_else(|error| panic!("{}: {error}", file(name).display()));
    let mut steps: Vec<(String, Vec<String>)> = Vec::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match line.strip_prefix(INDENT) {
            Some(result) => steps.last_mut().expect("a step precedes its result").1.push(result.to_owned()),
            None => steps.push((line.to_owned(), Vec::new())),
        }
    }
    steps
}

/// Records a release that has no transcript. Values that differ between two clusters are reduced to their type.
pub fn record_if_missing(release: &str, program: &Path) {
    if file(release).exists() {
        return;
    }
    let sessions = [Session::start(program), Session::start(program)];
    let mut text =
        format!("# Recorded from a build of {release}. Change a result only with an upgrade step in the changelog.\n");
    for (step, _) in read("steps") {
        let [first, second] = sessions.each_ref().map(|session| session.run(&step));
        print!("{step}\n{}", first.errors);
        assert_eq!(first.lines.len(), second.lines.len(), "{step} is not repeatable");
        text.extend(["\n", &step, "\n"]);
        for (first, second) in first.lines.iter().zip(&second.lines) {
            text.extend([INDENT, &generalize(first, second, step.starts_with("fields ")), "\n"]);
        }
    }
    fs::write(file(release), text).expect("the transcript can be written");
}

/// Describes each step that has another result today.
fn replay(release: &str) -> Vec<String> {
    let session = Session::start(&raftsman_binary());
    let differences = read(release).into_iter().filter_map(|(step, expected)| {
        let found = session.run(&step);
        let is_same = found.lines.len() == expected.len()
            && found.lines.iter().zip(&expected).all(|(found, expected)| satisfies(found, expected));
        let [expected, lines] = [expected, found.lines].map(|lines| lines.join("\n"));
        (!is_same).then(|| format!("{step}\n--- {release}\n{expected}\n--- now\n{lines}\n{}", found.errors))
    });
    differences.collect()
}

#[test]
fn commands_and_routes_behave_as_released() {
    let latest = RELEASES[RELEASES.len() - 1];
    assert!(read(latest).len() >= 100, "the latest transcript is incomplete");
    let differences = replay(latest);
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}
