//! The version and commit of this build. The binary sets the commit at startup, so that a new
//! commit recompiles no library.

use std::sync::OnceLock;

pub const NUMBER: &str = env!("CARGO_PKG_VERSION");

/// The commit, and the text of [`with_commit`].
static BUILD: OnceLock<(&str, String)> = OnceLock::new();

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
