//! The logins of a listener: the users that it accepts, and how this broker logs in to others.

use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_broker::config::{Login, PLAIN, SaslServer};
use raftsman_settings::listener::Prefixed;
use raftsman_settings::syntax::jaas::{self, LoginModule};
use raftsman_settings::{Setting, node};

use crate::config::input::{ConfigError, JaasFile, Settings, process_environment};

const MODULE: &str = "PlainLoginModule";
/// The prefix of options that name a user and hold the password.
const USER_PREFIX: &str = "user_";
const EXAMPLE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"admin\" password=\"...\" user_admin=\"...\";";

/// The options of a login module, by name.
type Options = BTreeMap<String, String>;

/// The users of a listener with SASL.
///
/// # Errors
/// No mechanism is enabled that this version serves, or there are no users.
pub fn sasl_server(settings: &Settings, listener: &str) -> Result<SaslServer, ConfigError> {
    let key = in_force(settings, listener, node::SASL_ENABLED_MECHANISMS);
    if !settings.list(&key).iter().any(|mechanism| mechanism.eq_ignore_ascii_case(PLAIN)) {
        let enabled = settings.raw(&key).unwrap_or_default();
        return Err(ConfigError::Contradiction(format!(
            "listener {listener} authenticates with {enabled}, and this version serves {PLAIN}: set {key}={PLAIN}"
        )));
    }
    let (key, options) = server_options(settings, listener)?;
    let users: BTreeMap<String, String> = options
        .iter()
        .filter_map(|(option, password)| Some((option.strip_prefix(USER_PREFIX)?.to_owned(), password.clone())))
        .collect();
    if users.is_empty() {
        return Err(ConfigError::Contradiction(format!(
            "{key} has no users, so nobody could connect to listener {listener}: add user_NAME=\"PASSWORD\" for each"
        )));
    }
    let session_lifetime = in_force(settings, listener, node::CONNECTIONS_MAX_REAUTH_MS);
    let session_lifetime = Duration::from_millis(settings.number(&session_lifetime)?);
    let failure_delay = in_force(settings, listener, node::CONNECTION_FAILED_AUTHENTICATION_DELAY_MS);
    Ok(SaslServer {
        users,
        max_receive_bytes: settings.number(&in_force(settings, listener, node::SASL_SERVER_MAX_RECEIVE_SIZE))?,
        session_lifetime: (!session_lifetime.is_zero()).then_some(session_lifetime),
        failure_delay: Duration::from_millis(settings.number(&failure_delay)?),
    })
}

/// How this broker authenticates at others, whose inter-broker listener has the same name.
///
/// # Errors
/// There is no name or password for it.
pub fn login(settings: &Settings, inter_broker_listener: &str) -> Result<Login, ConfigError> {
    let key = node::SASL_MECHANISM_INTER_BROKER_PROTOCOL;
    if !settings.text(key).is_some_and(|mechanism| mechanism.eq_ignore_ascii_case(PLAIN)) {
        return Err(settings.refuse(key, format!("{PLAIN}, which is what this version serves between brokers")));
    }
    let (key, options) = server_options(settings, inter_broker_listener)?;
    login_in(options).ok_or_else(|| {
        ConfigError::Contradiction(format!(
            "{key} has no username and password, which this broker needs to connect to others"
        ))
    })
}

/// A client's name and password, from its `sasl.jaas.config`. If that is empty, they come from the
/// section `KafkaClient` of the JAAS file that the environment names.
///
/// # Errors
/// What is missing. The text is not quoted, because it has a password.
pub fn client_login(jaas_config: &str) -> Result<Login, String> {
    let file = JaasFile::named_in(&process_environment().collect()).filter(|_| jaas_config.is_empty());
    let modules = match file {
        Some(file) => file.section(&["KafkaClient"])?.ok_or_else(|| format!("{} has no KafkaClient", file.path))?.1,
        None => jaas::parse(jaas_config)?,
    };
    login_in(plain_options(modules)?).ok_or_else(|| "the login module has no username or no password".to_owned())
}

fn login_in(mut options: Options) -> Option<Login> {
    Some(Login { name: options.remove("username")?, password: options.remove("password")? })
}

/// The options for PLAIN on a listener, and where they are set. The order is Kafka's, followed by
/// the keys without a mechanism, which Kafka ignores.
fn server_options(settings: &Settings, listener: &str) -> Result<(String, Options), ConfigError> {
    let name = listener.to_ascii_lowercase();
    let [own, of_mechanism, of_listener, general] = node::SASL_JAAS_CONFIG.login_names(listener);
    let in_settings = |keys: [&Prefixed<String>; 2]| {
        let Some(key) = keys.into_iter().find(|key| settings.is_given(*key)) else { return Ok(None) };
        let modules =
            jaas::parse(settings.text(key).unwrap_or_default()).map_err(|why| settings.malformed(key, why))?;
        Ok::<_, ConfigError>(Some((key.to_string(), modules)))
    };
    let mut found = in_settings([&own, &of_mechanism])?;
    if let Some(file) = settings.jaas_file().filter(|_| found.is_none()) {
        found = file.section(&[&format!("{name}.KafkaServer"), "KafkaServer"]).map_err(ConfigError::Contradiction)?;
    }
    if found.is_none() {
        found = in_settings([&of_listener, &general])?;
    }
    let Some((place, modules)) = found else {
        return Err(ConfigError::Contradiction(format!(
            "listener {listener} needs users: set {own}={EXAMPLE} or name a JAAS file with a section KafkaServer in \
             KAFKA_OPTS=-Djava.security.auth.login.config=FILE"
        )));
    };
    let options = plain_options(modules).map_err(|why| ConfigError::Contradiction(format!("{place}: {why}")))?;
    Ok((place, options))
}

/// The options of all modules for PLAIN. As in Kafka, the first module that has an option counts.
fn plain_options(modules: Vec<LoginModule>) -> Result<Options, String> {
    let plain = modules.into_iter().filter(|module| module.class == MODULE).map(|module| module.options);
    let options = plain.reduce(|first, later| later.into_iter().chain(first).collect());
    let options = options.ok_or_else(|| format!("expected a login module as in {EXAMPLE}"))?;
    // A template that nobody has filled in gives a password that everybody can guess.
    match options.iter().find(|(_, value)| value.starts_with("${") && value.ends_with('}')) {
        Some((name, _)) => Err(format!(
            "the value of {name} is a placeholder that nothing has replaced: write ${{env:NAME}} and set config.providers"
        )),
        None => Ok(options),
    }
}

fn in_force<T>(settings: &Settings, listener: &str, setting: Setting<T>) -> Prefixed<T> {
    setting.of_login(listener, |key| settings.is_given(key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistake_is_reported_without_the_passwords() {
        for key in ["sasl.jaas.config", "plain.sasl.jaas.config", "listener.name.out.plain.sasl.jaas.config"] {
            let given = [("sasl.enabled.mechanisms", PLAIN), (key, "PlainLoginModule required user_a=\"secret")];
            let given = given.map(|(key, value)| (key.to_owned(), value.to_owned()));
            let settings = Settings::gather(None, &given, std::iter::empty()).unwrap().0;
            let error = sasl_server(&settings, "OUT").unwrap_err().to_string();
            assert!(error.contains(key) && !error.contains("secret"), "{error}");
        }
    }
}
