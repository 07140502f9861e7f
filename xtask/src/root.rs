//! Paths of the workspace.

use std::path::PathBuf;

/// The directory of the workspace. Cargo passes it at run time. The path from compile time may be that
/// of another checkout, if both share a target directory.
pub fn root() -> PathBuf {
    let xtask =
        std::env::var_os("CARGO_MANIFEST_DIR").map_or_else(|| PathBuf::from(env!("CARGO_MANIFEST_DIR")), PathBuf::from);
    xtask.parent().map_or_else(|| xtask.join(".."), PathBuf::from)
}

/// Cargo's target directory.
pub fn target() -> PathBuf {
    root().join(std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()))
}
