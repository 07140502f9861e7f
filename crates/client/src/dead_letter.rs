//! Determines a dead letter's origin from the headers that common frameworks add.

use raftsman_types::validate_topic_name;

use crate::scan::Status;
use crate::{ConsumerRecord, ProducerRecord};

/// How far a producer's clock may be ahead of the brokers'.
const MAX_CLOCK_SKEW_MS: i64 = 1_000;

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

pub struct Origin {
    pub topic: String,
    pub partition: i32,
    pub offset: Option<i64>,
    pub share_group: Option<String>,
    /// Whether the dead letter only refers to the failed record, which is the default for share groups. Kafka
    /// Streams does the same if it no longer has the record's bytes.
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
            share_group: header("group")
                .filter(|_| convention.prefix == SHARE_GROUPS)
                .map(|it| String::from_utf8_lossy(it).into()),
            is_reference: record.key.is_none() && record.value.is_none(),
            convention,
        })
    }

    /// Whether the record at a dead letter's original offset can be the one that failed. A record newer than the
    /// failure may belong to a recreated topic.
    pub fn may_have_failed(record: &ConsumerRecord, status: Status, failed_ms: i64) -> bool {
        status == Status::Committed && record.timestamp_ms <= failed_ms.saturating_add(MAX_CLOCK_SKEW_MS)
    }

    /// A new copy of the failed record for its original partition.
    pub fn retry(self, failed: ConsumerRecord) -> ProducerRecord {
        let ConsumerRecord { key, value, mut headers, .. } = failed;
        headers.retain(|(name, _)| !self.is_added(name));
        let partition = Some(self.partition);
        ProducerRecord { topic: self.topic.into(), partition, timestamp_ms: None, key, value, headers }
    }

    /// Whether the framework has added this header to the failed record.
    fn is_added(&self, header: &str) -> bool {
        matches!(header.strip_prefix(self.convention.prefix), Some("topic" | "partition" | "offset"))
            || self.convention.others.iter().any(|prefix| header.starts_with(prefix))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record() -> ConsumerRecord {
        ConsumerRecord {
            topic: "dlq".into(),
            partition: 0,
            offset: 0,
            leader_epoch: 0,
            timestamp_ms: 0,
            is_log_append_time: false,
            key: None,
            value: Some("".into()),
            headers: Vec::new(),
        }
    }

    #[test]
    fn an_empty_dead_letter_refers_to_its_record() {
        let header = |name: &str| (format!("__streams.errors.{name}"), Some("0".into()));
        let letter = ConsumerRecord { headers: vec![header("topic"), header("partition")], ..record() };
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
            let origin = Origin::of(&ConsumerRecord { headers, ..record() });
            assert_eq!(origin.as_ref().map(|it| (it.topic.as_str(), it.partition)), expected, "{prefix}");
        }
    }
}
