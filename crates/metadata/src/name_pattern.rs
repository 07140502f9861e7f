//! Regular expressions in RE2 syntax, which Kafka uses for topic subscriptions (KIP-848) and for the filter of
//! ListTransactions (KIP-1152).
//!
//! Patterns are translated to the syntax of the `regex` crate, which differs from RE2 in these points:
//!
//! - the meaning of `[`, `&&`, `--` and `~~` inside a character class
//! - the meaning of `\<`, a lone `{` and octal escapes
//! - `\d`, `\s`, `\w` and `\b` are not limited to ASCII

use regex::Regex;

/// The largest count that RE2 allows in a repetition such as `x{n,m}`.
const MAX_REPEATS: u32 = 1_000;
/// A class that matches nothing.
const NOTHING: &str = r"[^\x{0}-\x{10ffff}]";
const POSIX_CLASSES: [&str; 14] = [
    "alnum", "alpha", "ascii", "blank", "cntrl", "digit", "graph", "lower", "print", "punct", "space", "upper", "word",
    "xdigit",
];

/// A compiled RE2 regular expression that selects names, such as topic names. It must match the whole name.
#[derive(Debug, Clone)]
pub struct NamePattern(Regex);

impl NamePattern {
    /// Compiles an expression that matches arbitrary Unicode names.
    ///
    /// # Errors
    /// The expression is invalid or too large. The error is a one-line reason.
    pub fn new(pattern: &str) -> Result<NamePattern, String> {
        NamePattern::compile(Translator { rest: pattern, is_ascii: false })
    }

    /// Compiles an expression for topic names. Topic names are ASCII, so Unicode classes are restricted to ASCII, which
    /// keeps the compiled expression small.
    ///
    /// # Errors
    /// As for [`NamePattern::new`].
    pub fn of_topics(pattern: &str) -> Result<NamePattern, String> {
        NamePattern::compile(Translator { rest: pattern, is_ascii: true })
    }

    fn compile(translator: Translator<'_>) -> Result<NamePattern, String> {
        let whole = format!(r"\A(?:{})\z", translator.expression()?);
        Regex::new(&whole).map(NamePattern).map_err(|error| match error {
            // A syntax error has several lines, which quote the expression. Only the last line has the reason.
            regex::Error::Syntax(text) => {
                text.lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned()
            }
            other => other.to_string(),
        })
    }

    pub fn matches(&self, name: &str) -> bool {
        self.0.is_match(name)
    }
}

/// Translates RE2's syntax to that of the `regex` crate. Error messages use RE2's wording.
struct Translator<'a> {
    rest: &'a str,
    is_ascii: bool,
}

type Translated = Result<String, &'static str>;

impl<'a> Translator<'a> {
    fn expression(mut self) -> Translated {
        let mut out = String::new();
        let mut depth = 0_usize;
        let mut follows_repetition = false;
        while !self.rest.is_empty() {
            let repetition = self.repetition()?;
            if std::mem::replace(&mut follows_repetition, repetition.is_some()) && repetition.is_some() {
                return Err("invalid nested repetition operator");
            }
            if let Some(repetition) = repetition {
                out.push_str(repetition);
                continue;
            }
            let piece = if self.take(r"\Q") {
                let (quoted, rest) = self.rest.split_once(r"\E").unwrap_or((self.rest, ""));
                self.rest = rest;
                regex_syntax::escape(quoted)
            } else if self.take("(") {
                let opening = self.opening()?;
                depth += usize::from(opening.ends_with(':'));
                opening
            } else if self.take(")") {
                depth = depth.checked_sub(1).ok_or("unexpected )")?;
                ")".to_owned()
            } else if self.take("[") {
                self.class()?
            } else {
                self.atom()?
            };
            out.push_str(&piece);
        }
        if depth == 0 { Ok(out) } else { Err("missing closing )") }
    }

    /// Consumes `text` if the remaining input starts with it. Returns whether it did.
    fn take(&mut self, text: &str) -> bool {
        let rest = self.rest.strip_prefix(text);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    /// Consumes up to `most` characters while `fits` returns true.
    fn take_while(&mut self, most: usize, fits: impl Fn(char) -> bool) -> &'a str {
        let end = self.rest.chars().take(most).take_while(|next| fits(*next)).map(char::len_utf8).sum();
        let (taken, rest) = self.rest.split_at(end);
        self.rest = rest;
        taken
    }

    fn next_char(&mut self) -> Option<char> {
        self.take_while(1, |_| true).chars().next()
    }

    /// Consumes and returns a repetition operator, if one comes next. A `{` that does not start a repetition is a
    /// literal.
    fn repetition(&mut self) -> Result<Option<&'a str>, &'static str> {
        let start = self.rest;
        if self.take("{") {
            let inside = self.take_while(usize::MAX, |next| next.is_ascii_digit() || next == ',');
            let (least, most) = inside.split_once(',').unwrap_or((inside, ""));
            let is_number =
                |text: &str| text == "0" || !(text.is_empty() || text.starts_with('0') || text.contains(','));
            if !(self.take("}") && is_number(least) && (most.is_empty() || is_number(most))) {
                self.rest = start;
                return Ok(None);
            }
            let is_allowed =
                |text: &str| text.is_empty() || text.parse::<u32>().is_ok_and(|count| count <= MAX_REPEATS);
            if !is_allowed(least) || !is_allowed(most) {
                return Err("invalid repeat count");
            }
        } else if self.take_while(1, |next| "*+?".contains(next)).is_empty() {
            return Ok(None);
        }
        self.take("?");
        Ok(Some(&start[..start.len() - self.rest.len()]))
    }

