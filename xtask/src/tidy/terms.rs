//! Rejects paraphrases of standard terms in code and documentation. Only phrases that are never
//! right are listed here; `CONTRIBUTING.md` has the full table.

use std::path::Path;

/// Each phrase with the standard term.
const PHRASES: &[(&str, &str)] = &[
    ("closed cluster", "secured cluster"),
    ("open cluster", "unsecured cluster"),
    ("ends the start", "fails at startup"),
    ("stranger", "unauthenticated client"),
    ("whole number", "integer"),
];
/// These files quote the phrases.
const EXEMPT: [&str; 2] = ["CONTRIBUTING.md", "xtask/src/tidy/terms.rs"];

/// Checks all text files except the older scripts.
pub fn check(root: &Path) -> Result<Vec<String>, String> {
    let files = crate::lint::checked_files()?;
    let check_file = |path: &String| Some(check_text(path, &std::fs::read_to_string(root.join(path)).ok()?));
    Ok(files.iter().filter(|path| !EXEMPT.contains(&path.as_str())).filter_map(check_file).flatten().collect())
}

fn check_text(path: &str, text: &str) -> Vec<String> {
    let text = text.to_lowercase();
    let mut findings = Vec::new();
    for (phrase, term) in PHRASES {
        let prefixes = text.match_indices(phrase).map(|(at, _)| &text[..at]);
        for prefix in prefixes.filter(|prefix| !prefix.ends_with(char::is_alphabetic)) {
            findings.push(format!("{path}:{}: write {term:?} instead of {phrase:?}", prefix.split('\n').count()));
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn phrases_are_found_in_any_case_but_not_within_words() {
        let findings = check_text("a.md", "The leader sends the start offset.\nWhole numbers only.");
        assert_eq!(findings, [r#"a.md:2: write "integer" instead of "whole number""#]);
    }
}
