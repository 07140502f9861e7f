//! The tokens of field paths and filters.

/// Phones and word processors replace straight quotes with typographic ones.
const QUOTES: [(char, char); 6] = [('"', '"'), ('\'', '\''), ('`', '`'), ('“', '”'), ('„', '“'), ('‘', '’')];

/// The text that is still to be parsed.
pub(super) struct Tokens<'a>(pub &'a str);

impl<'a> Tokens<'a> {
    pub fn is_empty(&self) -> bool {
        self.0.trim_start().is_empty()
    }

    /// Consumes a symbol, or a whole keyword in any case.
    pub fn accept(&mut self, token: &str) -> bool {
        let Some((start, rest)) = self.0.trim_start().split_at_checked(token.len()) else { return false };
        let splits_word = token.ends_with(char::is_alphabetic) && rest.starts_with(char::is_alphanumeric);
        let is_next = start.eq_ignore_ascii_case(token) && !splits_word;
        if is_next {
            self.0 = rest;
        }
        is_next
    }

    /// Consumes text up to white space, an operator, or one of `ends`.
    pub fn word(&mut self, ends: &str) -> Option<&'a str> {
        let text = self.0.trim_start();
        let end = text.find(|it: char| it.is_whitespace() || "=!<>~&|,()\"".contains(it) || ends.contains(it));
        let (word, rest) = text.split_at(end.unwrap_or(text.len()));
        self.0 = rest;
        Some(word).filter(|word| !word.is_empty())
    }

    /// Consumes text in quotes. Double quotes allow JSON's escapes.
    pub fn quoted(&mut self) -> Result<Option<String>, String> {
        let text = self.0.trim_start();
        let Some((rest, close)) = QUOTES.iter().find_map(|(open, close)| Some((text.strip_prefix(*open)?, *close)))
        else {
            return Ok(None);
        };
        let mut json = serde_json::Deserializer::from_str(text).into_iter::<String>();
        if let Some(Ok(string)) = json.next() {
            self.0 = &text[json.byte_offset()..];
            return Ok(Some(string));
        }
        let (string, rest) =
            rest.split_once(close).ok_or_else(|| format!("the closing quote of {text:.40} is missing"))?;
        self.0 = rest;
        Ok(Some(string.to_owned()))
    }

    pub fn expected(&self, what: &str) -> String {
        match self.0.trim() {
            "" => format!("expected {what} at the end"),
            rest => format!("expected {what} before “{rest:.40}”"),
        }
    }
}
