//! Properties from a file and from flags. Each one is applied, is rejected, or is named in a
//! warning.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use raftsman_client::Redaction;
use raftsman_config::{read_properties_text, resolve_placeholders};
use raftsman_settings::syntax::{properties, similar};

use crate::failure::Failure;
use crate::output::{complain, count};

pub const JAAS_CONFIG: &str = "sasl.jaas.config";

/// Properties that remember which keys the tool has asked for. A tool asks only for keys that it
/// obeys, and then calls [`warn_of_unused`](Properties::warn_of_unused).
#[derive(Debug, Clone, Default)]
pub struct Properties {
    values: BTreeMap<String, String>,
    asked: RefCell<BTreeSet<String>>,
    /// Keys that warnings do not show.
    stray: BTreeSet<String>,
    /// Hides the values of resolved placeholders.
    pub redaction: Redaction,
}

/// Reads the properties file, if one is given. `flags` override the file's values.
///
/// # Errors
/// The file cannot be read.
pub fn read_values(file: Option<&Path>, flags: &[(String, String)]) -> Result<BTreeMap<String, String>, Failure> {
    let mut values = BTreeMap::new();
    if let Some(path) = file {
        let shown = path.display();
        let text = read_repeatably(path).map_err(Failure::system(format!("cannot read {shown}")))?;
        let read = properties::parse(&text).map_err(|error| Failure::Usage(format!("{shown}: {error}")))?;
        values.extend(read.into_iter().map(|property| (property.key, property.value)));
    }
    let mut values = with_java_keys(values);
    values.extend(with_java_keys(flags.iter().cloned().collect()));
    if !values.contains_key(JAAS_CONFIG)
        && let [Some(mechanism), Some(user), Some(password)] =
            ["sasl.mechanism", "sasl.username", "sasl.password"].map(|key| values.get(key))
        && let Some(config) = jaas_config(mechanism, user.trim(), password)
    {
        values.retain(|key, _| key != "sasl.username" && key != "sasl.password");
        values.insert(JAAS_CONFIG.to_owned(), config);
    }
    Ok(values)
}

/// The value of [`JAAS_CONFIG`], if the mechanism uses a password.
pub fn jaas_config(mechanism: &str, user: &str, password: &str) -> Option<String> {
    let module = match mechanism.trim().to_ascii_uppercase().as_str() {
        "PLAIN" => "plain.PlainLoginModule",
        "SCRAM-SHA-256" | "SCRAM-SHA-512" => "scram.ScramLoginModule",
        _ => return None,
    };
    let [user, password] = [user, password].map(|text| text.replace('\\', "\\\\").replace('"', "\\\""));
    Some(format!("org.apache.kafka.common.security.{module} required username=\"{user}\" password=\"{password}\";"))
}

/// Renames the keys of librdkafka that Java spells differently, unless Java's key is there too.
fn with_java_keys(mut values: BTreeMap<String, String>) -> BTreeMap<String, String> {
    if !values.contains_key("sasl.mechanism")
        && let Some(mechanism) = values.remove("sasl.mechanisms")
    {
        values.insert("sasl.mechanism".to_owned(), mechanism);
    }
    if !values.keys().any(|key| key.starts_with("ssl.truststore."))
        && let Some(path) = values.remove("ssl.ca.location")
    {
        values.insert("ssl.truststore.location".to_owned(), path);
        values.insert("ssl.truststore.type".to_owned(), "PEM".to_owned());
    }
    values
}

/// A command reads its properties for the address, the client and the registry. A pipe, as in `--command-config <(…)`,
/// would be empty the second time, so its text is kept.
fn read_repeatably(path: &Path) -> std::io::Result<String> {
    static PIPES: Mutex<Vec<(PathBuf, String)>> = Mutex::new(Vec::new());
    if path.is_file() {
        return read_properties_text(path);
    }
    let mut pipes = PIPES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some((_, text)) = pipes.iter().find(|(known, _)| known == path) {
        return Ok(text.clone());
    }
    let text = read_properties_text(path)?;
    pipes.push((path.to_owned(), text.clone()));
    Ok(text)
}

