//! OAUTHBEARER settings: which tokens a listener accepts, and where a client gets its token.

use std::time::Duration;

use raftsman_net::{KeySource, KeysAtStartup, Provider, ProviderTimeouts, SaslCredentials, TokenSource};
use raftsman_sasl::{Extensions, GroupsClaim, TokenRequest, TokenRules, Trust, UnsecuredClaims};
use raftsman_settings::syntax::elements;
use raftsman_settings::{Setting, node};

use super::modules::Options;
use super::values::CredentialValues;

const NO_KEYS: &str = "set sasl.oauthbearer.jwks.endpoint.url to the provider's JWKS endpoint, because tokens cannot be verified \
     without its keys";
const UNSECURED_VALIDATOR: &str =
    "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler";
/// Kafka's built-in login and token validation classes. Their behavior follows from other settings.
const BUILT_IN_CLASSES: [&str; 12] = [
    "DefaultLogin",
    "AbstractLogin$DefaultLoginCallbackHandler",
    "SaslClientCallbackHandler",
    "OAuthBearerRefreshingLogin",
    "OAuthBearerSaslClientCallbackHandler",
    "OAuthBearerLoginCallbackHandler",
    "OAuthBearerUnsecuredLoginCallbackHandler",
    "DefaultJwtRetriever",
    "ClientCredentialsJwtRetriever",
    "FileJwtRetriever",
    "DefaultJwtValidator",
    "BrokerJwtValidator",
];
/// The default connect and read timeout for a provider. Kafka has none.
const TIMEOUT: Duration = Duration::from_secs(5);
const MIN_KEYS_REFRESH: Duration = Duration::from_secs(1);

pub(super) fn check_class(values: &impl CredentialValues, setting: Setting<String>) -> Result<(), String> {
    let Some(class) = values.text(setting) else { return Ok(()) };
    let name = class.strip_prefix("org.apache.kafka.common.security.").and_then(|rest| rest.rsplit('.').next());
    if name.is_some_and(|name| BUILT_IN_CLASSES.contains(&name)) {
        return Ok(());
    }
    Err(format!("{setting}={class} is not supported, because Java classes are not run: remove it"))
}

/// Returns the token validation rules and the key source, which is `None` only for unsecured tokens.
pub(super) fn token_checks(
    values: &impl CredentialValues,
    options: &Options,
    is_required: bool,
) -> Result<(TokenRules, Option<KeySource>), String> {
    let key = node::SASL_OAUTHBEARER_GROUPS_CLAIM_NAME;
    let groups_claim = values.text(key).map(|text| GroupsClaim::parse(&text)).transpose();
    let groups_claim = groups_claim.map_err(|expected| format!("{key} must be {expected}"))?;
    let delimiter = values.text(node::SASL_OAUTHBEARER_GROUPS_CLAIM_DELIMITER);
    if groups_claim.is_none() && delimiter.is_some() {
        return Err(format!("{} has no effect without {key}: set it", node::SASL_OAUTHBEARER_GROUPS_CLAIM_DELIMITER));
    }
    let groups_claim = groups_claim.map(|claim| claim.with_delimiter(delimiter.as_deref()));
    if values.text(node::SASL_SERVER_CALLBACK_HANDLER_CLASS).as_deref() == Some(UNSECURED_VALIDATOR) {
        return Ok((unsecured_rules(options, groups_claim)?, None));
    }
    check_class(values, node::SASL_OAUTHBEARER_JWT_VALIDATOR_CLASS)?;
    let backoffs = [
        node::SASL_OAUTHBEARER_JWKS_ENDPOINT_RETRY_BACKOFF_MS,
        node::SASL_OAUTHBEARER_JWKS_ENDPOINT_RETRY_BACKOFF_MAX_MS,
    ];
    let provider = provider(values, options, node::SASL_OAUTHBEARER_JWKS_ENDPOINT_URL, backoffs)?.ok_or(NO_KEYS)?;
    let issuer = values.text(node::SASL_OAUTHBEARER_EXPECTED_ISSUER);
    let audiences = values.text(node::SASL_OAUTHBEARER_EXPECTED_AUDIENCE).unwrap_or_default();
    let audiences: Vec<String> = elements(&audiences).map(str::to_owned).collect();
    for (is_missing, setting, waiver) in [
        (
            issuer.is_none(),
            node::SASL_OAUTHBEARER_EXPECTED_ISSUER.name(),
            node::SASL_OAUTHBEARER_ALLOW_UNVERIFIED_ISSUER,
        ),
        (
            audiences.is_empty(),
            node::SASL_OAUTHBEARER_EXPECTED_AUDIENCE.name(),
            node::SASL_OAUTHBEARER_ALLOW_UNVERIFIED_AUDIENCE,
        ),
    ] {
        if is_missing && !values.flag(waiver)? {
            return Err(format!(
                "without {setting}, tokens that the provider has signed for others would be accepted: set it, or \
                 set {waiver}=true"
            ));
        }
    }
    let skew_seconds = values.get(node::SASL_OAUTHBEARER_CLOCK_SKEW_SECONDS)?.unwrap_or_default();
    let rules = TokenRules {
        trust: Trust::Signed { issuer, audiences },
        subject_claim: values.text(node::SASL_OAUTHBEARER_SUB_CLAIM_NAME).unwrap_or_default(),
        groups_claim,
        clock_skew: Duration::from_secs(skew_seconds.try_into().unwrap_or(0)),
    };
    let refresh = values.millis(node::SASL_OAUTHBEARER_JWKS_ENDPOINT_REFRESH_MS)?.unwrap_or_default();
    // With only Kafka's settings, startup waits for the provider as Kafka's does.
    let serves_people = rules.groups_claim.is_some() || values.text(node::CONSOLE_OIDC_ISSUER).is_some();
    let at_startup = match is_required {
        _ if serves_people && !provider.is_file() => KeysAtStartup::InBackground,
        true => KeysAtStartup::Required,
        false => KeysAtStartup::Awaited,
    };
    Ok((rules, Some(KeySource { provider, refresh: refresh.max(MIN_KEYS_REFRESH), at_startup })))
}

