//! A helper process that ends the nodes and removes their directory, even if the command is killed.
//!
//! The janitor and the nodes form their own process group, so a signal to the test's process group
//! does not reach them. The janitor's standard input is a pipe from the command. Its standard output
//! is a socket, whose other end is the standard input of every node. Each process detects the exit
//! of the others by the end of these streams.

use std::fs::{self, DirBuilder, File};
use std::io::{self, BufRead, BufReader, Write};
use std::net::Shutdown;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::UNIX_EPOCH;

use raftsman_cli_support::output::complain;
use raftsman_cli_support::signals::EndSignals;
use rustix::process::{Signal, geteuid, kill_current_process_group};

use crate::cluster::parent::wait_for_end;

const PREFIX: &str = "raftsman-temporary-";
/// The janitor locks this file, and then writes the name of the directory into it.
const LOCK_FILE: &str = ".janitor.lock";

/// The command's handle of the janitor process.
pub struct Janitor {
    process: Child,
    node_input: UnixStream,
    directory: PathBuf,
}

impl Janitor {
    /// Starts the janitor and waits until it has created the directory.
    pub fn start() -> io::Result<Janitor> {
        let parent = parent_directory()?;
        let (node_input, output) = UnixStream::pair()?;
        let mut process = Command::new(std::env::current_exe()?)
            .args(["cluster", "--janitor"])
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(OwnedFd::from(output))
            .spawn()?;
        let Some(name) = BufReader::new(&node_input).lines().next() else {
            process.wait()?;
            return Err(io::Error::other("set TMPDIR to a writable directory"));
        };
        Ok(Janitor { process, node_input, directory: parent.join(name?) })
    }

    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Makes the janitor responsible for the node that `command` starts.
    pub fn adopt(&self, command: &mut Command) -> io::Result<()> {
        command.process_group(self.process.id().cast_signed()).stdin(OwnedFd::from(self.node_input.try_clone()?));
        Ok(())
    }

    /// Blocks until the directory is removed. The nodes must have exited.
    pub fn finish(mut self) -> io::Result<()> {
        drop(self.node_input);
        // `wait` closes the janitor's standard input.
        if self.process.wait()?.success() { Ok(()) } else { remove(&self.directory) }
    }
}

/// The main function of the janitor process.
pub fn run() -> io::Result<()> {
    // The kernel sends SIGHUP to this process group if the command exits while a node is paused.
    let _ignored = EndSignals::listen_without_timeout().map_err(|error| io::Error::other(error.to_string()))?;
    let now_us = UNIX_EPOCH.elapsed().unwrap_or_default().as_micros();
    let (parent, name) = (parent_directory()?, format!("{PREFIX}{now_us:014x}{:08x}", rand::random::<u32>()));
    let directory = parent.join(&name);
    let created = DirBuilder::new().mode(0o700).create(&directory);
    created.map_err(|error| io::Error::other(format!("cannot create {}: {error}", directory.display())))?;
    let lock = wait_for_cluster(&parent, &name);
    remove(&directory)?;
    lock.map(drop)
}

/// Returns the directory's lock when the command and all nodes have exited.
fn wait_for_cluster(parent: &Path, name: &str) -> io::Result<File> {
    let mut lock = File::create(parent.join(name).join(LOCK_FILE))?;
    lock.lock()?;
    lock.write_all(name.as_bytes())?;
    let mut nodes = UnixStream::from(io::stdout().as_fd().try_clone_to_owned()?);
    writeln!(nodes, "{name}")?;
    remove_abandoned(parent);
    wait_for_end(&mut io::stdin());
    // On macOS, this fails if no node is left.
    if nodes.shutdown(Shutdown::Write).is_ok() {
        // A paused node cannot notice the end of its input.
        kill_current_process_group(Signal::CONT)?;
        wait_for_end(&mut nodes);
    }
    Ok(lock)
}

fn parent_directory() -> io::Result<PathBuf> {
    let parent = std::env::temp_dir();
    let parent = if parent.as_os_str().is_empty() { "/tmp".into() } else { std::path::absolute(parent)? };
    if parent.to_str().is_none_or(|path| path.contains(',')) {
        let remedy = "set TMPDIR to a UTF-8 path without commas";
        return Err(io::Error::other(format!("log.dirs cannot name {}; {remedy}", parent.display())));
    }
    Ok(parent)
}

/// The directories of this user's temporary clusters, oldest first. Omits those that cannot be
/// read, and those that no janitor has marked, such as a copy under another name.
pub fn cluster_directories(parent: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(parent).into_iter().flatten().flatten();
    let mut directories: Vec<PathBuf> = entries.map(|entry| entry.path()).filter(|path| is_marked(path)).collect();
    directories.sort();
    directories
}

fn is_marked(directory: &Path) -> bool {
    directory.file_name().is_some_and(|name| {
        name.to_string_lossy().starts_with(PREFIX)
            && directory.symlink_metadata().is_ok_and(|it| it.is_dir() && it.uid() == geteuid().as_raw())
            && fs::read_to_string(directory.join(LOCK_FILE)).is_ok_and(|marked| name == marked.as_str())
    })
}

/// Returns the temporary cluster's directory that contains `path`, if a running janitor is going to remove that
/// directory. The path need not exist yet.
pub fn temporary_directory_of(path: &Path) -> Option<PathBuf> {
    let is_locked = |directory: &Path| {
        let lock = File::open(directory.join(LOCK_FILE));
        lock.is_ok_and(|lock| matches!(lock.try_lock_shared(), Err(fs::TryLockError::WouldBlock)))
    };
    // `..` and symbolic links can lead out of the janitor's directory.
    let is_plain = !path.components().any(|part| part == std::path::Component::ParentDir);
    let existing = path.ancestors().find_map(|ancestor| ancestor.canonicalize().ok());
    existing.filter(|_| is_plain)?.ancestors().find(|it| is_marked(it) && is_locked(it)).map(Path::to_owned)
}

/// Removes the directories whose janitor was killed.
fn remove_abandoned(parent: &Path) {
    for directory in cluster_directories(parent) {
        if let Ok(lock) = File::open(directory.join(LOCK_FILE))
            && lock.try_lock().is_ok()
            && let Err(error) = remove(&directory)
        {
            complain!("raftsman cluster: {error}");
        }
    }
}

fn remove(directory: &Path) -> io::Result<()> {
    match fs::remove_dir_all(directory) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(io::Error::other(format!("cannot remove {}: {error}", directory.display())))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_paths_below_the_directory_of_a_running_janitor_will_be_removed() {
        let will_remove = |path: &Path| temporary_directory_of(path).is_some();
        let (parent, name) = (tempfile::tempdir().unwrap(), format!("{PREFIX}1"));
        let directory = parent.path().join(&name);
        fs::create_dir(&directory).unwrap();
        fs::write(directory.join(LOCK_FILE), &name).unwrap();
        assert!(!will_remove(&directory.join("node-1/data")), "no janitor runs");

        let lock = File::open(directory.join(LOCK_FILE)).unwrap();
        lock.lock().unwrap();
        assert!(will_remove(&directory.join("node-1/data")));
        std::os::unix::fs::symlink(parent.path(), directory.join("link")).unwrap();
        for outside in ["link/data", "../data", "missing/../../data"] {
            assert!(!will_remove(&directory.join(outside)), "{outside}");
        }
        let renamed = parent.path().join(format!("{PREFIX}kept"));
        fs::rename(&directory, &renamed).unwrap();
        assert!(!will_remove(&renamed.join("node-1/data")));
    }
}