/// The name of one of Kafka's classes without its package. Other classes keep their whole names.
pub fn class_name(class: &str) -> &str {
    let class = class.trim();
    let is_kafkas = class.starts_with("org.apache.kafka.") || class.starts_with("kafka.");
    class.rsplit(['.', '$']).next().filter(|_| is_kafkas).unwrap_or(class)
}

impl Properties {
    pub fn new(values: BTreeMap<String, String>) -> Properties {
        Properties { values, ..Properties::default() }
    }

    /// For a file with credentials. A password on a line of its own is parsed as a key, so warnings show only keys
    /// that look like Kafka's or that `flags` have.
    pub fn hide_stray_lines(&mut self, flags: &[(String, String)]) {
        let is_property = |key: &str, value: &str| {
            let is_word = |word: &str| {
                word.starts_with(|c: char| c.is_ascii_lowercase()) && word.chars().all(char::is_alphanumeric)
            };
            let is_dotted = key.contains('.') && key.split(['.', '_']).all(is_word) && !value.is_empty();
            is_dotted || ["acks", "retries", "debug"].contains(&key) || flags.iter().any(|(flag, _)| flag == key)
        };
        self.stray =
            self.values.iter().filter(|(key, value)| !is_property(key, value)).map(|it| it.0.clone()).collect();
    }

    /// For tests.
    pub fn of(values: &[(&str, &str)]) -> Properties {
        Properties::new(values.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect())
    }

    pub fn values(&self) -> &BTreeMap<String, String> {
        &self.values
    }

    /// Overrides a property with the value of a flag, if the flag was given.
    pub fn set(&mut self, key: &str, value: Option<impl ToString>) {
        self.values.extend(value.map(|value| (key.to_owned(), value.to_string())));
    }

    /// Gives a property a value unless it has one.
    pub fn set_default(&mut self, key: &str, value: &str) {
        self.values.entry(key.to_owned()).or_insert_with(|| value.to_owned());
    }

    /// The value without trimming, because a separator may consist of white space.
    pub fn raw(&self, key: &str) -> Option<&str> {
        self.asked.borrow_mut().insert(key.to_owned());
        self.values.get(key).map(String::as_str)
    }

    pub fn get(&self, key: &str) -> Option<&str> {
        self.raw(key).map(str::trim)
    }

    /// A value with its placeholders replaced. Those in other values are left alone.
    ///
    /// # Errors
    /// A placeholder has no value.
    pub fn resolved(&self, key: &str) -> Result<Option<String>, Failure> {
        let Some(value) = self.get(key) else { return Ok(None) };
        let mut values = self.values.clone();
        values.retain(|key, _| key.starts_with("config.providers"));
        values.insert(key.to_owned(), value.to_owned());
        resolve_placeholders(&mut values).map_err(Failure::Usage)?;
        Ok(values.remove(key))
    }

