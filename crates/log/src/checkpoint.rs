//! Kafka's checkpoint format: a line with the version `0`, a line with the number of entries, then
//! one line per entry.

use std::fmt::{Display, Write};
use std::path::Path;

use crate::error::LogError;

pub(crate) fn format_checkpoint<T: Display>(lines: impl ExactSizeIterator<Item = T>) -> String {
    let mut text = format!("0\n{}\n", lines.len());
    for line in lines {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{line}");
    }
    text
}

/// Parses a checkpoint file. `parse` converts the words of one line into an entry, or returns
/// `None` if it cannot.
pub(crate) fn parse_checkpoint<T>(
    path: &Path,
    bytes: &[u8],
    parse: impl Fn(&[&str]) -> Option<T>,
) -> Result<Vec<T>, LogError> {
    let entry = |line: &str| {
        parse(&line.split_whitespace().collect::<Vec<_>>()).ok_or_else(|| LogError::MalformedFile {
            path: path.to_owned(),
            reason: format!("line {line:?} is not a valid entry"),
        })
    };
    checkpoint_lines(path, bytes)?.into_iter().map(entry).collect()
}

/// Checks the version and entry count of a checkpoint file, and returns its entry lines.
pub(crate) fn checkpoint_lines<'a>(path: &Path, bytes: &'a [u8]) -> Result<Vec<&'a str>, LogError> {
    let malformed = |reason: String| LogError::MalformedFile { path: path.to_owned(), reason };
    let text = std::str::from_utf8(bytes).map_err(|_| malformed("it is not text".to_owned()))?;
    let mut lines = text.lines();
    if lines.next() != Some("0") {
        return Err(malformed("its first line is not version 0".to_owned()));
    }
    let count: usize = lines
        .next()
        .and_then(|line| line.trim().parse().ok())
        .ok_or_else(|| malformed("its second line is not a count".to_owned()))?;
    let entries: Vec<&str> = lines.collect();
    if entries.len() != count {
        return Err(malformed(format!("it has {} lines but says {count}", entries.len())));
    }
    Ok(entries)
}
