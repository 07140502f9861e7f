use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use raftsman_settings::listener::{self, NodeKey};
use raftsman_settings::syntax::encoding::is_invisible;
use raftsman_settings::syntax::{Placeholder, elements, environment, properties};
use raftsman_settings::{
    ConfigKey, ConfigUpdate, Holds, List, MissingProtection, NodeSettings, Setting, TopicConfig, Value, node,
    retention, topic,
};

use super::error::ConfigError;
use super::jaas_file::JaasFile;
use super::java_options::JavaOptions;
use super::process::{Variables, read_properties_text};
use super::providers::{Providers, is_provider_key};
use super::source::{Source, Warning};

/// The suffix of all keys that hold a JAAS configuration, and so user names and passwords.
pub const JAAS: &str = node::SASL_JAAS_CONFIG.name();

/// Static client quotas of Kafka up to 2.8, with the dynamic quotas that replace them.
const LEGACY_QUOTAS: [(&str, &str); 2] =
    [("quota.producer.default", "producer_byte_rate"), ("quota.consumer.default", "consumer_byte_rate")];

/// The keys that were set, each with its value and where it was set. Each value has been checked
/// against the table of settings in `raftsman_settings`.
#[derive(Debug, Clone, Default)]
pub struct Settings {
    given: BTreeMap<String, (String, Source)>,
    /// The original text of values with placeholders. Messages show this text instead of the resolved value.
    unresolved: BTreeMap<String, String>,
    java_options: JavaOptions,
    file: Option<PathBuf>,
}

impl Settings {
    /// Reads the file, the environment and the overrides, in increasing order of precedence. Then resolves
    /// placeholders and validates each value individually.
    ///
    /// # Errors
    /// The first invalid setting. The message is one line with its source and the allowed values.
    pub fn gather(
        path: Option<&Path>,
        overrides: &[(String, String)],
        env: impl Iterator<Item = (String, String)>,
    ) -> Result<(Settings, Vec<Warning>), ConfigError> {
        let env: Variables = env.collect();
        let java_options = JavaOptions::read(&env);
        let file = path.map(|path| std::path::absolute(path).unwrap_or_else(|_| path.to_owned()));
        let mut settings = Settings { file, java_options, ..Settings::default() };
        if let Some(path) = path {
            settings.read_file(path)?;
        }
        let mut variables: Vec<_> = env
            .iter()
            .filter_map(|(name, value)| {
                environment::key_of(name, value).map(|(key, has_cfg_prefix)| (has_cfg_prefix, name, key, value))
            })
            .collect();
        // Variables with the prefix `KAFKA_CFG_` sort last, and so take precedence.
        variables.sort();
        for (_, name, key, value) in variables {
            settings.set(key, value, Source::Environment(name.clone()));
        }
        for (key, value) in overrides {
            settings.set(key.trim().to_owned(), value, Source::Override);
        }
        settings.resolve(&env)?;
        settings.check_protection()?;
        settings.check()?;
        settings.check_retention()?;
        let mut warnings = settings.warnings();
        let jmx = env.keys().find(|name| environment::is_jmx_port(name));
        warnings.extend(jmx.map(|variable| settings.metrics_instead_of_jmx(variable)));
        Ok((settings, warnings))
    }

    fn read_file(&mut self, path: &Path) -> Result<(), ConfigError> {
        let shown = path.display().to_string();
        let text =
            read_properties_text(path).map_err(|error| ConfigError::Unreadable { path: shown.clone(), error })?;
        for read in properties::properties(&text) {
            let property = read.map_err(|error| ConfigError::Syntax { path: shown.clone(), error })?;
            let key = property.key.trim_matches(is_invisible).to_owned();
            self.set(key, &property.value, Source::File { path: shown.clone(), line: property.line });
        }
        Ok(())
    }

    fn set(&mut self, key: String, value: &str, from: Source) {
        let mut value = value.trim_matches(is_invisible);
        // Container env files pass on quotation marks that a shell would remove. Sensitive values keep them,
        // because they may be part of a password.
        if ConfigKey::of_node_or_listener(&key).is_some_and(|known| !known.is_sensitive()) {
            value = without_quotation_marks(value);
        }
        self.given.insert(key, (value.to_owned(), from));
    }

