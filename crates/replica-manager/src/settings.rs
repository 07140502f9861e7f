mod current;

use std::sync::Arc;

use bytes::Bytes;
use raftsman_log::LogConfig;
use raftsman_metadata::{MetadataImage, Mirror};
use raftsman_net::panics::contain;
use raftsman_records::{
    Compression, Inspect, InvalidRecords, TargetCompression, ValidationLimits, validate_and_inspect,
};
use raftsman_settings::{SchemaValidation, ThrottledReplicas, TimestampType, TopicConfig, node};
use raftsman_tiering::{CopyLag, Policy, Retention};
use raftsman_types::{ErrorCode, WallTime};

pub(crate) use self::current::{CurrentImage, DeletionPermit};
use crate::{AppendError, FetchSettings, ReplicaConfig};

/// A topic's effective settings for its replicas on this broker.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct TopicSettings {
    pub log: LogConfig,
    pub fetch_settings: FetchSettings,
    /// The topic's tiering policy. The broker-level fields are filled in by the copier, the task that uploads records.
    pub tiering: Policy,
    /// Whether clients may delete the topic's records. False if `cleanup.policy` is only `compact`.
    pub deletes_records: bool,
    /// The topic's `leader.replication.throttled.replicas`. The list is shared, because it may be
    /// long and many partitions use it.
    pub throttled_leaders: Arc<ThrottledReplicas>,
    /// The topic's `follower.replication.throttled.replicas`. A listed replica is throttled only while it is outside
    /// the ISR.
    pub throttled_followers: Arc<ThrottledReplicas>,
    pub schema_validation: Option<SchemaValidation>,
    /// The topic's mirror state while a cluster link keeps it read-only.
    pub mirror: Option<Arc<Mirror>>,
    /// A description of an invalid topic setting that the operator has to correct, if there is one.
    pub invalid: Option<String>,
    target_compression: TargetCompression,
    max_decompressed_record_bytes: usize,
    timestamp_before_max_ms: i64,
    timestamp_after_max_ms: i64,
}

impl TopicSettings {
    /// Returns the settings that apply to a topic on this broker. An invalid value never causes records to be deleted.
    fn of(topic: &str, image: &MetadataImage, config: &ReplicaConfig) -> TopicSettings {
        let (settings, invalid) = image.topic_config_or_keep(topic, config.broker_id, &config.file);
        TopicSettings {
            max_decompressed_record_bytes: settings.max_decompressed_message_bytes.max(0) as usize,
            timestamp_before_max_ms: settings.message_timestamp_before_max_ms,
            timestamp_after_max_ms: settings.message_timestamp_after_max_ms,
            fetch_settings: FetchSettings { down_conversion: settings.message_downconversion_enable },
            deletes_records: settings.cleanup_policy.delete || (!settings.cleanup_policy.compact && invalid.is_none()),
            tiering: tiering(&settings),
            mirror: None,
            invalid: invalid.as_ref().map(ToString::to_string),
            schema_validation: image.schema_validation(topic),
            target_compression: target_compression(&settings),
            throttled_leaders: Arc::new(settings.leader_throttled_replicas.clone()),
            throttled_followers: Arc::new(settings.follower_throttled_replicas.clone()),
            log: LogConfig {
                producer_id_expiration_ms: producer_id_expiration_ms(image, config),
                producer_budget: Some(Arc::clone(&config.producer_budget)),
                ..log_config(&settings)
            },
        }
    }

    /// Disables retention and DeleteRecords for a mirror topic, which follows the source's log start offset instead.
    /// Local retention could delete records that the source still has, because the two clusters roll segments at
    /// different offsets.
    fn mirrored(mut self, mirror: Option<&Arc<Mirror>>) -> TopicSettings {
        self.mirror = mirror.cloned();
        if mirror.is_some() {
            self.deletes_records = false;
            self.tiering.retention = Retention { ms: None, bytes: None };
            if !self.log.is_tiered {
                self.log.retention_ms = -1;
                self.log.retention_bytes = -1;
            }
        }
        self
    }

