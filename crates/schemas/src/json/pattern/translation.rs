//! Rewrites a pattern for the crates `regex` and `fancy-regex`, and measures it. The syntax is that
//! of ECMA 262, with the additions of Java, in which Confluent's serializers validate.

use std::iter::Peekable;
use std::str::Chars;

use super::last_line;
use crate::json::clip;

const MAX_GROUP_DEPTH: usize = 20;
/// Earlier releases stored larger patterns without checking their classes and counts.
const MAX_CHECKED_STATES: usize = 100_000;
const STATES_OF_UNICODE_CLASS: usize = 300;
/// Of a class such as `.`, which has characters of all lengths in UTF-8.
const STATES_OF_WIDE_CLASS: usize = 8;

const SPACES: &str = r"\t-\r\x20\xA0\x{1680}\x{2000}-\x{200A}\x{2028}\x{2029}\x{202F}\x{205F}\x{3000}\x{FEFF}";

/// Java's names for classes of ASCII, as in `\p{Alnum}`.
const POSIX_CLASSES: [&str; 12] =
    ["Alnum", "Alpha", "Blank", "Cntrl", "Digit", "Graph", "Lower", "Print", "Punct", "Space", "Upper", "XDigit"];

const HORIZONTAL_SPACES: &str = r"\t\x20\xA0\x{1680}\x{180E}\x{2000}-\x{200A}\x{202F}\x{205F}\x{3000}";
const ANY_CHARACTER: &str = r"[\x00-\x{10FFFF}]";
const NO_CHARACTER: &str = r"[^\x00-\x{10FFFF}]";
const SURROGATES: std::ops::Range<u32> = 0xD800..0xE000;

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Spelling {
    /// For `fancy-regex`.
    pub backtracks: bool,
    /// Whether `{m,n}` becomes a loop with a counter instead of `n` copies.
    pub counts: bool,
    pub captures: bool,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Size {
    /// How many characters and classes there are when repetitions are written out.
    pub positions: usize,
    /// The same for the fewest repetitions.
    pub least: usize,
    pub states: usize,
    /// A match without backtracking reads at most the text's length to this power.
    pub scans: u32,
    /// The same for the part that lookarounds and backreferences read.
    rescans: u32,
}

impl Size {
    fn add(&mut self, other: Size, Repetition { least, copies, loops }: Repetition) {
        self.positions = self.positions.saturating_add(other.positions.saturating_mul(copies));
        self.least = self.least.saturating_add(other.least.saturating_mul(least.max(1)));
        self.states = self.states.saturating_add(other.states.saturating_mul(copies));
        self.rescans = self.rescans.max(other.rescans + u32::from(loops && other.rescans > 0));
        self.scans = self.scans.max(other.scans).max(self.rescans).max(loops.into());
    }
}

#[derive(Clone, Copy)]
struct Repetition {
    least: usize,
    /// In an automaton.
    copies: usize,
    loops: bool,
}

const ONCE: Repetition = Repetition { least: 1, copies: 1, loops: false };

enum Atom {
    Char(u32),
    /// In Rust's syntax, with its number of states.
    Class(String, usize),
}

pub(super) struct Translation<'a> {
    pub out: String,
    /// Without repetitions.
    pub written: Size,
    /// The number of lookarounds, backreferences and atomic groups.
    pub fancy_parts: usize,
    pub has_backreference: bool,
    pub has_word_boundary: bool,
    rest: Peekable<Chars<'a>>,
    spelling: Spelling,
    /// The names of the capturing groups, or "".
    groups: Vec<String>,
    /// Java's flags `s` and `x`, which the translation applies itself.
    flags: String,
    syntax_error: Option<String>,
}

impl<'a> Translation<'a> {
    pub fn of(text: &'a str, spelling: Spelling) -> Result<(Self, Size), String> {
        let mut this = Self {
            out: String::new(),
            written: Size::default(),
            fancy_parts: 0,
            has_backreference: false,
            has_word_boundary: false,
            rest: text.chars().peekable(),
            spelling,
            groups: Vec::new(),
            flags: String::new(),
            syntax_error: None,
        };
        let size = this.group(0)?;
        this.syntax_error.take().filter(|_| size.states <= MAX_CHECKED_STATES).map_or(Ok((this, size)), Err)
    }