/// Whether the listener requires signed tokens, and the node has no source of one.
pub(super) fn lacks_signed_token(values: &impl CredentialValues) -> bool {
    values.text(node::SASL_SERVER_CALLBACK_HANDLER_CLASS).as_deref() != Some(UNSECURED_VALIDATOR)
        && values.text(node::SASL_OAUTHBEARER_TOKEN_ENDPOINT_URL).is_none()
}

fn unsecured_rules(options: &Options, groups_claim: Option<GroupsClaim>) -> Result<TokenRules, String> {
    let option = |name: &str, default: &str| {
        options.get(&format!("unsecuredValidator{name}")).map_or(default, |value| value.trim()).to_owned()
    };
    let skew = option("AllowableClockSkewMs", "0").parse();
    let skew = skew.map_err(|_| "unsecuredValidatorAllowableClockSkewMs is not an integer")?;
    let required_scopes = option("RequiredScope", "").split_whitespace().map(str::to_owned).collect();
    Ok(TokenRules {
        trust: Trust::Unsecured { scope_claim: option("ScopeClaimName", "scope"), required_scopes },
        subject_claim: option("PrincipalClaimName", "sub"),
        groups_claim,
        clock_skew: Duration::from_millis(skew),
    })
}

/// Returns `None` if `url` is not set. As in Kafka, the `ssl.*` settings for HTTPS are options of the login module.
fn provider(
    values: &impl CredentialValues,
    options: &Options,
    url: Setting<String>,
    [backoff, max_backoff]: [Setting<i64>; 2],
) -> Result<Option<Provider>, String> {
    let Some(text) = values.text(url) else { return Ok(None) };
    let timeout = |setting| values.millis::<i32>(setting).map(|limit| limit.filter(|limit| !limit.is_zero()));
    let timeouts = ProviderTimeouts {
        connect_timeout: timeout(node::SASL_LOGIN_CONNECT_TIMEOUT_MS)?.unwrap_or(TIMEOUT),
        read_timeout: timeout(node::SASL_LOGIN_READ_TIMEOUT_MS)?.unwrap_or(TIMEOUT),
        backoff: values.millis(backoff)?.unwrap_or_default(),
        max_backoff: values.millis(max_backoff)?.unwrap_or_default(),
    };
    let java = values.java_options();
    let ssl = |key: &str| options.get(key).cloned().or_else(|| java.get(key).map(str::to_owned));
    let provider = Provider::new(&text, ssl, timeouts).map_err(|why| format!("{url}: {why}"))?;
    let provider = provider.through(values.proxy().as_deref());
    let provider = provider.map_err(|why| format!("{}: {why}", node::SASL_OAUTHBEARER_PROXY_URL))?;
    Ok(Some(provider.with_redaction(values.redaction())))
}

pub(super) fn auth(values: &impl CredentialValues, options: &Options) -> Result<SaslCredentials, String> {
    check_class(values, node::SASL_OAUTHBEARER_JWT_RETRIEVER_CLASS)?;
    let extensions = |prefix: &str| {
        Extensions::new(options.iter().filter_map(|(name, value)| Some((name.strip_prefix(prefix)?, value.as_str()))))
    };
    let url = node::SASL_OAUTHBEARER_TOKEN_ENDPOINT_URL;
    let backoffs = [node::SASL_LOGIN_RETRY_BACKOFF_MS, node::SASL_LOGIN_RETRY_BACKOFF_MAX_MS];
    let Some(provider) = provider(values, options, url, backoffs)? else {
        if !options.keys().any(|name| name.starts_with("unsecuredLogin")) {
            return Err(format!("OAUTHBEARER needs {url}: the provider's token endpoint, or a file: URL of a token"));
        }
        return Ok(SaslCredentials::unsecured_bearer(
            UnsecuredClaims::from_options(options)?,
            extensions("unsecuredLoginExtension_")?,
        ));
    };
    let request = (!provider.is_file()).then(|| token_request(values, options)).transpose()?;
    let subject_claim = values.text(node::SASL_OAUTHBEARER_SUB_CLAIM_NAME).unwrap_or_default();
    Ok(SaslCredentials::bearer(TokenSource { provider, request, subject_claim }, extensions("extension_")?))
}

fn token_request(values: &impl CredentialValues, options: &Options) -> Result<TokenRequest, String> {
    let value = |setting: Setting<String>, option: &str| values.text(setting).or_else(|| options.get(option).cloned());
    let required = |setting, option| {
        value(setting, option).ok_or_else(|| {
            format!(
                "set {setting}, or {option} in the login module: tokens are fetched with a secret, not an assertion"
            )
        })
    };
    Ok(TokenRequest::new(
        required(node::SASL_OAUTHBEARER_CLIENT_CREDENTIALS_CLIENT_ID, "clientId")?.trim(),
        required(node::SASL_OAUTHBEARER_CLIENT_CREDENTIALS_CLIENT_SECRET, "clientSecret")?.trim(),
        value(node::SASL_OAUTHBEARER_SCOPE, "scope").as_deref().map(str::trim).filter(|scope| !scope.is_empty()),
        values.flag(node::SASL_OAUTHBEARER_HEADER_URLENCODE)?,
    ))
}
