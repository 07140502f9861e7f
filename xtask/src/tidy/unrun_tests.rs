//! Finds tests that `cargo xtask test` would not run, and test programs that it need not link.

use std::collections::BTreeMap;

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

#[cfg(test)]
mod tests {
    use super::*;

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
