use std::sync::Arc;

use crate::retention;
use crate::row::{ConfigKey, InvalidConfig, OfTopic, Setting};
use crate::table::{TOPIC_KEYS, topic};
use crate::value::{CleanupPolicy, Durability, ThrottledReplicas, TimestampType, Value};

/// The settings in force for a topic. Durations are in milliseconds and sizes in bytes, as in
/// Kafka.
#[derive(Debug, Clone, PartialEq)]
#[allow(missing_docs, reason = "each field is Kafka's topic setting of that name, which documents it")]
pub struct TopicConfig {
    pub cleanup_policy: CleanupPolicy,
    pub compression_type: String,
    pub compression_gzip_level: i32,
    pub compression_lz4_level: i32,
    pub compression_zstd_level: i32,
    pub delete_retention_ms: i64,
    pub delivery_delay_ms: i64,
    pub durability: Durability,
    pub file_delete_delay_ms: i64,
    pub flush_messages: i64,
    pub flush_ms: i64,
    pub follower_throttled_replicas: ThrottledReplicas,
    pub index_interval_bytes: i32,
    pub leader_throttled_replicas: ThrottledReplicas,
    pub local_retention_bytes: i64,
    pub local_retention_ms: i64,
    pub max_compaction_lag_ms: i64,
    pub max_decompressed_message_bytes: i32,
    pub max_message_bytes: i32,
    pub message_downconversion_enable: bool,
    pub message_timestamp_after_max_ms: i64,
    pub message_timestamp_before_max_ms: i64,
    pub message_timestamp_type: TimestampType,
    pub min_cleanable_dirty_ratio: f64,
    pub min_compaction_lag_ms: i64,
    pub preallocate: bool,
    pub remote_copy_lag_bytes: i64,
    pub remote_copy_lag_ms: i64,
    pub remote_log_copy_disable: bool,
    pub remote_log_delete_on_disable: bool,
    pub remote_storage_enable: bool,
    pub retention_bytes: i64,
    pub retention_ms: i64,
    pub segment_bytes: i32,
    pub segment_index_bytes: i32,
    pub segment_jitter_ms: i64,
    pub segment_ms: i64,
    pub unclean_leader_election_enable: bool,
}

impl TopicConfig {
    /// All topic settings, ordered by name.
    pub const KEYS: &'static [ConfigKey] = TOPIC_KEYS;