    /// A value as `parse` reads it, without quotation marks around it.
    ///
    /// # Errors
    /// `parse` returns `None`. The message names the key and what was `expected`.
    pub fn parsed<T>(
        &self,
        key: &str,
        expected: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, Failure> {
        let rejected = |value: &str| {
            Failure::Usage(format!("{key}={} is not allowed: expected {expected}", self.redaction.apply(value)))
        };
        self.get(key).map(|value| parse(value.trim_matches('"')).ok_or_else(|| rejected(value))).transpose()
    }

    pub fn number<T: std::str::FromStr>(&self, key: &str) -> Result<Option<T>, Failure> {
        self.parsed(key, "an integer", |value| value.parse().ok())
    }

    pub fn millis(&self, key: &str) -> Result<Option<Duration>, Failure> {
        Ok(self.number(key)?.map(Duration::from_millis))
    }

    pub fn boolean(&self, key: &str) -> Result<Option<bool>, Failure> {
        self.parsed(key, "true or false", |value| value.to_ascii_lowercase().parse().ok())
    }

    /// Parses a boolean as Kafka's formatter and line reader do: any value other than `true` is false.
    pub fn switch(&self, key: &str, default: bool) -> bool {
        self.boolean(key).map_or_else(
            |rejection| {
                complain!("WARN {rejection}; it is treated as false");
                false
            },
            |value| value.unwrap_or(default),
        )
    }

    /// Exempts the keys of the schema registry's client from the warning about unused keys.
    pub fn ignore_registry_keys(&self) {
        self.ignore_prefixes(&["schema.registry.", "basic.auth.", "bearer.auth.credentials."]);
    }

    /// Exempts the keys with these prefixes from the warning about unused keys.
    pub fn ignore_prefixes(&self, prefixes: &[&str]) {
        let keys = self.values.keys().filter(|key| prefixes.iter().any(|it| key.starts_with(it)));
        self.asked.borrow_mut().extend(keys.cloned());
    }

    /// The properties that the tool has asked for.
    pub fn used(&self) -> BTreeMap<String, String> {
        let used = self.values.iter().filter(|(key, _)| self.asked.borrow().contains(*key));
        used.map(|(key, value)| (key.clone(), value.trim().to_owned())).collect()
    }

    /// The keys that the tool has not asked for, each with a similar one that it knows.
    pub fn unused(&self) -> Vec<String> {
        let asked = self.asked.borrow();
        let unused = self.values.keys().filter(|key| !asked.contains(*key) && !key.starts_with("config.providers"));
        let with_tip = |key: &String| match similar(key, asked.iter().map(String::as_str)) {
            Some(meant) if !self.values.contains_key(meant) => format!("{key} (did you mean {meant}?)"),
            _ => key.clone(),
        };
        let (stray, named): (Vec<_>, Vec<_>) = unused.partition(|key| self.stray.contains(*key));
        let lines = count(stray.len(), "line");
        let hidden =
            (!stray.is_empty()).then(|| format!("{lines} of the file that may be secret; each line needs KEY=VALUE"));
        named.into_iter().map(with_tip).chain(hidden).collect()
    }

    /// Warns of the unused keys in one line. They are not an error, because Kafka's tools accept them. `of` names the
    /// component that the properties were given to, such as "the formatter".
    pub fn warn_of_unused(&self, of: &str) {
        let unused = self.unused();
        if !unused.is_empty() {
            complain!("WARN without effect on {of}: {}", unused.join(", "));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_that_nobody_asked_for_are_named() {
        let properties =
            Properties::of(&[("print.keys", "true"), ("print.value", " \"TRUE\" "), ("parse.key", "true")]);
        assert!(!properties.switch("print.key", false) && properties.switch("print.value", false));
        assert_eq!(properties.unused(), ["parse.key", "print.keys (did you mean print.key?)"]);
    }

    #[test]
    fn the_keys_of_librdkafka_are_read_unless_javas_are_there() {
        let read = |pairs: &[(&str, &str)]| {
            let flags = Vec::from_iter(pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
            read_values(None, &flags).unwrap()
        };
        let values = read(&[("sasl.mechanisms", "PLAIN"), ("ssl.ca.location", "ca.crt")]);
        let credentials = read(&[("sasl.mechanisms", "PLAIN"), ("sasl.username", "shop"), ("sasl.password", "a\"b")]);
        assert!(credentials[JAAS_CONFIG].ends_with(r#"PlainLoginModule required username="shop" password="a\"b";"#));
        assert_eq!([&values["sasl.mechanism"], &values["ssl.truststore.location"]], ["PLAIN", "ca.crt"]);
        assert_eq!(
            read(&[("sasl.mechanisms", "PLAIN"), ("sasl.mechanism", "OAUTHBEARER")])["sasl.mechanism"],
            "OAUTHBEARER"
        );
    }

    #[test]
    fn only_kafkas_classes_lose_their_package() {
        assert_eq!(
            class_name("kafka.coordinator.GroupMetadataManager$OffsetsMessageFormatter"),
            "OffsetsMessageFormatter"
        );
        assert_eq!(class_name("com.example.LongDeserializer"), "com.example.LongDeserializer");
    }
}
