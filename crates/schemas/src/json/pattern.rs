//! Regular expressions in the syntax of ECMA 262, matched without backtracking.

use std::iter::Peekable;
use std::str::Chars;

use regex::Regex;

use super::clip;
use super::model::{Budget, GaveUp};

const MAX_PATTERN_BYTES: usize = 4096;
const MAX_GROUP_DEPTH: usize = 20;

/// About how many states the automata of all patterns of a schema may have together.
pub(super) const MAX_STATES: usize = 100_000;
const STATES_OF_ANY_PATTERN: usize = 200;
const STATES_OF_UNICODE_CLASS: usize = 300;
/// Of a class such as `.`, which has characters of all lengths in UTF-8.
const STATES_OF_WIDE_CLASS: usize = 8;

const SPACES: &str = r"\t-\r\x20\xA0\x{1680}\x{2000}-\x{200A}\x{2028}\x{2029}\x{202F}\x{205F}\x{3000}\x{FEFF}";

/// Java's names for classes of ASCII, as in `\p{Alnum}`.
const POSIX_CLASSES: [&str; 12] =
    ["Alnum", "Alpha", "Blank", "Cntrl", "Digit", "Graph", "Lower", "Print", "Punct", "Space", "Upper", "XDigit"];

pub(super) struct Pattern {
    text: String,
    /// How many characters and classes it has when its repetitions are written out.
    positions: usize,
    /// `None` if it is too large or has a lookaround, a backreference or flags. Its text can still
    /// be compared.
    matcher: Option<Regex>,
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Pattern {
    /// Takes its states from `states_left` before any of them is built.
    pub(super) fn new(text: &str, states_left: &mut usize) -> Result<Self, String> {
        if text.len() > MAX_PATTERN_BYTES {
            return Err(format!("it is longer than {MAX_PATTERN_BYTES} bytes"));
        }
        let mut translation = Translation { rest: text.chars().peekable(), out: String::new(), unsupported: false };
        let size = translation.group(0)?;
        *states_left = states_left
            .checked_sub(STATES_OF_ANY_PATTERN)
            .ok_or("the schema's patterns are too many or too large; use maxLength in place of long repetitions")?;
        let mut matcher = None;
        if size.states <= *states_left {
            *states_left -= size.states;
            let compiled = compile(&translation.out)?;
            matcher = (!translation.unsupported).then_some(compiled);
        }
        Ok(Self { text: text.to_owned(), positions: size.positions, matcher })
    }

    pub(super) fn text(&self) -> &str {
        &self.text
    }

    pub(super) fn matches(&self, text: &str, budget: &mut Budget) -> Result<bool, GaveUp> {
        let Some(matcher) = &self.matcher else {
            let pattern = clip(&self.text);
            let why = "is too large or has a lookaround, a backreference or flags";
            return Err(GaveUp(format!("the pattern {pattern} {why}")));
        };
        budget.spend(4)?;
        budget.spend_bytes(text.len().saturating_mul(self.positions + 1))?;
        Ok(matcher.is_match(text))
    }

    /// Whether both are anchored and begin with different letters, as `^s_` and `^i_` do.
    pub(super) fn excludes(&self, other: &Self) -> bool {
        self.prefix().bytes().zip(other.prefix().bytes()).any(|(ours, theirs)| ours != theirs)
    }

    fn prefix(&self) -> &str {
        let Some(rest) = self.text.strip_prefix('^').filter(|rest| !rest.contains('|')) else { return "" };
        let end = rest.find(|c: char| !c.is_ascii_alphanumeric() && c != '_' && c != '-').unwrap_or(rest.len());
        let last_is_optional = rest[end..].starts_with(['?', '*', '{']);
        &rest[..end.saturating_sub(usize::from(last_is_optional))]
    }
}

fn compile(regex: &str) -> Result<Regex, String> {
    let last_line = |error: regex::Error| {
        error.to_string().lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned()
    };
    Regex::new(regex).map_err(last_line)
}

#[derive(Clone, Copy, Default)]
struct Size {
    positions: usize,
    states: usize,
}

impl Size {
    fn add(&mut self, other: Size, times: usize) {
        self.positions = self.positions.saturating_add(other.positions.saturating_mul(times));
        self.states = self.states.saturating_add(other.states.saturating_mul(times));
    }
}

enum Atom {
    Char(u32),
    /// In Rust's syntax, with its number of states.
    Class(String, usize),
}

/// Rewrites a pattern in the syntax of the crate `regex`, and measures it.
struct Translation<'a> {
    rest: Peekable<Chars<'a>>,
    out: String,
    unsupported: bool,
}

