use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write};
use std::path::Path;

use tar::{Builder, EntryType, Header};

/// The files of a package, by their paths without a leading slash. The same files always give the
/// same bytes, because packages contain neither the time nor the user of the build.
#[derive(Debug, Clone, Default)]
pub(super) struct Tree {
    entries: BTreeMap<String, Entry>,
}

#[derive(Debug, Clone)]
enum Entry {
    Directory(u32),
    File { bytes: Vec<u8>, mode: u32 },
    Link(String),
}

impl Tree {
    pub(super) fn file(&mut self, path: &str, bytes: impl Into<Vec<u8>>, mode: u32) {
        self.add(path, Entry::File { bytes: bytes.into(), mode });
    }

    /// Adds a directory. The parents of any entry are added automatically.
    pub(super) fn directory(&mut self, path: &str, mode: u32) {
        self.add(path, Entry::Directory(mode));
    }

    pub(super) fn link(&mut self, path: &str, target: &str) {
        self.add(path, Entry::Link(target.to_owned()));
    }

    fn add(&mut self, path: &str, entry: Entry) {
        for (at, _) in path.match_indices('/') {
            self.entries.entry(path[..at].to_owned()).or_insert(Entry::Directory(0o755));
        }
        self.entries.insert(path.to_owned(), entry);
    }

    /// The files with their contents and modes, without directories and links.
    pub(super) fn files(&self) -> impl Iterator<Item = (&str, &[u8], u32)> {
        self.entries.iter().filter_map(|(path, entry)| match entry {
            Entry::File { bytes, mode } => Some((path.as_str(), bytes.as_slice(), *mode)),
            _ => None,
        })
    }

    /// Returns a tar archive (POSIX ustar) with `prefix` before every path.
    pub(super) fn tar(&self, prefix: &str) -> io::Result<Vec<u8>> {
        let mut archive = Builder::new(Vec::new());
        for (path, entry) in &self.entries {
            let (kind, mode, bytes, target) = match entry {
                Entry::Directory(mode) => (EntryType::Directory, *mode, &[][..], ""),
                Entry::File { bytes, mode } => (EntryType::Regular, *mode, bytes.as_slice(), ""),
                Entry::Link(target) => (EntryType::Symlink, 0o777, &[][..], target.as_str()),
            };
            let path = format!("{prefix}{path}{}", if kind.is_dir() { "/" } else { "" });
            let mut header = Header::new_ustar();
            // `set_path` would drop the `./` with which the paths of a Debian package begin.
            let named = header.as_old_mut().name.as_mut_slice().write_all(path.as_bytes());
            named.map_err(|_| io::Error::other(format!("{path} is too long for a tar archive")))?;
            header.set_link_name_literal(target)?;
            header.set_entry_type(kind);
            header.set_mode(mode);
            header.set_size(bytes.len() as u64);
            header.set_uid(0);
            header.set_gid(0);
            header.set_username("root")?;
            header.set_groupname("root")?;
            header.set_cksum();
            archive.append(&header, bytes)?;
        }
        archive.into_inner()
    }

    /// Writes the tree into a directory.
    pub(super) fn write(&self, directory: &Path) -> io::Result<()> {
        tar::Archive::new(self.tar("")?.as_slice()).unpack(directory)
    }

    /// Adds the files of a directory, without its subdirectories, with `prefix` before each name.
    pub(super) fn copy_files(&mut self, directory: &Path, prefix: &str) -> io::Result<()> {
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            if entry.file_type()?.is_file() {
                self.file(&format!("{prefix}{}", entry.file_name().display()), fs::read(entry.path())?, 0o644);
            }
        }
        Ok(())
    }

    /// Adds everything below a directory on the disk, with its modes.
    pub(super) fn copy(&mut self, directory: &Path, into: &str) -> io::Result<()> {
        use std::os::unix::fs::PermissionsExt;
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            let (path, metadata) = (Path::new(into).join(entry.file_name()).display().to_string(), entry.metadata()?);
            let mode = metadata.permissions().mode() & 0o7777;
            if metadata.is_symlink() {
                self.link(&path, &fs::read_link(entry.path())?.display().to_string());
            } else if metadata.is_dir() {
                self.directory(&path, mode);
                self.copy(&entry.path(), &path)?;
            } else {
                self.file(&path, fs::read(entry.path())?, mode);
            }
        }
        Ok(())
    }
}
