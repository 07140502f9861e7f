//! Checks two promises to the users of a release: its data still opens completely, and what the
//! latest release offered to programs is still offered and behaves the same ([`transcripts`]).
//!
//! `data/` has what each release wrote and offered; [`write`] makes it. An opt-in test runs
//! the same checks on larger data that librdkafka wrote, which is not in the repository.

mod check;
mod content;
mod surface;
mod transcripts;
mod write;

use std::path::PathBuf;

use content::Content;
use raftsman_testkit::{RELEASES, raftsman_binary, repository};

/// How the nodes of an archive were ended.
const ENDINGS: [&str; 2] = ["stopped", "killed"];

fn own_file(name: &str) -> PathBuf {
    repository().join("tests/released/data").join(name)
}

fn shared_file(name: &str) -> PathBuf {
    PathBuf::from(std::env::var_os("RAFTSMAN_RELEASED_DATA").expect("RAFTSMAN_RELEASED_DATA is set")).join(name)
}

#[test]
fn data_of_stopped_clusters_opens_whole() {
    for release in RELEASES {
        check::opens_whole(&own_file(&format!("{release}-stopped.tar.gz")), Content::own(release));
    }
}

#[test]
fn data_of_killed_clusters_opens_whole() {
    for release in RELEASES {
        check::opens_whole(&own_file(&format!("{release}-killed.tar.gz")), Content::own(release));
    }
}

#[test]
#[ignore = "run by hand, with the directory of the data in RAFTSMAN_RELEASED_DATA"]
fn data_that_librdkafka_wrote_opens_whole() {
    // Later archives have users, schemas and object storage, which `Content` does not describe.
    for (release, ending) in RELEASES[..2].iter().flat_map(|release| ENDINGS.map(|ending| (release, ending))) {
        check::opens_whole(&shared_file(&format!("{release}-{ending}.tar.xz")), Content::shared(release));
    }
}

#[test]
fn everything_that_was_offered_still_is() {
    let offered = surface::offered(&raftsman_binary());
    let promised = std::fs::read_to_string(own_file("surface.txt")).expect("the list can be read");
    assert!(promised.lines().count() > 1_000, "the list is incomplete");
    let gone: Vec<&str> = promised.lines().filter(|line| !offered.contains(*line)).collect();
    assert!(gone.is_empty(), "no longer offered:\n{}", gone.join("\n"));
}
