//! Resolves placeholders like `${env:PASSWORD}` with Kafka's config providers (KIP-421, KIP-993).
//! Unlike in Kafka, an unresolved placeholder is an error, because its text would otherwise become the password.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use raftsman_metadata::NamePattern;
use raftsman_net::Redaction;
use raftsman_settings::node;
use raftsman_settings::syntax::{Placeholder, elements, properties};

use super::process::{Variables, process_environment, read_properties_text};

const KEY: &str = node::CONFIG_PROVIDERS.name();
const PACKAGE: &str = "org.apache.kafka.common.config.provider";
const CLASS: &str = "class";
const PATTERN: &str = "param.allowlist.pattern";
const PATHS: &str = "param.allowed.paths";

/// The providers that a node or a client has declared.
pub(super) struct Providers<'a> {
    settings: BTreeMap<String, String>,
    variables: &'a Variables,
    redaction: RefCell<Redaction>,
}

/// Replaces the placeholders in a client's properties. The returned `Redaction` hides their values in messages.
///
/// # Errors
/// A placeholder has no value. The message names the property and says what to do.
pub fn resolve_placeholders(properties: &mut BTreeMap<String, String>) -> Result<Redaction, String> {
    let variables: BTreeMap<_, _> = process_environment().collect();
    let providers = Providers::new(properties.iter(), &variables);
    for (key, value) in properties.iter_mut().filter(|(key, _)| !key.starts_with(KEY)) {
        *value = providers.resolve(value).map_err(|why| format!("{key}: {why}"))?;
    }
    Ok(providers.redaction.into_inner())
}

/// Whether the key is the class of a provider or one of its parameters.
pub(super) fn is_provider_key(key: &str) -> bool {
    let rest = key.strip_prefix("config.providers.").and_then(|rest| rest.split_once('.'));
    rest.is_some_and(|(_, rest)| [CLASS, PATTERN, PATHS].contains(&rest))
}

impl<'a> Providers<'a> {
    pub(super) fn new<'b>(
        settings: impl Iterator<Item = (&'b String, &'b String)>,
        variables: &'a Variables,
    ) -> Providers<'a> {
        let own = settings.filter(|(key, value)| key.starts_with(KEY) && !value.is_empty());
        Providers {
            settings: own.map(|(key, value)| (key.clone(), value.clone())).collect(),
            variables,
            redaction: RefCell::default(),
        }
    }

    /// Replaces the placeholders in `text` with their values.
    ///
    /// # Errors
    /// A placeholder has no value. The message quotes neither values nor the rest of the text.
    pub(super) fn resolve(&self, text: &str) -> Result<String, String> {
        Placeholder::replace_all(text, |placeholder, written| self.value(placeholder, written))
    }

    fn setting(&self, provider: &str, name: &str) -> Option<&str> {
        self.settings.get(&format!("{KEY}.{provider}.{name}")).map(String::as_str)
    }

    fn value(&self, placeholder: &Placeholder<'_>, written: &str) -> Result<String, String> {
        let name = placeholder.provider;
        let is_declared = self.settings.get(KEY).is_some_and(|names| elements(names).any(|known| known == name));
        let Some(class) = self.setting(name, CLASS).filter(|_| is_declared) else { return Err(undeclared(name)) };
        let value = match class.rsplit('.').next().unwrap_or_default() {
            "EnvVarConfigProvider" => self.variable(placeholder),
            "FileConfigProvider" => self.property(placeholder),
            "DirectoryConfigProvider" => self.file_content(placeholder),
            _ => Err(format!(
                "{KEY}.{name}.{CLASS} is {class}, and only Kafka's EnvVarConfigProvider, FileConfigProvider and \
                 DirectoryConfigProvider are built in"
            )),
        };
        let value = value.map_err(|why| format!("{written} has no value: {why}"))?;
        self.redaction.borrow_mut().add(&value, written);
        Ok(value)
    }

    fn variable(&self, &Placeholder { provider, path, key, .. }: &Placeholder<'_>) -> Result<String, String> {
        if !path.is_empty() {
            return Err(format!("variables have no path and no default; write ${{{provider}:NAME}}"));
        }
        if let Some(pattern) = self.setting(provider, PATTERN) {
            let malformed = |why| format!("{KEY}.{provider}.{PATTERN}: {why}");
            if !NamePattern::new(pattern).map_err(malformed)?.matches(key) {
                return Err(format!("{KEY}.{provider}.{PATTERN} does not allow this variable"));
            }
        }
        let value = self.variables.get(key).ok_or_else(|| format!("the environment variable {key} is not set"))?;
        Ok(trim_newline(value))
    }

    fn property(&self, &Placeholder { provider, path, key, .. }: &Placeholder<'_>) -> Result<String, String> {
        if path.is_empty() {
            return Err(format!("write ${{{provider}:FILE:KEY}}"));
        }
        let text = self.read(provider, Path::new(path))?;
        let all = properties::parse(&text)
            .map_err(|error| format!("line {} of {path} has an invalid \\u escape", error.line))?;
        let found = all.into_iter().rfind(|property| property.key == key);
        found.map(|property| property.value).ok_or_else(|| format!("{path} has no key {key}"))
    }

    fn file_content(&self, &Placeholder { provider, path, key, .. }: &Placeholder<'_>) -> Result<String, String> {
        if path.is_empty() || Path::new(key).file_name().is_none_or(|name| name != key) {
            return Err(format!("write ${{{provider}:DIRECTORY:FILE}}, with a file directly in that directory"));
        }
        Ok(trim_newline(&self.read(provider, &Path::new(path).join(key))?))
    }

    /// Reads a file if the provider's `allowed.paths` permits it. Symbolic links and `..` are resolved before the
    /// check.
    fn read(&self, provider: &str, path: &Path) -> Result<String, String> {
        let unreadable = |error| format!("cannot read {}: {error}", path.display());
        if let Some(allowed) = self.setting(provider, PATHS) {
            let real = |allowed: &str| {
                let real = Path::new(allowed).canonicalize().ok().filter(|_| Path::new(allowed).is_absolute());
                real.ok_or_else(|| format!("{allowed} of {KEY}.{provider}.{PATHS} must be absolute and exist"))
            };
            let allowed = elements(allowed).map(real).collect::<Result<Vec<PathBuf>, _>>()?;
            let real = path.canonicalize().map_err(unreadable)?;
            if !allowed.iter().any(|allowed| real.starts_with(allowed)) {
                return Err(format!("{KEY}.{provider}.{PATHS} does not allow {}", path.display()));
            }
        }
        read_properties_text(path).map_err(unreadable)
    }
}

/// Removes the trailing newline that editors and `echo` add to a secret.
fn trim_newline(value: &str) -> String {
    value.trim_end_matches(['\r', '\n']).to_owned()
}

/// The error for an undeclared provider. Only well-known names are quoted, because any other may be part of a
/// password.
fn undeclared(name: &str) -> String {
    let (name, class) = match name {
        "env" => (name, "EnvVarConfigProvider"),
        "file" => (name, "FileConfigProvider"),
        "dir" | "directory" => (name, "DirectoryConfigProvider"),
        _ => ("NAME", "EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider"),
    };
    format!(
        "the placeholder ${{{name}:...}} has no provider: add {name} to {KEY} and set {KEY}.{name}.{CLASS}={PACKAGE}.{class}"
    )
}
