use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write};
use std::path::Path;

/// The files of a package, by their paths without a leading slash. The same files always give the same bytes, because
/// packages contain neither the time nor the user of the build.
#[derive(Debug, Clone, Default)]
pub(super) struct Tree {
    entries: BTreeMap<String, Entry>,
}

#[derive(Debug, Clone)]
enum Entry {
    Folder(u32),
    File { bytes: Vec<u8>, mode: u32 },
    Link(String),
}

const BLOCK: usize = 512;

impl Tree {
    pub(super) fn file(&mut self, path: &str, bytes: impl Into<Vec<u8>>, mode: u32) {
        self.add(path, Entry::File { bytes: bytes.into(), mode });
    }

    /// An empty folder. Those that files are in need not be added.
    pub(super) fn folder(&mut self, path: &str, mode: u32) {
        self.add(path, Entry::Folder(mode));
    }

    pub(super) fn link(&mut self, path: &str, target: &str) {
        self.add(path, Entry::Link(target.to_owned()));
    }

    fn add(&mut self, path: &str, entry: Entry) {
        for (at, _) in path.match_indices('/') {
            self.entries.entry(path[..at].to_owned()).or_insert(Entry::Folder(0o755));
        }
        self.entries.insert(path.to_owned(), entry);
    }

    /// The files with their contents and modes, without folders and links.
    pub(super) fn files(&self) -> impl Iterator<Item = (&str, &[u8], u32)> {
        self.entries.iter().filter_map(|(path, entry)| match entry {
            Entry::File { bytes, mode } => Some((path.as_str(), bytes.as_slice(), *mode)),
            _ => None,
        })
    }

    /// Writes a tar archive (POSIX ustar). `prefix` is put before every path.
    pub(super) fn tar(&self, prefix: &str) -> io::Result<Vec<u8>> {
        let mut archive = Vec::new();
        for (path, entry) in &self.entries {
            let (kind, mode, bytes, target) = match entry {
                Entry::Folder(mode) => (b'5', *mode, &[][..], ""),
                Entry::File { bytes, mode } => (b'0', *mode, bytes.as_slice(), ""),
                Entry::Link(target) => (b'2', 0o777, &[][..], target.as_str()),
            };
            let slash = if kind == b'5' { "/" } else { "" };
            archive.write_all(&header(&format!("{prefix}{path}{slash}"), kind, mode, bytes.len(), target)?)?;
            archive.write_all(bytes)?;
            archive.resize(archive.len().next_multiple_of(BLOCK), 0);
        }
        archive.resize(archive.len() + 2 * BLOCK, 0);
        Ok(archive)
    }

    /// Adds everything below a folder on the disk, with its modes.
    pub(super) fn copy(&mut self, folder: &Path, into: &str) -> io::Result<()> {
        use std::os::unix::fs::PermissionsExt;
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let (path, metadata) = (Path::new(into).join(entry.file_name()).display().to_string(), entry.metadata()?);
            let mode = metadata.permissions().mode() & 0o7777;
            if metadata.is_symlink() {
                self.link(&path, &fs::read_link(entry.path())?.display().to_string());
            } else if metadata.is_dir() {
                self.folder(&path, mode);
                self.copy(&entry.path(), &path)?;
            } else {
                self.file(&path, fs::read(entry.path())?, mode);
            }
        }
        Ok(())
    }
}

fn header(path: &str, kind: u8, mode: u32, size: usize, target: &str) -> io::Result<[u8; BLOCK]> {
    const CHECKSUM: std::ops::Range<usize> = 148..156;
    if path.len() > 100 || target.len() > 100 {
        return Err(io::Error::other(format!("{path} is too long for a tar archive")));
    }
    let mut header = [0; BLOCK];
    let mut put = |at: usize, text: &str| header[at..at + text.len()].copy_from_slice(text.as_bytes());
    put(0, path);
    put(100, &format!("{mode:07o}"));
    put(108, "0000000");
    put(116, "0000000");
    put(124, &format!("{size:011o}"));
    put(136, "00000000000");
    put(157, target);
    put(257, "ustar");
    put(263, "00");
    put(265, "root");
    put(297, "root");
    header[156] = kind;
    header[CHECKSUM].fill(b' ');
    let sum: u32 = header.iter().map(|byte| u32::from(*byte)).sum();
    header[CHECKSUM].copy_from_slice(format!("{sum:06o}\0 ").as_bytes());
    Ok(header)
}
