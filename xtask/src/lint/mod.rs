//! `cargo xtask lint`: lints Python, JavaScript, Java and shell scripts, and checks the types of all
//! but tests. The files in `.ci/older-scripts.txt` only have to pass ruff.

mod java;

use std::ffi::OsString;
use std::path::Path;
use std::process::{Command, Output};

use crate::cargo::execute;
use crate::root::{root, target};

/// # Errors
/// A tool cannot be installed, or has findings.
pub fn run() -> Result<(), String> {
    ["python", "linters", "jdk"].into_iter().try_for_each(install)?;
    let files = checked_files()?;
    let files = Vec::from_iter(files.iter().map(String::as_str));
    let mut findings = check(&root(), &files)?;
    findings.extend(java::check(&root(), &files, &read(".ci/older-java.txt")?)?.map(|finding| ("javac", finding)));
    findings.iter().for_each(|(tool, finding)| eprintln!("--- {tool} ---\n{finding}"));
    if findings.is_empty() { Ok(()) } else { Err("lint: there are findings".to_owned()) }
}

/// The files of the repository, except those in `.ci/older-scripts.txt`.
pub fn checked_files() -> Result<Vec<String>, String> {
    let older = read(".ci/older-scripts.txt")?;
    let mut git = Command::new("git");
    let listed = output(git.args(["ls-files", "--cached", "--others", "--exclude-standard"]), &root())?;
    if !listed.status.success() {
        return Err(format!("git cannot list the files: {}", printed(&listed)));
    }
    let listed = printed(&listed);
    let is_new = |file: &&str| !older.lines().any(|line| line == *file) && root().join(file).is_file();
    Ok(listed.lines().filter(is_new).map(str::to_owned).collect())
}

fn read(path: &str) -> Result<String, String> {
    std::fs::read_to_string(root().join(path)).map_err(|error| format!("{path}: {error}"))
}

fn install(name: &str) -> Result<(), String> {
    execute(Command::new("bash").args(["tests/compat/install.sh", name]))
}

/// Runs ruff on a directory and the other tools on these files in it. Returns the tools that found
/// something, with their output.
fn check(directory: &Path, files: &[&str]) -> Result<Vec<(&'static str, String)>, String> {
    let (python, modules) = (target().join("compat/venv/bin"), target().join("compat/linters/node_modules"));
    let select =
        |is_wanted: &dyn Fn(&str) -> bool| files.iter().copied().filter(|file| is_wanted(file)).collect::<Vec<_>>();
    let is_javascript = |file: &str| [".js", ".mjs", ".cjs"].iter().any(|ending| file.ends_with(ending));
    let is_test = |file: &str| file.starts_with("tests/") || file.contains("/tests/");
    let words = |flags: &str| flags.split(' ').map(OsString::from).collect::<Vec<_>>();
    let eslint = [words("--max-warnings=0 --config"), vec![root().join(".ci/eslint.config.cjs").into()]].concat();
    let mypy =
        "--strict --follow-imports=silent --ignore-missing-imports --explicit-package-bases --cache-dir=/dev/null";
    let typed = select(&|file| is_javascript(file) && !is_test(file));
    let project = typescript_project(directory, &typed, &modules).map_err(|error| format!("tsconfig.json: {error}"))?;
    let project_path = project.path().to_str().ok_or("the path of the temporary directory is not UTF-8")?;
    let projects = if typed.is_empty() { Vec::new() } else { vec![project_path] };
    let tools = [
        ("ruff", python.join("ruff"), words("check --no-cache"), vec!["."]),
        ("ruff format", python.join("ruff"), words("format --check --no-cache"), vec!["."]),
        ("mypy", python.join("mypy"), words(mypy), select(&|file| file.ends_with(".py") && !is_test(file))),
        ("shellcheck", "shellcheck".into(), words("--"), select(&|file| is_shell(&directory.join(file)))),
        ("eslint", modules.join(".bin/eslint"), eslint, select(&is_javascript)),
        ("tsc", modules.join(".bin/tsc"), words("--project"), projects),
    ];
    let mut findings = Vec::new();
    for (name, program, flags, files) in tools.into_iter().filter(|(.., files)| !files.is_empty()) {
        let mut command = Command::new(program);
        // tsc prints paths relative to `PWD`, which could otherwise lead through a symbolic link.
        command.args(flags).args(&files).env("NODE_PATH", &modules).env("PWD", directory);
        let result = output(&mut command, directory)?;
        let text = printed(&result);
        // tsc also reports on the older files that new ones import.
        let is_about_other_file = |line: &str| {
            line.starts_with(' ')
                || line.split_once('(').is_some_and(|(file, _)| is_javascript(file) && !typed.contains(&file))
        };
        let is_excused = name == "tsc" && !text.is_empty() && text.lines().all(is_about_other_file);
        if !result.status.success() && !is_excused {
            findings.push((name, text));
        }
    }
    Ok(findings)
}

/// A directory with a `tsconfig.json` for these files. tsc has no flag for the location of the modules.
fn typescript_project(directory: &Path, files: &[&str], modules: &Path) -> std::io::Result<tempfile::TempDir> {
    let project = tempfile::tempdir()?;
    let config = serde_json::json!({
        "files": Vec::from_iter(files.iter().map(|file| directory.join(file))),
        "compilerOptions": {
            "noEmit": true, "allowJs": true, "checkJs": true, "strict": true, "skipLibCheck": true,
            "target": "esnext", "module": "preserve", "types": ["node"],
            "paths": { "*": [modules.join("*")] }, "typeRoots": [modules.join("@types")],
        },
    });
    std::fs::write(project.path().join("tsconfig.json"), config.to_string())?;
    Ok(project)
}

fn is_shell(path: &Path) -> bool {
    let has_shebang =
        |text: String| text.lines().next().is_some_and(|line| line.starts_with("#!") && line.ends_with("sh"));
    path.extension().map_or_else(|| std::fs::read_to_string(path).is_ok_and(has_shebang), |extension| extension == "sh")
}

fn output(command: &mut Command, directory: &Path) -> Result<Output, String> {
    command.current_dir(directory).output().map_err(|error| format!("{command:?}: {error}"))
}

fn printed(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "needs Python and Node.js"]
    fn each_tool_finds_what_is_planted_in_new_files_only() {
        ["python", "linters"].into_iter().try_for_each(install).unwrap_or_else(|why| panic!("skipped: {why}"));
        let directory = tempfile::tempdir().unwrap();
        let files = [
            ("older.js", "export function twice(n) {\n  return 2 * n;\n}\n"),
            ("good.js", "import { twice } from \"./older.js\";\n\ndocument.title = String(twice(1));\n"),
            ("bad.js", "const unused = 1;\ndocument.title = 2;\n"),
            ("bad.py", "def twice(n):\n    return 2 * n\n"),
            ("bad", "#!/bin/sh\nrm $1\n"),
        ];
        for (name, text) in files {
            std::fs::write(directory.path().join(name), text).unwrap();
        }
        assert_eq!(check(directory.path(), &["good.js"]).unwrap(), []);
        let findings = check(directory.path(), &["bad.js", "bad.py", "bad"]).unwrap();
        let tools: Vec<&str> =
            findings.iter().filter(|(_, text)| text.contains("bad")).map(|(tool, _)| *tool).collect();
        assert_eq!(tools, ["mypy", "shellcheck", "eslint", "tsc"], "{findings:?}");
    }
}