    fn check_syntax(&mut self, regex: &str) {
        if let Err(error) = regex_syntax::parse(regex) {
            self.syntax_error.get_or_insert(last_line(&error.to_string()).to_owned());
        }
    }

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
        let (mut size, mut is_quoted) = (Size::default(), false);
        loop {
            let (start, mut inner) = (self.out.len(), Size::default());
            let mut atom = Size { positions: 1, least: 1, states: 1, ..Size::default() };
            is_quoted = (is_quoted || self.eat(r"\Q")) && !self.eat(r"\E");
            match self.rest.next() {
                None if depth == 0 => return Ok(size),
                Some(c) if is_quoted => atom.states = self.push(Atom::Char(c.into())),
                Some(')') if depth > 0 => return Ok(size),
                None | Some(')') => return Err("its parentheses do not match".to_owned()),
                Some('(') if depth == MAX_GROUP_DEPTH => {
                    return Err(format!("its groups nest more than {MAX_GROUP_DEPTH} deep"));
                }
                Some('(') => inner = self.parentheses(depth + 1)?,
                Some('*' | '+' | '?') => return Err("a quantifier has nothing to repeat".to_owned()),
                Some('#') if self.flags.contains('x') => drop(self.until('\n')),
                Some(c) if c.is_ascii_whitespace() && self.flags.contains('x') => {}
                Some(c @ ('^' | '$' | '|')) => self.out.push(c),
                Some('[') => atom.states = self.class()?,
                Some('.') => {
                    let class = if self.flags.contains('s') { ANY_CHARACTER } else { r"[^\n\r\x{2028}\x{2029}]" };
                    atom.states = self.push(Atom::Class(class.into(), STATES_OF_WIDE_CLASS));
                }
                Some('\\') if self.eat("b") => self.word_boundary('b', ['!', '=']),
                Some('\\') if self.eat("B") => self.word_boundary('B', ['=', '!']),
                Some('\\') if self.eat("A") => self.out.push_str(r"\A"),
                Some('\\') if self.eat("z") || self.eat("Z") => self.out.push_str(r"\z"),
                Some('\\') if self.backreference() => atom.rescans = 1,
                Some(c) => {
                    let read = self.atom(c)?;
                    atom.states = self.push(read);
                }
            }
            if atom.states > 1 || self.out[start..].starts_with('[') {
                let class = self.out[start..].to_owned();
                self.check_syntax(&class);
            }
            self.written.add(atom, ONCE);
            atom.add(inner, ONCE);
            is_quoted = is_quoted && !self.eat(r"\E");
            size.add(atom, if is_quoted { ONCE } else { self.quantifier(start) });
        }
    }

    /// Translates from after a `(`.
    fn parentheses(&mut self, depth: usize) -> Result<Size, String> {
        let outer_flags = self.flags.clone();
        let fancy = ["?=", "?!", "?<=", "?<!", "?>"].into_iter().find(|kind| self.eat(kind));
        if let Some(kind) = fancy {
            self.fancy_parts += 1;
            self.out.extend(["(", kind]);
        } else if self.eat("?<") || self.eat("?P<") {
            let name = self.until('>');
            self.capture(name);
        } else if !self.eat("?") {
            self.capture(String::new());
        } else {
            let flags = self.read_flags();
            if self.eat(")") {
                self.out.push_str(&flags);
                return Ok(Size::default());
            }
            // Any other kind of group can be stored, and fails when it is compiled.
            let open = if self.eat(":") { "(?:" } else { "(?_" };
            self.out.extend([open, &flags]);
        }
        let mut size = self.group(depth)?;
        self.out.push(')');
        self.flags = outer_flags;
        if fancy.is_some() {
            size.rescans = size.scans;
        }
        Ok(size)
    }

    fn capture(&mut self, name: String) {
        self.groups.push(name);
        self.out.push_str(if self.spelling.captures { "(" } else { "(?:" });
    }

    /// Returns the flags that the matcher applies.
    fn read_flags(&mut self) -> String {
        let (mut passed, mut sign) = (String::new(), "");
        while let Some(flag) = self.rest.next_if(|c| "-imsux".contains(*c)) {
            match flag {
                '-' => sign = "-",
                'i' | 'm' => passed.push_str(&format!("(?{sign}{flag})")),
                _ if sign.is_empty() => self.flags.push(flag),
                _ => self.flags.retain(|set| set != flag),
            }
        }
        passed
    }

    /// Only ASCII letters form words. `fancy-regex` needs lookarounds to say that.
    fn word_boundary(&mut self, letter: char, [after_word, after_other]: [char; 2]) {
        const WORD: &str = "[0-9A-Za-z_]";
        self.has_word_boundary = true;
        self.out.push_str(&match self.spelling.backtracks {
            true => format!("(?:(?<={WORD})(?{after_word}{WORD})|(?<!{WORD})(?{after_other}{WORD}))"),
            false => format!(r"(?-u:\{letter})"),
        });
    }

    /// Translates from after a backslash, if a backreference follows.
    fn backreference(&mut self) -> bool {
        let number = if self.eat("k<") {
            let name = self.until('>');
            self.groups.iter().position(|group| *group == name).map_or(String::new(), |index| (index + 1).to_string())
        } else if matches!(self.rest.peek(), Some('1'..='9')) {
            std::iter::from_fn(|| self.rest.next_if(char::is_ascii_digit)).collect()
        } else {
            return false;
        };
        self.out.extend([r"\k<", &number, ">"]);
        self.fancy_parts += 1;
        self.has_backreference = true;
        true
    }

    /// `start` is where the repeated atom begins in the output.
    fn quantifier(&mut self, start: usize) -> Repetition {
        let mut repetition = ONCE;
        if let Some(c) = self.rest.next_if(|c| matches!(c, '*' | '+' | '?')) {
            self.out.push(c);
            repetition.loops = c != '?';
        } else if self.rest.peek() == Some(&'{') {
            let range: String = self.rest.clone().skip(1).take_while(|c| c.is_ascii_digit() || *c == ',').collect();
            let braces = format!("{{{range}}}");
            if !range.starts_with(|c: char| c.is_ascii_digit()) || !self.eat(&braces) {
                return ONCE;
            }
            self.check_syntax(&format!("a{braces}"));
            let mut counts = range.split(',').filter(|it| !it.is_empty()).map(|it| it.parse().unwrap_or(usize::MAX));
            let least = counts.next().unwrap_or(0);
            repetition = Repetition { least, copies: counts.fold(least.max(1), usize::max), loops: true };
            if self.spelling.counts {
                // An automaton cannot have the empty lookahead, so `fancy-regex` runs the loop itself.
                self.out.insert_str(start, "(?:");
                self.out.push_str("(?=))");
            }
            self.out.push_str(&braces);
        } else {
            return ONCE;
        }
        // Lazy or possessive.
        let kind = self.rest.next_if(|c| matches!(c, '?' | '+'));
        self.fancy_parts += usize::from(kind == Some('+'));
        self.out.extend(kind);
        repetition
    }

    fn class(&mut self) -> Result<usize, String> {
        let negated = self.eat("^");
        if self.eat("]") {
            self.out.push_str(if negated { ANY_CHARACTER } else { NO_CHARACTER });
            return Ok(STATES_OF_WIDE_CLASS);
        }
        self.out.push_str(if negated { "[^" } else { "[" });
        let mut states = if negated { STATES_OF_WIDE_CLASS } else { 0 };
        while !self.eat("]") {
            states += match self.class_atom()? {
                Atom::Char(first) if self.rest.clone().nth(1) != Some(']') && self.eat("-") => {
                    match self.class_atom()? {
                        Atom::Char(last) => self.range(first, last),
                        class => self.push(Atom::Char(first)) + self.push(Atom::Char('-'.into())) + self.push(class),
                    }
                }
                other => self.push(other),
            };
        }
        self.out.push(']');
        Ok(states)
    }

    /// Leaves out surrogates, which UTF-8 does not have. Returns the number of states.
    fn range(&mut self, first: u32, last: u32) -> usize {
        let (first, last) = match (SURROGATES.contains(&first), SURROGATES.contains(&last)) {
            (true, true) => return self.push(Atom::Char(first)),
            (true, false) => (SURROGATES.end, last),
            (false, true) => (first, SURROGATES.start - 1),
            (false, false) => (first, last),
        };
        let states = self.push(Atom::Char(first));
        self.out.push('-');
        states + self.push(Atom::Char(last)) - 1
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
            'h' | 'H' => class(HORIZONTAL_SPACES, STATES_OF_WIDE_CLASS),
            '0'..='7' => {
                let more = std::iter::from_fn(|| self.rest.next_if(|c| c.is_digit(8))).take(2);
                Atom::Char([escaped].into_iter().chain(more).fold(0, |code, digit| code * 8 + u32::from(digit) % 8))
            }
            'k' => Atom::Char('k'.into()),
            'a' => Atom::Char(7),
            'e' => Atom::Char(27),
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
            Atom::Char(code) if SURROGATES.contains(&code) => (NO_CHARACTER.to_owned(), 1),
            Atom::Char(code) => (format!(r"\x{{{code:X}}}"), if code < 0x80 { 1 } else { 4 }),
            Atom::Class(text, states) => (text, states),
        };
        self.out.push_str(&text);
        states
    }
}
