use std::ops::Range;

/// A reference to a value that a config provider has (KIP-421): `${provider:key}` or
/// `${provider:path:key}`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placeholder<'a> {
    /// Its place in the text, with the braces.
    pub range: Range<usize>,
    pub provider: &'a str,
    /// Empty if the placeholder has no path.
    pub path: &'a str,
    pub key: &'a str,
}

impl Placeholder<'_> {
    /// The first placeholder in a text. As in Kafka, `${name}` without a colon is plain text.
    pub fn find(text: &str) -> Option<Placeholder<'_>> {
        let mut from = 0;
        loop {
            let start = from + text[from..].find("${")?;
            let end = start + text[start..].find('}')?;
            if let Some((provider, rest)) = text[start + 2..end].split_once(':') {
                let (path, key) = rest.split_once(':').unwrap_or(("", rest));
                return Some(Placeholder { range: start..end + 1, provider, path, key });
            }
            from = end;
        }
    }

    /// The text with values in place of its placeholders. `value_of` gets each placeholder, also as
    /// it is written. As in Kafka, values are not searched for further placeholders.
    ///
    /// # Errors
    /// The first error of `value_of`.
    pub fn replace_all<E>(
        mut text: &str,
        value_of: impl Fn(&Placeholder<'_>, &str) -> Result<String, E>,
    ) -> Result<String, E> {
        let mut replaced = String::new();
        while let Some(placeholder) = Placeholder::find(text) {
            replaced += &text[..placeholder.range.start];
            replaced += &value_of(&placeholder, &text[placeholder.range.clone()])?;
            text = &text[placeholder.range.end..];
        }
        Ok(replaced + text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_are_found_as_kafka_finds_them() {
        let parts = |text| Placeholder::find(text).map(|found| (found.range, found.provider, found.path, found.key));
        assert_eq!(parts("ü${env:A}${env:B}"), Some((2..10, "env", "", "A")));
        assert_eq!(parts("${x} ${file:/a/b:c:d}"), Some((5..21, "file", "/a/b", "c:d")));
        for none in ["", "${x}", "${env:A", "$env:A}", "${a}:b}"] {
            assert_eq!(parts(none), None, "{none}");
        }
    }
}
