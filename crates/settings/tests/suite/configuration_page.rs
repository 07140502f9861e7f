//! Checks that `docs/configuration.md` matches the table of settings. To generate the page after a
//! change of the table, run `WRITE_DOCS=1 cargo test -p raftsman-settings
//! configuration_page`.

use std::fmt::Write;
use std::path::Path;

use raftsman_settings::{ConfigGroup, ConfigKey, ConfigUpdate, GroupSettings, MissingProtection, TopicConfig};

/// The page is written by hand up to the line that starts like this.
const GENERATED: &str = "<!-- From here on generated";

#[test]
fn the_configuration_page_matches_the_table_of_settings() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/configuration.md");
    let page = std::fs::read_to_string(&path).expect("the page is there");
    let marker = page.lines().position(|line| line.starts_with(GENERATED));
    let marker = marker.expect("the page has the line after which it is generated");
    let expected = page.split_inclusive('\n').take(marker + 1).collect::<String>() + &tables();
    if std::env::var_os("WRITE_DOCS").is_some() {
        std::fs::write(&path, &expected).expect("the page can be written");
    }
    let is_current = page == expected || std::env::var_os("WRITE_DOCS").is_some();
    assert!(is_current, "docs/configuration.md is out of date: the top of this file says how to generate it");
}

fn tables() -> String {
    let mut text = String::new();
    section(&mut text, "Topics", TopicConfig::KEYS, &["setting", "values", "default", "what it is for"]);
    let columns = ["setting", "values", "default", "what it is for"];
    section(&mut text, "Single groups", GroupSettings::KEYS, &columns);
    let columns = ["setting", "values", "default", "counts", "what it is for"];
    ConfigGroup::OF_NODES.iter().for_each(|group| section(&mut text, group.title, group.keys, &columns));
    text += "\n## Settings that end the start\n\n| setting | why it is not ignored |\n|---|---|\n";
    for MissingProtection { name, consequence, .. } in MissingProtection::ALL {
        let _written = writeln!(text, "| `{name}` | {consequence} |");
    }
    text
}

fn section(text: &mut String, title: &str, keys: &[ConfigKey], columns: &[&str]) {
    let taken = keys.iter().filter(|key| MissingProtection::ALL.iter().all(|refused| refused.name != key.name));
    let (live, idle): (Vec<&ConfigKey>, Vec<&ConfigKey>) = taken.partition(|key| key.has_effect);
    // Writing to a string cannot fail.
    let _written = write!(text, "\n## {title}\n\n");
    if !live.is_empty() {
        let _written = writeln!(text, "| {} |\n|{}", columns.join(" | "), "---|".repeat(columns.len()));
    }
    for key in live {
        let default = key.default.map_or("–".to_owned(), |default| format!("`{default}`").replace("``", "empty"));
        let mut cells = vec![format!("`{}`", key.name), values(key), default, key.documentation.to_owned()];
        if columns.contains(&"counts") {
            cells.insert(3, counts(key.update).to_owned());
        }
        let _written = writeln!(text, "| {} |", cells.join(" | "));
    }
    if !idle.is_empty() {
        let names: Vec<String> = idle.iter().map(|key| format!("`{}`", key.name)).collect();
        let _written = writeln!(text, "\nTaken, but without effect in this version: {}.", names.join(", "));
    }
}

/// Describes the allowed values, without the bounds of a 32-bit number.
fn values(key: &ConfigKey) -> String {
    let allowed = key.kind.allowed().replace(" from -2147483648 to 2147483647", "");
    match allowed.strip_suffix(" to 2147483647") {
        Some(least) => least.replace(" from ", ", ") + " or more",
        None => allowed,
    }
}

fn counts(update: ConfigUpdate) -> &'static str {
    match update {
        ConfigUpdate::AtStart | ConfigUpdate::NotYet => "at the start",
        ConfigUpdate::Running => "at once",
        ConfigUpdate::ClusterWide => "at once, for all brokers",
        ConfigUpdate::OnlyRunning => "at once, not in files",
    }
}
