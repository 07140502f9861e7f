//! A file for each cluster with the changes that a command has to undo, so that the next run finishes a killed one.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::PathBuf;

use raftsman_cli_support::addressing::profiles::user_directory;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::private_file::write_private;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub struct UndoLog {
    /// `None` if the user has no writable directory.
    path: Option<PathBuf>,
    /// `None` while the file belongs to another running command.
    lock: Option<File>,
}

impl UndoLog {
    pub fn open(cluster_id: &str) -> UndoLog {
        let home = user_directory(&|name| std::env::var(name).ok().filter(|it| !it.is_empty()));
        let directory = home.map(|it| it.join("throttles")).filter(|it| fs::create_dir_all(it).is_ok());
        let path = directory.map(|it| it.join(cluster_id.replace(['/', '.'], "_")).with_extension("json"));
        let lock = path.as_ref().and_then(|it| File::create(it.with_extension("lock")).ok());
        UndoLog { path, lock: lock.filter(|it| it.try_lock().is_ok()) }
    }

    pub fn is_own(&self) -> bool {
        self.lock.is_some()
    }

    pub fn read<T: DeserializeOwned + Default>(&self) -> Result<T, Failure> {
        let Some(path) = &self.path else { return Ok(T::default()) };
        let changes = match fs::read(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(T::default()),
            read => read.and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)),
        };
        changes.map_err(Failure::system(format!("cannot read {}", path.display())))
    }

    pub fn write(&self, changes: &impl Serialize) -> Result<(), Failure> {
        let Some(path) = self.path.as_ref().filter(|_| self.is_own()) else { return Ok(()) };
        write_private(path, &serde_json::json!(changes).to_string())
    }

    pub fn clear(&self) -> Result<(), Failure> {
        let Some(path) = self.path.as_ref().filter(|path| self.is_own() && path.exists()) else { return Ok(()) };
        fs::remove_file(path).map_err(Failure::system(format!("cannot delete {}", path.display())))
    }
}
