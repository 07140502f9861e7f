//! A file for each cluster with the changes that a command has to undo, so that the next run finishes a killed one.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::PathBuf;

use raftsman_cli_support::addressing::profiles::user_directory;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::private_file::write_private;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The path with its lock. `None` if the user has no writable directory, or if a running command holds the lock.
pub struct UndoLog(Option<(PathBuf, File)>);

impl UndoLog {
    /// Also returns what a killed command has left.
    pub fn open<T: DeserializeOwned + Default>(cluster_id: &str) -> Result<(UndoLog, T), Failure> {
        let Some((path, lock)) = lock(cluster_id) else { return Ok((UndoLog(None), T::default())) };
        let left = match fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(T::default()),
            read => read.and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)),
        };
        let left = left.map_err(Failure::system(format!("cannot read {}", path.display())))?;
        Ok((UndoLog(Some((path, lock))), left))
    }

    pub fn write(&self, changes: &impl Serialize) -> Result<(), Failure> {
        self.0.as_ref().map_or(Ok(()), |(path, _)| write_private(path, &serde_json::json!(changes).to_string()))
    }

    pub fn clear(&self) -> Result<(), Failure> {
        let Some((path, _)) = self.0.as_ref().filter(|(path, _)| path.exists()) else { return Ok(()) };
        fs::remove_file(path).map_err(Failure::system(format!("cannot delete {}", path.display())))
    }
}

fn lock(cluster_id: &str) -> Option<(PathBuf, File)> {
    let directory = user_directory(&|name| std::env::var(name).ok().filter(|it| !it.is_empty()))?.join("throttles");
    fs::create_dir_all(&directory).ok()?;
    let path = directory.join(cluster_id.replace(['/', '.'], "_"));
    let lock = File::create(path.with_extension("lock")).ok()?;
    lock.try_lock().ok()?;
    Some((path.with_extension("json"), lock))
}
