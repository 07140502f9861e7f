//! Scans a `.proto` file before it is parsed. Rejects a file that is too large or too deeply nested, to bound the
//! parser's stack and memory use.

use crate::format::{MAX_SCHEMA_BYTES, MAX_SCHEMA_DEPTH};

const MAX_TOKENS: usize = 400_000;

pub const NO_EDITIONS: &str = "Protobuf editions are not supported; use syntax \"proto2\" or \"proto3\"";

/// Returns the text with blanks in place of comments, or a problem with its offset.
pub fn without_comments(text: &str) -> Result<String, (usize, String)> {
    let mut kept = String::with_capacity(text.len());
    let mut cost = Cost::default();
    let (mut offset, mut previous) = (0, ["", ""]);
    while let Some(first) = text[offset..].chars().next() {
        let rest = &text[offset..];
        let is_line_comment = rest.starts_with("//") || (first == '#' && cost.depth > 0);
        let (length, is_comment) = if is_line_comment {
            (rest.find('\n').unwrap_or(rest.len()), true)
        } else if let Some(comment) = rest.strip_prefix("/*") {
            (comment.find("*/").ok_or((offset, "unterminated comment".to_owned()))? + 4, true)
        } else {
            (token_length(rest, first), false)
        };
        let token = &rest[..length];
        if is_comment {
            kept.extend(token.chars().map(|letter| if letter == '\n' { letter } else { ' ' }));
        } else {
            // `protox` takes `extensions 5 to 5 [options]`, but not `extensions 5 [options]`.
            if token == "[" && cost.ranges > 0 && matches!(previous[0], "extensions" | ",") && is_number(previous[1]) {
                kept.extend([" to ", previous[1]]);
            }
            if !first.is_whitespace() {
                previous = [previous[1], token];
                cost.add(token).map_err(|why| (offset, why))?;
            }
            kept.push_str(token);
        }
        offset += length;
    }
    Ok(kept)
}

fn is_number(token: &str) -> bool {
    token.starts_with(|first: char| first.is_ascii_digit())
}

pub fn token_length(text: &str, first: char) -> usize {
    let is_word = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    if is_word(first) {
        return text.find(|letter| !is_word(letter)).unwrap_or(text.len());
    }
    if first != '"' && first != '\'' {
        return first.len_utf8();
    }
    let mut escaped = false;
    for (offset, letter) in text.char_indices().skip(1) {
        if letter == '\n' || (letter == first && !escaped) {
            return offset + 1;
        }
        escaped = letter == '\\' && !escaped;
    }
    text.len()
}

#[derive(Default)]
struct Cost {
    tokens: usize,
    bytes: usize,
    depth: usize,
    /// The ranges so far, while an `extensions` statement lists them.
    ranges: usize,
    /// The depth of such a statement's options, and its ranges: each gets a copy of the options.
    copies: Option<(usize, usize)>,
}

impl Cost {
    fn add(&mut self, token: &str) -> Result<(), String> {
        match token {
            "edition" if self.tokens == 0 => return Err(NO_EDITIONS.to_owned()),
            "extensions" if self.ranges == 0 => self.ranges = 1,
            "," if self.ranges > 0 => self.ranges += 1,
            ";" => self.ranges = 0,
            "{" | "[" | "<" => {
                self.depth += 1;
                if token == "[" && self.ranges > 1 && self.copies.is_none() {
                    self.copies = Some((self.depth, self.ranges));
                }
                self.ranges = 0;
            }
            "}" | "]" | ">" => {
                self.copies.take_if(|(depth, _)| token == "]" && *depth >= self.depth);
                self.depth = self.depth.saturating_sub(1);
            }
            _ => {}
        }
        let copies = self.copies.map_or(1, |(_, copies)| copies);
        self.tokens += copies;
        self.bytes += copies * token.len();
        if self.depth > MAX_SCHEMA_DEPTH {
            return Err(format!("brackets nest deeper than {MAX_SCHEMA_DEPTH} levels"));
        }
        if self.tokens > MAX_TOKENS || self.bytes > MAX_SCHEMA_BYTES {
            return Err(format!("the file is too large: the limit is {MAX_TOKENS} tokens or {MAX_SCHEMA_BYTES} bytes"));
        }
        Ok(())
    }
}
