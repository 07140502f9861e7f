//! `ssl.principal.mapping.rules`: a list of `DEFAULT` and `RULE:pattern/replacement/[LU]`.
//!
//! ACLs refer to the resulting principal names, so the names must equal those that Java produces, even where Java's
//! result is surprising.

use fancy_regex::Regex;

use crate::error::TlsError;
use crate::java_regex;

/// Rules that map a certificate's subject to a principal name. The first matching rule applies.
#[derive(Debug, Clone)]
pub struct MappingRules {
    text: String,
    rules: Vec<Rule>,
}

#[derive(Debug, Clone)]
enum Rule {
    Default,
    Replace(Box<Replace>),
}

#[derive(Debug, Clone)]
struct Replace {
    pattern: Regex,
    /// `pattern` with anchors at both ends, so that it matches only the whole subject.
    whole: Regex,
    replacement: Vec<Piece>,
    change_case: Option<fn(&str) -> String>,
}

#[derive(Debug, Clone)]
enum Piece {
    Literal(char),
    Group(usize),
}

impl Default for MappingRules {
    fn default() -> MappingRules {
        MappingRules { text: "DEFAULT".to_owned(), rules: vec![Rule::Default] }
    }
}

impl PartialEq for MappingRules {
    fn eq(&self, other: &MappingRules) -> bool {
        self.text == other.text
    }
}

impl Eq for MappingRules {}

impl MappingRules {
    pub fn parse(text: &str) -> Result<MappingRules, TlsError> {
        let mut rules = Vec::new();
        let mut rest = text;
        loop {
            rest = rest.trim_start_matches(|c: char| c == ',' || c.is_whitespace());
            if rest.is_empty() {
                return Ok(MappingRules { text: text.trim().to_owned(), rules });
            }
            let (rule, after) = next_rule(rest).map_err(|error| error.about(format!("invalid rule at `{rest}`")))?;
            rules.push(rule);
            rest = after;
        }
    }

    /// Maps a subject to a principal name. Fails if no rule matches.
    pub fn apply(&self, subject: &str) -> Result<String, TlsError> {
        for rule in &self.rules {
            let Rule::Replace(rule) = rule else { return Ok(subject.to_owned()) };
            let failed = |error| TlsError::new(format!("ssl.principal.mapping.rules fail on {subject}: {error}"));
            if let Some(name) = rule.apply(subject).map_err(failed)? {
                return Ok(name);
            }
        }
        Err(TlsError::new(format!(
            "no rule applies to the subject {subject}; add one, or DEFAULT, to ssl.principal.mapping.rules={}",
            self.text
        )))
    }
}

fn next_rule(text: &str) -> Result<(Rule, &str), TlsError> {
    let malformed = || TlsError::new("write DEFAULT or RULE:pattern/replacement/, then L or U if wanted, then a comma");
    let (rule, rest) = match text.strip_prefix("DEFAULT") {
        Some(rest) => (Rule::Default, rest),
        None => {
            let (pattern, rest) = text.strip_prefix("RULE:").and_then(until_slash).ok_or_else(malformed)?;
            let (replacement, rest) = until_slash(rest).ok_or_else(malformed)?;
            let change_case: Option<fn(&str) -> String> = match rest.chars().next() {
                Some('L') => Some(str::to_lowercase),
                Some('U') => Some(str::to_uppercase),
                _ => None,
            };
            let compile = |pattern: &str| Regex::new(pattern).map_err(|error| TlsError::new(error.to_string()));
            let pattern = java_regex::translate(pattern)?;
            let (pattern, whole) = (compile(&pattern)?, compile(&format!(r"\A(?:{pattern})\z"))?);
            let replacement = pieces(replacement, &pattern)?;
            let rule = Rule::Replace(Box::new(Replace { pattern, whole, replacement, change_case }));
            (rule, &rest[usize::from(change_case.is_some())..])
        }
    };
    let rest = rest.trim_start();
    if rest.is_empty() || rest.starts_with(',') { Ok((rule, rest)) } else { Err(malformed()) }
}

/// Splits at the first slash that has no backslash before it.
fn until_slash(text: &str) -> Option<(&str, &str)> {
    let mut chars = text.char_indices();
    while let Some((at, c)) = chars.next() {
        match c {
            '\\' => _ = chars.next(),
            '/' => return Some((&text[..at], &text[at + 1..])),
            _ => {}
        }
    }
    None
}

fn pieces(replacement: &str, pattern: &Regex) -> Result<Vec<Piece>, TlsError> {
    let groups = pattern.captures_len() - 1;
    let no_group = || TlsError::new("a $ in the replacement names no group of the pattern; write \\$ for a literal $");
    let digit = |c: &char| c.to_digit(10).map(|digit| digit as usize);
    let mut pieces = Vec::new();
    let mut chars = replacement.chars().peekable();
    while let Some(c) = chars.next() {
        pieces.push(match (c, chars.peek().and_then(digit)) {
            ('\\', _) => Piece::Literal(chars.next().unwrap_or(c)),
            // As in Java, a group reference consumes further digits as long as they form the number of an existing
            // group.
            ('$', Some(first)) if first <= groups => {
                let mut group = first;
                chars.next();
                while let Some(longer) = chars.peek().and_then(digit).map(|d| group * 10 + d).filter(|g| *g <= groups) {
                    group = longer;
                    chars.next();
                }
                Piece::Group(group)
            }
            // If the pattern has any group, Kafka treats a reference to a nonexistent group as literal text.
            ('$', Some(_)) if groups > 0 => Piece::Literal(c),
            ('$', _) => {
                chars.next_if_eq(&'{').ok_or_else(no_group)?;
                let name: String = chars.by_ref().take_while(|c| *c != '}').collect();
                Piece::Group(pattern.capture_names().position(|known| known == Some(&name)).ok_or_else(no_group)?)
            }
            _ => Piece::Literal(c),
        });
    }
    Ok(pieces)
}