    /// Validates a client's records and returns them as one batch. The batch is recompressed or converted if the
    /// topic's settings or a legacy format require it.
    ///
    /// A record's timestamp is accepted if it is valid relative to either the time of the majority of nodes (`now`) or
    /// this node's clock (`own`). Either time can be wrong. For example, after a machine has been suspended, the
    /// majority's time is briefly outdated.
    pub fn validate(
        &self,
        records: &Bytes,
        accept_legacy: bool,
        (now, own): (WallTime, WallTime),
        inspect: Option<Inspect<'_>>,
    ) -> Result<Bytes, AppendError> {
        let limits = ValidationLimits {
            max_message_bytes: self.log.max_message_bytes,
            max_decompressed_record_bytes: self.max_decompressed_record_bytes,
            timestamp_type: self.log.message_timestamp_type,
            timestamp_before_max_ms: self.timestamp_before_max_ms.saturating_add(now.0.saturating_sub(own.0).max(0)),
            timestamp_after_max_ms: self.timestamp_after_max_ms.saturating_add(own.0.saturating_sub(now.0).max(0)),
            require_keys: self.log.compact,
            accept_legacy,
            target_compression: self.target_compression,
            ..ValidationLimits::at(now)
        };
        match contain("checking a producer's records", || validate_and_inspect(records, &limits, inspect)) {
            Ok(Ok(batch)) => Ok(batch.into_bytes()),
            Err(panicked) => {
                let code = ErrorCode::UnknownServerError;
                let message = panicked.to_string();
                Err(AppendError::Invalid { code, message, records: Vec::new() })
            }
            Ok(Err(error)) => {
                let code = error.error_code();
                let message = error.to_string();
                let records = if let InvalidRecords::Records(errors) = error { errors.named } else { Vec::new() };
                Err(AppendError::Invalid { code, message, records })
            }
        }
    }
}

/// The dynamic value of `producer.id.expiration.ms` if it is set, otherwise the static value.
fn producer_id_expiration_ms(image: &MetadataImage, config: &ReplicaConfig) -> i64 {
    let altered = image.broker_setting(config.broker_id, node::PRODUCER_ID_EXPIRATION_MS);
    altered.map_or(config.producer_id_expiration_ms, |ms| if ms < 1 { i64::MAX } else { ms.into() })
}

fn target_compression(settings: &TopicConfig) -> TargetCompression {
    let codec = match settings.compression_type.as_str() {
        "uncompressed" => Some(Compression::None),
        name => Compression::from_name(name),
    };
    let level = match codec {
        Some(Compression::Gzip) => Some(settings.compression_gzip_level),
        Some(Compression::Lz4) => Some(settings.compression_lz4_level),
        Some(Compression::Zstd) => Some(settings.compression_zstd_level),
        _ => None,
    };
    codec.map_or(TargetCompression::Producer, |codec| TargetCompression::Codec { codec, level })
}

/// Returns the retention time and size for the whole log, including tiered storage. A value of -1 means no limit.
fn retention(settings: &TopicConfig) -> (i64, i64) {
    if settings.cleanup_policy.delete { (settings.retention_ms, settings.retention_bytes) } else { (-1, -1) }
}

/// Returns the retention time and size for the part of the log on local disk. See also [`retention`].
fn local_retention(settings: &TopicConfig) -> (i64, i64) {
    const AS_WHOLE: i64 = -2;
    let is_copied = settings.remote_storage_enable && !settings.remote_log_copy_disable;
    let local = |own, whole| if is_copied && own != AS_WHOLE { own } else { whole };
    let (ms, bytes) = retention(settings);
    (local(settings.local_retention_ms, ms), local(settings.local_retention_bytes, bytes))
}