impl Translation<'_> {
    fn eat(&mut self, prefix: &str) -> bool {
        let mut ahead = self.rest.clone();
        let found = prefix.chars().all(|c| ahead.next() == Some(c));
        if found {
            self.rest = ahead;
        }
        found
    }

    fn until(&mut self, end: char) -> String {
        self.rest.by_ref().take_while(|c| *c != end).collect()
    }

    /// Translates up to the group's `)`, or at depth 0 up to the end.
    fn group(&mut self, depth: usize) -> Result<Size, String> {
        let mut size = Size::default();
        loop {
            let mut atom = Size { positions: 1, states: 1 };
            match self.rest.next() {
                None if depth == 0 => return Ok(size),
                Some(')') if depth > 0 => return Ok(size),
                None | Some(')') => return Err("its parentheses do not match".to_owned()),
                Some('(') if depth == MAX_GROUP_DEPTH => {
                    return Err(format!("its groups nest more than {MAX_GROUP_DEPTH} deep"));
                }
                Some('(') => {
                    self.open_group();
                    atom.add(self.group(depth + 1)?, 1);
                    self.out.push(')');
                }
                Some('*' | '+' | '?') => return Err("a quantifier has nothing to repeat".to_owned()),
                Some(c @ ('^' | '$' | '|')) => self.out.push(c),
                Some('[') => atom.states = self.class()?,
                Some('.') => {
                    atom.states = self.push(Atom::Class(r"[^\n\r\x{2028}\x{2029}]".into(), STATES_OF_WIDE_CLASS));
                }
                Some('\\') if self.eat("b") => self.out.push_str(r"(?-u:\b)"),
                Some('\\') if self.eat("B") => self.out.push_str(r"(?-u:\B)"),
                Some('\\') if self.eat("A") => self.out.push_str(r"\A"),
                Some('\\') if self.eat("z") || self.eat("Z") => self.out.push_str(r"\z"),
                Some(c) => {
                    let read = self.atom(c)?;
                    atom.states = self.push(read);
                }
            }
            size.add(atom, self.quantifier());
        }
    }

    fn open_group(&mut self) {
        if ["?=", "?!", "?<=", "?<!"].iter().any(|lookaround| self.eat(lookaround)) {
            self.unsupported = true;
        } else if self.eat("?<") || self.eat("?P<") {
            self.until('>');
        } else if !self.eat("?:") && self.eat("?") {
            // Flags and atomic groups, which Java and Python have.
            self.unsupported = true;
        }
        self.out.push_str("(?:");
    }

    /// Returns how many copies of the preceding atom the automaton has.
    fn quantifier(&mut self) -> usize {
        let mut copies = 1;
        if let Some(c) = self.rest.next_if(|c| matches!(c, '*' | '+' | '?')) {
            self.out.push(c);
        } else if self.rest.peek() == Some(&'{') {
            let range: String = self.rest.clone().skip(1).take_while(|c| c.is_ascii_digit() || *c == ',').collect();
            let braces = format!("{{{range}}}");
            if !range.starts_with(|c: char| c.is_ascii_digit()) || !self.eat(&braces) {
                return 1;
            }
            self.out.push_str(&braces);
            let counts = range.split(',').filter(|count| !count.is_empty());
            copies = counts.map(|count| count.parse().unwrap_or(usize::MAX)).fold(1, usize::max);
        } else {
            return 1;
        }
        // Laziness does not change whether there is a match.
        self.eat("?");
        copies
    }

    fn class(&mut self) -> Result<usize, String> {
        let negated = self.eat("^");
        if self.eat("]") {
            self.out.push_str(if negated { r"[\x00-\x{10FFFF}]" } else { r"[^\x00-\x{10FFFF}]" });
            return Ok(STATES_OF_WIDE_CLASS);
        }
        self.out.push_str(if negated { "[^" } else { "[" });
        let mut states = if negated { STATES_OF_WIDE_CLASS } else { 0 };
        while !self.eat("]") {
            let first = self.class_atom()?;
            let is_char = matches!(first, Atom::Char(_));
            states += self.push(first);
            if is_char && self.rest.clone().nth(1) != Some(']') && self.eat("-") {
                let last = self.class_atom()?;
                self.out.push_str(if matches!(last, Atom::Char(_)) { "-" } else { r"\-" });
                states += self.push(last) - 1;
            }
        }
        self.out.push(']');
        Ok(states)
    }

    fn class_atom(&mut self) -> Result<Atom, String> {
        let first = self.rest.next().ok_or("a [ is not closed")?;
        self.atom(first)
    }

    fn atom(&mut self, first: char) -> Result<Atom, String> {
        if first != '\\' {
            return Ok(Atom::Char(first.into()));
        }
        let escaped = self.rest.next().ok_or("it ends in a backslash")?;
        let class = |members: &str, states: usize| match escaped.is_lowercase() {
            true => Atom::Class(format!("[{members}]"), states),
            false => Atom::Class(format!("[^{members}]"), states + STATES_OF_WIDE_CLASS),
        };
        Ok(match escaped {
            'd' | 'D' => class("0-9", 1),
            'w' | 'W' => class("0-9A-Za-z_", 2),
            's' | 'S' => class(SPACES, STATES_OF_WIDE_CLASS),
            'p' | 'P' => {
                let name = if self.eat("{") { self.until('}') } else { self.rest.next().into_iter().collect() };
                match POSIX_CLASSES.contains(&name.as_str()) {
                    true => class(&format!("[:{}:]", name.to_ascii_lowercase()), 4),
                    false => class(&format!(r"\p{{{name}}}"), STATES_OF_UNICODE_CLASS),
                }
            }
            '1'..='9' | 'k' => {
                self.unsupported = true;
                Atom::Char(0)
            }
            '0' => Atom::Char(0),
            'b' => Atom::Char(8),
            't' => Atom::Char(9),
            'n' => Atom::Char(10),
            'v' => Atom::Char(11),
            'f' => Atom::Char(12),
            'r' => Atom::Char(13),
            'c' => Atom::Char(self.rest.next_if(char::is_ascii_alphabetic).ok_or(r"\c needs a letter")? as u32 % 32),
            'x' => Atom::Char(self.hex(2)?),
            'u' => Atom::Char(match self.hex(4)? {
                high @ 0xD800..0xDC00 if self.eat(r"\u") => 0x10000 + ((high & 0x3FF) << 10) + (self.hex(4)? & 0x3FF),
                code => code,
            }),
            c if c.is_ascii_alphabetic() => return Err(format!(r"\{c} is not a known escape")),
            c => Atom::Char(c.into()),
        })
    }

    fn hex(&mut self, digits: usize) -> Result<u32, String> {
        let text = if self.eat("{") { self.until('}') } else { self.rest.by_ref().take(digits).collect() };
        u32::from_str_radix(&text, 16).map_err(|_| format!("{} is not a hexadecimal number", clip(&text)))
    }

    /// Returns the atom's number of states.
    fn push(&mut self, atom: Atom) -> usize {
        let (text, states) = match atom {
            Atom::Char(code) => (format!(r"\x{{{code:X}}}"), if code < 0x80 { 1 } else { 4 }),
            Atom::Class(text, states) => (text, states),
        };
        self.out.push_str(&text);
        states
    }
}
