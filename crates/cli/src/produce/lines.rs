//! Input without a flag for its format: lines, or JSON objects that span lines. Anything else that line breaks would
//! cut into pieces is rejected in a named file. Standard input and pipes are sent line by line with a warning, because
//! a log can contain anything, unless they begin with a JSON array or a line of `consume --json`.

use std::collections::VecDeque;
use std::io::{self, BufRead, Read};

use raftsman_kafka_tools::console_producer::Lines;
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::guess::{ARRAY_REMEDY, HEAD_LINES, REMEDY, check_head, cut_binary, is_binary, is_open_json};
use super::input::Input;
use super::reader::Reader;
use crate::records::line::is_record_line;

/// An object that has not ended by then is taken for a mistake.
const MAX_OBJECT_BYTES: usize = 128 << 20;

pub fn unreadable(error: io::Error) -> String {
    format!("cannot read the input: {error}")
}

/// Takes the number of a record's first line, and its text.
type Emit<'a> = dyn FnMut(usize, &[u8]) -> Result<(), String> + 'a;

/// Calls `emit` for each record.
pub fn read(input: &Input, reader: &Reader, warn: &dyn Fn(String), emit: &mut Emit<'_>) -> Result<(), String> {
    let mut bytes = input.open().map_err(unreadable)?;
    let guesses = !reader.lines && reader.key_separator.is_none();
    if guesses && input.is_named_file() {
        let head = bytes.fill_buf().map_err(unreadable)?;
        let ends_with_line = head.ends_with(b"\n");
        let head = Lines::new(head).and_then(|lines| lines.collect::<io::Result<Vec<_>>>()).map_err(unreadable)?;
        if is_binary(&head, ends_with_line) {
            return emit(1, &only_line(bytes)?);
        }
        check_head(input, &head)?;
    }
    let mut texts = Texts::new(bytes)?;
    let mut state = if guesses { State::Start } else { State::Lines };
    let mut head = guesses.then(Vec::new);
    while let Some(mut line) = texts.next_line()? {
        let number = texts.number;
        let is_null = reader.null_marker.as_ref().is_some_and(|marker| marker.as_bytes() == line);
        let is_record = is_null || !line.trim_ascii().is_empty();
        let is_first = state == State::Start;
        let mut doubt = if is_record { state.join(&mut line, is_null, &mut texts)? } else { None };
        if let Some(why) = doubt.take_if(|why| input.is_named_file() || (is_first && why.ends_with(ARRAY_REMEDY))) {
            return Err(why);
        }
        if let Some(head) = head.as_mut().filter(|head| head.len() < HEAD_LINES && doubt.is_none()) {
            head.push(line.clone());
            doubt = doubt_about(input, head);
            if let Some(why) = doubt.take_if(|_| is_first && is_record_line(&String::from_utf8_lossy(&line))) {
                return Err(why);
            }
        }
        if let Some(why) = doubt {
            warn(format!("each line is sent as a record, although {why}"));
            head = None;
        }
        if is_record {
            emit(number, &line)?;
        }
    }
    Ok(())
}

/// Asked after each of the first lines, so that the result does not depend on how many have arrived.
fn doubt_about(input: &Input, head: &[Vec<u8>]) -> Option<String> {
    if input.is_named_file() {
        None
    } else if head.len() > 1 && is_binary(head, true) {
        Some(cut_binary())
    } else {
        check_head(input, head).err()
    }
}

/// What the input has consisted of so far.
#[derive(Clone, Copy, PartialEq)]
enum State {
    Start,
    JsonLines,
    IndentedJson,
    Lines,
}