    /// Translates what follows a `(`: the start of a group, which ends in `:`, or a change of flags.
    fn opening(&mut self) -> Translated {
        const UNSUPPORTED: &str = "invalid or unsupported Perl syntax";
        if self.take("?P<") || self.take("?<") {
            let name = self.take_while(usize::MAX, |next| next.is_ascii_alphanumeric() || next == '_');
            return if !name.is_empty() && self.take(">") {
                Ok("(?:".to_owned())
            } else {
                Err("invalid named capture")
            };
        }
        if !self.take("?") {
            return Ok("(?:".to_owned());
        }
        let flags = self.take_while(usize::MAX, |next| "imsU-".contains(next));
        let (on, off) = flags.split_once('-').unwrap_or((flags, ""));
        if flags.ends_with('-') || off.contains('-') {
            return Err(UNSUPPORTED);
        }
        // RE2 allows a flag to be repeated but the `regex` crate does not, so emit each flag once.
        let set: String = "imsU".chars().filter(|flag| on.contains(*flag) && !off.contains(*flag)).collect();
        let unset: String = "imsU".chars().filter(|flag| off.contains(*flag)).collect();
        let flags = if unset.is_empty() { set } else { format!("{set}-{unset}") };
        match self.next_char() {
            Some(')') if flags.is_empty() => Ok(String::new()),
            Some(end @ (':' | ')')) => Ok(format!("(?{flags}{end}")),
            _ => Err(UNSUPPORTED),
        }
    }

    fn atom(&mut self) -> Translated {
        if let Some(same) = [".", "^", "$", "|", r"\A", r"\z"].into_iter().find(|text| self.take(text)) {
            return Ok(same.to_owned());
        }
        if let Some(boundary) = [r"\b", r"\B"].into_iter().find(|text| self.take(text)) {
            return Ok(format!("(?-u:{boundary})"));
        }
        match self.named_class()? {
            Some(class) => Ok(class),
            None => self.character().map(literal),
        }
    }

    /// Translates a character class after its opening `[`. A leading `]` is a literal.
    fn class(&mut self) -> Translated {
        let negation = if self.take("^") { "^" } else { "" };
        let mut items = String::new();
        while items.is_empty() || !self.take("]") {
            if self.rest.is_empty() {
                return Err("missing closing ]");
            }
            if let Some((name, rest)) = self.rest.strip_prefix("[:").and_then(|rest| rest.split_once(":]")) {
                if !POSIX_CLASSES.contains(&name.strip_prefix('^').unwrap_or(name)) {
                    return Err("invalid character class range");
                }
                items.extend(["[:", name, ":]"]);
                self.rest = rest;
            } else if let Some(class) = self.named_class()? {
                items.push_str(&class);
            } else {
                items.push_str(&literal(self.character()?));
                if self.rest != "-" && !self.rest.starts_with("-]") && self.take("-") {
                    items.push('-');
                    items.push_str(&literal(self.character()?));
                }
            }
        }
        Ok(format!("[{negation}{items}]"))
    }

    /// Consumes and translates a Perl class such as `\d` or a Unicode class such as `\pL`, if one comes next.
    fn named_class(&mut self) -> Result<Option<String>, &'static str> {
        let perl = [(r"\d", r"\D", "0-9"), (r"\s", r"\S", r"\t\n\f\r\x20"), (r"\w", r"\W", "0-9A-Za-z_")];
        for (name, opposite, items) in perl {
            if self.take(name) {
                return Ok(Some(format!("[{items}]")));
            }
            if self.take(opposite) {
                return Ok(Some(format!("[^{items}]")));
            }
        }
        let mut is_negated = self.take(r"\P");
        if !is_negated && !self.take(r"\p") {
            return Ok(None);
        }
        let is_long = self.take("{");
        is_negated ^= is_long && self.take("^");
        let name =
            self.take_while(if is_long { usize::MAX } else { 1 }, |next| next.is_ascii_alphabetic() || next == '_');
        if !name.starts_with(|first: char| first.is_ascii_uppercase()) || is_long && !self.take("}") {
            return Err("invalid character class range");
        }
        let items = match name {
            "Any" => r"\x{0}-\x{10ffff}".to_owned(),
            // `Cs` is the category of surrogates, which cannot occur in a UTF-8 name.
            "Cs" => NOTHING.to_owned(),
            _ if name.len() <= 2 && name != "Yi" => format!(r"\p{{gc={name}}}"),
            _ => format!(r"\p{{sc={name}}}"),
        };
        let class = format!("[{}{items}]", if is_negated { "^" } else { "" });
        Ok(Some(if self.is_ascii { format!("[{class}&&[:ascii:]]") } else { class }))
    }

    /// Consumes and returns one literal or escaped character.
    fn character(&mut self) -> Result<char, &'static str> {
        let is_escaped = self.take(r"\");
        let number = |digits: &str, radix| u32::from_str_radix(digits, radix).ok().and_then(char::from_u32);
        let octal = if is_escaped { self.take_while(3, |next| next.is_digit(8)) } else { "" };
        let found = match octal {
            "" => match self.next_char().ok_or("trailing backslash at end of expression")? {
                plain if !is_escaped || !plain.is_ascii_alphanumeric() => Some(plain),
                'x' if self.take("{") => {
                    number(self.take_while(usize::MAX, |next| next.is_ascii_hexdigit()), 16).filter(|_| self.take("}"))
                }
                'x' => Some(self.take_while(2, |next| next.is_ascii_hexdigit()))
                    .filter(|digits| digits.len() == 2)
                    .and_then(|digits| number(digits, 16)),
                letter => "afnrtv".find(letter).and_then(|index| "\x07\x0c\n\r\t\x0b".chars().nth(index)),
            },
            // A single nonzero digit would be a backreference, which RE2 does not support.
            _ if octal.len() == 1 && octal != "0" => None,
            _ => number(octal, 8),
        };
        found.ok_or("invalid escape sequence")
    }
}

