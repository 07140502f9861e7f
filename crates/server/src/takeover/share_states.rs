//! Reads a stopped broker's replicas of `__share_group_state`.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use raftsman_takeover::kraft::SegmentEnd;
use raftsman_takeover::{SharePosition, ShareStateReader};

use super::TakeoverError;

/// # Errors
/// A replica cannot be read, so that it is unknown which topics have jobs.
pub(super) fn positions(log_dirs: &[PathBuf]) -> Result<BTreeSet<SharePosition>, TakeoverError> {
    let is_replica = |name: &str| name.strip_prefix("__share_group_state-").is_some_and(|it| it.parse::<u32>().is_ok());
    let mut positions = BTreeSet::new();
    for directory in log_dirs {
        for replica in sorted_entries(directory, is_replica)? {
            let mut reader = ShareStateReader::default();
            let segments = sorted_entries(&replica, |name| name.ends_with(".log"))?;
            for path in &segments {
                let end = if Some(path) == segments.last() { SegmentEnd::MayBeTorn } else { SegmentEnd::Whole };
                let segment = fs::read(path).map_err(TakeoverError::at(path))?;
                reader.read_segment(segment.into(), end).map_err(TakeoverError::at(path))?;
            }
            positions.extend(reader.finish());
        }
    }
    Ok(positions)
}

fn sorted_entries(directory: &Path, is_wanted: impl Fn(&str) -> bool) -> Result<Vec<PathBuf>, TakeoverError> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(directory).map_err(TakeoverError::at(directory))? {
        let entry = entry.map_err(TakeoverError::at(directory))?;
        if is_wanted(&entry.file_name().to_string_lossy()) {
            paths.push(entry.path());
        }
    }
    paths.sort();
    Ok(paths)
}
