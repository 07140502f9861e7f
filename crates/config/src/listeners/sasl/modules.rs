//! Finds the JAAS login module of a mechanism.

use std::collections::BTreeMap;

use raftsman_sasl::Mechanism;
use raftsman_settings::listener::Prefixed;
use raftsman_settings::node;
use raftsman_settings::syntax::jaas::{self, LoginModule};

use super::values::ListenerValues;
use crate::input::{ConfigError, JaasFile, JavaOptions};

/// Kerberos is not supported, but a JAAS file may list its module among others.
const KERBEROS_MODULE: &str = "Krb5LoginModule";

const CREDENTIALS: [&str; 2] = ["username", "password"];

pub(super) type Options = BTreeMap<String, String>;

/// The options of the login modules for one mechanism.
pub(super) struct ModuleOptions {
    /// Where the options are set, or else where they can be set. Used in messages.
    pub place: String,
    /// `None` if there is no module for that mechanism.
    pub options: Option<Options>,
}

/// The module's package, its class, and typical options.
fn module_of(mechanism: Mechanism) -> (&'static str, &'static str, &'static str) {
    match mechanism {
        Mechanism::Plain => ("plain", "PlainLoginModule", "username=\"admin\" password=\"...\""),
        Mechanism::Scram(_) => ("scram", "ScramLoginModule", "username=\"admin\" password=\"...\""),
        Mechanism::OauthBearer => ("oauthbearer", "OAuthBearerLoginModule", "clientId=\"...\" clientSecret=\"...\""),
    }
}

impl ModuleOptions {
    /// Searches in Kafka's order, and then in the keys without a mechanism prefix, which Kafka ignores.
    pub fn of_listener(values: ListenerValues<'_>) -> Result<ModuleOptions, ConfigError> {
        let ListenerValues { settings, listener, mechanism } = values;
        let [own, of_mechanism, of_listener, general] =
            node::SASL_JAAS_CONFIG.authentication_names(listener, mechanism.name());
        let in_settings = |keys: [&Prefixed<String>; 2]| {
            let Some(key) = keys.into_iter().find(|key| settings.is_given(*key)) else { return Ok(None) };
            let modules =
                jaas::parse(settings.text(key).unwrap_or_default()).map_err(|why| settings.malformed(key, why))?;
            Ok::<_, ConfigError>(Some((key.to_string(), modules)))
        };
        let mut found = in_settings([&own, &of_mechanism])?;
        if let Some(file) = settings.jaas_file().filter(|_| found.is_none()) {
            let section = format!("{}.KafkaServer", listener.to_ascii_lowercase());
            found = file.section(&[&section, "KafkaServer"]).map_err(ConfigError::Contradiction)?;
        }
        if found.is_none() {
            found = in_settings([&of_listener, &general])?;
        }
        let (place, modules) = found.unwrap_or_else(|| {
            let file = "the section KafkaServer of a file named by KAFKA_OPTS=-Djava.security.auth.login.config=FILE";
            (format!("{own}, or {file},"), Vec::new())
        });
        ModuleOptions::among(place, modules, mechanism).map_err(ConfigError::Contradiction)
    }

    /// Reads a client's `sasl.jaas.config`, or else the `KafkaClient` section of the JAAS file that the environment
    /// names.
    pub fn of_client(jaas_config: Option<&str>, mechanism: Mechanism) -> Result<ModuleOptions, String> {
        let key = node::SASL_JAAS_CONFIG;
        let (place, modules) = match JaasFile::named_in(&JavaOptions::of_process()) {
            Some(file) if jaas_config.is_none() => {
                let missing = || format!("{key} is not set, and {} has no KafkaClient", file.path);
                file.section(&["KafkaClient"])?.ok_or_else(missing)?
            }
            _ => {
                (key.to_string(), jaas::parse(jaas_config.unwrap_or_default()).map_err(|why| format!("{key}: {why}"))?)
            }
        };
        ModuleOptions::among(place, modules, mechanism)
    }

    /// Merges the options of `modules`. As in Kafka, the first module that has an option takes precedence.
    fn among(place: String, modules: Vec<LoginModule>, mechanism: Mechanism) -> Result<ModuleOptions, String> {
        let is_known =
            |class: &str| class == KERBEROS_MODULE || Mechanism::ALL.iter().any(|m| module_of(*m).1 == class);
        if let Some(LoginModule { class, .. }) = modules.iter().find(|module| !is_known(&module.class)) {
            // After a misplaced semicolon, the class may be a part of a password.
            let class = if class.ends_with("LoginModule") { class.as_str() } else { "of an unknown class" };
            return Err(format!(
                "{place}: the login module {class} is not supported, because Java classes are not run: only \
                 PlainLoginModule, ScramLoginModule and OAuthBearerLoginModule are"
            ));
        }
        let (own, others): (Vec<_>, Vec<_>) = modules.into_iter().partition(|it| it.class == module_of(mechanism).1);
        // In Java, all modules of a section share their credentials. PLAIN needs no module of its own.
        let shares = !own.is_empty() || mechanism == Mechanism::Plain;
        let shared = others.into_iter().filter(|_| shares).map(|mut module| {
            module.options.retain(|name, _| CREDENTIALS.contains(&name.as_str()));
            module
        });
        let options = own.into_iter().chain(shared).map(|module| module.options);
        let options = options.reduce(|first, later| later.into_iter().chain(first).collect());
        // An unresolved template placeholder would be a password that anyone can guess.
        match options.iter().flatten().find(|(_, value)| value.starts_with("${") && value.ends_with('}')) {
            Some((name, _)) => Err(format!(
                "{place}: the value of {name} is a placeholder that nothing has replaced: write ${{env:NAME}} and set \
                 config.providers"
            )),
            None => Ok(ModuleOptions { place, options }),
        }
    }

    /// Whether a login module exists, but has neither a user name nor a password.
    pub fn lacks_credentials(&self) -> bool {
        self.options.as_ref().is_some_and(|options| CREDENTIALS.iter().all(|name| !options.contains_key(*name)))
    }

    pub fn require(self, mechanism: Mechanism) -> Result<Options, String> {
        let (package, class, options) = module_of(mechanism);
        self.options.ok_or_else(|| {
            format!(
                "{} needs a login module as in org.apache.kafka.common.security.{package}.{class} required {options};",
                self.place
            )
        })
    }
}