    /// Returns a copy with dynamic settings applied. Those were validated when they were altered.
    pub fn altered<'a>(&self, changes: impl Iterator<Item = (&'a str, &'a str)>) -> Settings {
        let mut settings = self.clone();
        changes.for_each(|(key, value)| settings.set(key.to_owned(), value, Source::Altered));
        settings
    }

    /// Replaces the value of a setting that the node reports and users do not set.
    pub(crate) fn report(&mut self, setting: Setting<List>, values: &[String]) {
        self.given.remove(setting.name());
        if !values.is_empty() {
            self.set(setting.name().to_owned(), &values.join(","), Source::Default);
        }
    }

    /// Resolves placeholders, except in unknown keys, which are ignored.
    fn resolve(&mut self, variables: &Variables) -> Result<(), ConfigError> {
        let providers = Providers::new(self.given.iter().map(|(key, (value, _))| (key, value)), variables);
        let with_placeholders = self.given.iter().filter(|(key, (value, _))| {
            (ConfigKey::of_node_or_listener(key).is_some() || key.ends_with(JAAS)) && Placeholder::find(value).is_some()
        });
        let with_placeholders: Vec<_> = with_placeholders.map(|(key, set)| (key.clone(), set.clone())).collect();
        for (key, (written, from)) in with_placeholders {
            match providers.resolve(&written) {
                Ok(value) => self.set(key.clone(), &value, from),
                Err(why) => return Err(ConfigError::Placeholder { key, from, why }),
            }
            self.unresolved.insert(key, written);
        }
        Ok(())
    }

    /// Rejects settings that promise unsupported protection. One error names all of them, because they come in groups.
    fn check_protection(&self) -> Result<(), ConfigError> {
        let mut missing: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for (key, (value, from)) in &self.given {
            if let Some(protection) = MissingProtection::promised_by(key, without_quotation_marks(value)) {
                missing.entry(protection.consequence).or_default().push(format!("{key} ({from})"));
            }
        }
        let said: Vec<String> = missing.iter().map(|(why, keys)| format!("{}: {why}", keys.join(", "))).collect();
        if said.is_empty() { Ok(()) } else { Err(ConfigError::MissingProtection(said.join("; "))) }
    }

    fn check(&self) -> Result<(), ConfigError> {
        for (key, (value, from)) in &self.given {
            let Some(known) = in_file(key) else { continue };
            if !is_unset(known, value) && !known.kind.allows(value) {
                let comment = if value.contains(" #") { ", and comments on lines of their own" } else { "" };
                return Err(self.bad(key, value, from.clone(), known.kind.allowed() + comment));
            }
        }
        Ok(())
    }

    /// As in Kafka, only the retention time that takes precedence is checked.
    fn check_retention(&self) -> Result<(), ConfigError> {
        let mut given = topic::RETENTION_MS.key().synonyms.iter().filter_map(|it| self.given.get_key_value(it.name));
        match given.find(|(_, (value, _))| !value.is_empty()) {
            Some((key, (value, from))) if retention::check_default(key, value).is_err() => {
                Err(self.bad(key, value, from.clone(), "1 or more, or -1 for unlimited retention".to_owned()))
            }
            _ => Ok(()),
        }
    }

    /// The warnings about individual keys and values that are ignored.
    pub(crate) fn ignored(&self) -> Vec<Warning> {
        let invalid =
            self.given.iter().filter_map(|(key, (value, from))| ignored_by_topics(in_file(key)?, value, from));
        self.warnings().into_iter().filter(|warning| warning.key().is_some()).chain(invalid).collect()
    }

    fn warnings(&self) -> Vec<Warning> {
        let mut warnings = Vec::new();
        if self.has_file() && self.given.is_empty() {
            let message = "the file sets nothing, and neither do variables or flags: all settings have their defaults";
            warnings.push(Warning::Assumed(message.to_owned()));
        }
        for (key, (value, from)) in &self.given {
            let (key, from) = (key.clone(), from.clone());
            match ConfigKey::of_node(&key) {
                // `ServerConfig` warns about per-listener keys, and once about all ZooKeeper keys.
                None if ConfigKey::is_of_listener(&key) || key.starts_with("zookeeper.") => {}
                None if is_provider_key(&key) || listener::without_mechanism(&key) == JAAS => {}
                None if LEGACY_QUOTAS.iter().any(|(legacy, _)| *legacy == key) => {}
                None => {
                    // A topic's `retention.ms` is a node's `log.retention.ms`.
                    let of_node = ConfigKey::of_node(&format!("log.{key}")).map(|known| known.name);
                    let of_node = of_node.filter(|name| TopicConfig::defaulted_by(name).is_some());
                    let of_topics = TopicConfig::key(&key).filter(|_| matches!(from, Source::File { .. }));
                    let synonym = of_topics.and_then(|known| known.synonyms.first()).map(|synonym| synonym.name);
                    let similar = ConfigKey::similar_to(&key).or(of_node).or(synonym);
                    warnings.push(Warning::UnknownKey { key, from, similar });
                }
                Some(known) if known.update == ConfigUpdate::OnlyRunning => {
                    warnings.push(Warning::OnlyRunning { key, from });
                }
                Some(known) if !known.has_effect && !value.is_empty() && !is_default(known, value) => {
                    warnings.push(Warning::NoEffect { key, from });
                }
                Some(known) => warnings.extend(ignored_by_topics(known, value, &from)),
            }
        }
        for (key, quota) in LEGACY_QUOTAS {
            warnings.extend(self.given.get(key).map(|(value, from)| {
                Warning::Assumed(format!(
                    "{key} ({from}) is ignored, as in Kafka since 3.0, and limits no client: run kafka-configs \
                     --bootstrap-server HOST:PORT --alter --entity-type clients --entity-default --add-config \
                     {quota}={value}"
                ))
            }));
        }
        warnings
    }

    fn metrics_instead_of_jmx(&self, variable: &str) -> Warning {
        let place = match self.text(node::HEALTH_LISTENER) {
            Some(address) => format!("metrics are at http://{address}/metrics"),
            None => "set health.listener=127.0.0.1:8080 to have metrics at http://127.0.0.1:8080/metrics".to_owned(),
        };
        Warning::Assumed(format!("{variable} is ignored, because there is no JVM: {place}, in Prometheus' format"))
    }

    fn bad(&self, key: &str, value: &str, from: Source, allowed: String) -> ConfigError {
        let secret = ConfigKey::of_node_or_listener(key).is_none_or(ConfigKey::is_sensitive);
        let shown = self.unresolved.get(key).map_or(value, String::as_str);
        let value = if secret { "[hidden]" } else { shown }.to_owned();
        ConfigError::BadValue { key: key.to_owned(), value, from, allowed }
    }

    /// Builds the error that reports the key's current value as not allowed.
    pub fn reject<T>(&self, key: impl NodeKey<T>, allowed: impl Into<String>) -> ConfigError {
        let from = self.source(key).cloned().unwrap_or(Source::Default);
        self.bad(key.as_str(), self.raw(key).unwrap_or_default(), from, allowed.into())
    }

    /// Builds the error for a value that cannot be parsed. `why` must not quote the value.
    pub fn malformed(&self, key: impl NodeKey<String>, why: &str) -> ConfigError {
        let (from, key) = (self.source(key).unwrap_or(&Source::Default), key.as_str());
        let when = if self.unresolved.contains_key(key) { " after its placeholders were replaced" } else { "" };
        ConfigError::Contradiction(format!("{key} ({from}) cannot be read{when}: {why}"))
    }

    pub(crate) fn jaas_file(&self) -> Option<JaasFile> {
        JaasFile::named_in(&self.java_options)
    }

    pub fn java_options(&self) -> &JavaOptions {
        &self.java_options
    }

    /// The keys that have a non-empty value, each with its source.
    pub fn keys(&self) -> impl Iterator<Item = (&str, &Source)> {
        let set = self.given.iter().filter(|(_, (value, _))| !value.is_empty());
        set.map(|(key, (_, from))| (key.as_str(), from))
    }

    pub fn has_file(&self) -> bool {
        self.file.is_some()
    }

    /// The absolute path of the properties file.
    pub fn file(&self) -> Option<&Path> {
        self.file.as_deref()
    }

    /// Whether the key was set to a non-empty value.
    pub fn is_given<T>(&self, key: impl NodeKey<T>) -> bool {
        self.given.get(key.as_str()).is_some_and(|(value, _)| !value.is_empty())
    }

    /// The configured text of a key, even if it is empty.
    pub fn as_written(&self, name: &str) -> Option<&str> {
        self.given.get(name).map(|(value, _)| value.as_str())
    }

    /// The configured text, or else the key's default. Used for messages and comparisons.
    pub fn raw<T>(&self, key: impl NodeKey<T>) -> Option<&str> {
        let default = || ConfigKey::of_node(key.as_str()).and_then(|known| known.default);
        self.given.get(key.as_str()).map(|(value, _)| value.as_str()).filter(|value| !value.is_empty()).or_else(default)
    }

    /// The configured value, or else the setting's default.
    pub fn get<T: Value>(&self, setting: Setting<T>) -> Option<T> {
        setting.parse(self.raw(setting)?)
    }

    /// Parses the value as the numeric type that the caller uses.
    ///
    /// # Errors
    /// The value is negative and the type unsigned, or the key has no value. Per-listener values are not validated
    /// before this call.
    pub fn number<T, N: Holds<T>>(&self, key: impl NodeKey<T>) -> Result<N, ConfigError> {
        self.raw(key).unwrap_or_default().parse().map_err(|_| self.out_of_range(key))
    }

    /// Like [`Settings::number`], but `None` if the key was not set.
    ///
    /// # Errors
    /// The type cannot hold the value.
    pub fn given_number<T, N: Holds<T>>(&self, key: impl NodeKey<T>) -> Result<Option<N>, ConfigError> {
        self.is_given(key).then(|| self.number(key)).transpose()
    }

    pub fn out_of_range<T>(&self, key: impl NodeKey<T>) -> ConfigError {
        self.reject(key, "an integer in range")
    }

    pub fn flag(&self, setting: Setting<bool>) -> bool {
        self.get(setting) == Some(true)
    }

    pub fn text(&self, key: impl NodeKey<String>) -> Option<&str> {
        self.raw(key)
    }

    pub fn list(&self, key: impl NodeKey<List>) -> Vec<&str> {
        elements(self.raw(key).unwrap_or_default()).collect()
    }

    /// Where a key was set, if it was.
    pub fn source<T>(&self, key: impl NodeKey<T>) -> Option<&Source> {
        self.given.get(key.as_str()).map(|(_, from)| from)
    }

    /// The known keys that were set, with their values as text. These values apply unless they are altered
    /// dynamically. Clients can read them, so placeholders are resolved only for non-sensitive settings that have
    /// an effect.
    pub fn given(&self) -> BTreeMap<String, String> {
        let known = self.given.iter().filter(|(key, (value, _))| {
            ConfigKey::is_of_listener(key) || in_file(key).is_some_and(|known| !is_unset(known, value))
        });
        let is_needed = |key: &str| {
            ConfigKey::of_node_or_listener(key).is_some_and(|known| known.has_effect && !known.is_sensitive())
        };
        let unresolved = |key: &str| self.unresolved.get(key).filter(|_| !is_needed(key));
        known.map(|(key, (value, _))| (key.clone(), unresolved(key).unwrap_or(value).clone())).collect()
    }
}

