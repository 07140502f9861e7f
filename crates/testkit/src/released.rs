//! Builds released versions from the repository's history.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::{Need, cargo, execute, repository, target};

/// The commits that count as released, the oldest first.
pub const RELEASES: [&str; 7] = ["d5a8b3b", "30cb773", "e4909e7", "f4f9553", "afd9d94", "ff1c7f9", "079714f"];

/// The last release without the journal.
pub const RELEASE_WITHOUT_JOURNAL: &str = "30cb773";

/// The path of a release's `raftsman` program. It is built on first use, in the target directory
/// and the profile of this workspace, so that it shares the dependencies.
///
/// # Errors
/// The history does not contain the release, or the build fails.
pub fn released_binary(release: &str) -> Result<PathBuf, String> {
    Need::History.provide()?;
    let directory = target().join("released");
    let (source, name) = (directory.join(release), format!("raftsman-{release}"));
    let binary = directory.join(&name);
    let failed = |error: io::Error| format!("{}: {error}", source.display());
    fs::create_dir_all(&source).map_err(failed)?;
    let lock = File::create(directory.join("lock")).map_err(failed)?;
    lock.lock().map_err(failed)?;
    if !binary.exists() {
        let archive = directory.join("source.tar");
        execute(Command::new("git").current_dir(repository()).args(["archive", release, "--output"]).arg(&archive))?;
        execute(Command::new("tar").arg("-xf").arg(&archive).current_dir(&source))?;
        adapt_manifests(&source, release, &name).map_err(failed)?;
        share_dependencies(&source).map_err(failed)?;
        let mut build = cargo();
        build.args(["build", "--quiet", "--package", "raftsman-cli", "--package", "features", "--bin", &name]);
        build.arg("--profile=test").arg("--target-dir").arg(target());
        execute(build.current_dir(&source).env("CARGO_INCREMENTAL", "0"))?;
        fs::rename(target().join("debug").join(&name), &binary).map_err(failed)?;
    }
    Ok(binary)
}

/// Makes the release use today's versions and features of third-party crates, so that Cargo reuses
/// their builds. The package `features` only takes part in feature resolution, and is not compiled.
fn share_dependencies(source: &Path) -> io::Result<()> {
    let mut manifest = "[package]\nname = \"features\"\nedition = \"2024\"\n[dependencies]\n".to_owned();
    manifest += "proptest.workspace = true\n";
    for name in ["server", "tools", "fuzz"] {
        manifest += &format!("raftsman-{name}.path = '{}'\n", repository().join("crates").join(name).display());
    }
    let package = source.join("crates/features");
    fs::create_dir_all(package.join("src"))?;
    fs::write(package.join("src/lib.rs"), "")?;
    fs::write(package.join("Cargo.toml"), manifest)?;
    fs::copy(repository().join("Cargo.lock"), source.join("Cargo.lock")).map(drop)
}

/// Gives the release today's profiles, and its program and crates a name and version of their own.
/// Cargo would otherwise replace today's builds of them.
fn adapt_manifests(source: &Path, release: &str, name: &str) -> io::Result<()> {
    const PROFILES: &str = "[profile.dev]";
    let today = fs::read_to_string(repository().join("Cargo.toml"))?;
    let then = fs::read_to_string(source.join("Cargo.toml"))?;
    let (Some((workspace, _)), Some((_, profiles))) = (then.split_once(PROFILES), today.split_once(PROFILES)) else {
        return Err(io::Error::other(format!("a Cargo.toml has no {PROFILES}")));
    };
    let own_version = |line: &str| match line.starts_with("version = ") {
        true => format!("{}-{release}\"\n", line.trim_end_matches('"')),
        false => format!("{line}\n"),
    };
    let workspace: String = workspace.lines().map(own_version).collect();
    // Optimizing the release's own crates would take longer than its tests.
    let profiles: Vec<&str> = profiles.lines().filter(|line| !line.starts_with("raftsman-")).collect();
    fs::write(source.join("Cargo.toml"), format!("{workspace}{PROFILES}{}", profiles.join("\n")))?;
    let cli = source.join("crates/cli/Cargo.toml");
    fs::write(
        &cli,
        fs::read_to_string(&cli)?.replace("[[bin]]\nname = \"raftsman\"", &format!("[[bin]]\nname = \"{name}\"")),
    )
}