    pub fn key(name: &str) -> Option<&'static ConfigKey> {
        TOPIC_KEYS.iter().find(|key| key.name == name)
    }

    /// The topic setting that a broker setting is the default of.
    pub fn defaulted_by(broker_key: &str) -> Option<&'static ConfigKey> {
        TOPIC_KEYS.iter().find(|key| key.synonyms.iter().any(|synonym| synonym.name == broker_key))
    }

    /// # Errors
    /// The setting is unknown, or the value is not allowed.
    pub fn validate(name: &str, value: &str) -> Result<(), InvalidConfig> {
        let key = Self::key(name).ok_or_else(|| InvalidConfig::UnknownTopicConfig(name.to_owned()))?;
        key.validate(retention::normalized(name, value))
    }

    /// Checks that a topic's settings do not contradict each other. `value_of` returns the value of
    /// each.
    ///
    /// # Errors
    /// Two settings contradict each other, or a value is not allowed.
    pub fn check_together(value_of: impl Fn(&ConfigKey) -> Arc<str>) -> Result<(), InvalidConfig> {
        const MIN: Setting<i64, OfTopic> = topic::MIN_COMPACTION_LAG_MS;
        const MAX: Setting<i64, OfTopic> = topic::MAX_COMPACTION_LAG_MS;
        let (min, max) = (parse(MIN, &value_of(MIN.key()))?, parse(MAX, &value_of(MAX.key()))?);
        if min > max {
            let message = format!("conflict topic config setting {MIN} ({min}) > {MAX} ({max})");
            return Err(InvalidConfig::Conflict(message));
        }
        let values = Values(value_of);
        if values.get(topic::REMOTE_STORAGE_ENABLE)? { values.check_tiered() } else { Ok(()) }
    }

    /// Checks that the cleanup policy keeps the records of the topic `name` until they are due.
    ///
    /// # Errors
    /// The topic has a delivery delay, and is compacted or has too short a retention time.
    pub fn check_delay(&self, name: &str) -> Result<(), InvalidConfig> {
        let TopicConfig { delivery_delay_ms, retention_ms, .. } = *self;
        if delivery_delay_ms >= 0 && self.cleanup_policy.compact {
            return Err(InvalidConfig::Conflict(format!(
                "Topic {name} cannot be compacted and have delivery.delay.ms. Set cleanup.policy=delete on the topic, or \
                 remove the delay."
            )));
        }
        if self.cleanup_policy.delete && (0..=delivery_delay_ms).contains(&retention_ms) {
            return Err(InvalidConfig::Conflict(format!(
                "Topic {name} would delete records before they are due. Set its retention.ms ({retention_ms}) above its \
                 delivery.delay.ms ({delivery_delay_ms})."
            )));
        }
        Ok(())
    }

    /// Parses all settings. `value_of` returns the value of each as text.
    ///
    /// # Errors
    /// A value is not allowed.
    pub fn from_values(value_of: impl Fn(&ConfigKey) -> Arc<str>) -> Result<TopicConfig, InvalidConfig> {
        let values = Values(value_of);
        Ok(TopicConfig {
            cleanup_policy: values.get(topic::CLEANUP_POLICY)?,
            compression_type: values.get(topic::COMPRESSION_TYPE)?,
            compression_gzip_level: values.get(topic::COMPRESSION_GZIP_LEVEL)?,
            compression_lz4_level: values.get(topic::COMPRESSION_LZ4_LEVEL)?,
            compression_zstd_level: values.get(topic::COMPRESSION_ZSTD_LEVEL)?,
            delete_retention_ms: values.get(topic::DELETE_RETENTION_MS)?,
            delivery_delay_ms: values.get(topic::DELIVERY_DELAY_MS)?,
            durability: values.get(topic::DURABILITY)?,
            file_delete_delay_ms: values.get(topic::FILE_DELETE_DELAY_MS)?,
            flush_messages: values.get(topic::FLUSH_MESSAGES)?,
            flush_ms: values.get(topic::FLUSH_MS)?,
            follower_throttled_replicas: values.get(topic::FOLLOWER_REPLICATION_THROTTLED_REPLICAS)?,
            index_interval_bytes: values.get(topic::INDEX_INTERVAL_BYTES)?,
            leader_throttled_replicas: values.get(topic::LEADER_REPLICATION_THROTTLED_REPLICAS)?,
            local_retention_bytes: values.get(topic::LOCAL_RETENTION_BYTES)?,
            local_retention_ms: values.get(topic::LOCAL_RETENTION_MS)?,
            max_compaction_lag_ms: values.get(topic::MAX_COMPACTION_LAG_MS)?,
            max_decompressed_message_bytes: values.get(topic::MAX_DECOMPRESSED_MESSAGE_BYTES)?,
            max_message_bytes: values.get(topic::MAX_MESSAGE_BYTES)?,
            message_downconversion_enable: values.get(topic::MESSAGE_DOWNCONVERSION_ENABLE)?,
            message_timestamp_after_max_ms: values.timestamp_bound(topic::MESSAGE_TIMESTAMP_AFTER_MAX_MS)?,
            message_timestamp_before_max_ms: values.timestamp_bound(topic::MESSAGE_TIMESTAMP_BEFORE_MAX_MS)?,
            message_timestamp_type: values.get(topic::MESSAGE_TIMESTAMP_TYPE)?,
            min_cleanable_dirty_ratio: values.get(topic::MIN_CLEANABLE_DIRTY_RATIO)?,
            min_compaction_lag_ms: values.get(topic::MIN_COMPACTION_LAG_MS)?,
            preallocate: values.get(topic::PREALLOCATE)?,
            remote_copy_lag_bytes: values.get(topic::REMOTE_COPY_LAG_BYTES)?,
            remote_copy_lag_ms: values.get(topic::REMOTE_COPY_LAG_MS)?,
            remote_log_copy_disable: values.get(topic::REMOTE_LOG_COPY_DISABLE)?,
            remote_log_delete_on_disable: values.get(topic::REMOTE_LOG_DELETE_ON_DISABLE)?,
            remote_storage_enable: values.get(topic::REMOTE_STORAGE_ENABLE)?,
            retention_bytes: values.get(topic::RETENTION_BYTES)?,
            retention_ms: values.get(topic::RETENTION_MS)?,
            segment_bytes: values.segment_bytes()?,
            segment_index_bytes: values.get(topic::SEGMENT_INDEX_BYTES)?,
            segment_jitter_ms: values.get(topic::SEGMENT_JITTER_MS)?,
            segment_ms: values.get(topic::SEGMENT_MS)?,
            unclean_leader_election_enable: values.get(topic::UNCLEAN_LEADER_ELECTION_ENABLE)?,
        })
    }
}