impl State {
    /// Adds the rest of the object that the line opens. If the input stops being JSON, returns why and consumes nothing.
    fn join(&mut self, line: &mut Vec<u8>, is_null: bool, texts: &mut Texts) -> Result<Option<String>, String> {
        let before = std::mem::replace(self, State::Lines);
        let expects_json = before != State::JsonLines;
        let trimmed = line.trim_ascii();
        let opens = match trimmed.first() {
            _ if before == State::Lines => return Ok(None),
            Some(b'[') => expects_json && is_open_json(trimmed),
            _ => is_open_json(trimmed) && texts.peek()?.is_some_and(|next| continues(trimmed, next, expects_json)),
        };
        let rest = if opens { texts.complete_json(line.clone())? } else { Rest::Missing };
        match rest {
            Rest::Invalid(why) => return Ok(Some(why)),
            Rest::Complete(json) => {
                *line = json.into_bytes();
                *self = State::IndentedJson;
            }
            Rest::Missing if before == State::IndentedJson => {
                if !is_null && serde_json::from_slice::<IgnoredAny>(line).is_err() {
                    return Ok(Some(format!("line {} follows indented JSON, but is not JSON; {REMEDY}", texts.number)));
                }
                *self = before;
            }
            Rest::Missing if is_null || trimmed.starts_with(b"{") => *self = State::JsonLines,
            Rest::Missing => {}
        }
        Ok(None)
    }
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

/// A binary file is a record only if no line break cuts it.
fn only_line(mut bytes: impl BufRead) -> Result<Vec<u8>, String> {
    let mut line = Vec::new();
    bytes.read_until(b'\n', &mut line).map_err(unreadable)?;
    if line.contains(&b'\n') || line.contains(&b'\r') { Err(cut_binary()) } else { Ok(line) }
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

/// What follows a line that opens an object.
pub enum Rest {
    /// The whole object, as one line.
    Complete(String),
    /// The input has no more text.
    Missing,
    Invalid(String),
}

/// Numbered lines.
pub struct Texts {
    lines: Lines<'static>,
    /// The lines that have been read, but not consumed.
    ahead: VecDeque<Vec<u8>>,
    /// The number of the line that was read last.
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

    /// Reads the rest of the object that `first` opens. Its lines are consumed only if it is complete.
    pub fn complete_json(&mut self, first: Vec<u8>) -> Result<Rest, String> {
        let (number, length) = (self.number, first.len());
        let is_array = first.trim_ascii_start().starts_with(b"[");
        let limit = if is_array { length } else { MAX_OBJECT_BYTES };
        let mut rest = Continued { texts: self, text: first, position: 0, limit };
        let parsed = IgnoredAny::deserialize(&mut serde_json::Deserializer::from_reader(&mut rest));
        let Continued { text: json, position, .. } = rest;
        let invalid =
            |why: &str| Rest::Invalid(format!("the JSON that starts in line {number} is not valid: {why}; {REMEDY}"));
        let rest = match parsed {
            Err(error) if error.is_io() => return Err(error.to_string()),
            _ if json[length..].trim_ascii().is_empty() => Rest::Missing,
            _ if is_array => Rest::Invalid(format!("line {number} starts a JSON array; {ARRAY_REMEDY}")),
            Ok(_) if json[position..].trim_ascii().is_empty() => match str::from_utf8(&json) {
                Ok(json) => return Ok(Rest::Complete(compact(json))),
                Err(_) => invalid("it has another encoding, so save the file as UTF-8"),
            },
            Ok(_) => invalid(&format!("text follows it in line {}", self.number)),
            Err(error) if error.is_eof() => {
                invalid(if json.len() > limit { "it is too large" } else { "it does not end" })
            }
            Err(error) => {
                let message = error.to_string();
                invalid(&format!("{} in line {}", message.split(" at line").next().unwrap_or_default(), self.number))
            }
        };
        let lines = json.split(|byte| *byte == b'\n').skip(1).map(Vec::from);
        self.ahead = lines.chain(std::mem::take(&mut self.ahead)).collect();
        self.number = number;
        Ok(rest)
    }
}

/// Decodes a line as UTF-8. Other encodings are rejected, because their code page cannot be determined.
pub fn text(bytes: Vec<u8>, number: usize) -> Result<String, String> {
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
                return Ok(0);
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
