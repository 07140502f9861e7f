//! The device authorization grant (RFC 8628).

use std::time::{Duration, Instant};

use raftsman_net::OidcError;
use serde::Deserialize;

use crate::dialog::printable;
use crate::failure::Failure;
use crate::output::complain;
use crate::saved_credentials::{ProviderOptions, Tokens};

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

pub(super) async fn run(options: &ProviderOptions) -> Result<Tokens, Failure> {
    let provider = options.open().map_err(Failure::Usage)?;
    let discovery = provider.discover().await.map_err(|error| Failure::Message(error.text))?;
    let unsupported = |why: String| {
        Failure::Message(format!(
            "{why}. Check that {} is a public client that may use the device flow and the scopes",
            options.client_id
        ))
    };
    let scope = match (&options.scope, discovery.supports("scopes_supported", "offline_access")) {
        (Some(scope), _) => Vec::from_iter(scope.split([',', ' ']).filter(|name| !name.is_empty())).join(" "),
        (None, Some(false)) => "openid".to_owned(),
        (None, _) => "openid offline_access".to_owned(),
    };
    let client = ("client_id", options.client_id.as_str());
    let token_endpoint = discovery.endpoint("token_endpoint").map_err(Failure::Message)?;
    let endpoint = discovery.endpoint("device_authorization_endpoint").map_err(unsupported)?;
    let response = provider.post(endpoint, None, &[client, ("scope", &scope)]).await;
    // The parser's message could quote the device code.
    let authorization: Authorization = serde_json::from_slice(&response.map_err(|error| unsupported(error.text))?)
        .map_err(|_| Failure::Message("the provider's response is not a device authorization (RFC 8628)".to_owned()))?;
    let code = printable(&authorization.user_code);
    complain!("Open {} and enter the code {code}", printable(&authorization.verification_uri));
    if let Some(url) = &authorization.verification_uri_complete {
        complain!("Or open {} and check that it has the same code", printable(url));
    }
    let deadline = Instant::now() + Duration::from_secs(authorization.expires_in.into());
    let mut interval = Duration::from_secs(authorization.interval.unwrap_or(DEFAULT_INTERVAL_SECONDS).max(1).into());
    let form = [("grant_type", GRANT_TYPE), ("device_code", &authorization.device_code), client];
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
                interval = next_interval(interval, &error).map_err(|why| Failure::Message(why.to_owned()))?;
                if error.code.is_none() {
                    complain!("WARN {error}; trying again");
                }
            }
        }
    }
    Err(Failure::Message(EXPIRED.to_owned()))
}

/// The pause before the next request, or why polling ends (section 3.5).
fn next_interval(interval: Duration, error: &OidcError) -> Result<Duration, &str> {
    match error.code.as_deref() {
        Some("authorization_pending") => Ok(interval),
        Some("slow_down") => Ok(interval + SLOW_DOWN),
        Some("access_denied") => Err("the login was denied at the provider"),
        Some("expired_token") => Err(EXPIRED),
        None if !error.is_final => Ok(interval * 2),
        _ => Err(&error.text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
