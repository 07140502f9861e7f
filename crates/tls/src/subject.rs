//! Formats distinguished names as Java's `X500Principal.getName()` does. The output must match exactly, because
//! principals, ACLs and mapping rules that were created under Kafka depend on it.

use std::fmt::Write;

use x509_parser::asn1_rs::{Any, Tag, ToDer};
use x509_parser::x509::{AttributeTypeAndValue, X509Name};

const KEYWORDS: [(&str, &str); 9] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
];

pub(crate) fn print(name: &X509Name<'_>) -> String {
    let mut parts: Vec<String> =
        name.iter().map(|part| part.iter().map(attribute).collect::<Vec<_>>().join("+")).collect();
    parts.reverse();
    parts.join(",")
}

fn attribute(attribute: &AttributeTypeAndValue<'_>) -> String {
    let oid = attribute.attr_type().to_id_string();
    let keyword = KEYWORDS.iter().find(|(known, _)| *known == oid).map(|(_, keyword)| *keyword);
    let value = attribute.attr_value();
    if let (Some(keyword), Some(text)) = (keyword, text(value)) {
        return format!("{keyword}={}", escape(&text));
    }
    let mut printed = format!("{}=#", keyword.unwrap_or(&oid));
    for byte in value.to_der_vec().unwrap_or_else(|_| value.data.to_vec()) {
        _ = write!(printed, "{byte:02x}");
    }
    printed
}

/// The value, if it is of one of the string types and validly encoded.
pub(crate) fn text(value: &Any<'_>) -> Option<String> {
    let utf8 = || String::from_utf8(value.data.to_vec()).ok();
    match value.tag() {
        Tag::Utf8String | Tag::PrintableString | Tag::Ia5String | Tag::GeneralString => utf8(),
        Tag::T61String => utf8().or_else(|| Some(value.data.iter().copied().map(char::from).collect())),
        Tag::BmpString => {
            let (units, []) = value.data.as_chunks() else { return None };
            char::decode_utf16(units.iter().copied().map(u16::from_be_bytes)).map(Result::ok).collect()
        }
        _ => None,
    }
}

fn escape(text: &str) -> String {
    let blanks = [' ', '\r'];
    let inner = text.len() - text.trim_start_matches(blanks).len()..text.trim_end_matches(blanks).len();
    let mut escaped = String::new();
    for (at, c) in text.char_indices() {
        match c {
            '\0' => escaped.push_str("\\00"),
            _ if ",=+<>#;\"\\".contains(c) || !inner.contains(&at) => escaped.extend(['\\', c]),
            _ => escaped.push(c),
        }
    }
    escaped
}
