//! The credentials with which a node or a tool authenticates.

use raftsman_net::{Redaction, SaslCredentials};
use raftsman_sasl::Mechanism;
use raftsman_settings::node;

use super::modules::ModuleOptions;
use super::oauth;
use super::values::{ClientValues, CredentialValues};

const KERBEROS: &str = "GSSAPI";

/// Reads the SASL credentials from a client's properties. `property` is called only for keys that have an effect.
///
/// # Errors
/// A setting is missing or unsupported. The message quotes no secret.
pub fn client_credentials(
    property: impl Fn(&str) -> Option<String>,
    redaction: &Redaction,
) -> Result<SaslCredentials, String> {
    let name = property("sasl.mechanism").filter(|name| !name.is_empty());
    let mechanism = name.as_deref().and_then(Mechanism::from_name).ok_or_else(|| {
        format!(
            "{}: set sasl.mechanism to one of {}",
            unsupported_message(name.as_deref().unwrap_or(KERBEROS)),
            served()
        )
    })?;
    let values = ClientValues(&property, redaction);
    let module = ModuleOptions::of_client(values.text(node::SASL_JAAS_CONFIG).as_deref(), mechanism)?;
    Ok(auth(&values, mechanism, module)?.with_redaction(redaction.clone()))
}

pub(super) fn auth(
    values: &impl CredentialValues,
    mechanism: Mechanism,
    module: ModuleOptions,
) -> Result<SaslCredentials, String> {
    if mechanism != Mechanism::Plain {
        let classes =
            [node::SASL_LOGIN_CALLBACK_HANDLER_CLASS, node::SASL_CLIENT_CALLBACK_HANDLER_CLASS, node::SASL_LOGIN_CLASS];
        classes.into_iter().try_for_each(|setting| oauth::check_class(values, setting))?;
    }
    let variant = match mechanism {
        Mechanism::OauthBearer => return oauth::auth(values, &module.options.unwrap_or_default()),
        Mechanism::Plain => None,
        Mechanism::Scram(variant) => Some(variant),
    };
    let incomplete = format!("{}: the login module has no username or no password", module.place);
    let options = module.require(mechanism)?;
    let (Some(name), Some(password)) = (options.get("username"), options.get("password")) else {
        return Err(incomplete);
    };
    let is_token = options.get("tokenauth").is_some_and(|value| value.eq_ignore_ascii_case("true"));
    Ok(match variant {
        None => SaslCredentials::plain(name, password),
        Some(variant) if is_token => SaslCredentials::delegation_token(variant, name, password),
        Some(variant) => SaslCredentials::scram(variant, name, password),
    })
}

/// The names of all supported mechanisms, separated by commas.
pub(super) fn served() -> String {
    Mechanism::ALL.map(Mechanism::name).join(", ")
}

pub(super) fn unsupported_message(name: &str) -> String {
    let known_as = if name.eq_ignore_ascii_case(KERBEROS) { " (Kerberos, Kafka's default)" } else { "" };
    format!("the SASL mechanism {name}{known_as} is not supported")
}