impl Replace {
    /// Applies the rule if its pattern matches the whole subject. Like Kafka, this then replaces every match within the
    /// subject, even an empty match that directly follows another match.
    fn apply(&self, subject: &str) -> Result<Option<String>, fancy_regex::Error> {
        if !self.whole.is_match(subject)? {
            return Ok(None);
        }
        let (mut name, mut copied, mut from) = (String::new(), 0, 0);
        while from <= subject.len()
            && let Some(groups) = self.pattern.captures_from_pos(subject, from)?
            && let Some(found) = groups.get(0)
        {
            name.push_str(subject.get(copied..found.start()).unwrap_or_default());
            for piece in &self.replacement {
                match piece {
                    Piece::Literal(c) => name.push(*c),
                    Piece::Group(group) => name.push_str(groups.get(*group).map_or("", |group| group.as_str())),
                }
            }
            copied = found.end().max(from);
            let next_char = subject[copied..].chars().next().map_or(1, char::len_utf8);
            from = if found.start() == found.end() || copied == from { copied + next_char } else { copied };
        }
        name.push_str(&subject[copied..]);
        Ok(Some(self.change_case.map_or_else(|| name.clone(), |change| change(&name))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subjects_are_mapped_as_by_java() {
        let subject = "CN=Ann/Lee,OU=Ops,O=Köln";
        for (rules, name) in [
            ("DEFAULT", subject),
            ("RULE:^CN=(.*?),OU=Dev.*$/$1/ ,\n DEFAULT,", subject),
            ("RULE:^CN=(.*?),OU=(.*?),.*$/$1@$2/L,DEFAULT", "ann/lee@ops"),
            (r"RULE:CN=(\w+)\/(\w+),.*/$2\/$1/U", "LEE/ANN"),
            ("RULE:^CN=(?<first>[A-z]{1,3}).*/${first}$12$7/", "AnnAnn2$7"),
            ("RULE:^(?!CN=root).*O=(.*)$/$1/", "Köln"),
            ("RULE:CN=Ann/part/,RULE:^.*$/whole/", "whole"),
            ("RULE:^CN=(.*?)/$1/", "Ann/Lee,OU=Ops,O=Köln"),
            ("RULE:.*/x/", "xx"),
        ] {
            assert_eq!(MappingRules::parse(rules).unwrap().apply(subject).as_deref(), Ok(name), "{rules}");
        }
    }

    #[test]
    fn patterns_match_as_in_java() {
        for (pattern, matching, other) in [
            (r"[\w-.]+", "a-b.c", "a/b"),
            (r"[\w-_]+", "a-_", "a^"),
            ("[a-c-e]", "-", "d"),
            ("[+--]", ",", "."),
            ("[]a~~]+", "]~", "b"),
            ("[^]]", "a", "]"),
            ("[a-z&&[^b]]", "a", "b"),
            ("[[:alpha:]]", ":", "b"),
            (r"\Qa.(\E+\Q$", "a.(($", "ab($"),
            (r"[\Q^]\E]", "^", "a"),
            (r"\\Q", r"\Q", "Q"),
            (r"\w+", "Koln", "Köln"),
            (r"(?U)\w+", "Köln", "a b"),
            (r"[\W\d]", "ö", "a"),
            (r"\p{Alpha}\p{Punct}", "a$", "ö$"),
            (r"\p{IsLatin}\pL\p{javaLowerCase}", "öÖö", "öÖÖ"),
            (r"a\hb\s", "a b ", "aab "),
            (r"\<\=\@\>", "<=@>", "=@"),
            (r"\0101\x42\u0043\x{44}", "ABCD", "abcd"),
            ("(?i)k[a-c]ö", "KBö", "KBÖ"),
            ("(?iu)ö", "Ö", "o"),
            ("((?i)a)b", "Ab", "AB"),
            ("(?i:[^a])", "b", "A"),
            ("(?x) a [b c] # note", "ac", "a "),
            ("a{1,2}+b*+c}]", "aac}]", "aaac}]"),
            (r"(?<n>.)\k<n>\1", "aaa", "aab"),
            (r".*(?<!b)\Z", "ba", "ab"),
        ] {
            let rules = MappingRules::parse(&format!("RULE:{pattern}/x/")).unwrap();
            assert!(rules.apply(matching).is_ok() && rules.apply(other).is_err(), "{pattern}");
        }
        for invalid in ["[a", "a)", "[b-a]", r"[a-\w]", r"\y", r"\xg", "(?q)", &"[".repeat(100_000)] {
            assert!(MappingRules::parse(&format!("RULE:{invalid}/x/")).is_err(), "{invalid}");
        }
    }

    #[test]
    fn a_subject_that_no_rule_matches_is_rejected() {
        for rules in ["", "RULE:^CN=a$/a/"] {
            let error = MappingRules::parse(rules).unwrap().apply("CN=b").unwrap_err();
            assert!(error.to_string().starts_with("no rule applies to the subject CN=b"), "{error}");
        }
    }

    #[test]
    fn malformed_rules_are_rejected() {
        for rules in
            ["default", "DEFAULTS", "RULE:a/b", "RULE:a/b/l", "RULE:a/b/LU", "RULE:(/b/", "RULE:a/$1/", "RULE:(a)/$/"]
        {
            assert!(MappingRules::parse(rules).is_err(), "{rules}");
        }
    }
}
