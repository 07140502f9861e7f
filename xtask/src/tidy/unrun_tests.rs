//! Finds tests that `cargo xtask test` would not run, and test programs that it need not link.

use std::collections::BTreeMap;
use std::path::Path;

use super::source::SourceFile;

pub fn check(files: &[SourceFile]) -> Vec<String> {
    let mut findings = Vec::new();
    let mut programs: BTreeMap<&str, &str> = BTreeMap::new();
    for file in files {
        if let ["crates", name, "tests", _] | ["crates", name, "tests", _, "main.rs"] =
            file.path.split('/').collect::<Vec<_>>()[..]
            && let Some(other) = programs.insert(name, &file.path)
        {
            findings
                .push(format!("{}: a crate has one test program in tests/: make this a module of {other}", file.path));
        }
        let comments = file.lines.iter().zip(1..).filter_map(|(line, number)| {
            let line = line.trim_start();
            Some((line.strip_prefix("/// ```").or_else(|| line.strip_prefix("//! ```"))?, number))
        });
        for (_, number) in comments.step_by(2).filter(|(language, _)| *language != "text") {
            findings.push(format!(
                "{}:{number}: examples in comments are not run: write a test, or mark it `text`",
                file.path
            ));
        }
    }
    findings
}

/// Finds inline tests in libraries whose manifests turn them off.
pub fn check_disabled(root: &Path, files: &[SourceFile]) -> Vec<String> {
    let is_disabled = |file: &&SourceFile| {
        let Some((package, _)) = file.path.split_once("/src/") else { return false };
        let manifest = std::fs::read_to_string(root.join(package).join("Cargo.toml"));
        manifest.is_ok_and(|manifest| manifest.contains("[lib]\ntest = false"))
    };
    let with_tests = files.iter().filter(|file| file.lines.iter().any(|line| line.trim() == "#[cfg(test)]"));
    with_tests
        .filter(is_disabled)
        .map(|file| format!("{}: this crate runs only the tests in tests/", file.path))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_inline_test_is_found_only_where_it_would_not_run() {
        let files = ["protocol", "log"].map(|name| SourceFile::new(format!("crates/{name}/src/a.rs"), "#[cfg(test)]"));
        let findings = check_disabled(&crate::root::root(), &files);
        assert_eq!(findings, ["crates/protocol/src/a.rs: this crate runs only the tests in tests/"]);
    }

    #[test]
    fn a_second_test_program_and_a_doctest_are_found() {
        let file = |path: &str, text: &str| SourceFile::new(path.into(), text);
        let fine =
            || [file("crates/a/tests/suite/main.rs", "//! ```text\n//! ```\n"), file("crates/a/tests/suite/b.rs", "")];
        assert_eq!(check(&fine()), Vec::<String>::new());
        let files = Vec::from_iter(fine().into_iter().chain([file("crates/a/tests/c.rs", "/// ```\n/// ```\n")]));
        assert_eq!(check(&files).len(), 2);
    }
}
