//! Reads the process's environment and text files.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use raftsman_settings::syntax::encoding::{decode, decode_properties};

/// Environment variables by name.
pub type Variables = BTreeMap<String, String>;

/// By systemd's convention, this variable is set in a container.
const CONTAINER: &str = "container";

/// The environment of this process, without variables that are not UTF-8.
pub fn process_environment() -> impl Iterator<Item = (String, String)> {
    std::env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
}

/// Like [`process_environment`], but with the variable `container` also where the container engine leaves it out. If
/// the process has that variable, even with an empty value, it is kept.
pub fn node_environment() -> impl Iterator<Item = (String, String)> {
    let mut variables: Variables = process_environment().collect();
    let has_marker = ["/.dockerenv", "/run/.containerenv"].iter().any(|path| Path::new(path).exists());
    if has_marker || variables.contains_key("KUBERNETES_SERVICE_HOST") {
        variables.entry(CONTAINER.to_owned()).or_insert_with(|| "oci".to_owned());
    }
    variables.into_iter()
}

pub fn is_container(variables: &Variables) -> bool {
    variables.get(CONTAINER).is_some_and(|engine| !engine.is_empty())
}

/// Reads a file in UTF-8, or in UTF-16 with a byte-order mark.
///
/// # Errors
/// The file cannot be read, or is not text.
pub fn read_text(path: &Path) -> io::Result<String> {
    read_text_from(fs::File::open(path)?)
}

/// Like [`read_text`], for standard input or another stream.
///
/// # Errors
/// As for [`read_text`].
pub fn read_text_from(mut input: impl io::Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    input.read_to_end(&mut bytes)?;
    decode(&bytes).ok_or_else(not_text)
}

/// Like [`read_text`], for a `.properties` file, which may also be in Latin-1.
///
/// # Errors
/// As for [`read_text`].
pub fn read_properties_text(path: &Path) -> io::Result<String> {
    decode_properties(&fs::read(path)?).ok_or_else(not_text)
}

fn not_text() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "it is not text in UTF-8; save it as UTF-8")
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