impl NodeSettings for Settings {
    type Error = ConfigError;

    fn get<T: Value>(&self, setting: Setting<T>) -> Option<T> {
        Settings::get(self, setting)
    }

    fn number<T, N: Holds<T>>(&self, setting: Setting<T>) -> Result<N, ConfigError> {
        Settings::number(self, setting)
    }
}

/// A warning for a broker setting whose value cannot be the default of its topic setting: Kafka
/// accepts some values in the file that topics do not.
fn ignored_by_topics(key: &ConfigKey, value: &str, from: &Source) -> Option<Warning> {
    let of_topics = TopicConfig::defaulted_by(key.name).filter(|_| !is_unset(key, value))?;
    let synonym = of_topics.synonyms.iter().find(|synonym| synonym.name == key.name)?;
    let (name, allowed) = (of_topics.name, of_topics.kind.allowed());
    let message = || format!("{}={value} ({from}) is ignored: {name} of topics must be {allowed}", key.name);
    of_topics.from_file(synonym, value).is_none().then(|| Warning::Assumed(message()))
}

fn without_quotation_marks(value: &str) -> &str {
    let inner = |mark: char| value.strip_prefix(mark)?.strip_suffix(mark).filter(|inner| !inner.contains(mark));
    inner('"').or_else(|| inner('\'')).map_or(value, str::trim)
}

/// The definition of a key, unless the key can only be set dynamically.
fn in_file(key: &str) -> Option<&'static ConfigKey> {
    ConfigKey::of_node(key).filter(|known| known.update != ConfigUpdate::OnlyRunning)
}

/// Whether the value leaves the key unset: it is empty and the key has no default.
fn is_unset(key: &ConfigKey, value: &str) -> bool {
    value.is_empty() && key.default.is_none()
}

fn is_default(key: &ConfigKey, value: &str) -> bool {
    key.default.is_some_and(|default| default == key.kind.canonical(value))
}
