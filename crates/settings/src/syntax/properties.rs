//! Parser for Java's `.properties` syntax, the format of `server.properties`. Comments start with
//! `#` or `!`; `=`, `:` or white space separates key and value; a backslash at the end of a line
//! continues it on the next; other backslashes start an escape.

/// One `key = value` of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Property {
    /// With escapes resolved.
    pub key: String,
    /// With escapes resolved, and without trailing white space, which Kafka removes too.
    pub value: String,
    /// The line of the key, counted from 1.
    pub line: usize,
}

/// A line with a broken escape.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: \\u must be followed by four hexadecimal digits, got {found:?}; write a backslash as \\\\")]
pub struct PropertiesError {
    /// Counted from 1.
    pub line: usize,
    /// The text after `\u`.
    pub found: String,
}

/// Parses a whole file. A key that occurs twice is returned twice; callers let the later one win,
/// as Java does.
///
/// # Errors
/// Only a broken `\uXXXX` escape is an error. Java's syntax accepts everything else.
pub fn parse(text: &str) -> Result<Vec<Property>, PropertiesError> {
    properties(text).collect()
}

/// Like [`parse`], but returns one property at a time. For a file of many short lines, a list of
/// all properties takes many times the size of the file.
pub fn properties(text: &str) -> impl Iterator<Item = Result<Property, PropertiesError>> {
    let mut lines = natural_lines(text).enumerate();
    std::iter::from_fn(move || {
        let is_property = |start: &str| !start.is_empty() && !start.starts_with(['#', '!']);
        let (index, start) = lines
            .by_ref()
            .map(|(index, line)| (index, line.trim_start_matches(BLANKS)))
            .find(|(_, start)| is_property(start))?;
        let mut logical = start.to_owned();
        while ends_in_continuation(&logical) {
            logical.pop();
            match lines.next() {
                Some((_, next)) => logical.push_str(next.trim_start_matches(BLANKS)),
                None => break,
            }
        }
        Some(property(&logical, index + 1))
    })
}

/// Parses a logical line: a line joined with its continuations.
fn property(logical: &str, line: usize) -> Result<Property, PropertiesError> {
    let (key, value) = split_key(logical);
    let value = unescape(value, line)?;
    Ok(Property { key: unescape(key, line)?, value: value.trim_end().to_owned(), line })
}

const BLANKS: [char; 3] = [' ', '\t', '\u{c}'];

/// Lines ended by `\n`, `\r` or `\r\n`.
fn natural_lines(text: &str) -> impl Iterator<Item = &str> {
    text.split('\n').flat_map(|line| line.strip_suffix('\r').unwrap_or(line).split('\r'))
}

fn ends_in_continuation(line: &str) -> bool {
    line.bytes().rev().take_while(|b| *b == b'\\').count() % 2 == 1
}

/// Splits a line at its first unescaped separator: white space, `=` or `:`. White space around `=`
/// and `:` belongs to the separator.
fn split_key(line: &str) -> (&str, &str) {
    let mut escaped = false;
    let end = line
        .char_indices()
        .find(|(_, c)| {
            let separates = !escaped && (BLANKS.contains(c) || matches!(c, '=' | ':'));
            escaped = !escaped && *c == '\\';
            separates
        })
        .map_or(line.len(), |(at, _)| at);
    let rest = line[end..].trim_start_matches(BLANKS);
    let value = rest.strip_prefix(['=', ':']).unwrap_or(rest).trim_start_matches(BLANKS);
    (&line[..end], value)
}

fn unescape(text: &str, line: usize) -> Result<String, PropertiesError> {
    let mut plain = String::with_capacity(text.len());
    // Java writes a character above U+FFFF as two escapes, a surrogate pair. They are collected
    // here and decoded together.
    let mut units: Vec<u16> = Vec::new();
    let mut rest = text.chars();
    while let Some(c) = rest.next() {
        let escape = if c == '\\' { rest.next() } else { None };
        if escape == Some('u') {
            let digits: String = rest.by_ref().take(4).collect();
            let is_hex = digits.len() == 4 && digits.bytes().all(|b| b.is_ascii_hexdigit());
            match u16::from_str_radix(&digits, 16) {
                Ok(unit) if is_hex => units.push(unit),
                _ => return Err(PropertiesError { line, found: digits }),
            }
            continue;
        }
        flush_units(&mut units, &mut plain);
        match (c, escape) {
            ('\\', Some('t')) => plain.push('\t'),
            ('\\', Some('n')) => plain.push('\n'),
            ('\\', Some('r')) => plain.push('\r'),
            ('\\', Some('f')) => plain.push('\u{c}'),
            ('\\', Some(other)) => plain.push(other),
            ('\\', None) => {}
            (other, _) => plain.push(other),
        }
    }
    flush_units(&mut units, &mut plain);
    Ok(plain)
}

