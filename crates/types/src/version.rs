//! The version, commit and optimization of this build. The binary sets the last two at startup, so
//! that a new commit recompiles no library.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

pub const NUMBER: &str = env!("CARGO_PKG_VERSION");

/// The commit, and the text of [`with_commit`].
static BUILD: OnceLock<(&str, String)> = OnceLock::new();
static IS_UNOPTIMIZED: AtomicBool = AtomicBool::new(false);

/// Takes the compiler's `opt-level`, such as `0` or `z`.
pub fn set_optimization_level(level: &str) {
    IS_UNOPTIMIZED.store(level == "0", Ordering::Relaxed);
}

/// The line that tells the user of an unoptimized build how to get a release build.
pub fn unoptimized_notice() -> Option<&'static str> {
    IS_UNOPTIMIZED.load(Ordering::Relaxed).then_some(
        "This build is unoptimized and up to ten times slower. For a release build, run: cargo build --release",
    )
}

/// Only the first commit that is not empty takes effect.
pub fn set_commit(commit: &'static str) {
    if !commit.is_empty() {
        BUILD.get_or_init(|| (commit, format!("{NUMBER} ({commit})")));
    }
}

/// Empty if the commit is unknown.
pub fn commit() -> &'static str {
    BUILD.get().map_or("", |(commit, _)| commit)
}

/// For example `0.2.0 (1a2b3c4)`, or only the number if the commit is unknown.
pub fn with_commit() -> &'static str {
    BUILD.get().map_or(NUMBER, |(_, text)| text)
}
