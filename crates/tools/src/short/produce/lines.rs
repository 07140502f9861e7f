//! Input without a flag for its format: lines, or JSON objects that span lines. Anything else that line breaks would
//! cut into pieces is rejected.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::io::{self, BufRead, Read};
use std::sync::Once;

use serde::Deserialize;
use serde::de::IgnoredAny;

use super::input::Input;
use super::reader::Reader;
use crate::console_producer::Lines;
use crate::output::complain;
use crate::short::record_line::is_record_line;

/// An object that has not ended by then is taken for a mistake.
const MAX_OBJECT_BYTES: usize = 128 << 20;
/// How many lines may show that the input is no list of lines.
const HEAD_LINES: usize = 6;
/// So much valid UTF-8 is no binary data.
const CERTAIN_TEXT_BYTES: usize = 4 << 10;
const REMEDY: &str = "add --whole-file to send it as one record, or --lines to send each line";
const ARRAY_REMEDY: &str = "add --json-array to send each item, or --whole-file to send it as one record";

pub fn unreadable(error: io::Error) -> String {
    format!("cannot read the input: {error}")
}

/// Takes the number of a record's first line, and its text.
type Emit<'a> = dyn FnMut(usize, &[u8]) -> Result<(), String> + 'a;

/// Calls `emit` for each record.
pub fn read(input: &Input, reader: &Reader, emit: &mut Emit<'_>) -> Result<(), String> {
    let mut bytes = input.open().map_err(unreadable)?;
    let head = bytes.fill_buf().map_err(unreadable)?;
    if head.is_empty() {
        return Ok(());
    }
    let ends_with_line = head.ends_with(b"\n");
    let head = Lines::new(head).and_then(|lines| lines.collect::<io::Result<Vec<_>>>()).map_err(unreadable)?;
    let mut may_be_json = !reader.lines && reader.key_separator.is_none();
    if may_be_json && is_binary(&head, ends_with_line) {
        return emit(1, &only_line(bytes, input.is_stream())?);
    }
    if may_be_json {
        check_head(input, &head)?;
    }
    let mut texts = Texts::new(bytes)?;
    let (mut is_first, mut is_indented) = (true, false);
    while let Some(mut line) = texts.next_line()? {
        let (number, trimmed) = (texts.number, line.trim_ascii());
        let is_null = reader.null_marker.as_ref().is_some_and(|marker| marker.as_bytes() == line);
        if trimmed.is_empty() && !is_null {
            continue;
        }
        let expects_json = is_first || is_indented;
        let opens = may_be_json
            && match trimmed.first() {
                Some(b'[') => expects_json && is_open_json(trimmed),
                _ => is_open_json(trimmed) && texts.peek()?.is_some_and(|next| continues(trimmed, next, expects_json)),
            };
        if opens && let Some(json) = texts.complete_json(line.clone())? {
            (line, is_indented) = (json.into_bytes(), true);
        } else if is_indented && !is_null && serde_json::from_slice::<IgnoredAny>(&line).is_err() {
            return Err(format!("line {number}: it follows indented JSON, but is not JSON; {REMEDY}"));
        }
        may_be_json &= is_indented || is_null || line.trim_ascii_start().starts_with(b"{");
        is_first = false;
        emit(number, &line)?;
    }
    Ok(())
}

/// Whether the `next` line belongs to the object that `line` opens. Otherwise, `line` is a broken object of one line.
fn continues(line: &[u8], next: &[u8], expects_json: bool) -> bool {
    match (next.first(), line.last()) {
        (Some(b' ' | b'\t' | b'"' | b',' | b'}' | b']'), _) => true,
        (Some(b'{'), Some(b'{')) => false,
        (_, Some(b'[' | b'{')) => expects_json,
        (Some(b'{' | b'['), _) => expects_json && serde_json::from_slice::<IgnoredAny>(next).is_err(),
        _ => false,
    }
}