type Limit = Setting<i64, OfTopic>;

/// A function that returns the text of each topic setting.
struct Values<F>(F);

impl<F: Fn(&ConfigKey) -> Arc<str>> Values<F> {
    fn get<T: Value>(&self, setting: Setting<T, OfTopic>) -> Result<T, InvalidConfig> {
        let text = self.0(setting.key());
        setting.key().validate(&text)?;
        parse(setting, &text)
    }

    /// Kafka's rules for tiered topics (KIP-405, KIP-950, KIP-1241), with its messages.
    fn check_tiered(&self) -> Result<(), InvalidConfig> {
        if self.get(topic::CLEANUP_POLICY)?.compact {
            let message = "Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an \
                           empty list.";
            return Err(InvalidConfig::Conflict(message.to_owned()));
        }
        self.check_local_limit(topic::RETENTION_BYTES, topic::LOCAL_RETENTION_BYTES, topic::REMOTE_COPY_LAG_BYTES)?;
        self.check_local_limit(topic::RETENTION_MS, topic::LOCAL_RETENTION_MS, topic::REMOTE_COPY_LAG_MS)
    }

    fn check_local_limit(&self, whole: Limit, local: Limit, lag: Limit) -> Result<(), InvalidConfig> {
        const NO_LIMIT: i64 = -1;
        const AS_WHOLE: i64 = -2;
        let (of_whole, of_lag) = (self.get(whole)?, self.get(lag)?);
        let of_local = Some(self.get(local)?).filter(|value| *value != AS_WHOLE).unwrap_or(of_whole);
        retention::check_local((local.name(), of_local), (whole.name(), of_whole))?;
        if of_local != NO_LIMIT && of_lag > of_local {
            let reason = format!("Value must not exceed {local} (effective value: {of_local})");
            return Err(InvalidConfig::InvalidValue { name: lag.to_string(), value: of_lag.to_string(), reason });
        }
        if of_local != of_whole && self.get(topic::REMOTE_LOG_COPY_DISABLE)? {
            return Err(InvalidConfig::Conflict(format!(
                "When `remote.log.copy.disable` is set to true, the `{local}` and `{whole}` must be set to the identical \
                 value because there will be no more logs copied to the remote storage."
            )));
        }
        Ok(())
    }

    /// The deprecated setting for both bounds applies if it was changed and the newer one was not.
    fn timestamp_bound(&self, newer: Setting<i64, OfTopic>) -> Result<i64, InvalidConfig> {
        let older = topic::MESSAGE_TIMESTAMP_DIFFERENCE_MAX_MS;
        let (bound, deprecated) = (self.get(newer)?, self.get(older)?);
        let use_deprecated = newer.default_value() == Some(bound) && older.default_value() != Some(deprecated);
        Ok(if use_deprecated { deprecated } else { bound })
    }

    /// Tests override `segment.bytes` with a setting that has no lower bound.
    fn segment_bytes(&self) -> Result<i32, InvalidConfig> {
        match self.0(topic::INTERNAL_SEGMENT_BYTES.key()).trim() {
            "" => self.get(topic::SEGMENT_BYTES),
            bytes => parse(topic::INTERNAL_SEGMENT_BYTES, bytes),
        }
    }
}

fn parse<T: Value>(setting: Setting<T, OfTopic>, text: &str) -> Result<T, InvalidConfig> {
    setting.parse(text).ok_or_else(|| InvalidConfig::InvalidValue {
        name: setting.to_string(),
        value: text.trim().to_owned(),
        reason: "Not a number".to_owned(),
    })
}
