//! Reads the process's environment and text files.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use raftsman_settings::syntax::encoding::decode;

/// Environment variables by name.
pub type Variables = BTreeMap<String, String>;

/// The environment of this process, without variables that are not UTF-8.
pub fn process_environment() -> impl Iterator<Item = (String, String)> {
    std::env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
}

/// Reads a text file and detects its encoding.
///
/// # Errors
/// The file cannot be read, or is not text.
pub fn read_text(path: &Path) -> io::Result<String> {
    let text = decode(&fs::read(path)?);
    text.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "it is not a text file; save it as UTF-8"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_is_not_text_is_rejected_with_advice() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), [0; 8]).unwrap();
        assert!(read_text(file.path()).unwrap_err().to_string().contains("UTF-8"));
    }
}