/// Text can have control characters or an encoding such as Latin-1, but not both.
fn is_binary(lines: &[Vec<u8>], ends_with_line: bool) -> bool {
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

/// Binary data is a record only if no line break cuts it. In a pipe, `echo` may have added one at the end.
fn only_line(mut bytes: impl BufRead, is_stream: bool) -> Result<Vec<u8>, String> {
    let mut line = Vec::new();
    bytes.read_until(b'\n', &mut line).map_err(unreadable)?;
    let has_more = line.ends_with(b"\n") && !bytes.fill_buf().map_err(unreadable)?.is_empty();
    line.pop_if(|last| is_stream && *last == b'\n');
    if has_more || line.contains(&b'\n') || line.contains(&b'\r') {
        return Err(format!("the input is binary, and has line breaks; {REMEDY}. If it is text, save it as UTF-8"));
    }
    Ok(line)
}

/// Rejects the kinds of files whose lines are not meant as records.
fn check_head(input: &Input, head: &[Vec<u8>]) -> Result<(), String> {
    let lines = head.iter().filter(|line| !line.trim_ascii().is_empty()).take(HEAD_LINES);
    let lines = Vec::from_iter(lines.map(|line| String::from_utf8_lossy(line)));
    let Some(first) = lines.first().map(|line| line.trim()) else { return Ok(()) };
    let is_indented = |line: &str| line.starts_with([' ', '\t']);
    let opens =
        |pair: &[Cow<'_, str>]| matches!(pair[0].trim_end(), "{" | "[") && pair[1].trim_start().starts_with(['"', '{']);
    let second = lines.get(1).map(|line| &**line);
    let why = if input.has_extension(&["csv", "tsv"]) {
        return Err("add --csv to send each row as a JSON object, or --lines to send each line as it is".to_owned());
    } else if input.has_extension(&["json"]) && first.starts_with('[') && second.is_none() {
        return Err(format!("this is a JSON array; {ARRAY_REMEDY}"));
    } else if is_record_line(first) {
        let why = "this is the output of `consume --json`; add --records to copy the records, or --lines";
        if !input.is_standard_input() {
            return Err(why.to_owned());
        }
        // Scripts for 0.3.0 may archive such lines, which arrive whole. A redirected file is read twice.
        static WARNING: Once = Once::new();
        WARNING.call_once(|| complain!("WARN each whole line becomes a value: {why}"));
        return Ok(());
    } else if !first.starts_with(['{', '[']) && lines.windows(2).any(opens) && ends_with_json(input, head) {
        "the input has other text above indented JSON; remove that text, or"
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

/// A log that quotes indented JSON goes on with other lines.
fn ends_with_json(input: &Input, head: &[Vec<u8>]) -> bool {
    let last = head.iter().rfind(|line| !line.trim_ascii().is_empty());
    input.has_extension(&["json"]) || last.is_some_and(|line| matches!(line[0], b'}' | b']' | b' ' | b'\t'))
}

/// Unlike lines that each have a document, or that start with a syslog priority such as `<13>`.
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
fn is_open_json(line: &[u8]) -> bool {
    matches!(line.first(), Some(b'{' | b'[')) && serde_json::from_slice::<IgnoredAny>(line).is_err_and(|it| it.is_eof())
}

/// Removes the white space between tokens, so that indentation and line ends do not reach the record.
pub fn compact(json: &str) -> String {
    let (mut is_quoted, mut is_escaped) = (false, false);
    let keeps = |character: &char| {
        is_quoted ^= *character == '"' && !is_escaped;
        is_escaped = *character == '\\' && !is_escaped;
        is_quoted || !character.is_ascii_whitespace()
    };
    json.chars().filter(keeps).collect()
}

/// Numbered lines.
pub struct Texts {
    lines: Lines<Box<dyn BufRead>>,
    /// The lines that [`peek`](Texts::peek) has read.
    ahead: VecDeque<Vec<u8>>,
    /// Of the line that was read last.
    pub number: usize,
}

impl Texts {
    pub fn of(input: &Input) -> Result<Texts, String> {
        Texts::new(input.open().map_err(unreadable)?)
    }

    fn new(bytes: Box<dyn BufRead>) -> Result<Texts, String> {
        Ok(Texts { lines: Lines::new(bytes).map_err(unreadable)?, ahead: VecDeque::new(), number: 0 })
    }

    fn next_line(&mut self) -> Result<Option<Vec<u8>>, String> {
        self.number += 1;
        self.ahead.pop_front().map(Ok).or_else(|| self.lines.next()).transpose().map_err(unreadable)
    }

    /// The next line that is not blank.
    fn peek(&mut self) -> Result<Option<&[u8]>, String> {
        while self.ahead.back().is_none_or(|line| line.trim_ascii().is_empty()) {
            let Some(line) = self.lines.next().transpose().map_err(unreadable)? else { return Ok(None) };
            self.ahead.push_back(line);
        }
        Ok(self.ahead.back().map(Vec::as_slice))
    }

    pub fn next_text(&mut self) -> Result<Option<String>, String> {
        self.next_line()?.map(|line| text(line, self.number)).transpose()
    }

    /// Reads the rest of the object that `first` opens, and returns it as one line. `None` if the input has no more text.
    pub fn complete_json(&mut self, first: Vec<u8>) -> Result<Option<String>, String> {
        let (number, length) = (self.number, first.len());
        let is_array = first.trim_ascii_start().starts_with(b"[");
        let limit = if is_array { length } else { MAX_OBJECT_BYTES };
        let mut rest = Continued { texts: self, text: first, position: 0, limit };
        let parsed = IgnoredAny::deserialize(&mut serde_json::Deserializer::from_reader(&mut rest));
        let Continued { text: json, position, .. } = rest;
        let invalid = |why: &str| Err(format!("the JSON that starts in line {number} is not valid: {why}; {REMEDY}"));
        match parsed {
            _ if json[length..].trim_ascii().is_empty() => Ok(None),
            _ if is_array => Err(format!("line {number}: this is a JSON array; {ARRAY_REMEDY}")),
            Ok(_) if json[position..].trim_ascii().is_empty() => Ok(Some(compact(&text(json, number)?))),
            Ok(_) => invalid(&format!("text follows it in line {}", self.number)),
            Err(error) if error.is_eof() => invalid("it does not end"),
            Err(error) if error.is_io() => invalid(&error.to_string()),
            Err(error) => {
                let message = error.to_string();
                invalid(&format!("{} in line {}", message.split(" at line").next().unwrap_or_default(), self.number))
            }
        }
    }
}

/// There is no telling which code page other bytes belong to.
fn text(bytes: Vec<u8>, number: usize) -> Result<String, String> {
    let text = String::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
    text.ok_or_else(|| {
        format!("line {number}: the text is not UTF-8; save the file as UTF-8 (in Excel, \"CSV UTF-8\")")
    })
}

/// Gives a parser one line at a time, so that it never waits for input beyond the end of its value.
struct Continued<'a> {
    texts: &'a mut Texts,
    text: Vec<u8>,
    position: usize,
    /// No line is added to more text than this.
    limit: usize,
}

impl Read for Continued<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.position == self.text.len() {
            if self.text.trim_ascii_end().len() > self.limit {
                return Err(io::Error::other("it is too large"));
            }
            let Some(line) = self.texts.next_line().map_err(io::Error::other)? else { return Ok(0) };
            self.text.push(b'\n');
            self.text.extend(line);
        }
        let length = (&self.text[self.position..]).read(buffer)?;
        self.position += length;
        Ok(length)
    }
}
