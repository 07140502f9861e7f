//! Checks the crates' manifests against the crate table in `ARCHITECTURE.md`.

use std::path::Path;
use std::{fs, io};

/// External crates that pure crates must not depend on.
const IMPURE_CRATES: &[&str] = &["tokio", "tonic", "openraft", "sled", "rustix", "socket2", "hyper"];

/// A row of the crate table.
struct Rule<'a> {
    /// Whether the crate's description ends with "(pure)".
    is_pure: bool,
    /// Names of our crates, or "anything".
    allowed: Vec<&'a str>,
}

/// Finds forbidden dependencies, and crates that the table lacks.
pub fn check(root: &Path) -> io::Result<Vec<String>> {
    let page = fs::read_to_string(root.join("ARCHITECTURE.md"))?;
    let mut findings = Vec::new();
    for entry in fs::read_dir(root.join("crates"))? {
        let entry = entry?;
        let manifest = entry.path().join("Cargo.toml");
        if manifest.exists() {
            findings.extend(check_manifest(
                &page,
                &entry.file_name().to_string_lossy(),
                &fs::read_to_string(manifest)?,
            ));
        }
    }
    Ok(findings)
}

fn rule<'a>(page: &'a str, name: &str) -> Option<Rule<'a>> {
    page.lines().find_map(|line| match line.split('|').map(str::trim).collect::<Vec<_>>()[..] {
        ["", names, contents, allowed, ""] if names.contains(&format!("`{name}`")) => {
            Some(Rule { is_pure: contents.ends_with("(pure)"), allowed: allowed.split(", ").collect() })
        }
        _ => None,
    })
}

fn check_manifest(page: &str, name: &str, manifest: &str) -> Vec<String> {
    let Some(Rule { is_pure, allowed }) = rule(page, name) else {
        return vec![format!("ARCHITECTURE.md: the crate table has no row for {name}")];
    };
    let mut findings = Vec::new();
    let mut section = "";
    for line in manifest.lines().map(str::trim) {
        if line.starts_with('[') {
            section = line;
        } else if section == "[dependencies]" {
            let dependency = line.split(['.', '=', ' ']).next().unwrap_or_default();
            if let Some(ours) = dependency.strip_prefix("raftsman-") {
                if !allowed.contains(&ours) && allowed != ["anything"] {
                    findings.push(format!("crates/{name}/Cargo.toml: ARCHITECTURE.md allows no dependency on {ours}"));
                }
            } else if is_pure && IMPURE_CRATES.contains(&dependency) {
                findings.push(format!("crates/{name}/Cargo.toml: {name} is pure and must not depend on {dependency}"));
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forbidden_and_impure_dependencies_and_missing_rows_are_found() {
        let page = "| `a` | rules (pure) | types |\n| `b` | `e` (pure), I/O | types, broker |\n| `c`, `d` | tests | anything |";
        let manifest = "[dependencies]\nraftsman-broker.workspace = true\ntokio.workspace = true\n\n[dev-dependencies]\nraftsman-log = \"1\"\n";
        let findings = ["a", "b", "d", "e"].map(|name| check_manifest(page, name, manifest).len());
        assert_eq!(findings, [2, 0, 0, 1]);
    }
}
