//! Which records a search finds.

use raftsman_client::ConsumerRecord;

/// What a record must have. An empty filter finds all.
#[derive(Debug, Clone, Default)]
pub(super) struct Filter {
    key: Option<KeyFilter>,
    text: Option<Needle>,
}

#[derive(Debug, Clone)]
enum KeyFilter {
    /// In quotes: the whole key.
    Whole(Vec<u8>),
    Part(Needle),
}

impl Filter {
    /// `text` may be in the value, the key or a header. Upper and lower case of ASCII letters are
    /// the same.
    pub fn new(key: Option<&str>, text: Option<&str>) -> Filter {
        let quoted = |key: &str| key.strip_prefix('"').and_then(|key| key.strip_suffix('"')).map(str::to_owned);
        let key = key.map(|key| match quoted(key) {
            Some(whole) => KeyFilter::Whole(whole.into_bytes()),
            None => KeyFilter::Part(Needle::new(key)),
        });
        Filter { key, text: text.map(Needle::new) }
    }

    pub fn is_empty(&self) -> bool {
        self.key.is_none() && self.text.is_none()
    }

    pub fn matches(&self, record: &ConsumerRecord) -> bool {
        let key = record.key.as_deref().unwrap_or_default();
        let has_key = match &self.key {
            None => true,
            Some(KeyFilter::Whole(whole)) => record.key.is_some() && key == whole.as_slice(),
            Some(KeyFilter::Part(part)) => part.is_in(key),
        };
        let in_headers = |text: &Needle| {
            record
                .headers
                .iter()
                .any(|(name, value)| text.is_in(name.as_bytes()) || value.as_ref().is_some_and(|v| text.is_in(v)))
        };
        let has_text = |text: &Needle| {
            text.is_in(record.value.as_deref().unwrap_or_default()) || text.is_in(key) || in_headers(text)
        };
        has_key && self.text.as_ref().is_none_or(has_text)
    }
}

/// A text to look for in bytes.
#[derive(Debug, Clone)]
struct Needle {
    /// The text in lower case, and as JSON writes it if that is different.
    spellings: Vec<Vec<u8>>,
}

impl Needle {
    fn new(text: &str) -> Needle {
        let plain = text.as_bytes().to_ascii_lowercase();
        let mut escaped = String::new();
        for character in text.chars() {
            match character {
                '"' | '\\' => escaped.extend(['\\', character]),
                _ if character.is_ascii() => escaped.push(character.to_ascii_lowercase()),
                _ => {
                    let mut units = [0; 2];
                    let units = character.encode_utf16(&mut units).iter();
                    escaped.extend(units.map(|unit| format!("\\u{unit:04x}")));
                }
            }
        }
        let escaped = escaped.into_bytes();
        let spellings = if escaped == plain { vec![plain] } else { vec![plain, escaped] };
        Needle { spellings }
    }

    fn is_in(&self, bytes: &[u8]) -> bool {
        self.spellings.iter().any(|spelling| contains(bytes, spelling))
    }
}

/// Whether `bytes` contain `lower`, a text in lower case. Only its first byte is compared almost
/// everywhere.
fn contains(bytes: &[u8], lower: &[u8]) -> bool {
    let Some((first, rest)) = lower.split_first() else { return true };
    let Some(last_start) = bytes.len().checked_sub(lower.len()) else { return false };
    let upper = first.to_ascii_uppercase();
    let starts = bytes[..=last_start].iter().enumerate().filter(|(_, byte)| *byte == first || **byte == upper);
    starts.map(|(at, _)| &bytes[at + 1..at + lower.len()]).any(|tail| tail.eq_ignore_ascii_case(rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(key: Option<&str>, value: &str) -> ConsumerRecord {
        ConsumerRecord {
            topic: "t".into(),
            partition: 0,
            offset: 0,
            leader_epoch: 0,
            timestamp_ms: 0,
            is_log_append_time: false,
            key: key.map(|key| key.to_owned().into()),
            value: Some(value.to_owned().into()),
            headers: vec![("trace".to_owned(), Some("ab-17".into()))],
        }
    }

    fn finds(key: Option<&str>, text: Option<&str>) -> bool {
        let value = r#"{"city":"K\u00f6ln","name":"Łódź \"x\"","n":42}"#;
        Filter::new(key, text).matches(&record(Some("User-42"), value))
    }

    #[test]
    fn text_is_found_in_value_key_and_headers_in_any_case() {
        for text in ["CITY", "n\":42", "user-42", "trace", "AB-17", "Köln", "Łódź", "\"x\"", "}"] {
            assert!(finds(None, Some(text)), "{text}");
        }
        for text in ["city ", "Koln", "43", "ab-177"] {
            assert!(!finds(None, Some(text)), "{text}");
        }
        assert!(Filter::new(None, None).is_empty() && finds(None, None));
    }

    #[test]
    fn a_key_is_found_by_a_part_or_as_a_whole() {
        assert!(finds(Some("user"), None) && finds(Some("\"User-42\""), None));
        assert!(!finds(Some("\"User-4\""), None) && !finds(Some("city"), None) && !finds(Some("user"), Some("zzz")));
        assert!(!Filter::new(Some("\"\""), None).matches(&record(None, "")), "no key is not an empty one");
    }
}
