use std::io;
use std::path::{Path, PathBuf};

/// A Rust file of the project. It distinguishes shipped lines from tests.
pub struct SourceFile {
    /// Relative to the repository's root, with forward slashes.
    pub path: String,
    pub lines: Vec<String>,
    /// Whether the file's module is declared with `#[cfg(test)]`.
    pub declared_for_tests: bool,
    /// The index of the first line of the inline `#[cfg(test)]` module, or the number of lines if
    /// there is none.
    pub tests_from: usize,
}

impl SourceFile {
    /// Reads all `.rs` files in `crates/`, `tests/` and `xtask/`.
    pub fn load_all(root: &Path) -> io::Result<Vec<SourceFile>> {
        let mut paths = Vec::new();
        for top in ["crates", "tests", "xtask"] {
            collect(&root.join(top), &mut paths)?;
        }
        paths.sort();
        let mut files = paths
            .into_iter()
            .map(|path| {
                let text = std::fs::read_to_string(&path)?;
                let shown = path.strip_prefix(root).unwrap_or(&path).to_string_lossy().replace('\\', "/");
                Ok(SourceFile::new(shown, &text))
            })
            .collect::<io::Result<Vec<SourceFile>>>()?;
        let for_tests: Vec<String> = files.iter().flat_map(SourceFile::test_modules).collect();
        for file in &mut files {
            file.declared_for_tests = for_tests
                .iter()
                .any(|module| file.path == format!("{module}.rs") || file.path.starts_with(&format!("{module}/")));
        }
        Ok(files)
    }

    pub fn new(path: String, text: &str) -> SourceFile {
        let lines: Vec<String> = text.lines().map(str::to_owned).collect();
        let tests_from = (0..lines.len())
            .find(|&i| {
                lines[i].trim() == "#[cfg(test)]"
                    && lines.get(i + 1).is_some_and(|next| next.contains("mod ") && next.trim_end().ends_with('{'))
            })
            .unwrap_or(lines.len());
        SourceFile { path, lines, declared_for_tests: false, tests_from }
    }

    /// The modules that this file declares with `#[cfg(test)]`, as paths without the extension.
    fn test_modules(&self) -> Vec<String> {
        let stem = self.path.trim_end_matches(".rs");
        let directory = match stem.rsplit_once('/') {
            Some((directory, "mod" | "lib" | "main")) => directory,
            _ => stem,
        };
        let declared = self.lines.windows(2).filter(|pair| pair[0].trim() == "#[cfg(test)]");
        declared
            .filter_map(|pair| pair[1].trim().strip_suffix(';')?.rsplit_once("mod ").map(|(_, name)| name))
            .map(|name| format!("{directory}/{name}"))
            .collect()
    }

    pub fn is_generated(&self) -> bool {
        self.path.contains("/generated/") || self.path.starts_with("crates/protocol/src/messages/")
    }

    /// Whether the whole file is a test or a benchmark.
    pub fn is_test(&self) -> bool {
        let in_directory =
            |directory: &str| self.path.starts_with(directory) || self.path.contains(&format!("/{directory}"));
        self.declared_for_tests
            || in_directory("tests/")
            || self.path.starts_with("crates/bench/")
            || self.path.ends_with("/tests.rs")
            || self.path.starts_with("crates/testkit/")
    }

    /// The lines that are part of the product, with their numbers counted from 1.
    pub fn shipped_lines(&self) -> impl Iterator<Item = (usize, &str)> {
        let upto = if self.is_test() { 0 } else { self.tests_from };
        self.lines[..upto].iter().enumerate().map(|(i, line)| (i + 1, line.as_str()))
    }
}

fn collect(directory: &Path, into: &mut Vec<PathBuf>) -> io::Result<()> {
    if !directory.is_dir() {
        return Ok(());
    }
    for entry in std::fs::read_dir(directory)? {
        let path = entry?.path();
        let hidden_or_built = path.file_name().is_some_and(|n| n == "target" || n.to_string_lossy().starts_with('.'));
        if hidden_or_built {
            continue;
        }
        if path.is_dir() {
            collect(&path, into)?;
        } else if path.extension().is_some_and(|e| e == "rs") {
            into.push(path);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_module_in_another_file_that_is_declared_for_tests_is_found() {
        let text = "#[cfg(test)]\nmod store_tests;\nfn shipped() {}\n";
        let file = SourceFile::new("crates/a/src/raft/mod.rs".into(), text);
        assert_eq!(file.test_modules(), ["crates/a/src/raft/store_tests"]);
        assert_eq!(file.shipped_lines().count(), 3);
        let file = SourceFile::new("crates/a/src/leader.rs".into(), text);
        assert_eq!(file.test_modules(), ["crates/a/src/leader/store_tests"]);
    }
}
