//! The JSON representation of records. Binary data is sent in base64.

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use raftsman_client::ConsumerRecord;
use raftsman_schemas::registry::wire::Part;
use serde_json::{Value, json};

use super::read::Status;
use crate::console::schemas::{Decoder, Reading, summary};

/// Bytes of a key, a value or a header in a list of records.
const BRIEF: usize = 512;
/// Headers of a record in a list.
const BRIEF_HEADERS: usize = 8;
/// Bytes of a key, a value or a header of a single record.
const WHOLE: usize = 4 << 20;

/// A record for a list: the beginning of each of its parts.
pub(super) fn brief(record: &ConsumerRecord, status: Status, decoder: &Decoder<'_>) -> Value {
    view(record, status, decoder, BRIEF, BRIEF_HEADERS)
}

/// A record with everything in it, up to a generous limit.
pub(super) fn whole(record: &ConsumerRecord, status: Status, decoder: &Decoder<'_>) -> Value {
    let mut view = view(record, status, decoder, WHOLE, usize::MAX);
    view["epoch"] = record.leader_epoch.into();
    view
}

fn view(record: &ConsumerRecord, status: Status, decoder: &Decoder<'_>, most: usize, headers: usize) -> Value {
    let bytes = |bytes: &Option<Bytes>| bytes.as_ref().map(|bytes| part(bytes, most));
    let with_schema = |mut view: Value, which| {
        match decoder.read(record, which) {
            Reading::Plain => {}
            Reading::Undecoded(why) => view["undecoded"] = why.chars().take(most).collect::<String>().into(),
            Reading::Decoded(usable, json) => {
                view["decoded"] = part(json.as_bytes(), most);
                view["schema"] = summary(&usable.version);
            }
        }
        view
    };
    let shown = record.headers.iter().take(headers);
    json!({
        "partition": record.partition,
        "offset": record.offset,
        "time": record.timestamp_ms,
        "isAppendTime": record.is_log_append_time,
        "isAborted": status == Status::Aborted,
        "isHeldBack": status == Status::HeldBack,
        "key": bytes(&record.key).map(|view| with_schema(view, Part::Key)),
        "value": bytes(&record.value).map(|view| with_schema(view, Part::Value)),
        "headers": shown.map(|(name, value)| json!([name, bytes(value)])).collect::<Vec<_>>(),
        "headerCount": record.headers.len(),
    })
}

/// The first bytes as `text` or `base64`, and the `size` of all.
fn part(bytes: &[u8], most: usize) -> Value {
    let shown = &bytes[..bytes.len().min(most)];
    let text = match std::str::from_utf8(shown) {
        Ok(text) => Some(text),
        // The limit may lie within a character.
        Err(error) if error.error_len().is_none() && shown.len() < bytes.len() => {
            std::str::from_utf8(&shown[..error.valid_up_to()]).ok()
        }
        Err(_) => None,
    };
    match text {
        Some(text) => json!({ "text": text, "size": bytes.len() }),
        None => json!({ "base64": BASE64_STANDARD.encode(shown), "size": bytes.len() }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_cut_between_characters_and_bytes_are_encoded() {
        assert_eq!(part("grün".as_bytes(), 3), json!({ "text": "gr", "size": 5 }));
        assert_eq!(part(b"", 3), json!({ "text": "", "size": 0 }));
        assert_eq!(part(&[0xff, 0, 1], 2), json!({ "base64": "/wA=", "size": 3 }));
        assert_eq!(part(&[b'a', 0xc3], 9), json!({ "base64": "YcM=", "size": 2 }));
    }
}
