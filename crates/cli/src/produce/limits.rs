//! The settings of the topic and the producer by which a record would be rejected, changed or deleted.

use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::complain;
use raftsman_client::{Client, ProducerOptions, ProducerRecord};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{LeaderEpoch, span};

const DEFAULT_RETENTION_MS: i64 = 7 * 86_400_000;

/// The topic's settings count as permissive until they are read.
pub struct Limits {
    compression: Compression,
    max_request_bytes: usize,
    max_message_bytes: usize,
    is_compacted: bool,
    /// `None` if it is unknown. Negative if the timestamps of records do not make them expire.
    retention_ms: Option<i64>,
    pub has_log_append_time: bool,
}

impl Limits {
    pub fn new(options: &ProducerOptions) -> Limits {
        Limits {
            compression: options.compression,
            max_request_bytes: options.max_request_bytes,
            max_message_bytes: usize::MAX,
            is_compacted: false,
            retention_ms: None,
            has_log_append_time: false,
        }
    }

    /// A producer need not have the permission to read the settings.
    pub async fn read_topic(&mut self, client: &Client, topic: &str) -> Result<(), Failure> {
        let settings = match client.describe_topic_configs(&[topic]).await {
            Err(error) if error.code().is_some() => return Ok(()),
            settings => settings?.concat(),
        };
        let value = |name: &str| settings.iter().find(|entry| entry.name == name)?.value.as_deref();
        self.max_message_bytes = value("max.message.bytes").and_then(|it| it.parse().ok()).unwrap_or(usize::MAX);
        self.is_compacted = value("cleanup.policy").is_some_and(|policy| policy.contains("compact"));
        self.has_log_append_time = value("message.timestamp.type") == Some("LogAppendTime");
        let expires = !self.has_log_append_time && value("cleanup.policy").is_some_and(|it| it.contains("delete"));
        self.retention_ms = if expires { value("retention.ms").and_then(|it| it.parse().ok()) } else { Some(-1) };
        Ok(())
    }

    /// The largest `batch.size` whose batches the topic accepts. That setting counts no batch header.
    pub fn max_batch_bytes(&self) -> usize {
        self.max_message_bytes - self.max_message_bytes / 32
    }

    /// Fails if the next retention check could delete the record. Warns once if the retention is unknown.
    pub fn check_age(&mut self, record: &ProducerRecord, now_ms: i64) -> Result<(), String> {
        let Some(age_ms) = record.timestamp_ms.filter(|ms| *ms >= 0).map(|ms| now_ms - ms) else { return Ok(()) };
        let retention_ms = self.retention_ms.unwrap_or(DEFAULT_RETENTION_MS);
        if !(0..age_ms).contains(&retention_ms) {
            return Ok(());
        }
        let (topic, age, retention) = (&record.topic, span(age_ms), span(retention_ms));
        if self.retention_ms.is_none() {
            self.retention_ms = Some(-1);
            complain!(
                "WARN a record is {age} old, and you may not read the retention of {topic}, by default {retention}"
            );
            return Ok(());
        }
        Err(format!(
            "the record is {age} old, and the retention of {topic} is {retention}, so the next retention check could \
             delete it. Raise retention.ms with `raftsman topics alter`, copy only newer records with `consume --from`, \
             or remove timestamp_ms from the lines"
        ))
    }

    pub fn check(&self, record: &ProducerRecord) -> Result<(), String> {
        if self.is_compacted && record.key.is_none() {
            return Err("the record has no key, which a compacted topic needs; see --key and --key-field".to_owned());
        }
        let (size, most) = (record.size_in_bytes(), self.max_request_bytes);
        if size > most {
            return Err(format!("the record has about {size} bytes, and max.request.size is {most}"));
        }
        let (size, most) = (self.batch_bytes(record), self.max_message_bytes);
        if size > most {
            return Err(format!("the record takes {size} bytes, and max.message.bytes of the topic is {most}"));
        }
        Ok(())
    }

    /// The size of a batch with only this record. It is compressed only if it would not fit otherwise.
    fn batch_bytes(&self, record: &ProducerRecord) -> usize {
        let headers = Vec::from_iter(record.headers.iter().map(|(name, value)| (name.as_str(), value.as_deref())));
        let mut batch = BatchBuilder::new(self.compression);
        batch.append(0, record.key.as_deref(), record.value.as_deref(), &headers);
        match batch.uncompressed_size() {
            size if size <= self.max_message_bytes => size,
            _ => batch.build(0, LeaderEpoch(0)).len(),
        }
    }
}
