use std::path::PathBuf;
use std::process::Command;
use std::sync::OnceLock;

use crate::{execute, repository};

/// The path of the `raftsman` program that is tested. `cargo xtask` names it in `RAFTSMAN_BINARY`,
/// and cargo names it for the tests of its own package. Otherwise it is built, in the same profile as
/// the caller.
///
/// # Panics
/// The build fails.
pub fn raftsman_binary() -> PathBuf {
    static BINARY: OnceLock<PathBuf> = OnceLock::new();
    let named = || ["RAFTSMAN_BINARY", "CARGO_BIN_EXE_raftsman"].into_iter().find_map(std::env::var_os);
    BINARY.get_or_init(|| named().map_or_else(build, PathBuf::from)).clone()
}

fn build() -> PathBuf {
    let caller = std::env::current_exe().expect("a program knows its own path");
    let profile = caller.ancestors().find(|directory| directory.join("build").is_dir());
    let profile = profile.expect("tests run from the target directory");
    let mut build = cargo();
    build
        .args(["build", "--quiet", "--package", "raftsman-cli"])
        .arg("--profile")
        .arg(profile.file_name().filter(|name| *name != "debug").unwrap_or("test".as_ref()));
    execute(&mut build).expect("the raftsman binary can be built");
    profile.join("raftsman")
}

/// A command that runs cargo in the repository.
pub fn cargo() -> Command {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.current_dir(repository());
    // The build script of `ring` watches the variables that Cargo has set for this program. Running it again would
    // rebuild most of the workspace, both here and in the next build.
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for name in names.filter(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
        cargo.env_remove(name);
    }
    cargo
}
