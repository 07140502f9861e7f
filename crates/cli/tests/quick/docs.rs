//! The manual in the binary, and the references that lead to it.

use std::path::Path;
use std::process::Command;

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, raftsman_binary, repository, wait_until_some};

/// Runs a command outside the repository. Returns its output, which is an error unless the exit code is 0.
fn run(line: &str) -> Result<String, String> {
    let mut command = Command::new(raftsman_binary());
    let output = command.args(line.split(' ').skip(1)).current_dir("/").output().expect("the program starts");
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    if output.status.success() { Ok(text) } else { Err(text) }
}

fn read(path: &str) -> String {
    std::fs::read_to_string(repository().join(path)).expect("the file is there")
}

#[test]
fn each_alert_names_the_command_that_prints_its_runbook_entry() {
    let alerts = read("deploy/metrics/alerts.yml");
    let rules = Vec::from_iter(alerts.split("- alert: ").skip(1));
    for rule in &rules {
        let name = rule.split_whitespace().next().unwrap();
        let command = format!("raftsman docs {name}");
        assert!(rule.contains(&format!("runbook: {command}\n")), "{name} needs the annotation `runbook: {command}`");
        let entry = run(&command).expect("docs/runbook.md has a section for each alert");
        assert!(entry.starts_with(&format!("### {name}\n\n")) && entry.matches("## ").count() == 1, "{entry}");
    }
    assert_eq!(read("docs/runbook.md").matches("\n### ").count(), rules.len(), "an entry has no alert");
}

#[test]
fn pages_and_sections_are_found_as_people_name_them() {
    for (name, start) in [
        ("", "# Contents"),
        ("docs/recovery.md#lost-metadata", "## Lost metadata"),
        ("Recovery lost-metadata", "## Lost metadata"),
        ("Lost metadata", "## Lost metadata"),
        ("security/tls", "# TLS"),
        ("security/identity-provider", "# Single sign-on"),
        ("raftsmandiskfull", "### RaftsmanDiskFull"),
        ("--search not_enough_replicas", "raftsman docs "),
    ] {
        let text = run(&format!("raftsman docs {name}")).unwrap();
        assert!(text.starts_with(start), "{name}: {text}");
    }
    assert_eq!(run("raftsman docs deploy/metrics/alerts.yml").unwrap(), read("deploy/metrics/alerts.yml"));
    assert!(run("raftsman docs RaftsmanDiskFul").unwrap_err().contains("did you mean RaftsmanDiskFull?"));
    assert!(run("raftsman docs recovery nothing").unwrap_err().contains("did you mean recovery?"));
    assert!(run("raftsman docs --search no-such-text").is_err());
}

#[test]
fn the_tests_that_show_the_guarantees_exist() {
    fn sources(directory: &Path) -> String {
        let paths = directory.read_dir().unwrap().map(|entry| entry.unwrap().path());
        String::from_iter(paths.map(|path| match path.extension() {
            Some(extension) if extension == "rs" => std::fs::read_to_string(path).unwrap(),
            _ if path.is_dir() => sources(&path),
            _ => String::new(),
        }))
    }
    let tests = sources(&repository().join("tests")) + &sources(&repository().join("crates/simulator/tests"));
    let page = read("docs/guarantees.md");
    let names = Vec::from_iter(page.split('`').skip(1).step_by(2).filter(|code| code.matches('_').count() > 1));
    assert!(names.len() > 20);
    for name in names {
        assert!(tests.contains(&format!("fn {name}()")), "docs/guarantees.md names the missing test {name}");
    }
}

#[test]
fn the_build_of_the_image_has_every_page() {
    let (contents, ignored) = (read("docs/SUMMARY.md"), read(".dockerignore"));
    let outside = contents.lines().filter_map(|line| line.split_once("](../")?.1.strip_suffix(')'));
    for path in outside.chain(["docs"]) {
        assert!(ignored.contains(&format!("\n!{path}\n")), ".dockerignore needs the line !{path}");
    }
}

#[test]
fn health_prints_a_remedy_that_leads_to_the_manual() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    cluster.add_broker();
    cluster.start_nodes();
    cluster.node(2).wait_for_line(&["INFO ready"]);
    cluster.node(2).kill();
    let health = format!("raftsman health -b {}", cluster.node(1).client_address);
    let fails_with = |command: &str, text: &str| {
        wait_until_some(text, WAIT_TIMEOUT, || run(command).err().filter(|output| output.contains(text)))
    };
    let output = fails_with(&health, "\nRemedy: Broker 2 is down. Start the broker");
    assert!(output.ends_with("\nNOT OK\n"), "{output}");
    for reference in output.split("raftsman docs ").skip(1).filter_map(|rest| rest.split([']', '\n']).next()) {
        run(&format!("raftsman docs {reference}")).unwrap();
    }
    fails_with(&format!("{health} --json"), r#""remedy":"Start the broker"#);
}

#[test]
fn every_kind_of_finding_points_to_a_section_of_the_manual() {
    let commands =
        std::collections::BTreeSet::from_iter(raftsman_conditions::table::all().map(|kind| kind.docs_command()));
    for command in commands {
        run(&command).unwrap();
    }
}
