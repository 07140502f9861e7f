//! Syncs real files to disk (fsync). A node skips the syncs if its data is disposable. On macOS, each sync flushes the
//! drive's whole cache.

use std::fs::File;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

static IS_DISPOSABLE: AtomicBool = AtomicBool::new(false);

/// Disables the syncs of this process. Its files still survive a crash of the process, but not a crash of the machine.
pub fn declare_disposable() {
    IS_DISPOSABLE.store(true, Ordering::Relaxed);
}

pub fn is_disposable() -> bool {
    IS_DISPOSABLE.load(Ordering::Relaxed)
}

/// [`File::sync_all`], unless the data is disposable.
///
/// # Errors
/// The sync failed.
pub fn sync_all(file: &File) -> io::Result<()> {
    if is_disposable() { Ok(()) } else { file.sync_all() }
}

/// [`File::sync_data`], unless the data is disposable.
///
/// # Errors
/// The sync failed.
pub fn sync_data(file: &File) -> io::Result<()> {
    if is_disposable() { Ok(()) } else { file.sync_data() }
}
