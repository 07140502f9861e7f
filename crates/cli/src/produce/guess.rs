//! Detects from the first lines of an input that the input does not have one record per line.

use std::borrow::Cow;

use serde::de::IgnoredAny;

use super::input::Input;
use crate::records::line::is_record_line;

/// How many lines at the start of the input are examined.
pub const HEAD_LINES: usize = 6;
/// Input that has at least this many bytes of valid UTF-8 is not considered binary.
const CERTAIN_TEXT_BYTES: usize = 4 << 10;
pub const REMEDY: &str = "add --whole-file to send it as one record, or --lines to send each line";
pub const ARRAY_REMEDY: &str = "add --json-array to send each item, or --whole-file to send it as one record";

/// Text can have control characters or an encoding such as Latin-1, but not both.
pub fn is_binary(lines: &[Vec<u8>], ends_with_line: bool) -> bool {
    let bytes = lines.concat();
    let is_rare = |byte: &u8| matches!(*byte, 0 | 2..=6 | 0x10..=0x19);
    if str::from_utf8(&bytes).is_err_and(|error| error.error_len().is_some()) {
        return bytes.iter().any(|byte| is_rare(byte) || matches!(*byte, 1 | 7 | 8 | 0x0b | 0x0e | 0x0f | 0x1c..=0x1f));
    }
    let is_utf16 = bytes.iter().filter(|byte| **byte == 0).count() * 5 >= bytes.len() * 2 && bytes.contains(&0);
    // Short binary records can be valid UTF-8. They start with a schema ID, or with the tag of Protobuf's field 1.
    let starts_like_record = bytes.starts_with(b"\0\0\0")
        || ((bytes.first() == Some(&8) || lines.first().is_some_and(Vec::is_empty)) && bytes.iter().any(is_rare));
    let is_cut = !ends_with_line && lines.iter().any(|line| line.first().is_some_and(is_rare));
    is_utf16 || (bytes.len() < CERTAIN_TEXT_BYTES && (starts_like_record || is_cut))
}

pub fn cut_binary() -> String {
    format!("the input is binary, and has line breaks; {REMEDY}. If it is text, save it as UTF-8")
}

/// Fails for the kinds of input whose lines are not meant as records.
pub fn check_head(input: &Input, head: &[Vec<u8>]) -> Result<(), String> {
    let lines = head.iter().filter(|line| !line.trim_ascii().is_empty()).take(HEAD_LINES);
    let lines = Vec::from_iter(lines.map(|line| String::from_utf8_lossy(line)));
    let Some(first) = lines.first().map(|line| line.trim()) else { return Ok(()) };
    let is_indented = |line: &str| line.starts_with([' ', '\t']);
    let second = lines.get(1).map(|line| &**line);
    let why = if input.has_extension(&["csv", "tsv"]) {
        return Err("add --csv to send each row as a JSON object, or --lines to send each line as it is".to_owned());
    } else if input.has_extension(&["json"]) && first.starts_with('[') && second.is_none() {
        return Err(format!("this is a JSON array; {ARRAY_REMEDY}"));
    } else if is_record_line(first) {
        return Err("this is the output of `consume --json`; add --records to copy the records, or --lines".to_owned());
    } else if first.starts_with(['{', '['])
        && first.ends_with(',')
        && !is_open_json(first.as_bytes())
        && second.is_some_and(|second| is_indented(second) || input.has_extension(&["json"]))
    {
        "the input looks like indented JSON, but is not valid; correct it, or"
    } else if is_xml_document(first, &lines[1..], input.has_extension(&["xml"])) {
        "the input is XML that spans lines;"
    } else {
        return Ok(());
    };
    Err(format!("{why} {REMEDY}"))
}

/// Whether the input is one XML document, as opposed to one document per line, or lines that start with a syslog
/// priority such as `<13>`.
fn is_xml_document(first: &str, rest: &[Cow<'_, str>], is_named_xml: bool) -> bool {
    let has_end_tag = first.contains("</") || first.ends_with("/>");
    let is_markup = first.ends_with('>') || !first.contains('>');
    let is_inner = |line: &Cow<'_, str>| {
        line.starts_with("</") || (line.starts_with([' ', '\t']) && (!has_end_tag || line.trim().starts_with('<')))
    };
    first.starts_with('<')
        && !rest.is_empty()
        && (first.ends_with("?>") || (is_named_xml && !has_end_tag) || (is_markup && rest.iter().any(is_inner)))
}

/// Whether the line is the valid start of an object or array.
pub fn is_open_json(line: &[u8]) -> bool {
    matches!(line.first(), Some(b'{' | b'[')) && serde_json::from_slice::<IgnoredAny>(line).is_err_and(|it| it.is_eof())
}
