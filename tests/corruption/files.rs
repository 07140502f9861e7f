//! Chooses a file of a node, and changes it.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use rand::RngExt;
use rand::rngs::StdRng;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    FlipBit,
    Truncate,
    Remove,
}

/// The files below a directory, by their kind. Choosing a kind first gives rare files their share.
pub fn by_kind(directory: &Path) -> BTreeMap<String, Vec<PathBuf>> {
    let mut kinds: BTreeMap<String, Vec<PathBuf>> = BTreeMap::new();
    let mut unvisited = vec![directory.to_owned()];
    while let Some(path) = unvisited.pop() {
        match fs::read_dir(&path) {
            Ok(entries) => unvisited.extend(entries.flatten().map(|entry| entry.path())),
            Err(_) => kinds.entry(kind_of(path.strip_prefix(directory).expect("it is below"))).or_default().push(path),
        }
    }
    kinds.values_mut().for_each(|files| files.sort());
    kinds
}

/// The file's name without its numbers.
fn kind_of(relative: &Path) -> String {
    let path = relative.to_string_lossy();
    let name = path.rsplit('/').next().unwrap_or_default();
    if ["corrupt", "-stray", ".deleted"].iter().any(|mark| path.contains(mark)) {
        return "set aside".to_owned();
    }
    let prefix = ["raftsman-journal", "raftsman-head", "raftsman-start", "raftsman-flushed", "snap", "unreplayed"]
        .into_iter()
        .find(|prefix| name.starts_with(prefix));
    let kind = prefix.unwrap_or(name.trim_start_matches(|it: char| it.is_ascii_digit()));
    if path.starts_with("__cluster_metadata") { format!("metadata {kind}") } else { kind.to_owned() }
}

/// Changes a file in place, and describes the change. An empty file is always removed.
pub fn inflict(fault: Fault, path: &Path, random: &mut StdRng) -> io::Result<String> {
    let bytes = fs::read(path)?;
    if fault == Fault::Remove || bytes.is_empty() {
        return fs::remove_file(path).map(|()| "removed".to_owned());
    }
    // The journal and the metadata store consist mostly of unused zeros or ones.
    let used: Vec<usize> = (0..bytes.len()).filter(|position| !matches!(bytes[*position], 0 | 0xff)).collect();
    let position = match used.len() < bytes.len() / 2 && !used.is_empty() && random.random_bool(0.8) {
        true => used[random.random_range(0..used.len())],
        false => random.random_range(0..bytes.len()),
    };
    let file = File::options().write(true).open(path)?;
    if fault == Fault::Truncate {
        let length = if random.random_bool(0.2) { 0 } else { position };
        return file.set_len(length as u64).map(|()| format!("truncated from {} to {length} bytes", bytes.len()));
    }
    let bit = random.random_range(0..8);
    file.write_all_at(&[bytes[position] ^ (1 << bit)], position as u64)?;
    Ok(format!("bit {bit} of byte {position} of {} flipped", bytes.len()))
}
