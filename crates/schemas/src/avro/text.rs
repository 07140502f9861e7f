//! Java's JSON conventions for schemas: comments and number formatting.

use std::borrow::Cow;

use crate::ordered::Json;

/// Replaces `/* */` and `//` comments by blanks, so that errors keep their line and column.
pub(super) fn without_comments(text: &str) -> Cow<'_, str> {
    let mut result = String::new();
    let (mut at, mut quoted) = (0, false);
    while let Some(byte) = text.as_bytes().get(at) {
        match byte {
            b'"' => quoted = !quoted,
            b'\\' if quoted => at += 1,
            b'/' if !quoted => {
                let Some(comment) = comment_at_start(&text[at..]) else { break };
                result.push_str(&text[result.len()..at]);
                result.extend(comment.bytes().map(|byte| if byte == b'\n' { '\n' } else { ' ' }));
                at += comment.len() - 1;
            }
            _ => {}
        }
        at += 1;
    }
    if result.is_empty() {
        return Cow::Borrowed(text);
    }
    result.push_str(&text[result.len()..]);
    Cow::Owned(result)
}

fn comment_at_start(text: &str) -> Option<&str> {
    if text.starts_with("//") {
        return text.split(['\n', '\r']).next();
    }
    text.strip_prefix("/*")?.find("*/").map(|length| &text[..length + "/**/".len()])
}

/// The value with its numbers as Java prints them.
pub(super) fn respelled(value: &Json) -> Json {
    match value {
        Json::Number(digits) if digits == "-0" => Json::Number("0".to_owned()),
        Json::Number(digits) if digits.contains(['.', 'e', 'E']) => digits.parse().map_or(value.clone(), double),
        Json::Array(items) => Json::Array(items.iter().map(respelled).collect()),
        Json::Object(members) => Json::Object(members.iter().map(|(key, it)| (key.clone(), respelled(it))).collect()),
        other => other.clone(),
    }
}

/// A number as Java's `Double.toString` gives it.
pub(super) fn double(number: f64) -> Json {
    if let Some(name) = non_finite_name(number) {
        return Json::String(name.to_owned());
    }
    if number == 0.0 || (1e-3..1e7).contains(&number.abs()) {
        return Json::Number(format!("{number:?}"));
    }
    let digits = format!("{number:E}");
    Json::Number(if digits.contains('.') { digits } else { digits.replace('E', ".0E") })
}

/// JSON has no such numbers, so they are written as strings.
const NON_FINITE: [(&str, f64); 3] = [("NaN", f64::NAN), ("Infinity", f64::INFINITY), ("-Infinity", f64::NEG_INFINITY)];

pub(super) fn is_non_finite(text: &str) -> bool {
    NON_FINITE.iter().any(|(name, _)| *name == text)
}

pub(super) fn non_finite_name(number: f64) -> Option<&'static str> {
    NON_FINITE.into_iter().find(|(_, it)| *it == number || (it.is_nan() && number.is_nan())).map(|(name, _)| name)
}

pub(super) fn depth(value: &Json) -> usize {
    match value {
        Json::Array(items) => 1 + items.iter().map(depth).max().unwrap_or(0),
        Json::Object(members) => 1 + members.iter().map(|(_, value)| depth(value)).max().unwrap_or(0),
        _ => 0,
    }
}
