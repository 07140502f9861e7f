//! Lists, plurals, sizes and shell words in messages.

use std::borrow::Cow;

/// `a, b and 3 more`, with at most `max_shown` names.
pub fn listed(names: impl IntoIterator<Item = impl ToString>, max_shown: usize) -> String {
    let mut names = names.into_iter().fuse();
    let mut shown = Vec::new();
    for name in names.by_ref().take(max_shown) {
        shown.push(name.to_string());
    }
    listed_of(&shown, shown.len() + names.count())
}

/// Like [`listed`], for a caller that has kept only the first of `total` names.
pub fn listed_of(shown: &[String], total: usize) -> String {
    match total.saturating_sub(shown.len()) {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

/// Shortens a text to at most `max_bytes`, which include the `…` that marks the cut.
pub fn truncated(text: &str, max_bytes: usize) -> Cow<'_, str> {
    if text.len() <= max_bytes {
        return text.into();
    }
    format!("{}…", &text[..text.floor_char_boundary(max_bytes.saturating_sub('…'.len_utf8()))]).into()
}

/// The suffix of a regular noun for this count.
pub fn plural(count: usize) -> &'static str {
    if count == 1 { "" } else { "s" }
}

/// Formats a duration in whole seconds, minutes or hours.
pub fn span(ms: i64) -> String {
    match ms.max(0) / 1000 {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ ..7200 => format!("{} min", seconds / 60),
        seconds => format!("{} h", seconds / 3600),
    }
}

/// Bytes with a decimal unit, such as `1.5 MB`.
pub fn size(bytes: u64) -> String {
    bytesize::ByteSize(bytes).display().si().to_string()
}

/// Quotes a word for a POSIX shell, if necessary.
pub fn shell_word(word: &str) -> Cow<'_, str> {
    shlex::Quoter::new().allow_nul(true).quote(word).expect("only NUL cannot be quoted")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lists_are_abbreviated() {
        assert_eq!([0, 2, 5].map(|count| listed(0..count, 2)), ["", "0, 1", "0, 1 and 3 more"]);
    }
}
