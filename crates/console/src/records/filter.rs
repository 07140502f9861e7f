//! Record filters for searches.

use raftsman_http::response::Failure;
use raftsman_schemas::readable::{FieldFilter, FieldPath};
use raftsman_schemas::registry::wire::Part;

use super::content::Content;
use super::needle::Needle;
use crate::feed::now_ms;

/// What a record must have. An empty filter finds all.
#[derive(Debug, Default)]
pub(super) struct Filter {
    key: Option<KeyFilter>,
    text: Option<Needle>,
    fields: Option<FieldFilter>,
    /// Whether `text` is not searched in the headers that a broker adds to a dead letter.
    is_of_jobs: bool,
}

const DEAD_LETTER_HEADERS: &str = "__dlq.errors.";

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
        Filter { key, text: text.map(Needle::new), ..Filter::default() }
    }

    /// Finds the dead letters whose job has the text.
    pub fn of_jobs(text: Option<&str>) -> Filter {
        Filter { is_of_jobs: true, ..Filter::new(None, text) }
    }

    /// `zone` is the time zone in which the page shows the records' timestamps.
    pub fn with_fields(self, conditions: Option<&str>, zone: Option<&str>) -> Result<Filter, Failure> {
        let parse = |text| FieldFilter::parse(text, now_ms())?.with_timestamps_in(zone.unwrap_or("UTC"), now_ms());
        let fields = conditions.filter(|text| !text.trim().is_empty()).map(parse).transpose();
        let fields = fields.map_err(|why| Failure::bad_request(format!("the filter is not valid: {why}")))?;
        Ok(Filter { fields, ..self })
    }

    pub fn is_empty(&self) -> bool {
        self.key.is_none() && self.text.is_none() && self.fields.is_none()
    }

    pub fn unseen_fields(&self) -> Vec<&str> {
        self.fields.iter().flat_map(FieldFilter::unseen_fields).collect()
    }

    pub fn mismatches(&self) -> Vec<String> {
        self.fields.iter().flat_map(FieldFilter::mismatches).collect()
    }

    pub fn matches(&self, content: &Content<'_>) -> bool {
        let select = |path: &FieldPath, visit: &mut dyn FnMut(&str)| content.select(path, visit);
        self.fields.iter().for_each(|fields| fields.note_fields(&select));
        let has = |part, needle: &Needle| content.texts(part).any(|text| needle.is_in(text));
        let has_key = match &self.key {
            None => true,
            Some(KeyFilter::Whole(whole)) => {
                let is_that_string = |json| serde_json::from_str::<String>(json).is_ok_and(|it| it == *whole);
                content.texts(Part::Key).any(|key| key == whole.as_bytes())
                    || content.decoded(Part::Key).is_some_and(is_that_string)
            }
            Some(KeyFilter::Part(part)) => has(Part::Key, part),
        };
        let has_text = |text: &Needle| {
            let mut headers = content
                .record
                .headers
                .iter()
                .filter(|(name, _)| !(self.is_of_jobs && name.starts_with(DEAD_LETTER_HEADERS)))
                .flat_map(|(name, value)| [Some(name.as_bytes()), value.as_deref()])
                .flatten();
            has(Part::Value, text) || has(Part::Key, text) || headers.any(|bytes| text.is_in(bytes))
        };
        has_key
            && self.text.as_ref().is_none_or(has_text)
            && self.fields.as_ref().is_none_or(|fields| fields.matches(&select))
    }
}

#[cfg(test)]
mod tests {
    use raftsman_client::ConsumerRecord;
    use raftsman_http::schemas::sample::{Sample, record, registry};
    use raftsman_schemas::registry::wire::frame;

    use super::super::content::Layout;
    use super::*;

    fn finds_in(record: &ConsumerRecord, key: Option<&str>, text: Option<&str>) -> bool {
        let sample = Sample { current: Some(registry(3)), ..Sample::default() };
        Filter::new(key, text).matches(&Content::new(record, &sample.decoder(), &Layout::default()))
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
    fn fields_are_found_in_every_part_and_missing_ones_are_reported() {
        let mut record = record(Some(&49i32.to_be_bytes()), &frame(9, br#"{"total":7}"#));
        record.headers = vec![("h.i".into(), Some("a".into())), ("h.i".into(), Some("b".into()))];
        let conditions = "totl = 7 or total = 7 and $key = 49 and $headers.h.i = a and $headers.'h.i' = b";
        let filter = Filter::default().with_fields(Some(conditions), None).unwrap();
        assert!(filter.matches(&Content::new(&record, &Sample::default().decoder(), &Layout::default())));
        assert_eq!(filter.unseen_fields(), ["totl"]);
        // 49 is stored as the digit 1.
        assert!(finds_in(&record, Some("\"49\""), None) && !finds_in(&record, Some("1"), None));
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
