//! How JSON text is written, without its content: the white space, the order of members and the spelling of scalars.
//! Unlike a copy of the bytes, a layout does not reveal a field that the user removes.
//!
//! In a layout, each name and scalar is replaced by its position in the JSON with sorted members, or by `_` for the
//! next position. An unusual spelling follows. The layout of `{"b": 1.50, "a": "\u00e4"}` is `{2: _.2, 0: _u}`,
//! followed by a short hash of the names, because a renamed member changes the positions.

use std::ops::Range;

use raftsman_records::crc32;
use raftsman_schemas::MAX_PAYLOAD_DEPTH;
use raftsman_schemas::readable::fields::{items, members};
use serde_json::Value;

use super::json_numbers::{canonical, is_same, spell};

const PUNCTUATION: &[u8] = b"{}[],: \t\r\n";
/// What libraries escape needlessly: all but ASCII in lower (`u`) or upper case (`U`), slashes (`s`), or HTML (`h`).
const ESCAPES: [&str; 6] = ["", "u", "U", "s", "us", "h"];
/// Tools may print a longer number with an exponent.
const MAX_PLAIN_BYTES: usize = 15;

#[derive(Debug, PartialEq, Eq)]
pub enum Layout {
    /// Compact, sorted, and spelled as by any tool.
    Plain(String),
    Described(String),
    /// For example, with a repeated name or rare escapes.
    Irregular,
}

/// The JSON must be valid.
pub fn describe(json: &str) -> Layout {
    let Some(order) = sorted_order(json, &mut 0, 0) else {
        return Layout::Irregular;
    };
    let mut positions = vec![0; order.len()];
    for (position, index) in order.into_iter().enumerate() {
        positions[index] = position;
    }
    let mut positions = positions.into_iter();
    let mut next = 0;
    let mut is_plain = true;
    let layout = replace_tokens(json, &mut |token| {
        let position = positions.next()?;
        let is_next = std::mem::replace(&mut next, position + 1) == position;
        is_plain &= match token.starts_with('"') {
            true => token.bytes().all(|byte| byte <= b'~'),
            false => token.len() <= MAX_PLAIN_BYTES && !token.contains("0.0000") && token != "-0",
        };
        Some(if is_next { "_".to_owned() } else { position.to_string() } + &spelling(token)?)
    });
    let Some(layout) = layout else { return Layout::Irregular };
    is_plain &= layout.bytes().all(|byte| b"{}[],:_".contains(&byte));
    let layout = layout + &hash_names(json);
    if is_plain { Layout::Plain(layout) } else { Layout::Described(layout) }
}

/// A hash of the member names that does not depend on their order or spelling.
fn hash_names(json: &str) -> String {
    let names = tokens(json).filter(|range| json[range.end..].trim_start().starts_with(':'));
    let sum = names.map(|range| crc32(canonical(&json[range]).as_bytes())).fold(0, u32::wrapping_add);
    format!("#{:04x}", sum & 0xffff)
}

/// Writes valid JSON in a layout. `None` if its names or its structure were edited.
pub fn apply(layout: &str, json: &str) -> Option<String> {
    let layout = layout.strip_suffix(&hash_names(json))?;
    let order = sorted_order(json, &mut 0, 0)?;
    let mut unused = Vec::from_iter(tokens(json).map(Some));
    let mut next = 0;
    let text = replace_tokens(layout, &mut |token| {
        let spelling = token.trim_start_matches(|it: char| it == '_' || it.is_ascii_digit());
        let position = if token.starts_with('_') { next } else { token.strip_suffix(spelling)?.parse().ok()? };
        let range = unused.get_mut(*order.get(position)?)?.take()?;
        next = position + 1;
        let token = &json[range];
        // Tools do not add trailing zeros to a fraction, so the user has typed these zeros, and they are kept.
        let is_padded =
            token.contains('.') && token.ends_with('0') && !token.ends_with(".0") && !token.contains(['e', 'E']);
        if is_padded { Some(token.to_owned()) } else { respell(token, spelling) }
    })?;
    is_same(&text, json).then_some(text)
}

/// Where the names and scalars are.
fn tokens(text: &str) -> impl Iterator<Item = Range<usize>> {
    let mut end = 0;
    std::iter::from_fn(move || {
        let start = end + text[end..].bytes().position(|byte| !PUNCTUATION.contains(&byte))?;
        let (mut is_quoted, mut is_escaped) = (false, false);
        let is_inside = |byte: &u8| {
            is_quoted ^= *byte == b'"' && !is_escaped;
            is_escaped = *byte == b'\\' && !is_escaped;
            is_quoted || !PUNCTUATION.contains(byte)
        };
        end = start + text[start..].bytes().take_while(is_inside).count();
        Some(start..end)
    })
}

fn replace_tokens(text: &str, replace: &mut dyn FnMut(&str) -> Option<String>) -> Option<String> {
    let mut replaced = String::new();
    let mut end = 0;
    for range in tokens(text) {
        replaced.extend([&text[end..range.start], &replace(&text[range.clone()])?]);
        end = range.end;
    }
    Some(replaced + &text[end..])
}

