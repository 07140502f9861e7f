//! Parser for JAAS configuration, as in `sasl.jaas.config`:
//! `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin"
//! password="secret";` A JAAS file has such modules in sections: `KafkaServer { … };`.
//!
//! Errors never quote the text, because it contains passwords.

use std::collections::BTreeMap;
use std::iter::Peekable;
use std::str::Chars;

const FLAGS: [&str; 4] = ["required", "requisite", "sufficient", "optional"];

/// One login module with its options.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoginModule {
    /// The name of its Java class, without the package.
    pub class: String,
    pub options: BTreeMap<String, String>,
}

#[derive(Debug, PartialEq, Eq)]
enum Token {
    /// A word, or a text in quotes.
    Text(String),
    /// One of `=;{}`.
    Sign(char),
}

/// Reads login modules, each ended by a semicolon; the last one may lack it, unless a `//` comment
/// may have swallowed it together with options.
///
/// # Errors
/// What is wrong with the text.
pub fn parse(text: &str) -> Result<Vec<LoginModule>, &'static str> {
    let (tokens, has_line_comment) = tokens(text)?;
    if has_line_comment && tokens.last().is_some_and(|last| *last != Token::Sign(';')) {
        return Err("the last login module lacks its ; after a // comment, which lasts to the end of its line");
    }
    modules(&tokens)
}

/// Reads the sections of a JAAS file.
///
/// # Errors
/// What is wrong with the text.
pub fn parse_file(text: &str) -> Result<BTreeMap<String, Vec<LoginModule>>, &'static str> {
    let (tokens, mut sections) = (tokens(text)?.0, BTreeMap::new());
    let mut rest = tokens.as_slice();
    loop {
        rest = match rest {
            [] => return Ok(sections),
            [Token::Sign(';'), rest @ ..] => rest,
            [Token::Text(name), Token::Sign('{'), rest @ ..] => {
                let end = rest.iter().position(|token| *token == Token::Sign('}')).ok_or("a section lacks its }")?;
                if sections.insert(name.clone(), modules(&rest[..end])?).is_some() {
                    return Err("two sections have the same name");
                }
                &rest[end + 1..]
            }
            _ => return Err("a section begins with its name and {, as in KafkaServer {"),
        };
    }
}

fn modules(tokens: &[Token]) -> Result<Vec<LoginModule>, &'static str> {
    tokens.split(|token| *token == Token::Sign(';')).filter(|tokens| !tokens.is_empty()).map(module).collect()
}

fn module(tokens: &[Token]) -> Result<LoginModule, &'static str> {
    let [Token::Text(class), Token::Text(flag), options @ ..] = tokens else {
        return Err("a login module begins with its class and the word required");
    };
    if !is_flag(flag) {
        return Err("after the class of a login module comes the word required");
    }
    let options = options.chunks(3).map(|option| match option {
        [Token::Text(name), Token::Sign('='), Token::Text(value)] => Ok((name.clone(), value.clone())),
        _ => Err("an option of a login module lacks its value"),
    });
    let class = class.rsplit('.').next().unwrap_or_default().to_owned();
    Ok(LoginModule { class, options: options.collect::<Result<_, _>>()? })
}

fn is_flag(word: &str) -> bool {
    FLAGS.iter().any(|known| known.eq_ignore_ascii_case(word))
}

/// The tokens, and whether the text has a `//` comment.
fn tokens(mut text: &str) -> Result<(Vec<Token>, bool), &'static str> {
    let (mut tokens, mut has_line_comment) = (Vec::new(), false);
    loop {
        text = text.trim_start();
        let Some(first) = text.chars().next() else { return Ok((tokens, has_line_comment)) };
        let is_value = tokens.last() == Some(&Token::Sign('='));
        text = if let Some(comment) = text.strip_prefix("/*").filter(|_| !is_value) {
            comment.split_once("*/").ok_or("unterminated comment")?.1
        } else if text.starts_with("//") && !is_value {
            has_line_comment = true;
            text.split_once(['\n', '\r']).map_or("", |(_, rest)| rest)
        } else if matches!(first, '"' | '\'') {
            let (quoted, length) = quoted(&text[1..], first)?;
            tokens.push(Token::Text(quoted));
            &text[length + 2..]
        } else if ends_word(first, is_value) {
            tokens.push(Token::Sign(first));
            &text[1..]
        } else {
            let after_flag = text.find('/').filter(|at| !is_value && is_flag(&text[..*at]));
            let end = after_flag.or_else(|| text.find(|c: char| ends_word(c, is_value)));
            let (word, rest) = text.split_at(end.unwrap_or(text.len()));
            tokens.push(Token::Text(word.to_owned()));
            rest
        };
    }
}

