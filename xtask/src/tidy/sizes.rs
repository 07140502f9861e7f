use super::source::SourceFile;

/// Generated files may be longer.
const MAX_FILE_LINES: usize = 500;
const MAX_FUNCTION_LINES: usize = 70;

/// Finds files and functions that are too long.
pub fn check(files: &[SourceFile]) -> Vec<String> {
    let mut findings = Vec::new();
    for file in files.iter().filter(|f| !f.is_generated()) {
        if file.lines.len() > MAX_FILE_LINES {
            findings.push(format!("{}: {} lines, the most is {MAX_FILE_LINES}", file.path, file.lines.len()));
        }
        for (line, name, length) in functions(&file.lines) {
            if length > MAX_FUNCTION_LINES && !has_reason(&file.lines[..line - 1]) {
                findings.push(format!(
                    "{}:{line}: function {name} has {length} lines, the most is {MAX_FUNCTION_LINES}",
                    file.path
                ));
            }
        }
    }
    findings
}

/// Whether the last of the lines above a function says why the function may be long.
fn has_reason(above: &[String]) -> bool {
    above.last().is_some_and(|line| line.trim().starts_with("// tidy: long because "))
}

/// The line, the name and the number of lines of each function. The closing brace is found by its
/// indentation, so the code must be formatted with rustfmt.
fn functions(lines: &[String]) -> Vec<(usize, String, usize)> {
    let mut found = Vec::new();
    for (start, line) in lines.iter().enumerate() {
        let Some(name) = function_name(line) else { continue };
        let indent = line.len() - line.trim_start().len();
        let closing = format!("{}}}", " ".repeat(indent));
        let one_line = line.trim_end().ends_with('}') || line.trim_end().ends_with(';');
        if one_line {
            continue;
        }
        if let Some(offset) =
            lines[start..].iter().position(|l| l.starts_with(&closing) && l.trim_end().len() == closing.len())
        {
            found.push((start + 1, name.to_owned(), offset + 1));
        }
    }
    found
}

fn function_name(line: &str) -> Option<&str> {
    let mut rest = line.trim_start();
    while let Some(after) = ["pub(crate) ", "pub(super) ", "pub ", "const ", "async ", "unsafe "]
        .iter()
        .find_map(|word| rest.strip_prefix(word))
    {
        rest = after;
    }
    let name = rest.strip_prefix("fn ")?;
    let end = name.find(|c: char| !(c.is_alphanumeric() || c == '_'))?;
    Some(&name[..end])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(text: &str) -> Vec<String> {
        text.lines().map(str::to_owned).collect()
    }

    #[test]
    fn a_functions_length_is_counted_from_its_name_to_its_closing_brace() {
        let text = "impl X {\n    pub async fn one(&self) {\n        a();\n        b();\n    }\n}\nfn two() {}\n";
        assert_eq!(functions(&lines(text)), [(2, "one".to_owned(), 4)]);
    }

    #[test]
    fn a_function_that_is_too_long_is_reported() {
        let body = "    x();\n".repeat(80);
        let file = SourceFile::new("crates/a/src/b.rs".into(), &format!("fn long() {{\n{body}}}\n"));
        let findings = check(&[file]);
        assert_eq!(findings.len(), 1);
        assert!(findings[0].contains("long") && findings[0].contains("82"), "{findings:?}");
        let text = format!("// tidy: long because it is one table\nfn long() {{\n{body}}}\n");
        assert!(check(&[SourceFile::new("crates/a/src/b.rs".into(), &text)]).is_empty());
    }
}
