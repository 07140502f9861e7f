//! Checks that `docs/metrics.md` matches the table of metrics. To generate the page after a change
//! of the table, run `WRITE_DOCS=1 cargo test -p raftsman-http metrics_page`.

use std::fmt::Write;
use std::path::Path;

use super::table::{Metric, SECTIONS};

/// The part of the page above this line is written by hand.
const GENERATED: &str = "<!-- From here on generated from crates/http/src/metrics/table.rs -->\n";

#[test]
fn the_metrics_page_matches_the_table() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/metrics.md");
    let page = std::fs::read_to_string(&path).expect("the page is there");
    let (by_hand, _) = page.split_once(GENERATED).expect("the page has the line after which it is generated");
    let expected = format!("{by_hand}{GENERATED}{}", tables());
    if std::env::var_os("WRITE_DOCS").is_some() {
        std::fs::write(&path, &expected).expect("the page can be written");
    }
    let is_current = page == expected || std::env::var_os("WRITE_DOCS").is_some();
    assert!(is_current, "docs/metrics.md is out of date: the top of documentation.rs says how to generate it");
}

fn tables() -> String {
    let mut text = String::new();
    for section in SECTIONS {
        // Writing to a string cannot fail.
        let _written =
            write!(text, "\n## {}\n\n| Metric | Labels | Type | Description |\n|---|---|---|---|\n", section.title);
        for Metric { name, kind, labels, help } in section.metrics {
            let labels = if labels.is_empty() { "–".to_owned() } else { format!("`{}`", labels.join("`, `")) };
            let _written = writeln!(text, "| `{name}` | {labels} | {} | {help} |", kind.name());
        }
    }
    text
}
