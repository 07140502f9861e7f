//! Tries a new token on the cluster. A provider also issues tokens for other APIs, which no broker accepts.

use std::path::Path;
use std::sync::Arc;

use raftsman_cli_support::dialog::printable;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::{ClientProperties, connect_within, read_values};
use raftsman_client::{Client, ClientOptions, SaslCredentials, Security};
use raftsman_env::runtime::boxed;
use raftsman_sasl::unverified_claims;
use raftsman_types::{ErrorCode, listed};

const TIMEOUT_MS: u64 = 10_000;
const MAX_SHOWN_GROUPS: usize = 50;

/// Connects as the profile would with the `amendments`. Returns lines that describe the user.
pub(super) async fn check(profile: &Path, amendments: &[(&str, &str)], token: &str) -> Result<Vec<String>, Failure> {
    let user = async { describe_user(&connect(profile, amendments, token).await?, token).await };
    Err(Failure::Message(match user.await {
        Ok(lines) => return Ok(lines.iter().map(|line| printable(line)).collect()),
        Err(Failure::Client(error)) if error.code() == Some(ErrorCode::SaslAuthenticationFailed) => {
            if error.to_string().contains("invalid_token") {
                format!(
                    "the cluster rejects the provider's token, so the login is not saved: {error}\n{}. --scope and --audience \
                     choose the API that a token is for. The broker's log has the cause, in a line with `login failed`.",
                    printable(&describe_token(token))
                )
            } else {
                format!("the cluster rejects the login, so it is not saved: {error}")
            }
        }
        Err(why) => format!("it is unknown whether the cluster accepts the token, so the login is not saved: {why}"),
    }))
}

async fn connect(profile: &Path, amendments: &[(&str, &str)], token: &str) -> Result<Client, Failure> {
    let amendments = Vec::from_iter(amendments.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
    let properties = ClientProperties::of(read_values(Some(profile), &amendments)?)?;
    let servers = properties.get("bootstrap.servers");
    let servers = servers.ok_or_else(|| Failure::Message("the profile has no bootstrap.servers".to_owned()))?;
    let options = properties.client_options("raftsman-admin")?;
    let token: Arc<str> = token.into();
    let credentials = SaslCredentials::supplied_bearer(Arc::new(move || boxed(std::future::ready(Ok(token.clone())))));
    let security = Security::new(options.security.tls().cloned(), Some(credentials));
    connect_within(Some(TIMEOUT_MS), servers, ClientOptions { security, ..options }).await
}

async fn describe_user(client: &Client, token: &str) -> Result<Vec<String>, Failure> {
    let caller = match client.describe_caller().await {
        Err(error) if error.code() == Some(ErrorCode::UnsupportedVersion) => {
            return Ok(vec![format!(
                "{}. This cluster does not tell the principal or the groups.",
                describe_token(token)
            )]);
        }
        caller => caller?,
    };
    let groups = match caller.groups.as_slice() {
        [] if caller.has_unknown_groups => "unknown, so the DENY of every group applies".to_owned(),
        [] => "none".to_owned(),
        names => listed(names, MAX_SHOWN_GROUPS),
    };
    Ok(vec![format!("Principal: {}", caller.principal), format!("Groups: {groups}")])
}

fn describe_token(token: &str) -> String {
    let Some(claims) = unverified_claims(token) else { return "The token is not a JWT".to_owned() };
    let [subject, issuer, audience] =
        ["sub", "iss", "aud"].map(|name| claims.get(name).map_or_else(|| "none".to_owned(), ToString::to_string));
    format!("The token has the subject {subject}, the issuer {issuer} and the audience {audience}")
}
