use super::source::SourceFile;

/// Text that shipped code must not contain, each with what to do instead.
const FORBIDDEN: &[(&str, &str)] = &[
    ("todo!(", "finish it or leave it out"),
    ("unimplemented!(", "finish it or leave it out"),
    (".unwrap()", "handle the error, or say with expect() why it cannot happen"),
    ("dbg!(", "left from debugging"),
    ("thread::sleep(", "wait on a condition"),
];

/// Begins a comment that explains why a line may contain such text. The line is then not checked.
const REASON_GIVEN: &str = "// tidy:";

/// Finds stubs and shortcuts in shipped code, and included files that the image's build lacks.
pub fn check(files: &[SourceFile]) -> Vec<String> {
    let mut findings = Vec::new();
    for file in files.iter().filter(|f| !f.is_generated() && !f.path.starts_with("xtask/")) {
        for (number, line) in file.shipped_lines().filter(|(_, line)| !line.contains(REASON_GIVEN)) {
            let code = line.split("//").next().unwrap_or_default();
            for (word, reason) in FORBIDDEN {
                if code.contains(word) {
                    findings.push(format!("{}:{number}: {word} in shipped code: {reason}", file.path));
                }
            }
            if !file.path.starts_with("crates/fuzz/") && includes_from_outside(&file.path, code) {
                findings.push(format!("{}:{number}: .dockerignore keeps this file from the image's build", file.path));
            }
        }
    }
    findings
}

/// Whether a line includes a file that is not in a crate, or is among a crate's tests.
fn includes_from_outside(path: &str, code: &str) -> bool {
    let argument = ["include_str!(", "include_bytes!("].iter().find_map(|name| Some(code.split_once(name)?.1));
    let Some(included) = argument.and_then(|argument| argument.split('"').nth(1)) else { return false };
    let mut parts: Vec<&str> = path.split('/').collect();
    parts.pop();
    for part in included.split('/') {
        match part {
            ".." => parts.truncate(parts.len().saturating_sub(1)),
            _ => parts.push(part),
        }
    }
    !matches!(parts[..], ["crates", _, directory, ..] if directory != "tests")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tests_may_unwrap_and_shipped_code_may_not() {
        let text = "fn a() {\n    b.unwrap();\n}\n#[cfg(test)]\nmod tests {\n    fn c() { d.unwrap(); }\n}\n";
        let findings = check(&[SourceFile::new("crates/a/src/b.rs".into(), text)]);
        assert_eq!(findings.len(), 1, "{findings:?}");
        assert!(findings[0].starts_with("crates/a/src/b.rs:2:"));
        assert!(check(&[SourceFile::new("crates/a/tests/b.rs".into(), text)]).is_empty());
    }

    #[test]
    fn shipped_code_includes_only_what_the_image_is_built_from() {
        for (included, findings) in [("../assets/a.js", 0), ("../tests/a.js", 1), ("../../../docs/a.md", 1)] {
            let text = format!("const A: &str = include_str!({included:?});");
            assert_eq!(check(&[SourceFile::new("crates/a/src/b.rs".into(), &text)]).len(), findings, "{included}");
        }
    }
}
