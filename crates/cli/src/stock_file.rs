//! Keeps a node from exchanging its own settings for the container image's stock file.
//!
//! Images before 0.5.0 had no stock files, so a script for them may write its own file only if there is none. Its node
//! would now serve the same data without authentication. Such a script can bypass the image's scripts, so the check is here.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use raftsman_tools::failure::Failure;

/// Starts the first line of `deploy/image/server.properties`.
const HEADER: &str = "# The stock settings of Raftsman's image.";
/// A marker file in the data directories of a node that was created from a stock file. `deploy/image/stock.sh` reads it too.
const MARKER: &str = ".stock-settings";

/// A node's properties file that is a stock file, with or without changes.
pub struct StockFile<'a> {
    path: &'a Path,
    directories: Vec<PathBuf>,
}

impl<'a> StockFile<'a> {
    /// `None` if the file is the user's own. A pipe cannot be read again, and counts as the user's own.
    pub fn detect(path: Option<&'a Path>, directories: Vec<PathBuf>) -> Option<StockFile<'a>> {
        let path = path.filter(|path| path.is_file())?;
        let bytes = fs::read(path).ok()?;
        let has_header = String::from_utf8_lossy(&bytes).lines().any(|line| line.starts_with(HEADER));
        has_header.then_some(StockFile { path, directories })
    }

    /// Fails if the node has joined its cluster with other settings.
    pub fn check(&self) -> Result<(), Failure> {
        if self.directories.iter().any(|directory| directory.join(MARKER).exists()) {
            return Ok(());
        }
        let Some(directory) = self.directories.iter().find(|directory| has_joined(directory)) else { return Ok(()) };
        Err(Failure::Message(format!(
            "{} comes from the image's stock file, but the node in {} was created with other settings. If a script writes \
             its file only when it is missing, make it always write the file. To use these settings, create the empty file {}",
            self.path.display(),
            directory.display(),
            directory.join(MARKER).display()
        )))
    }

    /// Marks the directories that exist.
    pub fn mark_directories(&self) {
        for marker in self.directories.iter().filter(|it| it.is_dir()).map(|it| it.join(MARKER)) {
            if !marker.exists()
                && let Err(error) = File::create(&marker).and_then(|file| file.sync_all())
            {
                tracing::warn!("cannot create {}: {error}. Without it, the next startup may fail", marker.display());
            }
        }
    }
}

fn has_joined(directory: &Path) -> bool {
    let properties = fs::read_to_string(directory.join("meta.properties"));
    properties.is_ok_and(|text| text.lines().any(|line| line == "raftsman.joined=true"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const STOCK: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/image/server.properties");

    fn stock_file(directories: &[&Path]) -> StockFile<'static> {
        StockFile::detect(Some(Path::new(STOCK)), directories.iter().map(PathBuf::from).collect()).unwrap()
    }

    fn join_cluster(directory: &Path) {
        fs::write(directory.join("meta.properties"), "version=1\nraftsman.joined=true\n").unwrap();
    }

    #[test]
    fn only_a_node_that_was_created_from_a_stock_file_restarts_from_one() {
        let [own, stock, replaced] = [(); 3].map(|()| tempfile::tempdir().unwrap());
        join_cluster(own.path());
        let failure = stock_file(&[replaced.path(), own.path()]).check().unwrap_err();
        assert!(failure.to_string().contains("was created with other settings"), "{failure}");

        stock_file(&[stock.path()]).check().unwrap();
        stock_file(&[stock.path()]).mark_directories();
        join_cluster(stock.path());
        stock_file(&[replaced.path(), stock.path()]).check().unwrap();
    }

    #[test]
    fn the_projects_sample_file_is_not_a_stock_file() {
        let sample = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../config/server.properties"));
        assert!(sample.is_file() && StockFile::detect(Some(sample), Vec::new()).is_none());
    }
}
