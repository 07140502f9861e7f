//! Checks the rows, and that the manual's table matches them. To generate that table after a change of the rows, run
//! `WRITE_DOCS=1 cargo xtask test -p conditions findings_table`.

use std::collections::BTreeSet;
use std::path::Path;

use super::{SECTIONS, all};
use crate::{Kind, Line, Severity};

const START: &str = "<!-- Generated from crates/conditions/src/table -->\n";
const END: &str = "<!-- End of the generated part -->\n";

#[test]
fn the_findings_table_of_the_manual_matches_the_rows() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/troubleshooting.md");
    let page = std::fs::read_to_string(&path).unwrap();
    let (before, rest) = page.split_once(START).unwrap();
    let (_, after) = rest.split_once(END).unwrap();
    let expected = format!("{before}{START}{}\n{END}{after}", SECTIONS.map(section).concat());
    if std::env::var_os("WRITE_DOCS").is_some() {
        std::fs::write(&path, expected).unwrap();
    } else {
        assert!(
            page == expected,
            "docs/troubleshooting.md is out of date: the top of this file says how to generate it"
        );
    }
}

fn section((title, kinds): (&str, &[&Kind])) -> String {
    let rows = String::from_iter(kinds.iter().map(|kind| row(kind)));
    format!("\n**{title}**\n\n| Finding | Output | Check | What to do |\n|---|---|---|---|\n{rows}")
}

fn row(kind: &Kind) -> String {
    let result = match kind.severity {
        Severity::Warning => "Warns",
        Severity::Unknown => "Fails with `--strict`",
        Severity::Problem | Severity::Critical => "Fails",
    };
    let output = match kind.line {
        Line::Summary("") => "Only in the console".to_owned(),
        line => format!("`{}`", line.label()),
    };
    let link = match kind.page.split_once('#') {
        Some((page, section)) => format!("{page}.md#{section}"),
        None => format!("{}.md", kind.page),
    };
    let Kind { title, name, remedy, .. } = kind;
    format!("| [{title}]({link}) (`{name}`) | {output} | {result} | {remedy} |\n")
}

#[test]
fn rows_are_complete_and_their_names_are_unique() {
    let mut names = BTreeSet::new();
    for kind in all() {
        assert!(names.insert(kind.name), "{kind:?} has two rows");
        assert!(kind.name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-'), "{kind:?}");
        assert!(!kind.remedy.is_empty() && !kind.remedy.ends_with('.') && !kind.page.is_empty(), "{kind:?}");
        // Scripts take these lines for harmless.
        assert!(!kind.severity.fails() || kind.line.label() != Line::WARNING.label(), "{kind:?} needs a label");
    }
}

#[test]
fn no_kind_causes_itself() {
    for kind in all() {
        let mut effects = kind.causes.to_vec();
        for _ in all() {
            assert!(!effects.contains(&kind), "{kind:?} is a part of a cycle");
            let is_next = |next: &&Kind| effects.iter().any(|effect| effect.causes.contains(next));
            effects = all().filter(is_next).collect();
        }
    }
}

#[test]
fn no_remedy_repeats_a_label_that_scripts_search_for() {
    let labels = all().map(|kind| kind.line.label()).filter(|label| !label.is_empty());
    for label in labels.chain(["OK", "fenced"]) {
        assert_eq!(all().find(|kind| kind.remedy.contains(label)), None, "{label}");
    }
}
