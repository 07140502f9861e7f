//! Builds released versions from the repository's history.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::{Need, cargo, execute, repository, target};

/// The commits that count as released, the oldest first.
pub const RELEASES: [&str; 8] =
    ["d5a8b3b", "30cb773", "e4909e7", "f4f9553", "afd9d94", "ff1c7f9", "079714f", "1784fd8"];

/// The path of a release's `raftsman` program. It is built on first use, in the target directory
/// and the profile of this workspace, so that it shares the dependencies.
///
/// # Errors
/// The history does not contain the release, or the build fails.
pub fn released_binary(release: &str) -> Result<PathBuf, String> {
    let directory = target().join("released");
    let (source, name) = (directory.join(release), program_name(release));
    let binary = directory.join(&name);
    let failed = |error: io::Error| format!("{}: {error}", source.display());
    fs::create_dir_all(&source).map_err(failed)?;
    let lock = File::create(directory.join("lock")).map_err(failed)?;
    lock.lock().map_err(failed)?;
    if !binary.exists() {
        let packages = extract_release(release, &source)?;
        let mut build = cargo();
        build.args(["build", "--quiet", "--bin", &name]).args(packages);
        build.arg("--profile=test").arg("--target-dir").arg(target());
        execute(build.current_dir(&source).env("CARGO_INCREMENTAL", "0"))?;
        fs::rename(target().join("debug").join(&name), &binary).map_err(failed)?;
    }
    Ok(binary)
}

/// Writes the sources of a release into an existing directory, ready to be built beside this workspace.
/// Returns the arguments with which Cargo selects the packages to build.
///
/// # Errors
/// The history does not contain the release, or the directory cannot be written.
pub fn extract_release(release: &str, source: &Path) -> Result<[String; 2], String> {
    Need::History.provide()?;
    let archive = source.join("source.tar");
    execute(Command::new("git").current_dir(repository()).args(["archive", release, "--output"]).arg(&archive))?;
    execute(Command::new("tar").arg("-xf").arg(&archive).current_dir(source))?;
    let failed = |error: io::Error| format!("{}: {error}", source.display());
    fs::remove_file(&archive).map_err(failed)?;
    let version = adapt_manifests(source, release).map_err(failed)?;
    share_dependencies(source).map_err(failed)?;
    // Today's `raftsman-cli` is among the dependencies of `features`, so the name alone is ambiguous.
    Ok([format!("--package=raftsman-cli@{version}"), "--package=features".to_owned()])
}

fn program_name(release: &str) -> String {
    format!("raftsman-{release}")
}

/// Makes the release use today's versions and features of third-party crates, so that Cargo reuses
/// their builds. The package `features` only takes part in feature resolution, and is not compiled.
fn share_dependencies(source: &Path) -> io::Result<()> {
    let mut manifest = "[package]\nname = \"features\"\nedition = \"2024\"\n[dependencies]\n".to_owned();
    manifest += "proptest.workspace = true\n";
    for name in ["cli", "fuzz"] {
        manifest += &format!("raftsman-{name}.path = '{}'\n", repository().join("crates").join(name).display());
    }
    let package = source.join("crates/features");
    fs::create_dir_all(package.join("src"))?;
    fs::write(package.join("src/lib.rs"), "")?;
    fs::write(package.join("Cargo.toml"), manifest)?;
    fs::copy(repository().join("Cargo.lock"), source.join("Cargo.lock")).map(drop)
}

/// Gives the release today's profiles, and its program and crates a name and version of their own.
/// Cargo would otherwise replace today's builds of them. Returns that version.
fn adapt_manifests(source: &Path, release: &str) -> io::Result<String> {
    const PROFILES: &str = "[profile.dev]";
    let today = fs::read_to_string(repository().join("Cargo.toml"))?;
    let then = fs::read_to_string(source.join("Cargo.toml"))?;
    let (Some((workspace, _)), Some((_, profiles))) = (then.split_once(PROFILES), today.split_once(PROFILES)) else {
        return Err(io::Error::other(format!("a Cargo.toml has no {PROFILES}")));
    };
    let Some(released) = workspace.lines().find_map(|line| line.strip_prefix("version = ")) else {
        return Err(io::Error::other("the release's Cargo.toml has no version"));
    };
    let version = format!("{}-{release}", released.trim_matches('"'));
    let workspace = workspace.replace(&format!("\nversion = {released}"), &format!("\nversion = \"{version}\""));
    // Optimizing the release's own crates would take longer than its tests.
    let profiles: Vec<&str> = profiles.lines().filter(|line| !line.starts_with("raftsman-")).collect();
    fs::write(source.join("Cargo.toml"), format!("{workspace}{PROFILES}{}", profiles.join("\n")))?;
    let cli = source.join("crates/cli/Cargo.toml");
    let name = program_name(release);
    fs::write(
        &cli,
        fs::read_to_string(&cli)?.replace("[[bin]]\nname = \"raftsman\"", &format!("[[bin]]\nname = \"{name}\"")),
    )?;
    Ok(version)
}
