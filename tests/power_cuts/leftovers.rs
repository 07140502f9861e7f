use std::fmt;
use std::ops::AddAssign;
use std::path::Path;

/// Counts files that power cuts left behind because an operation was not finished.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Leftovers {
    /// Files that the cleaner was still writing.
    pub cleaned: usize,
    /// Complete files of the cleaner that had not replaced the old segments yet.
    pub swap: usize,
    /// Segments that the cleaner or retention had taken out of a log, but not removed yet.
    pub deleted: usize,
}

impl Leftovers {
    /// Adds the files of all partitions in a log directory.
    pub fn count(&mut self, directory: &Path) {
        // If the power was cut early, the node may not have created the directory.
        let Ok(partitions) = std::fs::read_dir(directory) else { return };
        let files = partitions.flatten().filter_map(|partition| std::fs::read_dir(partition.path()).ok());
        for file in files.flatten().flatten() {
            let counter = match file.path().extension().and_then(|suffix| suffix.to_str()) {
                Some("cleaned") => &mut self.cleaned,
                Some("swap") => &mut self.swap,
                Some("deleted") => &mut self.deleted,
                _ => continue,
            };
            *counter += 1;
        }
    }
}

impl AddAssign for Leftovers {
    fn add_assign(&mut self, other: Leftovers) {
        self.cleaned += other.cleaned;
        self.swap += other.swap;
        self.deleted += other.deleted;
    }
}

impl fmt::Display for Leftovers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} .cleaned, {} .swap, {} .deleted", self.cleaned, self.swap, self.deleted)
    }
}
