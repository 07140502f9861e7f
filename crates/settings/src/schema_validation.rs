//! The topic settings for broker-side schema validation. They have no broker-level defaults.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_types::SubjectNameStrategy;

use crate::row::{InvalidConfig, OfTopic, Setting};
use crate::table::topic;
use crate::value::Value;

type Settings = BTreeMap<Arc<str>, Arc<str>>;

/// Confluent's and Redpanda's name for one setting.
type Spellings<T> = [Setting<T, OfTopic>; 2];

const KEYS: Spellings<bool> = [topic::CONFLUENT_KEY_SCHEMA_VALIDATION, topic::REDPANDA_KEY_SCHEMA_ID_VALIDATION];
const VALUES: Spellings<bool> = [topic::CONFLUENT_VALUE_SCHEMA_VALIDATION, topic::REDPANDA_VALUE_SCHEMA_ID_VALIDATION];
const KEY_STRATEGY: Spellings<SubjectNameStrategy> =
    [topic::CONFLUENT_KEY_SUBJECT_NAME_STRATEGY, topic::REDPANDA_KEY_SUBJECT_NAME_STRATEGY];
const VALUE_STRATEGY: Spellings<SubjectNameStrategy> =
    [topic::CONFLUENT_VALUE_SUBJECT_NAME_STRATEGY, topic::REDPANDA_VALUE_SUBJECT_NAME_STRATEGY];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SchemaValidation {
    /// `None` if keys are not checked.
    pub keys: Option<SubjectNameStrategy>,
    /// `None` if values are not checked.
    pub values: Option<SubjectNameStrategy>,
    /// Whether what is checked is also decoded.
    pub decodes_payloads: bool,
    /// Whether decoded JSON must also satisfy the `format` keywords of its schema.
    pub checks_formats: bool,
}

impl SchemaValidation {
    /// `None` if a topic with these settings checks neither keys nor values.
    pub fn of(settings: &Settings) -> Option<SchemaValidation> {
        let part = |switches: Spellings<bool>, strategy: Spellings<SubjectNameStrategy>| {
            let is_on = switches.iter().any(|switch| switch.set_in(settings) == Some(true));
            is_on.then(|| strategy.iter().find_map(|name| name.set_in(settings)).unwrap_or_default())
        };
        let (keys, values) = (part(KEYS, KEY_STRATEGY), part(VALUES, VALUE_STRATEGY));
        let decodes_payloads = topic::SCHEMA_VALIDATION_PAYLOAD.set_in(settings) == Some(true);
        let checks_formats = topic::SCHEMA_VALIDATION_FORMATS.set_in(settings) == Some(true);
        (keys.is_some() || values.is_some()).then_some(SchemaValidation {
            keys,
            values,
            decodes_payloads,
            checks_formats,
        })
    }

    /// # Errors
    /// Two of a topic's settings contradict each other.
    pub fn check_together(settings: &Settings) -> Result<(), InvalidConfig> {
        [KEYS, VALUES].into_iter().try_for_each(|names| check_agreement(names, settings))?;
        [KEY_STRATEGY, VALUE_STRATEGY].into_iter().try_for_each(|names| check_agreement(names, settings))?;
        let (payload, dead_letters) = (topic::SCHEMA_VALIDATION_PAYLOAD, topic::ERRORS_DEADLETTERQUEUE_GROUP_ENABLE);
        let formats = topic::SCHEMA_VALIDATION_FORMATS;
        let conflict = match SchemaValidation::of(settings) {
            _ if formats.set_in(settings) == Some(true) && payload.set_in(settings) != Some(true) => {
                format!("{formats}=true would check nothing: set {payload} to true, or remove it")
            }
            None if payload.set_in(settings) == Some(true) => {
                format!("{payload}=true would check nothing: set {} or {} to true, or remove it", VALUES[0], KEYS[0])
            }
            Some(_) if dead_letters.set_in(settings) == Some(true) => format!(
                "a topic with {dead_letters}=true cannot validate schemas, because it would lose the dead letters \
                 that it rejects: turn one of the two off"
            ),
            _ => return Ok(()),
        };
        Err(InvalidConfig::Conflict(conflict))
    }
}

fn check_agreement<T: Value + PartialEq>([one, other]: Spellings<T>, settings: &Settings) -> Result<(), InvalidConfig> {
    match one.set_in(settings).zip(other.set_in(settings)) {
        Some((first, second)) if first != second => Err(InvalidConfig::Conflict(format!(
            "{one} and {other} are two names of one setting, and their values differ: remove one of them"
        ))),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use raftsman_types::SubjectNameStrategy::*;

    use super::*;
    use crate::TopicConfig;

    fn settings(text: &str) -> Settings {
        let pairs = text.split_whitespace().map(|pair| pair.split_once('=').unwrap());
        pairs.map(|(name, value)| (name.into(), value.into())).collect()
    }

    #[test]
    fn both_spellings_switch_validation_on() {
        let of = |keys, values, decodes_payloads| {
            Some(SchemaValidation { keys, values, decodes_payloads, checks_formats: false })
        };
        for (text, expected) in [
            ("confluent.value.schema.validation=false confluent.key.subject.name.strategy=RecordNameStrategy", None),
            ("confluent.value.schema.validation=TRUE", of(None, Some(TopicName), false)),
            ("redpanda.key.schema.id.validation=true schema.validation.payload=true", of(Some(TopicName), None, true)),
            (
                "confluent.key.schema.validation=true redpanda.key.subject.name.strategy=RecordNameStrategy \
                 redpanda.value.schema.id.validation=true \
                 confluent.value.subject.name.strategy=io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
                of(Some(RecordName), Some(TopicRecordName), false),
            ),
        ] {
            let settings = settings(text);
            for (name, value) in &settings {
                assert!(TopicConfig::validate(name, value).is_ok(), "{name}");
            }
            assert_eq!(SchemaValidation::check_together(&settings), Ok(()), "{text}");
            assert_eq!(SchemaValidation::of(&settings), expected, "{text}");
        }
    }

    #[test]
    fn settings_that_could_not_work_are_rejected() {
        assert!(TopicConfig::validate("confluent.value.subject.name.strategy", "com.example.Own").is_err());
        for (text, words) in [
            ("schema.validation.payload=true", "would check nothing"),
            ("confluent.value.schema.validation=true schema.validation.formats=true", "set schema.validation.payload"),
            ("confluent.key.schema.validation=false redpanda.key.schema.id.validation=true", "two names"),
            (
                "confluent.value.subject.name.strategy=TopicNameStrategy \
                 redpanda.value.subject.name.strategy=RecordNameStrategy",
                "two names",
            ),
            ("confluent.key.schema.validation=true errors.deadletterqueue.group.enable=true", "dead letters"),
        ] {
            let rejection = SchemaValidation::check_together(&settings(text)).unwrap_err().to_string();
            assert!(rejection.contains(words), "{rejection}");
        }
    }
}
