//! Finds the files that a Protobuf schema imports.

use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};

use raftsman_tools::failure::Failure;
use raftsman_tools::schema_registry::read_schema_file;

/// Every registry has the files below these directories.
const BUILT_IN: [&str; 3] = ["google/protobuf/", "google/type/", "confluent/"];

pub fn is_built_in(import: &str) -> bool {
    BUILT_IN.iter().any(|start| import.starts_with(start))
}

/// The paths in the `import` statements.
pub fn names_in(mut text: &str) -> Vec<String> {
    let (mut names, mut statement) = (Vec::new(), String::new());
    while let Some(first) = text.chars().next() {
        let rest = &text[first.len_utf8()..];
        let until = |end: &str| rest.split_once(end).unwrap_or((rest, ""));
        text = match first {
            '/' if rest.starts_with('/') => until("\n").1,
            '/' if rest.starts_with('*') => until("*/").1,
            '"' | '\'' => {
                let (literal, after) = until(&first.to_string());
                if ["import", "importpublic", "importweak"].contains(&statement.as_str()) {
                    names.push(literal.to_owned());
                }
                after
            }
            ';' | '{' | '}' => {
                statement.clear();
                rest
            }
            _ => {
                statement.extend(Some(first).filter(|it| !it.is_whitespace()));
                rest
            }
        };
    }
    names
}

/// The names and texts of all direct and indirect imports that exist in `directories`, each after its own imports.
pub fn find(
    text: &str,
    directories: &[PathBuf],
    is_known: &dyn Fn(&str) -> bool,
) -> Result<Vec<(String, String)>, Failure> {
    let (mut found, mut seen) = (Vec::new(), BTreeSet::new());
    let mut open = vec![(String::new(), text.to_owned(), names_in(text))];
    while let Some((name, text, mut imports)) = open.pop() {
        let Some(import) = imports.pop() else {
            found.push((name, text));
            continue;
        };
        open.push((name, text, imports));
        // As for protoc, an import cannot leave its directory.
        let is_inside = Path::new(&import).components().all(|part| matches!(part, Component::Normal(_)));
        let is_wanted = is_inside && !is_known(&import) && !is_built_in(&import);
        let path = directories.iter().map(|directory| directory.join(&import)).find(|path| path.is_file());
        if let Some(path) = path.filter(|_| is_wanted && seen.insert(import.clone())) {
            let text = read_schema_file(&path)?;
            let imports = names_in(&text);
            open.push((import, text, imports));
        }
    }
    found.pop();
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_import_statements_name_files() {
        let text = "syntax = \"proto3\"; // import \"a\";\n/* import 'b'; */ import public 'c/d.proto';\nimport\n\"é\"; \
                    message M { string import = 1 [json_name = \"f\"]; } import \"open";
        assert_eq!(names_in(text), ["c/d.proto", "é", "open"]);
    }
}
