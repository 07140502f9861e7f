use std::fs::{self, OpenOptions};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use crate::failure::Failure;

/// Atomically replaces a file by one that only its owner can read.
pub fn write_private(path: &Path, text: &str) -> Result<(), Failure> {
    let temporary = path.with_file_name(format!(".{:016x}", rand::random::<u64>()));
    let write = || {
        path.parent().map(fs::create_dir_all).transpose()?;
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temporary)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&temporary, path)
    };
    write().map_err(Failure::system(format!("cannot write {}", path.display())))
}

/// Reads the only line of a file, or of standard input for `-`.
pub fn read_password(path: &Path) -> Result<String, Failure> {
    let text = if path == Path::new("-") {
        raftsman_config::read_text_from(std::io::stdin())
    } else {
        raftsman_config::read_text(path)
    };
    let text = text.map_err(Failure::system(format!("cannot read {}", path.display())))?;
    match text.trim_end_matches(['\r', '\n']) {
        line if line.is_empty() || line.contains(['\r', '\n']) => {
            Err(Failure::Usage(format!("{} must have one line, with the password", path.display())))
        }
        line => Ok(line.to_owned()),
    }
}