/// A word may have more characters than Java allows, such as the `=` and `//` of base64. A comment
/// that began inside a password would shorten it.
fn ends_word(c: char, is_value: bool) -> bool {
    c.is_whitespace() || c == ';' || (!is_value && matches!(c, '=' | '{' | '}'))
}

/// The text up to the closing quote with its escapes resolved, and its length as written.
fn quoted(text: &str, quote: char) -> Result<(String, usize), &'static str> {
    let mut is_escaped = false;
    let end = text.find(|c: char| {
        let ends = !is_escaped && (c == quote || c == '\n' || c == '\r');
        is_escaped = !is_escaped && c == '\\';
        ends
    });
    let end = end.filter(|end| text[*end..].starts_with(quote)).ok_or("unterminated quoted string")?;
    let (mut characters, mut plain) = (text[..end].chars().peekable(), String::new());
    while let Some(character) = characters.next() {
        plain.extend(if character == '\\' { escaped(&mut characters) } else { Some(character) });
    }
    Ok((plain, end))
}

/// What follows a backslash, as Java's `StreamTokenizer` reads it.
fn escaped(characters: &mut Peekable<Chars<'_>>) -> Option<char> {
    Some(match characters.next()? {
        'a' => '\x07',
        'b' => '\x08',
        'f' => '\x0c',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'v' => '\x0b',
        first @ '0'..='7' => {
            let more = std::iter::from_fn(|| characters.next_if(|c| c.is_digit(8)));
            let digits = std::iter::once(first).chain(more.take(if first <= '3' { 2 } else { 1 }));
            char::from_u32(digits.filter_map(|digit| digit.to_digit(8)).fold(0, |code, digit| code * 8 + digit))?
        }
        other => other,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_read_as_java_reads_them() {
        for (written, value) in [
            (r#"a = "x;y=\"z\\""#, r#"x;y="z\"#),
            (r#"a='it\'s "so"'"#, r#"it's "so""#),
            (r#"a="\t\101\477\q""#, "\tA'7q"),
            (r#""a"="http://h/* */""#, "http://h/* */"),
            ("a=c2VjcmV0==", "c2VjcmV0=="),
            ("a=Q//x9/*Z", "Q//x9/*Z"),
            ("a=//x9", "//x9"),
            ("a=/*x9", "/*x9"),
            ("/* a=no; */ a=yes // a=no;\n", "yes"),
            ("a=\"\" // it's empty\r", ""),
        ] {
            let modules = parse(&format!("org.PlainLoginModule required\n{written}; Scram REQUIRED/**/;")).unwrap();
            assert_eq!((&*modules[0].class, &*modules[1].class), ("PlainLoginModule", "Scram"), "{written}");
            assert_eq!(modules[0].options, [("a".to_owned(), value.to_owned())].into(), "{written}");
        }
        assert_eq!(parse(" ; \n"), Ok(Vec::new()));
        let options = parse("A required user_a://b=Q//x user_bob=b").unwrap().remove(0).options;
        assert_eq!([&options["user_a://b"], &options["user_bob"]], ["Q//x", "b"]);
    }

    #[test]
    fn a_file_has_sections() {
        let sections = parse_file("// x\nKafkaServer{A required a=\"}\";B optional;};\nout.KafkaServer {\n};").unwrap();
        let sizes: Vec<_> = sections.iter().map(|(name, modules)| (name.as_str(), modules.len())).collect();
        assert_eq!(sizes, [("KafkaServer", 2), ("out.KafkaServer", 0)]);
        for (text, word) in [("A required;", "section begins"), ("S { A required;", "}"), ("S {}; S {};", "same")] {
            assert!(parse_file(text).unwrap_err().contains(word), "{text}");
        }
    }

    #[test]
    fn mistakes_are_named_without_the_text() {
        for (text, word) in [
            ("A", "required"),
            ("A username=a", "required"),
            ("A required username", "value"),
            ("A required password=\"secret", "unterminated"),
            ("A required password=\"secret\n user_a=\"b\";", "unterminated"),
            ("A required /* user_a=b;", "unterminated"),
            ("A required user_a=b // and Bob: user_bob=c;", "lacks its ;"),
        ] {
            assert!(parse(text).unwrap_err().contains(word), "{text}");
        }
    }
}
