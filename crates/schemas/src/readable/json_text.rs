//! Splits JSON text into slices of its items and members, without building a tree.

use std::borrow::Cow;

use serde::de::IgnoredAny;

/// The items of a JSON array, as they are written.
pub fn items(json: &str) -> impl Iterator<Item = &str> {
    children(json.trim(), '[')
}

/// The names of a JSON object, each with its value as it is written.
pub fn members(json: &str) -> impl Iterator<Item = (Cow<'_, str>, &str)> {
    raw_members(json).map(|(name, value)| (string(name).unwrap_or_default(), value))
}

/// Like [`members`], with the names as they are written, in quotes.
pub fn raw_members(json: &str) -> impl Iterator<Item = (&str, &str)> {
    let mut parts = children(json.trim(), '{');
    std::iter::from_fn(move || parts.next().zip(parts.next()))
}

/// The items of an array, or the names and values of an object in turn.
pub(super) fn children(json: &str, open: char) -> impl Iterator<Item = &str> {
    let mut rest = json.strip_prefix(open);
    std::iter::from_fn(move || {
        let text = rest.take()?.trim_ascii_start();
        let mut values = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
        values.next()?.ok()?;
        let (child, after) = text.split_at(values.byte_offset());
        rest = after.trim_ascii_start().strip_prefix([',', ':']);
        Some(child)
    })
}

/// The text of a JSON string.
pub(super) fn string(json: &str) -> Option<Cow<'_, str>> {
    let text = json.strip_prefix('"')?.strip_suffix('"')?;
    if text.contains('\\') { serde_json::from_str(json).ok().map(Cow::Owned) } else { Some(Cow::Borrowed(text)) }
}
