//! Runs cargo. All commands that need a debug build use [`build`], so that they share one.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::root::{root, target};

/// The package with the tests of the whole system. It has no library, and its dependencies turn on
/// the same features as the workspace does.
pub const SYSTEM_TESTS: &str = "raftsman-tests";

/// Gives the profile `test` the settings of `checked`. Unlike `--profile checked`, this builds in
/// `target/debug`, so that CI's `cargo test` can share the build.
pub const CHECKED_PROFILE: (&str, &str) = ("CARGO_PROFILE_TEST_INHERITS", "checked");

/// A compiled test program.
#[derive(Debug, Clone)]
pub struct TestProgram {
    /// The last part of its package's directory, such as `broker`.
    pub package: String,
    /// Whether it holds unit tests rather than those of the directory `tests`.
    pub is_unit: bool,
    pub path: PathBuf,
    pub directory: PathBuf,
}

/// A cargo command in the directory of the workspace.
pub fn cargo(arguments: &[&str]) -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.current_dir(root()).args(arguments);
    // `cargo run` sets these variables for xtask. Build scripts that watch them would run again.
    let is_ours = |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_ours)) {
        command.env_remove(name);
    }
    command
}

/// Runs a command in the directory of the workspace.
pub fn execute(command: &mut Command) -> Result<(), String> {
    let status = command.current_dir(root()).status().map_err(|error| format!("{command:?}: {error}"))?;
    if status.success() { Ok(()) } else { Err(format!("{command:?} ended with {status}")) }
}

/// Builds the program and the tests of one package, or of all.
pub fn build(package: Option<&str>) -> Result<Vec<TestProgram>, String> {
    let own_tests = || programs(cargo(&["test", "--no-run", "--package", "xtask"]));
    let mut build = cargo(&["build", "--package", SYSTEM_TESTS]);
    match package {
        None => {
            build.args(["--workspace", "--exclude", "xtask", "--exclude", "raftsman-bench", "--bins", "--tests"]);
            return Ok([programs(build)?, own_tests()?].concat());
        }
        Some("xtask") => return own_tests(),
        Some("tests") => build.args(["--package", "raftsman-cli", "--bins", "--test", "system"]),
        Some(name) if root().join("crates").join(name).join("Cargo.toml").exists() => {
            build = cargo(&["test", "--no-run", "--package", SYSTEM_TESTS, "--package", &format!("raftsman-{name}")]);
            build.args(test_targets(name))
        }
        Some(name) => return Err(format!("there is no crate {name}: name a folder of crates/, or tests, or xtask")),
    };
    programs(build)
}

/// The program under test: `RAFTSMAN_BINARY` if that is set, or the one built with these tests.
pub fn binary(programs: &[TestProgram]) -> Result<PathBuf, String> {
    if let Some(given) = std::env::var_os("RAFTSMAN_BINARY") {
        println!("RAFTSMAN_BINARY is set, so {} is tested", given.display());
        return Ok(root().join(given));
    }
    // Test programs are below `build`, a directory next to the program.
    let profile = programs.first().and_then(|program| program.path.ancestors().find(|it| it.join("build").is_dir()));
    let built = profile.map_or_else(|| target().join("debug"), PathBuf::from).join("raftsman");
    // Only the system tests build the program, and only they start it.
    if !programs.iter().any(|program| !program.is_unit && ["tests", "cli"].contains(&program.package.as_str())) {
        return Ok(built);
    }
    link_as_checked(&built).map_err(|error| format!("{}: {error}", built.display()))
}

/// Gives the program a second path, because `cargo run` replaces the first with an unoptimized build.
fn link_as_checked(built: &Path) -> std::io::Result<PathBuf> {
    let directory = built.with_file_name("checked");
    std::fs::create_dir_all(&directory)?;
    let staging = tempfile::tempdir_in(&directory)?;
    let (new, path) = (staging.path().join("raftsman"), directory.join("raftsman"));
    std::fs::hard_link(built, &new)?;
    std::fs::rename(new, &path)?;
    Ok(path)
}

/// Like [`binary`], but builds it first.
pub fn built_binary() -> Result<PathBuf, String> {
    let is_given = std::env::var_os("RAFTSMAN_BINARY").is_some();
    binary(&if is_given { Vec::new() } else { build(Some("tests"))? })
}

/// Cargo's arguments for the test programs of a crate. `--tests` would add the system tests.
fn test_targets(name: &str) -> Vec<String> {
    let directory = root().join("crates").join(name);
    let mut targets = Vec::new();
    if directory.join("src").exists() {
        targets.push(if directory.join("src/lib.rs").exists() { "--lib" } else { "--bins" }.to_owned());
    }
    for path in std::fs::read_dir(directory.join("tests")).into_iter().flatten().flatten().map(|entry| entry.path()) {
        if path.join("main.rs").exists() || path.extension().is_some_and(|extension| extension == "rs") {
            targets.push(format!("--test={}", path.file_stem().unwrap_or_default().display()));
        }
    }
    targets
}

/// Runs a build in the [checked profile](CHECKED_PROFILE), and returns its test programs.
pub fn programs(mut build: Command) -> Result<Vec<TestProgram>, String> {
    build.envs([CHECKED_PROFILE]).args(["--profile=test", "--locked", "--message-format=json-render-diagnostics"]);
    let output =
        build.stderr(Stdio::inherit()).output().map_err(|error| format!("cargo cannot be started: {error}"))?;
    if !output.status.success() {
        return Err("the build failed".to_owned());
    }
    let printed = String::from_utf8_lossy(&output.stdout);
    Ok(printed.lines().filter_map(|line| test_program(&serde_json::from_str(line).ok()?)).collect())
}

fn test_program(message: &Value) -> Option<TestProgram> {
    let path = message["executable"].as_str().filter(|_| message["profile"]["test"] == true)?;
    let directory = PathBuf::from(message["manifest_path"].as_str()?).parent()?.to_owned();
    let package = directory.file_name()?.to_str()?.to_owned();
    Some(TestProgram { package, is_unit: message["target"]["kind"][0] != "test", path: path.into(), directory })
}
