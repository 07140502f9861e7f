//! Translates a pattern of `java.util.regex` for fancy-regex.
//!
//! In Java, `\w`, `\d`, `\s`, the POSIX classes and case-insensitive matching cover only ASCII unless
//! a flag says otherwise, and character classes have another syntax.

use crate::error::TlsError;

/// Java's name of a class, its ASCII members, and its members with the flag `U`.
const CLASSES: [(&str, &str, &str); 18] = [
    ("d", "0-9", r"\d"),
    ("w", "0-9A-Za-z_", r"\w"),
    ("s", r"\t-\r ", r"\s"),
    ("h", r"\t\p{Zs}\x{180e}", r"\t\p{Zs}\x{180e}"),
    ("v", r"\n-\r\x{85}\x{2028}\x{2029}", r"\n-\r\x{85}\x{2028}\x{2029}"),
    ("Lower", "a-z", r"\p{Lowercase}"),
    ("Upper", "A-Z", r"\p{Uppercase}"),
    ("Alpha", "A-Za-z", r"\p{Alphabetic}"),
    ("Digit", "0-9", r"\d"),
    ("Alnum", "0-9A-Za-z", r"\d\p{Alphabetic}"),
    ("Punct", "[:punct:]", r"\p{P}"),
    ("Graph", "[:graph:]", r"[^\s\p{Cc}\p{Cn}]"),
    ("Print", "[:print:]", r"[^\p{Zl}\p{Zp}\p{Cc}\p{Cn}]"),
    ("Blank", r"\t ", r"\t\p{Zs}"),
    ("Cntrl", "[:cntrl:]", r"\p{Cc}"),
    ("XDigit", "0-9A-Fa-f", r"\d\p{Hex_Digit}"),
    ("Space", r"\t-\r ", r"\s"),
    ("javaLetterOrDigit", r"\p{L}\d", r"\p{L}\d"),
];
const MAX_CLASS_DEPTH: usize = 32;

pub(crate) fn translate(pattern: &str) -> Result<String, TlsError> {
    let unquoted = without_quotes(pattern);
    let mut translator = Translator { rest: &unquoted, flags: String::new(), outer_flags: Vec::new() };
    translator.pattern().ok_or_else(|| {
        TlsError::new("the pattern has an unbalanced bracket, or an invalid range, escape sequence or flag")
    })
}

/// Replaces `\Q…\E` by escaped characters.
fn without_quotes(pattern: &str) -> String {
    let (mut plain, mut chars) = (String::new(), pattern.chars());
    while let Some(c) = chars.next() {
        match (c, chars.as_str().strip_prefix('Q')) {
            ('\\', Some(rest)) => {
                let (quoted, rest) = rest.split_once(r"\E").unwrap_or((rest, ""));
                plain.extend(quoted.chars().map(escaped));
                chars = rest.chars();
            }
            ('\\', None) => plain.extend([c].into_iter().chain(chars.next())),
            _ => plain.push(c),
        }
    }
    plain
}

fn escaped(c: char) -> String {
    format!(r"\x{{{:x}}}", u32::from(c))
}

enum Atom {
    Literal(char),
    Translated(String),
}

struct Translator<'a> {
    rest: &'a str,
    /// The letters of the flags that are on.
    flags: String,
    /// The flags to restore at the end of each open group.
    outer_flags: Vec<String>,
}

impl<'a> Translator<'a> {
    fn take(&mut self) -> Option<char> {
        let c = self.rest.chars().next()?;
        self.rest = &self.rest[c.len_utf8()..];
        Some(c)
    }

    fn take_significant(&mut self) -> Option<char> {
        loop {
            match self.take()? {
                '#' if self.flags.contains('x') => _ = self.until('\n')?,
                c if self.flags.contains('x') && c.is_ascii_whitespace() => {}
                c => return Some(c),
            }
        }
    }

