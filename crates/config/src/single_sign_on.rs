//! The settings of the console's single sign-on.

use std::time::Duration;

use raftsman_net::{OidcProvider, secure_url};
use raftsman_sasl::{GroupsClaim, IdTokenRules, Mechanism, NodeNames};
use raftsman_settings::{Setting, node};

use crate::input::{ConfigError, Settings};
use crate::server_config::ServerConfig;

#[derive(Clone)]
pub struct SingleSignOn {
    pub provider: OidcProvider,
    pub rules: IdTokenRules,
    pub client_secret: String,
    /// Separated by blanks.
    pub scopes: String,
    /// The console's address and redirect URI. It ends with a slash.
    pub url: String,
    /// The host in `url`.
    pub host: String,
}

impl SingleSignOn {
    /// Returns `None` if single sign-on is off. Reads the truststore, but does not contact the provider.
    ///
    /// # Errors
    /// The settings are incomplete, or would open the console to everybody who has an account.
    pub fn load(config: &ServerConfig, node_names: NodeNames) -> Result<Option<SingleSignOn>, ConfigError> {
        let settings = &config.settings;
        let enabling = [node::CONSOLE_OIDC_ISSUER, node::CONSOLE_OIDC_CLIENT_ID, node::CONSOLE_OIDC_CLIENT_SECRET];
        let is_on = enabling.into_iter().any(|key| text(settings, key).is_some());
        let Some(console) = config.console.as_ref().filter(|_| is_on) else { return Ok(None) };
        let issuer = required(settings, node::CONSOLE_OIDC_ISSUER)?;
        if !console.needs_authentication {
            return Err(settings.reject(node::CONSOLE_LOGIN_ENABLE, "true, because console.oidc.issuer is set"));
        }
        if config.authorizer.as_ref().is_none_or(|authorizer| authorizer.only_logs) {
            let why = "console.oidc.issuer needs enforced ACLs, or every user of the provider could read all topics: \
                       set authorizer.class.name, without authorizer.log.only";
            return Err(ConfigError::Contradiction(why.to_owned()));
        }
        let url = secure_url(required(settings, node::CONSOLE_URL)?);
        let url = url.and_then(|url| if url.query().is_none() { Ok(url) } else { Err("a URL without ?") });
        let url = url.map_err(|expected| ConfigError::Contradiction(format!("console.url must be {expected}")))?;
        let scopes = text(settings, node::CONSOLE_OIDC_SCOPES).unwrap_or_default().split([',', ' ']);
        let scopes = std::iter::once("openid").chain(scopes.filter(|scope| !["", "openid"].contains(scope)));
        Ok(Some(SingleSignOn {
            provider: provider(settings, issuer)?,
            rules: rules(config, issuer, node_names)?,
            client_secret: required(settings, node::CONSOLE_OIDC_CLIENT_SECRET)?.to_owned(),
            scopes: Vec::from_iter(scopes).join(" "),
            url: format!("{}/", url.as_str().trim_end_matches('/')),
            host: url.host_str().unwrap_or_default().to_owned(),
        }))
    }
}

fn text(settings: &Settings, key: Setting<String>) -> Option<&str> {
    settings.text(key).map(str::trim).filter(|text| !text.is_empty())
}

fn required(settings: &Settings, key: Setting<String>) -> Result<&str, ConfigError> {
    let why = "single sign-on needs console.url, console.oidc.issuer, console.oidc.client.id and \
               console.oidc.client.secret";
    text(settings, key).ok_or_else(|| ConfigError::Missing { key: key.name(), why: why.to_owned() })
}

fn provider(settings: &Settings, issuer: &str) -> Result<OidcProvider, ConfigError> {
    let ssl = |key: &str| {
        let own =
            text(settings, node::CONSOLE_OIDC_CA_LOCATION).filter(|_| key == node::SSL_TRUSTSTORE_LOCATION.name());
        own.or_else(|| settings.java_options().get(key)).map(str::to_owned)
    };
    OidcProvider::new(issuer, &ssl, text(settings, node::SASL_OAUTHBEARER_PROXY_URL)).map_err(|why| {
        let keys = "console.oidc.issuer, console.oidc.ca.location or sasl.oauthbearer.proxy.url";
        ConfigError::Contradiction(format!("{keys} is invalid: {why}"))
    })
}

fn rules(config: &ServerConfig, issuer: &str, node_names: NodeNames) -> Result<IdTokenRules, ConfigError> {
    let settings = &config.settings;
    let user = claim(config, node::CONSOLE_OIDC_USER_CLAIM_NAME, node::SASL_OAUTHBEARER_SUB_CLAIM_NAME)?;
    let skew_seconds = settings.get(node::SASL_OAUTHBEARER_CLOCK_SKEW_SECONDS).unwrap_or_default();
    Ok(IdTokenRules {
        issuer: issuer.to_owned(),
        client_id: required(settings, node::CONSOLE_OIDC_CLIENT_ID)?.to_owned(),
        user_claim: user.unwrap_or("sub").to_owned(),
        groups_claim: groups_claim(config)?,
        clock_skew: Duration::from_secs(skew_seconds.try_into().unwrap_or(0)),
        node_names,
    })
}

fn groups_claim(config: &ServerConfig) -> Result<Option<GroupsClaim>, ConfigError> {
    let Some(name) = claim(config, node::CONSOLE_OIDC_GROUPS_CLAIM_NAME, node::SASL_OAUTHBEARER_GROUPS_CLAIM_NAME)?
    else {
        return Ok(None);
    };
    let invalid = |expected| ConfigError::Contradiction(format!("the console's groups claim must be {expected}"));
    let delimiter = values_of(config, node::SASL_OAUTHBEARER_GROUPS_CLAIM_DELIMITER).next();
    Ok(Some(GroupsClaim::parse(name).map_err(invalid)?.with_delimiter(delimiter)))
}

/// What is set for each of the broker's listeners, for the whole node or with a listener's prefix.
fn values_of<T>(config: &ServerConfig, setting: Setting<T>) -> impl Iterator<Item = &str> {
    let settings = &config.settings;
    config.listeners.broker.iter().filter_map(move |listener| {
        let key =
            setting.of_authentication(&listener.name, Mechanism::OauthBearer.name(), |key| settings.is_given(key));
        settings.raw(&key).filter(|value| settings.is_given(&key) && !value.is_empty())
    })
}

/// The console's own claim name, or else the one that is set for the listeners.
fn claim(
    config: &ServerConfig,
    own: Setting<String>,
    of_listeners: Setting<String>,
) -> Result<Option<&str>, ConfigError> {
    let settings = &config.settings;
    if let Some(name) = text(settings, own) {
        return Ok(Some(name));
    }
    let mut names = values_of(config, of_listeners);
    let first = names.next();
    if names.any(|other| Some(other) != first) {
        return Err(ConfigError::Missing { key: own.name(), why: format!("the listeners differ in {of_listeners}") });
    }
    Ok(first)
}
