//! The device authorization grant (RFC 8628).

use std::time::{Duration, Instant};

use raftsman_cli_support::dialog::printable;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::complain;
use raftsman_cli_support::saved_credentials::{ProviderOptions, Tokens};
use raftsman_env::random::random;
use raftsman_net::{OidcError, OidcProvider};
use raftsman_sasl::{Discovery, FlowSecret};
use serde::Deserialize;

const GRANT_TYPE: &str = "urn:ietf:params:oauth:grant-type:device_code";
const DEFAULT_INTERVAL_SECONDS: u32 = 5;
const SLOW_DOWN: Duration = Duration::from_secs(5);
const EXPIRED: &str = "the code has expired: run `raftsman login` again";

#[derive(Deserialize)]
struct Authorization {
    device_code: String,
    user_code: String,
    verification_uri: String,
    verification_uri_complete: Option<String>,
    expires_in: u32,
    interval: Option<u32>,
}

/// The scopes to request, followed by smaller sets. A provider may offer a scope and still deny it to a client.
fn scope_choices(options: &ProviderOptions, discovery: &Discovery) -> Vec<String> {
    if let Some(scopes) = options.given_scopes() {
        return vec![scopes];
    }
    let offers = |scope: &str| discovery.supports("scopes_supported", scope);
    let required = if offers("offline_access") == Some(false) { "openid" } else { "openid offline_access" };
    let mut choices: Vec<String> = Vec::new();
    for optional in [&["groups", "profile", "email"][..], &["groups"], &["profile", "email"], &[]] {
        let offered = optional.iter().copied().filter(|scope| offers(scope) == Some(true));
        let scopes = Vec::from_iter([required].into_iter().chain(offered)).join(" ");
        choices.extend((!choices.contains(&scopes)).then_some(scopes));
    }
    choices.sort_by_key(|scopes| scopes == required);
    choices
}

async fn authorize(
    options: &ProviderOptions,
    (provider, discovery): (&OidcProvider, &Discovery),
    secret: FlowSecret<'_>,
) -> Result<Authorization, String> {
    let advice =
        format!("Check that {} is a public client that may use the device flow and the scopes", options.client_id);
    let endpoint = discovery.endpoint("device_authorization_endpoint").map_err(|why| format!("{why}. {advice}"))?;
    let challenge = secret.challenge();
    let mut choices = scope_choices(options, discovery).into_iter().peekable();
    while let Some(scopes) = choices.next() {
        let mut form = vec![("client_id", options.client_id.as_str()), ("scope", &scopes)];
        form.extend([("code_challenge", challenge.as_str()), ("code_challenge_method", "S256")]);
        form.extend(options.audience.as_deref().map(|audience| ("audience", audience)));
        match (provider.post(endpoint, None, &form).await, choices.peek()) {
            // The parser's message could quote the device code.
            (Ok(response), _) => match serde_json::from_slice(&response) {
                Ok(authorization) => return Ok(authorization),
                Err(_) => break,
            },
            (Err(error), Some(fewer)) if error.rejects_scope() || error.code.as_deref() == Some("access_denied") => {
                complain!("WARN {}; trying the scopes {fewer}", printable(&error.text));
            }
            (Err(error), _) => return Err(format!("{error}. {advice} ({scopes})")),
        }
    }
    Err("the provider's response is not a device authorization (RFC 8628)".to_owned())
}

pub(super) async fn run(options: &ProviderOptions) -> Result<Tokens, Failure> {
    let failed = |why: String| Failure::Message(printable(&why));
    options.open().map_err(Failure::Usage)?;
    let (provider, discovery) = options.discover().await.map_err(|error| failed(error.text))?;
    let token_endpoint = discovery.endpoint("token_endpoint").map_err(failed)?;
    // Keycloak can require PKCE in this flow too, and other providers ignore it.
    let secret = format!("{:x?}", random::<[u8; 32]>());
    let authorization = authorize(options, (&provider, &discovery), FlowSecret(&secret)).await.map_err(failed)?;
    let code = printable(&authorization.user_code);
    complain!("Open {} and enter the code {code}", printable(&authorization.verification_uri));
    if let Some(url) = &authorization.verification_uri_complete {
        complain!("Or open {} and check that it has the same code", printable(url));
    }
    let deadline = Instant::now() + Duration::from_secs(authorization.expires_in.into());
    let mut interval = Duration::from_secs(authorization.interval.unwrap_or(DEFAULT_INTERVAL_SECONDS).max(1).into());
    let form = [
        ("grant_type", GRANT_TYPE),
        ("device_code", &authorization.device_code),
        ("client_id", &options.client_id),
        ("code_verifier", &FlowSecret(&secret).verifier()),
    ];
    while Instant::now() + interval < deadline {
        tokio::time::sleep(interval).await;
        match provider.post(token_endpoint, None, &form).await {
            Ok(response) => {
                let tokens = Tokens::read(&response).map_err(Failure::Message)?;
                if !tokens.is_renewable() {
                    complain!("WARN the provider sent no refresh token, so the login ends when the token expires");
                }
                return Ok(tokens);
            }
            Err(error) => {
                interval = next_interval(interval, &error).map_err(failed)?;
                if error.code.is_none() {
                    complain!("WARN {}; trying again", printable(&error.text));
                }
            }
        }
    }
    Err(Failure::Message(EXPIRED.to_owned()))
}

/// The pause before the next request, or why polling ends (section 3.5).
fn next_interval(interval: Duration, error: &OidcError) -> Result<Duration, String> {
    match error.code.as_deref() {
        Some("authorization_pending") => Ok(interval),
        Some("slow_down") => Ok(interval + SLOW_DOWN),
        Some("access_denied") => Err(format!("the login was denied at the provider: {error}")),
        Some("expired_token") => Err(format!("{error}; {EXPIRED}")),
        None if !error.is_final => Ok(interval * 2),
        // Keycloak's code for a user without the role `offline_access`.
        Some("not_allowed" | "invalid_scope") => Err(format!("{error}. --scope chooses other scopes")),
        _ => Err(error.text.clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_offered_scopes_are_requested_and_the_groups_are_given_up_last() {
        for (offered, given, expected) in [
            ("null", None, "openid offline_access"),
            (r#"["email", "phone"]"#, None, "openid email|openid"),
            (r#"["email", "groups"]"#, None, "openid groups email|openid groups|openid email|openid"),
            (r#"["groups"]"#, Some("openid, api"), "openid api"),
        ] {
            let document = format!(r#"{{"issuer": "i", "scopes_supported": {offered}}}"#);
            let options = ProviderOptions { scope: given.map(str::to_owned), ..Default::default() };
            assert_eq!(
                scope_choices(&options, &Discovery::read(document.as_bytes(), "i").unwrap()).join("|"),
                expected
            );
        }
    }

    #[test]
    fn polling_slows_down_on_request_and_ends_at_any_other_error_code() {
        for (code, is_final, seconds) in [
            (Some("authorization_pending"), true, Some(2)),
            (Some("slow_down"), true, Some(7)),
            (None, false, Some(4)),
            (None, true, None),
            (Some("access_denied"), true, None),
            (Some("expired_token"), true, None),
            (Some("server_error"), false, None),
        ] {
            let error = OidcError { text: String::new(), code: code.map(str::to_owned), is_final };
            assert_eq!(
                next_interval(Duration::from_secs(2), &error).ok(),
                seconds.map(Duration::from_secs),
                "{code:?}"
            );
        }
    }
}
