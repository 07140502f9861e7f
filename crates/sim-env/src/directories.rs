use std::path::PathBuf;
use std::thread::ThreadId;

use parking_lot::Mutex;
use tempfile::TempDir;

/// The directories of the running simulations, each with its thread.
static DIRECTORIES: Mutex<Vec<(ThreadId, TempDir)>> = Mutex::new(Vec::new());

/// Creates a real directory, for files that are not simulated. It is removed when the simulation ends, also by a panic.
///
/// # Panics
/// It cannot be created.
pub fn temporary_directory() -> PathBuf {
    // `tempfile` seeds its names with the real clock, so they do not collide with those of another run of this seed.
    let directory = crate::platform::memory_directory().map_or_else(tempfile::tempdir, tempfile::tempdir_in);
    let directory = directory.expect("a temporary directory can be created");
    DIRECTORIES.lock().push_mut((std::thread::current().id(), directory)).1.path().to_owned()
}

pub(crate) fn remove_directories(of: impl Fn(ThreadId) -> bool) {
    DIRECTORIES.lock().retain(|(thread, _)| !of(*thread));
}