fn tiering(settings: &TopicConfig) -> Policy {
    let limits = |ms: i64, bytes: i64| ((ms >= 0).then_some(ms), u64::try_from(bytes).ok());
    let (ms, bytes) = retention(settings);
    let (local_ms, local_bytes) = local_retention(settings);
    let (ms, bytes) = limits(ms, bytes);
    let or_local = |lag: i64, local| if lag < 0 { local } else { lag };
    let (lag_ms, lag_bytes) =
        limits(or_local(settings.remote_copy_lag_ms, local_ms), or_local(settings.remote_copy_lag_bytes, local_bytes));
    Policy {
        is_tiered: settings.remote_storage_enable,
        copy_lag: (!settings.remote_log_copy_disable).then_some(CopyLag { ms: lag_ms, bytes: lag_bytes }),
        retention: Retention { ms, bytes },
        is_compacted: settings.cleanup_policy.compact,
        ..Policy::default()
    }
}

fn log_config(settings: &TopicConfig) -> LogConfig {
    let (retention_ms, retention_bytes) = local_retention(settings);
    LogConfig {
        segment_bytes: settings.segment_bytes.max(1) as u64,
        // The active segment cannot be compacted, so it has to be rolled within `max.compaction.lag.ms`.
        segment_ms: match settings.cleanup_policy.compact {
            true => settings.segment_ms.min(settings.max_compaction_lag_ms),
            false => settings.segment_ms,
        },
        segment_jitter_ms: settings.segment_jitter_ms,
        preallocate: settings.preallocate,
        index_interval_bytes: settings.index_interval_bytes.max(0) as u64,
        segment_index_bytes: settings.segment_index_bytes.max(0) as u64,
        max_message_bytes: settings.max_message_bytes.max(0) as usize,
        retention_ms,
        retention_bytes,
        is_tiered: settings.remote_storage_enable,
        flush_messages: settings.flush_messages.max(1) as u64,
        flush_ms: settings.flush_ms,
        message_timestamp_type: match settings.message_timestamp_type {
            TimestampType::CreateTime => raftsman_records::TimestampType::CreateTime,
            TimestampType::LogAppendTime => raftsman_records::TimestampType::LogAppendTime,
        },
        compact: settings.cleanup_policy.compact,
        min_cleanable_dirty_ratio: settings.min_cleanable_dirty_ratio,
        min_compaction_lag_ms: settings.min_compaction_lag_ms,
        max_compaction_lag_ms: settings.max_compaction_lag_ms,
        delete_retention_ms: settings.delete_retention_ms,
        file_delete_delay_ms: settings.file_delete_delay_ms,
        // Use a smaller snapshot interval for segments below 1 MiB, so that their logs get recovery snapshots too. Only
        // tests have such segments, through `internal.segment.bytes`.
        recovery_snapshot_bytes: match settings.segment_bytes.max(1) as u64 {
            tiny @ ..0x10_0000 => tiny / 4,
            _ => LogConfig::default().recovery_snapshot_bytes,
        },
        ..LogConfig::default()
    }
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::{ConfigResource, MetadataRecord};
    use raftsman_types::BrokerId;

    use super::*;

    /// Returns the `TopicSettings` of a topic with these config overrides.
    fn settings_of(settings: &[(&str, &str)]) -> TopicSettings {
        let mut image = MetadataImage::default();
        for (key, value) in settings {
            TopicConfig::validate(key, value).expect("a setting of topics");
            let (resource, key, value) = (ConfigResource::topic("t"), (*key).into(), Some((*value).into()));
            image.replay_record(&MetadataRecord::SetConfig { resource, key, value });
        }
        TopicSettings::of("t", &image, &config())
    }

    fn config() -> ReplicaConfig {
        ReplicaConfig { producer_id_expiration_ms: 1, ..ReplicaConfig::new(BrokerId(1)) }
    }

    #[test]
    fn only_a_tiered_topic_has_a_local_retention_and_lags_default_to_it() {
        let limits = [
            ("retention.ms", "40"),
            ("retention.bytes", "41"),
            ("local.retention.ms", "30"),
            ("remote.copy.lag.ms", "-1"),
            ("remote.copy.lag.bytes", "20"),
        ];
        let local = |settings: &TopicSettings| (settings.log.retention_ms, settings.log.retention_bytes);
        assert_eq!(local(&settings_of(&limits)), (40, 41));
        let tiered = settings_of(&[&limits[..], &[("remote.storage.enable", "true")]].concat());
        assert_eq!(local(&tiered), (30, 41));
        assert_eq!(tiered.tiering.retention, Retention { ms: Some(40), bytes: Some(41) });
        assert_eq!(tiered.tiering.copy_lag, Some(CopyLag { ms: Some(30), bytes: Some(20) }));
    }

    /// Each setting has a different value, so that a test notices if two are mixed up.
    const DISTINCT_VALUES: &[(&str, &str)] = &[
        ("cleanup.policy", "compact,delete"),
        ("compression.type", "zstd"),
        ("compression.gzip.level", "3"),
        ("compression.lz4.level", "4"),
        ("compression.zstd.level", "5"),
        ("delete.retention.ms", "101"),
        ("file.delete.delay.ms", "102"),
        ("flush.messages", "103"),
        ("flush.ms", "104"),
        ("follower.replication.throttled.replicas", "1:2"),
        ("index.interval.bytes", "105"),
        ("leader.replication.throttled.replicas", "*"),
        ("max.compaction.lag.ms", "106000"),
        ("max.decompressed.message.bytes", "107"),
        ("max.message.bytes", "108"),
        ("message.downconversion.enable", "false"),
        ("message.timestamp.after.max.ms", "109"),
        ("message.timestamp.before.max.ms", "110"),
        ("message.timestamp.type", "LogAppendTime"),
        ("min.cleanable.dirty.ratio", "0.25"),
        ("min.compaction.lag.ms", "111"),
        ("preallocate", "true"),
        ("retention.bytes", "112"),
        ("retention.ms", "113"),
        ("segment.bytes", "1140000"),
        ("segment.index.bytes", "115"),
        ("segment.jitter.ms", "116"),
        ("segment.ms", "117"),
    ];

    #[test]
    fn every_topic_setting_is_applied() {
        let settings = settings_of(DISTINCT_VALUES);
        let expected = TopicSettings {
            log: LogConfig {
                segment_bytes: 1_140_000,
                segment_ms: 117,
                segment_jitter_ms: 116,
                preallocate: true,
                index_interval_bytes: 105,
                segment_index_bytes: 115,
                max_message_bytes: 108,
                retention_ms: 113,
                retention_bytes: 112,
                is_tiered: false,
                flush_messages: 103,
                flush_ms: 104,
                message_timestamp_type: raftsman_records::TimestampType::LogAppendTime,
                producer_id_expiration_ms: 1,
                producer_budget: settings.log.producer_budget.clone(),
                compact: true,
                min_cleanable_dirty_ratio: 0.25,
                min_compaction_lag_ms: 111,
                max_compaction_lag_ms: 106_000,
                delete_retention_ms: 101,
                file_delete_delay_ms: 102,
                tail_cache_bytes: LogConfig::default().tail_cache_bytes,
                defer_from_bytes: LogConfig::default().defer_from_bytes,
                recovery_snapshot_bytes: LogConfig::default().recovery_snapshot_bytes,
            },
            fetch_settings: FetchSettings { down_conversion: false },
            deletes_records: true,
            throttled_leaders: Arc::new(ThrottledReplicas::All),
            throttled_followers: Arc::new(ThrottledReplicas::parse("1:2")),
            schema_validation: None,
            target_compression: TargetCompression::Codec { codec: Compression::Zstd, level: Some(5) },
            max_decompressed_record_bytes: 107,
            timestamp_before_max_ms: 110,
            timestamp_after_max_ms: 109,
            ..settings.clone()
        };
        assert_eq!(settings, expected);
    }

    #[test]
    fn a_topic_without_settings_has_kafkas_defaults() {
        let settings = settings_of(&[]);
        let producer_budget = settings.log.producer_budget.clone();
        let ours = LogConfig { producer_id_expiration_ms: 1, producer_budget, ..LogConfig::default() };
        let defaults = ValidationLimits::at(WallTime(0));
        assert_eq!(settings.log, LogConfig { flush_messages: i64::MAX as u64, ..ours });
        assert_eq!(settings.fetch_settings, FetchSettings { down_conversion: true });
        assert_eq!(settings.target_compression, TargetCompression::Producer);
        assert_eq!(settings.max_decompressed_record_bytes, defaults.max_decompressed_record_bytes);
        assert_eq!(settings.timestamp_after_max_ms, defaults.timestamp_after_max_ms);
        assert_eq!(settings.timestamp_before_max_ms, defaults.timestamp_before_max_ms);
    }

    #[test]
    fn the_cleanup_policy_decides_which_settings_apply() {
        let of = |policy: &str| {
            let settings = settings_of(&[
                ("cleanup.policy", policy),
                ("retention.ms", "11"),
                ("retention.bytes", "12"),
                ("segment.ms", "14"),
                ("max.compaction.lag.ms", "13"),
            ]);
            let log = settings.log;
            (log.compact, log.retention_ms, log.retention_bytes, log.segment_ms, settings.deletes_records)
        };
        assert_eq!(of("delete"), (false, 11, 12, 14, true));
        // The active segment is not compacted, so it has to be rolled within `max.compaction.lag.ms`.
        assert_eq!(of("compact"), (true, -1, -1, 13, false));
        assert_eq!(of("compact,delete"), (true, 11, 12, 13, true));
        assert_eq!(of(""), (false, -1, -1, 14, true));
        let later =
            settings_of(&[("cleanup.policy", "compact"), ("segment.ms", "14"), ("max.compaction.lag.ms", "15")]);
        assert_eq!((later.log.segment_ms, later.log.max_compaction_lag_ms), (14, 15));
    }

    #[test]
    fn each_codec_has_its_own_level() {
        let levels = [("compression.gzip.level", "3"), ("compression.lz4.level", "4"), ("compression.zstd.level", "5")];
        let codec = |codec, level| TargetCompression::Codec { codec, level };
        for (name, expected) in [
            ("producer", TargetCompression::Producer),
            ("uncompressed", codec(Compression::None, None)),
            ("gzip", codec(Compression::Gzip, Some(3))),
            ("snappy", codec(Compression::Snappy, None)),
            ("lz4", codec(Compression::Lz4, Some(4))),
            ("zstd", codec(Compression::Zstd, Some(5))),
        ] {
            let settings = settings_of(&[&levels[..], &[("compression.type", name)]].concat());
            assert_eq!(settings.target_compression, expected, "{name}");
        }
    }

    #[test]
    fn the_expiration_of_producers_can_be_altered_for_one_broker_or_all() {
        let mut image = MetadataImage::default();
        let mut after = |resource, value: &str| {
            let key = "producer.id.expiration.ms".into();
            image.replay_record(&MetadataRecord::SetConfig { resource, key, value: Some(value.into()) });
            TopicSettings::of("t", &image, &config()).log.producer_id_expiration_ms
        };
        assert_eq!(after(ConfigResource::broker(BrokerId(2)), "5"), 1, "another broker's");
        assert_eq!(after(ConfigResource::cluster(), "6"), 6);
        assert_eq!(after(ConfigResource::broker(BrokerId(1)), "7"), 7);
    }

    #[test]
    fn internal_segment_bytes_overrides_segment_bytes() {
        let settings = settings_of(&[("segment.bytes", "1048576"), ("internal.segment.bytes", "1000")]);
        assert_eq!(settings.log.segment_bytes, 1000);
    }
}
