use std::fs::{self, File};
use std::path::Path;

use rustix::fs::{Advice, fadvise};

use crate::report::Result;

/// Runs `measure` in an empty directory `name` below `parent`, and removes that directory afterwards.
pub fn in_scratch_directory<T>(parent: &Path, name: &str, measure: impl FnOnce(&Path) -> Result<T>) -> Result<T> {
    let directory = parent.join(name);
    if directory.exists() {
        fs::remove_dir_all(&directory)?;
    }
    fs::create_dir_all(&directory).map_err(|error| format!("{}: {error}", directory.display()))?;
    let outcome = measure(&directory);
    fs::remove_dir_all(&directory)?;
    outcome
}

/// Syncs a file and removes it from the page cache.
pub fn forget(path: &Path) -> Result {
    let file = File::open(path)?;
    file.sync_data()?;
    Ok(fadvise(&file, 0, None, Advice::DontNeed)?)
}

/// Does the same with the segments in a replica's directory.
pub fn forget_segments(directory: &Path) -> Result {
    for file in fs::read_dir(directory)? {
        let path = file?.path();
        if path.extension().is_some_and(|extension| extension == "log") {
            forget(&path)?;
        }
    }
    Ok(())
}
