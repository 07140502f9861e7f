use std::fmt;

/// A shorter value is replaced only where it is a whole word, so that messages stay readable.
const MIN_EMBEDDED_BYTES: usize = 6;

/// Keeps the values that config providers have resolved out of error messages. Any property can refer to a secret,
/// also one whose value a message would normally quote.
#[derive(Clone, Default)]
pub struct Redaction {
    /// Each spelling of a value, with its placeholder.
    spellings: Vec<(String, String)>,
}

impl Redaction {
    pub fn add(&mut self, value: &str, placeholder: &str) {
        let value = value.trim();
        // A message may quote only a part of a list, a URL or a JAAS option, and may mask control characters.
        let parts = value.split(|it: char| it.is_control() || ",;?#@\"\\".contains(it)).map(str::trim);
        for part in parts.filter(|part| part.len() >= MIN_EMBEDDED_BYTES).chain([value]).filter(|it| !it.is_empty()) {
            let quoted = format!("{part:?}");
            for spelling in [part, &quoted[1..quoted.len() - 1]] {
                self.spellings.push((spelling.to_owned(), placeholder.to_owned()));
            }
        }
    }

    /// The message with placeholders in place of their values.
    pub fn apply(&self, message: &str) -> String {
        let mut redacted = String::new();
        let mut rest = message;
        while let Some(next) = rest.chars().next() {
            let found = self.spellings.iter().filter(|(spelling, _)| {
                rest.split_at_checked(spelling.len()).is_some_and(|(head, tail)| {
                    let is_word =
                        !redacted.ends_with(char::is_alphanumeric) && !tail.starts_with(char::is_alphanumeric);
                    head.eq_ignore_ascii_case(spelling) && (is_word || head.len() >= MIN_EMBEDDED_BYTES)
                })
            });
            if let Some((spelling, placeholder)) = found.max_by_key(|(spelling, _)| spelling.len()) {
                redacted.push_str(placeholder);
                rest = &rest[spelling.len()..];
            } else {
                redacted.push(next);
                rest = &rest[next.len_utf8()..];
            }
        }
        redacted
    }
}

impl fmt::Debug for Redaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Redaction")
    }
}
