//! Runs the commands that the README and the quick start tell people to type, as they are written
//! there.

pub mod document;
mod examples;

use std::process::Command;

use raftsman_testkit::{
    Need, crash_below, crash_in, execute, installed_clients, raftsman_binary, report_crash, repository, require,
};

use document::Document;

const INSTALL: &str = "cargo install --locked --path crates/cli";

/// Types the commands of a document in an empty directory, with a network of its own: all documents
/// use the usual ports.
fn follow(path: &str) {
    require(&[Need::Python, Need::Namespaces]);
    let document = Document::read(path);
    let directory = tempfile::tempdir().expect("a temporary folder can be made");
    std::os::unix::fs::symlink(repository().join("examples"), directory.path().join("examples"))
        .expect("a link can be made");
    let programs =
        [raftsman_binary().parent().expect("it is in a folder").to_owned(), installed_clients().join("venv/bin")];
    let before = std::env::var("PATH").unwrap_or_default();
    let path_variable =
        programs.iter().map(|directory| format!("{}:", directory.display())).collect::<String>() + &before;
    let mut shell = Command::new("unshare");
    // With a process group of its own everything that still runs at the end is ended, too.
    shell
        .args(["--map-root-user", "--net", "--pid", "--fork", "--kill-child", "timeout", "600", "bash", "-c"])
        .arg(document.script());
    shell.env("PYTHONPATH", repository().join("packages/python"));
    // The commands must not use the developer's own cluster.
    shell.env("XDG_CONFIG_HOME", directory.path()).env_remove("KAFKA_BOOTSTRAP_SERVERS").env_remove("RAFTSMAN_PROFILE");
    let output =
        shell.current_dir(directory.path()).env("PATH", path_variable).output().expect("a shell can be started");
    let printed = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    if let Some(crash) = crash_in(&errors).or_else(|| crash_below(directory.path())) {
        report_crash(path, &crash);
    }
    assert!(output.status.success(), "{path}: {}\n{printed}\n{errors}", output.status);
    for line in document.expected() {
        assert!(printed.lines().any(|printed| printed == line), "{path}: {line:?} is not in\n{printed}\n{errors}");
    }
}

#[test]
#[ignore = "needs Python and network namespaces"]
fn the_readme_is_true() {
    follow("README.md");
}

#[test]
#[ignore = "long: a release build"]
fn the_readme_installs_a_program() {
    assert!(Document::read("README.md").commands().any(|command| command == INSTALL));
    let directory = tempfile::tempdir().expect("a temporary folder can be made");
    let mut install = Command::new("sh");
    install.args(["-c", INSTALL]).current_dir(repository()).env("CARGO_INSTALL_ROOT", directory.path());
    execute(&mut install).expect("the program is installed");
    execute(Command::new(directory.path().join("bin/raftsman")).arg("demo")).expect("the program works");
}

#[test]
#[ignore = "needs Python and network namespaces"]
fn the_quick_start_is_true() {
    follow("docs/README.md");
}

#[test]
#[ignore = "needs Python and network namespaces"]
fn a_tutorial_that_names_zookeeper_works_line_by_line() {
    follow("tests/quickstarts/zookeeper-tutorial.md");
}

#[test]
#[ignore = "needs Python and network namespaces"]
fn wiki_edits_are_counted() {
    follow("examples/wiki/README.md");
}

#[test]
#[ignore = "needs Python and network namespaces"]
fn recipes_raise_alerts() {
    follow("examples/recipes/README.md");
}

#[test]
#[ignore = "needs Python and network namespaces"]
fn riders_get_receipts() {
    follow("examples/rides/README.md");
}

#[test]
#[ignore = "needs Python and network namespaces"]
fn people_are_invented() {
    follow("examples/people/README.md");
}

#[test]
#[ignore = "needs Python and network namespaces"]
fn jobs_are_retried_and_scheduled() {
    follow("examples/jobs/README.md");
}