/// The indexes of the tokens, counted from `next`, in the order that sorted members give them.
fn sorted_order(json: &str, next: &mut usize, depth: usize) -> Option<Vec<usize>> {
    if depth > MAX_PAYLOAD_DEPTH {
        return None;
    }
    let mut order = Vec::new();
    if json.starts_with('[') {
        for item in items(json) {
            order.extend(sorted_order(item, next, depth + 1)?);
        }
    } else if json.starts_with('{') {
        let mut named = Vec::new();
        for (name, value) in members(json) {
            let index = *next;
            *next += 1;
            named.push((name, index, sorted_order(value, next, depth + 1)?));
        }
        named.sort_by(|a, b| a.0.cmp(&b.0));
        if named.windows(2).any(|pair| pair[0].0 == pair[1].0) {
            return None;
        }
        order.extend(named.into_iter().flat_map(|(_, name, value)| std::iter::once(name).chain(value)));
    } else {
        order.push(*next);
        *next += 1;
    }
    Some(order)
}

/// One of [`ESCAPES`] for a string. For a number, the decimal places if the last is a zero, and then the exponent.
fn spelling(token: &str) -> Option<String> {
    let fits = |spelling: &String| respell(token, spelling).is_some_and(|text| text == token);
    if token.starts_with('"') && token.contains('\\') {
        return ESCAPES.into_iter().map(str::to_owned).find(fits);
    }
    if token.starts_with(['"', 't', 'f', 'n']) || !token.contains(['.', 'e', 'E']) {
        return Some(String::new());
    }
    let (mantissa, exponent) = split_exponent(token);
    let padded = mantissa.split_once('.').filter(|_| mantissa.ends_with('0'));
    Some(padded.map(|(_, places)| format!(".{}", places.len())).unwrap_or_default() + exponent).filter(fits)
}

fn split_exponent(text: &str) -> (&str, &str) {
    text.split_at(text.find(['e', 'E']).unwrap_or(text.len()))
}

fn respell(token: &str, spelling: &str) -> Option<String> {
    if token.starts_with(['t', 'f', 'n']) || (spelling.is_empty() && !token.contains(['\\', '.', 'e', 'E'])) {
        return Some(token.to_owned());
    }
    if !token.starts_with('"') {
        let (places, exponent) = split_exponent(spelling);
        let places = places.strip_prefix('.').unwrap_or("0").parse().ok()?;
        return Some(spell(token, places, exponent.get(1..).unwrap_or("0").parse().ok()?)? + exponent);
    }
    let mut text = String::new();
    for character in serde_json::from_str::<Value>(token).ok()?.to_string().chars() {
        let is_html = matches!(character, '<' | '>' | '&' | '\u{2028}' | '\u{2029}');
        if (!character.is_ascii() && spelling.contains(['u', 'U'])) || (is_html && spelling == "h") {
            for unit in character.encode_utf16(&mut [0; 2]) {
                text += &if spelling == "U" { format!("\\u{unit:04X}") } else { format!("\\u{unit:04x}") };
            }
        } else if character == '/' && spelling.contains('s') {
            text += "\\/";
        } else {
            text.push(character);
        }
    }
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_layout_restores_the_text_and_has_no_content() {
        for (json, layout) in [
            (r#"{"b": 1.50, "a": "\u00e4"}"#, "{2: _.2, 0: _u}"),
            (r#"["\/\ud83d\ude00","\u00C4","\u003ca","ä \"]\\",{ },true]"#, "[_us,_U,_h,_,{ },_]"),
            ("[1.0E10,1e-05,-0.0,100.0,0e0,25e+1]", "[_.1E10,_e-05,_.1,_.1,_e0,_e+1]"),
            ("[0.00000012]", "[_]"),
            ("[100000000000000000000]", "[_]"),
        ] {
            let layout = layout.to_owned() + &hash_names(json);
            assert_eq!(describe(json), Layout::Described(layout.clone()));
            let reformatted = format!("{:#}", serde_json::from_str::<Value>(json).unwrap());
            assert_eq!(apply(&layout, &reformatted).as_deref(), Some(json));
        }
        assert!(matches!(describe(r#"{"a":[1.5,null],"b":"c d"}"#), Layout::Plain(_)));
        for json in [r#"{"a":1,"a":2}"#, r#"["\u0041"]"#, r#"["\ud800"]"#] {
            assert_eq!(describe(json), Layout::Irregular, "{json}");
        }
    }

    #[test]
    fn a_layout_never_undoes_an_edit() {
        let Layout::Described(layout) = describe(r#"{"b": 1.50, "a": 1}"#) else { panic!("it has a layout") };
        let apply = |json| apply(&layout, json);
        assert_eq!(apply(r#"{"a":2.50,"b":1.5}"#).as_deref(), Some(r#"{"b": 1.50, "a": 2.50}"#));
        assert_eq!(apply(r#"{"b":1.5,"id":1}"#), None);
        assert_eq!(apply(r#"{"a":null,"b":1.505}"#).as_deref(), Some(r#"{"b": 1.505, "a": null}"#));
        for json in [r#"{"a":1}"#, r#"{"a":1,"b":[2]}"#, r#"{"a":1,"b":2,"c":3}"#, r#"["a",1,"b",2]"#] {
            assert_eq!(apply(json), None, "{json}");
        }
    }
}
