//! Where a dead letter comes from, according to the headers of the common frameworks.

use raftsman_client::ConsumerRecord;
use raftsman_types::validate_topic_name;

struct Convention {
    /// Followed by `topic`, `partition` or `offset`.
    prefix: &'static str,
    /// The prefixes of the other headers that describe the failure.
    others: &'static [&'static str],
    /// Spring writes big-endian numbers, and appends the headers again in each retry topic.
    is_spring: bool,
}

const SHARE_GROUPS: &str = "__dlq.errors.";
const SPRING: &[&str] = &["kafka_dlt-", "kafka_original-", "kafka_exception-", "kafka_key-exception-", "retry_topic-"];
const SPRING_CLOUD: &[&str] = &["x-original-timestamp", "x-exception-"];
const CONVENTIONS: &[Convention] = &[
    Convention { prefix: SHARE_GROUPS, others: &[SHARE_GROUPS], is_spring: false },
    Convention { prefix: "__connect.errors.", others: &["__connect.errors."], is_spring: false },
    Convention { prefix: "__streams.errors.", others: &["__streams.errors."], is_spring: false },
    Convention { prefix: "dead-letter-", others: &["dead-letter-"], is_spring: false },
    Convention { prefix: "kafka_dlt-original-", others: SPRING, is_spring: true },
    Convention { prefix: "kafka_original-", others: SPRING, is_spring: true },
    Convention { prefix: "x-original-", others: SPRING_CLOUD, is_spring: true },
];

pub(crate) struct Origin {
    pub topic: String,
    pub partition: i32,
    pub offset: Option<i64>,
    /// Whether the dead letter only refers to the failed record, which is the default for share groups.
    /// Kafka Streams does the same if it no longer has the bytes.
    pub is_reference: bool,
    convention: &'static Convention,
}

impl Origin {
    /// If the record has failed in several frameworks, the latest one applies.
    pub fn of(record: &ConsumerRecord) -> Option<Origin> {
        let mut prefixes = record.headers.iter().rev().filter_map(|(name, _)| name.strip_suffix("topic"));
        let convention = prefixes.find_map(|prefix| CONVENTIONS.iter().find(|it| it.prefix == prefix))?;
        let header = |field: &str| {
            let mut all = record.headers.iter().filter(|(name, _)| name.strip_prefix(convention.prefix) == Some(field));
            let (_, value) = if convention.is_spring { all.next() } else { all.next_back() }?;
            value.as_deref()
        };
        let number = |field: &str| -> Option<i64> {
            let bytes = header(field)?;
            match (str::from_utf8(bytes).ok().and_then(|text| text.parse().ok()), bytes.len()) {
                (None, 4) if convention.is_spring => Some(i32::from_be_bytes(bytes.try_into().ok()?).into()),
                (None, 8) if convention.is_spring => Some(i64::from_be_bytes(bytes.try_into().ok()?)),
                (parsed, _) => parsed,
            }
        };
        Some(Origin {
            topic: str::from_utf8(header("topic")?).ok().filter(|name| validate_topic_name(name).is_ok())?.to_owned(),
            partition: number("partition")?.try_into().ok().filter(|index| *index >= 0)?,
            offset: number("offset"),
            is_reference: record.key.is_none() && record.value.is_none(),
            convention,
        })
    }

    /// Whether the framework has added this header to the failed record.
    pub fn is_added(&self, header: &str) -> bool {
        matches!(header.strip_prefix(self.convention.prefix), Some("topic" | "partition" | "offset"))
            || self.convention.others.iter().any(|prefix| header.starts_with(prefix))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::console::schemas::sample::record;

    #[test]
    fn an_empty_dead_letter_refers_to_its_record() {
        let header = |name: &str| (format!("__streams.errors.{name}"), Some("0".into()));
        let letter = ConsumerRecord { headers: vec![header("topic"), header("partition")], ..record(None, b"") };
        assert!(!Origin::of(&letter).unwrap().is_reference);
        assert!(Origin::of(&ConsumerRecord { value: None, ..letter }).unwrap().is_reference);
    }

    #[test]
    fn the_origin_is_the_first_topic_in_spring_and_the_last_elsewhere() {
        for (prefix, headers, expected) in [
            ("__connect.errors.", "topic=a partition=1 topic=b partition=1024", Some(("b", 1024))),
            ("kafka_original-", "topic=a partition=\0\0\x01\0 topic=a-retry partition=\0\0\0\0", Some(("a", 256))),
            ("__dlq.errors.", "topic=a", None),
            ("__dlq.errors.", "topic=a partition=-1", None),
            ("__dlq.errors.", "topic=a partition=none", None),
            ("", "topic=a partition=1", None),
        ] {
            let headers = headers.split(' ').filter_map(|header| header.split_once('='));
            let headers = headers.map(|(name, value)| (format!("{prefix}{name}"), Some(value.into()))).collect();
            let origin = Origin::of(&ConsumerRecord { headers, ..record(None, b"") });
            assert_eq!(origin.as_ref().map(|it| (it.topic.as_str(), it.partition)), expected, "{prefix}");
        }
    }
}