fn flush_units(units: &mut Vec<u16>, plain: &mut String) {
    plain.push_str(&String::from_utf16_lossy(units));
    units.clear();
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn pairs(text: &str) -> Vec<(String, String)> {
        parse(text).unwrap().into_iter().map(|p| (p.key, p.value)).collect()
    }

    #[test]
    fn every_form_of_java_syntax_is_parsed() {
        for (text, key, value) in [
            ("a=b", "a", "b"),
            ("a:b", "a", "b"),
            ("a b", "a", "b"),
            ("  a \t=  b  ", "a", "b"),
            ("a", "a", ""),
            ("a=", "a", ""),
            ("a==b", "a", "=b"),
            ("a = : b", "a", ": b"),
            ("a\\=b=c", "a=b", "c"),
            ("a\\ b c", "a b", "c"),
            ("a=b\\\n   c", "a", "bc"),
            ("a=b\\\\\nc=d", "a", "b\\"),
            ("a=\\u0041\\t\\q", "a", "A\tq"),
            ("a=\\ud83d\\ude00", "a", "😀"),
            ("a=b\\", "a", "b"),
            ("a=x # no comment", "a", "x # no comment"),
            ("# comment \\\na=b", "a", "b"),
            ("! comment\r\n\r\na=b\r\n", "a", "b"),
        ] {
            assert_eq!(pairs(text)[0], (key.to_owned(), value.to_owned()), "{text:?}");
        }
        assert_eq!(pairs("# only\n\n   \n! comments"), []);
    }

    #[test]
    fn a_property_has_the_line_number_of_its_key() {
        let properties = parse("# one\na=b\\\n c\n\nd=e").unwrap();
        assert_eq!(properties.iter().map(|p| p.line).collect::<Vec<_>>(), [2, 5]);
    }

    #[test]
    fn the_error_for_a_broken_unicode_escape_names_the_line() {
        let error = parse("a=b\nc=\\u12").unwrap_err();
        assert_eq!(error, PropertiesError { line: 2, found: "12".to_owned() });
        assert!(parse("a=\\u+123").is_err());
    }

    fn escape(text: &str, key: bool) -> String {
        let mut out = String::new();
        for (i, c) in text.chars().enumerate() {
            match c {
                '\n' => out.push_str("\\n"),
                '\r' => out.push_str("\\r"),
                '\t' => out.push_str("\\t"),
                '\u{c}' => out.push_str("\\f"),
                ' ' if key || i == 0 => out.push_str("\\ "),
                '\\' | '=' | ':' | '#' | '!' => out.extend(['\\', c]),
                c if c.is_ascii() => out.push(c),
                c => {
                    let mut units = [0; 2];
                    for unit in c.encode_utf16(&mut units) {
                        out.push_str(&format!("\\u{unit:04x}"));
                    }
                }
            }
        }
        out
    }

    proptest! {
        #[test]
        fn escaped_text_is_parsed_back_unchanged(key in "\\PC{1,12}", value in "(\\PC|[\n\t\r]){0,20}") {
            let read = pairs(&format!("{}={}", escape(&key, true), escape(&value, false)));
            prop_assert_eq!(read, vec![(key, value.trim_end().to_owned())]);
        }

        #[test]
        fn parsing_never_panics(text in "(\\PC|[\\\\u=:#! \n\r]){0,80}") {
            if let Ok(properties) = parse(&text) {
                prop_assert!(properties.len() <= text.lines().count() + text.matches('\r').count() + 1);
            }
        }
    }
}