fn literal(character: char) -> String {
    format!(r"\x{{{:x}}}", u32::from(character))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_matches_whole_names_as_in_re2() {
        // The pattern, a name that matches, and one that does not.
        let cases = [
            ("orders.*", "orders-eu", "my-orders"),
            ("^orders|payments$", "payments", "orders-eu"),
            ("(?i)ORDERS", "orders", "order"),
            ("(?ii-s:A)b(?)", "ab", "aB"),
            (r"\Qa.b\E.*", "a.b-1", "axb-1"),
            (r"\Qa.b", "a.b", "axb"),
            (r"\w+\.\d\b", "log.7", "log.x"),
            (r"[^_]\S*", "shown", "_hidden"),
            (r"\pL\p{Lu}\p{Latin}\PL\p{^N}\P{^Nd}\p{Any}", "aBc.x1-", "abc.x1-"),
            (r"[\p{Greek}\p{Cs}\p{Yi}\d]+", "17", "a"),
            (r"(?i)\p{Lu}", "a", "1"),
            ("[.[]a", ".a", "xa"),
            ("[]a]", "a", "b"),
            ("[a&&b]", "a", "c"),
            ("[+--a]", "-", "b"),
            ("[a~~a]", "a", "b"),
            (r"[\w-.]+", "a-b.c", "a/b"),
            ("[a-c-][[:digit:]][[:^alpha:]]", "-1.", "d1."),
            (r"a\<?\_\-", "a_-", "a-"),
            (r"\141\x62\x{63}\0?", "abc", "ab"),
            ("a{2}b{1,}?c{0,1}", "aabb", "abb"),
            ("a|{|b{,2}|c{01}|}", "a", "b"),
            ("(?P<x>a)(?<y>b)é?", "ab", "a"),
        ];
        for (pattern, matching, other) in cases {
            for compile in [NamePattern::new, NamePattern::of_topics] {
                let compiled = compile(pattern).unwrap_or_else(|error| panic!("{pattern}: {error}"));
                assert!(compiled.matches(matching) && !compiled.matches(other), "{pattern}");
            }
        }
        assert!(NamePattern::of_topics(r"\pL{1,249}").is_ok());
        assert!(NamePattern::new(r"\pL\p{Greek}").unwrap().matches("éλ"));
        assert!(!NamePattern::new(r"\w").unwrap().matches("é"));
    }

    #[test]
    fn what_re2_rejects_is_rejected() {
        let cases = [
            "[",
            "[]",
            "[a-",
            "[z-a]",
            "[[:nope:]]",
            "(a",
            "a)|(b",
            "*",
            "a**",
            "a++",
            "a{1001}",
            "a{2,1}",
            r"\",
            r"\1",
            r"\8",
            r"\y",
            r"\u0041",
            r"\x4",
            r"\p{Nope}",
            r"\p{L",
            "(?=a)",
            "(?x)a",
            "(?i-)",
            "(?<",
        ];
        for invalid in cases {
            let error = NamePattern::new(invalid).expect_err(invalid);
            assert!(!error.is_empty() && !error.contains('\n'), "{invalid}: {error}");
        }
    }

    /// Checks that Cargo.toml enables the Unicode tables of `regex-syntax`. Compiling patterns would not detect a table
    /// that release builds lack, because proptest enables all tables in test builds.
    #[test]
    fn the_release_has_the_unicode_tables() {
        let line = include_str!("../../../Cargo.toml").lines().find(|line| line.starts_with("regex-syntax"));
        for table in ["unicode-case", "unicode-gencat", "unicode-script"] {
            assert!(line.is_some_and(|line| line.contains(table)), "{table}");
        }
    }
}