    fn skip(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).map(|rest| self.rest = rest).is_some()
    }

    fn until(&mut self, end: char) -> Option<&'a str> {
        let (before, after) = self.rest.split_once(end)?;
        self.rest = after;
        Some(before)
    }

    fn pattern(&mut self) -> Option<String> {
        let mut out = String::new();
        while let Some(c) = self.take_significant() {
            out += &match c {
                '(' => self.group()?,
                ')' => {
                    self.flags = self.outer_flags.pop()?;
                    c.to_string()
                }
                '{' => format!("{{{}}}", self.until('}')?),
                '.' if self.flags.contains('s') => "(?s:.)".to_owned(),
                '.' if !self.flags.contains('d') => r"[^\n\r\x{85}\x{2028}\x{2029}]".to_owned(),
                '^' | '$' if self.flags.contains('m') => format!("(?m:{c})"),
                '.' | '^' | '$' | '|' | '*' | '+' | '?' => c.to_string(),
                _ => {
                    let text = match self.atom(c, 0)? {
                        Atom::Literal(c) => format!("[{}]", self.range(c, c)),
                        Atom::Translated(text) => text,
                    };
                    // If `text` is not a character class, it is a back reference or an assertion.
                    let is_unicode = self.flags.contains(['u', 'U']) || !text.starts_with('[');
                    if self.flags.contains('i') && is_unicode { format!("(?i:{text})") } else { text }
                }
            };
        }
        Some(out)
    }

    fn group(&mut self) -> Option<String> {
        self.outer_flags.push(self.flags.clone());
        if !self.skip("?") {
            return Some("(".to_owned());
        }
        if let Some(kind) = ["=", "!", "<=", "<!", ">"].into_iter().find(|kind| self.skip(kind)) {
            return Some(format!("(?{kind}"));
        }
        if self.skip("<") || self.skip("P<") {
            return Some(format!("(?<{}>", self.until('>')?));
        }
        let mut is_on = true;
        loop {
            match self.take()? {
                ':' => return Some("(?:".to_owned()),
                ')' => return self.outer_flags.pop().map(|_| String::new()),
                '-' => is_on = false,
                flag if "idmsuxU".contains(flag) => {
                    self.flags.retain(|other| other != flag);
                    self.flags.extend(is_on.then_some(flag));
                }
                _ => return None,
            }
        }
    }

    fn atom(&mut self, first: char, depth: usize) -> Option<Atom> {
        match first {
            '[' if depth == MAX_CLASS_DEPTH => None,
            '[' => self.class(depth + 1).map(Atom::Translated),
            '\\' => self.escape(),
            c => Some(Atom::Literal(c)),
        }
    }

    /// Translates a character class. A `-` forms a range only between two characters, and a leading `]` is a literal.
    fn class(&mut self, depth: usize) -> Option<String> {
        let (negation, mut members) = (if self.skip("^") { "^" } else { "" }, String::new());
        loop {
            members += &match self.take_significant()? {
                ']' if !members.is_empty() => return Some(format!("[{negation}{members}]")),
                '&' if self.skip("&") => "&&".to_owned(),
                c => match self.atom(c, depth)? {
                    Atom::Literal(low)
                        if !self.rest.starts_with("-]") && !self.rest.starts_with("-[") && self.skip("-") =>
                    {
                        let c = self.take_significant()?;
                        let Atom::Literal(high) = self.atom(c, depth)? else { return None };
                        (low <= high).then(|| self.range(low, high))?
                    }
                    Atom::Literal(c) => self.range(c, c),
                    Atom::Translated(text) => text,
                },
            };
        }
    }

    fn range(&self, low: char, high: char) -> String {
        // A single character becomes a range too, so that `[:alpha:]` is not taken for a POSIX class.
        let mut members = format!("{}-{}", escaped(low), escaped(high));
        if self.flags.contains('i') {
            let letters = (low..=high.min('z')).filter(char::is_ascii_alphabetic);
            members.extend(letters.flat_map(|c| [c.to_ascii_lowercase(), c.to_ascii_uppercase()]));
        }
        members
    }

    fn escape(&mut self) -> Option<Atom> {
        let translated = |text| Some(Atom::Translated(text));
        Some(Atom::Literal(match self.take()? {
            't' => '\t',
            'n' => '\n',
            'r' => '\r',
            'f' => '\x0c',
            'a' => '\x07',
            'e' => '\x1b',
            'c' => char::from_u32(u32::from(self.take()?) ^ 64)?,
            '0' => self.code(8, if self.rest.starts_with(['0', '1', '2', '3']) { 3 } else { 2 })?,
            'x' if self.skip("{") => char::from_u32(u32::from_str_radix(self.until('}')?, 16).ok()?)?,
            'x' => self.code(16, 2)?,
            'u' => self.code(16, 4)?,
            'k' => return translated(format!(r"\k{}>", self.until('>')?)),
            c @ ('p' | 'P') => {
                let name = if self.skip("{") { self.until('}')?.to_owned() } else { self.take()?.to_string() };
                return translated(self.named_class(&name, c == 'P'));
            }
            c if "dwshvDWSHV".contains(c) => {
                return translated(self.named_class(&c.to_ascii_lowercase().to_string(), c.is_ascii_uppercase()));
            }
            c if "AbBGRzZ123456789".contains(c) => return translated(format!(r"\{c}")),
            c if c.is_ascii_alphabetic() => return None,
            c => c,
        }))
    }

    fn code(&mut self, radix: u32, max_digits: usize) -> Option<char> {
        let (digits, rest) =
            self.rest.split_at(self.rest.chars().take(max_digits).take_while(|c| c.is_digit(radix)).count());
        self.rest = rest;
        char::from_u32(u32::from_str_radix(digits, radix).ok()?)
    }

    fn named_class(&self, name: &str, is_negated: bool) -> String {
        let negation = if is_negated { "^" } else { "" };
        let name = match name {
            "Lower" | "Upper" if self.flags.contains('i') => "Alpha",
            "Ll" | "Lu" | "Lt" if self.flags.contains('i') => "LC",
            _ => name,
        };
        let bare = name.trim_start_matches("Is").trim_start_matches("java");
        match CLASSES.iter().find(|(known, ..)| [name, bare].contains(known)) {
            Some((_, ascii, _)) if bare == name && !self.flags.contains('U') => format!("[{negation}{ascii}]"),
            Some((_, _, unicode)) => format!("[{negation}{unicode}]"),
            None => format!(r"[{negation}\p{{{bare}}}]"),
        }
    }
}
