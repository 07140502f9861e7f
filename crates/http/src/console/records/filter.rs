//! Record filters for searches.

use std::cell::LazyCell;

use raftsman_client::ConsumerRecord;
use raftsman_schemas::registry::wire::Part;

use super::needle::Needle;
use crate::console::schemas::{Decoder, Reading};

/// What a record must have. An empty filter finds all.
#[derive(Debug, Clone, Default)]
pub(super) struct Filter {
    key: Option<KeyFilter>,
    text: Option<Needle>,
}

#[derive(Debug, Clone)]
enum KeyFilter {
    /// In quotes: exactly the whole key.
    Whole(String),
    Part(Needle),
}

impl Filter {
    /// `text` may be in the value, the key or a header.
    pub fn new(key: Option<&str>, text: Option<&str>) -> Filter {
        let key = key.map(|key| match key.trim().strip_prefix('"').and_then(|key| key.strip_suffix('"')) {
            Some(whole) => KeyFilter::Whole(whole.to_owned()),
            None => KeyFilter::Part(Needle::new(key)),
        });
        Filter { key, text: text.map(Needle::new) }
    }

    pub fn is_empty(&self) -> bool {
        self.key.is_none() && self.text.is_none()
    }

    /// A key or value that has a schema is searched as JSON, and decoded only if that is needed.
    pub fn matches(&self, record: &ConsumerRecord, decoder: &Decoder<'_>) -> bool {
        let json = |part| match decoder.read(record, part) {
            Reading::Decoded(_, json) => Some(json),
            Reading::Plain | Reading::Undecoded(_) => None,
        };
        let key_json = LazyCell::new(|| json(Part::Key));
        let key = || key_json.as_ref().map(String::as_bytes).or(record.key.as_deref());
        let has_key = match &self.key {
            None => true,
            Some(KeyFilter::Whole(whole)) => {
                let is_that_string = |json: &String| serde_json::from_str::<String>(json).is_ok_and(|it| it == *whole);
                key() == Some(whole.as_bytes()) || key_json.as_ref().is_some_and(is_that_string)
            }
            Some(KeyFilter::Part(part)) => key().is_some_and(|key| part.is_in(key)),
        };
        let has_text = |text: &Needle| {
            let has = |bytes: Option<&[u8]>| bytes.is_some_and(|bytes| text.is_in(bytes));
            has(json(Part::Value).as_ref().map(String::as_bytes).or(record.value.as_deref()))
                || has(key())
                || record.headers.iter().any(|(name, value)| text.is_in(name.as_bytes()) || has(value.as_deref()))
        };
        has_key && self.text.as_ref().is_none_or(has_text)
    }
}

#[cfg(test)]
mod tests {
    use raftsman_schemas::registry::wire::frame;

    use super::*;
    use crate::console::schemas::sample::{Sample, record, registry};

    fn finds_in(record: &ConsumerRecord, key: Option<&str>, text: Option<&str>) -> bool {
        let sample = Sample { current: Some(registry(3)), ..Sample::default() };
        Filter::new(key, text).matches(record, &sample.decoder())
    }

    fn finds(key: Option<&str>, text: Option<&str>) -> bool {
        let mut record = record(Some(b"User-42"), r#"{"city":"K\u00f6ln","name":"Łódź \"x\"","n":42}"#.as_bytes());
        record.headers.push(("trace".to_owned(), Some("ab-17".into())));
        finds_in(&record, key, text)
    }

    #[test]
    fn text_is_found_in_value_key_and_headers_in_any_case() {
        for text in ["CITY", "n\": 42", "user-42", "trace", "AB-17", "KÖLN", "łÓdź", "\"x\"", "}"] {
            assert!(finds(None, Some(text)), "{text}");
        }
        for text in ["ci ty", "Koln", "43", "ab-177"] {
            assert!(!finds(None, Some(text)), "{text}");
        }
        assert!(Filter::new(None, None).is_empty() && finds(None, None));
    }

    #[test]
    fn a_key_is_found_by_a_part_or_as_a_whole() {
        assert!(finds(Some("user"), None) && finds(Some("\"User-42\" "), None));
        assert!(!finds(Some("\"User-4\""), None) && !finds(Some("city"), None) && !finds(Some("user"), Some("zzz")));
        assert!(!finds_in(&record(None, b""), Some("\"\""), None), "no key is not an empty one");
    }

    #[test]
    fn a_record_with_schemas_is_searched_by_its_fields_and_not_by_its_bytes() {
        // The count 60 is stored as the letter x.
        let record = record(Some(&frame(3, b"\x06u-1")), &frame(2, "\x0aKölnx".as_bytes()));
        assert!(finds_in(&record, Some("\"u-1\""), Some(r#""city": "köln", "count": 60"#)));
        assert!(!finds_in(&record, Some("\"u-\""), None) && !finds_in(&record, None, Some("x")));
    }
}
