//! `raftsman kafka-delegation-tokens`: manages delegation tokens (KIP-48).

use std::process::ExitCode;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use chrono::DateTime;
use clap::Args;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::ConnectionArguments;
use raftsman_cli_support::output::say;
use raftsman_client::{Client, ClientError, TokenDescription};
use raftsman_types::ErrorCode;

/// The flags of kafka-delegation-tokens.sh.
#[derive(Debug, Clone, Default, Args)]
#[command(group = clap::ArgGroup::new("action").required(true))]
pub struct DelegationTokensArguments {
    /// Where the cluster is.
    #[command(flatten)]
    pub connection: ConnectionArguments,
    /// Create a token.
    #[arg(long, group = "action", conflicts_with_all = ["hmac", "renew_time_period", "expiry_time_period"])]
    pub create: bool,
    /// Renew a token.
    #[arg(long, group = "action", requires = "hmac", conflicts_with = "expiry_time_period")]
    pub renew: bool,
    /// Expire a token, or set its expiry time.
    #[arg(long, group = "action", requires = "hmac", conflicts_with = "renew_time_period")]
    pub expire: bool,
    /// List the tokens that you may see.
    #[arg(long, group = "action")]
    #[arg(conflicts_with_all = ["hmac", "max_life_time_period", "renew_time_period", "expiry_time_period"])]
    pub describe: bool,
    /// With --create, the token's owner. With --describe, an owner to filter by; may be repeated.
    #[arg(long, value_name = "User:NAME", value_parser = principal, conflicts_with = "hmac")]
    pub owner_principal: Vec<(String, String)>,
    /// A principal that may renew and expire the new token, besides its owner; may be repeated.
    #[arg(long, value_name = "User:NAME", value_parser = principal, conflicts_with = "hmac")]
    pub renewer_principal: Vec<(String, String)>,
    /// The new token's maximum lifetime; -1 for the cluster's limit.
    #[arg(long, value_name = "MS", default_value_t = -1, allow_negative_numbers = true, conflicts_with = "hmac")]
    pub max_life_time_period: i64,
    /// How long the renewed token is valid; -1 for the cluster's limit.
    #[arg(long, value_name = "MS", default_value_t = -1, allow_negative_numbers = true)]
    pub renew_time_period: i64,
    /// Time until the token expires; -1 expires it immediately.
    #[arg(long, value_name = "MS", default_value_t = -1, allow_negative_numbers = true)]
    pub expiry_time_period: i64,
    /// The token's HMAC, as --create and --describe print it.
    #[arg(long, value_name = "HMAC")]
    pub hmac: Option<String>,
}

fn principal(text: &str) -> Result<(String, String), String> {
    let (kind, name) = text.trim().split_once(':').ok_or("expected a string in format principalType:principalName")?;
    Ok((kind.to_owned(), name.to_owned()))
}

pub fn run(arguments: &DelegationTokensArguments) -> Result<ExitCode, Failure> {
    let hmac = STANDARD.decode(arguments.hmac.as_deref().unwrap_or_default().trim());
    let hmac = hmac.map_err(|_| Failure::Usage("--hmac is not in base64: copy the whole column HMAC".to_owned()))?;
    arguments.connection.run("admin", async |client| {
        execute(&client, arguments, &hmac).await.map_err(explained)?;
        Ok(ExitCode::SUCCESS)
    })
}

async fn execute(client: &Client, arguments: &DelegationTokensArguments, hmac: &[u8]) -> Result<(), ClientError> {
    let (owners, renewers) = (&arguments.owner_principal, &arguments.renewer_principal);
    let shown = STANDARD.encode(hmac);
    if arguments.create {
        let lifetime = arguments.max_life_time_period;
        say!("Calling create token operation with renewers :{} , max-life-time-period :{lifetime}", listed(renewers));
        let token = client.create_token(owners.first(), renewers, lifetime).await?;
        say!("Created delegation token with tokenId : {}\n", token.id);
        print(&[token]);
    } else if arguments.renew {
        let period = arguments.renew_time_period;
        say!("Calling renew token operation with hmac :{shown} , renew-time-period :{period}");
        say!("Completed renew operation. New expiry date : {}", date(client.renew_token(hmac, period).await?));
    } else if arguments.expire {
        let period = arguments.expiry_time_period;
        say!("Calling expire token operation with hmac :{shown} , expire-time-period :{period}");
        say!("Completed expire operation. New expiry date : {}", date(client.expire_token(hmac, period).await?));
    } else {
        match owners.is_empty() {
            true => say!("Calling describe token operation for current user."),
            false => say!("Calling describe token operation for owners: {}", listed(owners)),
        }
        let mut tokens = client.describe_tokens(owners).await?;
        tokens.sort_by_key(|token| token.issued_ms);
        say!("Total number of tokens : {}", tokens.len());
        print(&tokens);
    }
    Ok(())
}

fn print(tokens: &[TokenDescription]) {
    let row = |[id, hmac, owner, requester, renewers, issued, expires, max]: [&str; 8]| {
        format!("{id:<15} {hmac:<30} {owner:<15} {requester:<15} {renewers:<25} {issued:<15} {expires:<15} {max:<15}")
    };
    say!("{}", row(["TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS", "ISSUEDATE", "EXPIRYDATE", "MAXDATE"]));
    for token in tokens {
        let (hmac, renewers) = (STANDARD.encode(&token.hmac), format!("[{}]", token.renewers.join(", ")));
        let [issued, expires, max] = [token.issued_ms, token.expires_ms, token.max_expires_ms].map(date);
        say!("\n{}", row([&token.id, &hmac, &token.owner, &token.requester, &renewers, &issued, &expires, &max]));
    }
}

fn listed(principals: &[(String, String)]) -> String {
    let principals: Vec<String> = principals.iter().map(|(kind, name)| format!("{kind}:{name}")).collect();
    format!("[{}]", principals.join(", "))
}

/// The minute in UTC.
fn date(ms: i64) -> String {
    DateTime::from_timestamp_millis(ms)
        .map_or_else(|| "never".to_owned(), |time| time.format("%Y-%m-%dT%H:%M").to_string())
}

/// The responses have no messages, so the tool says what their codes mean.
fn explained(error: ClientError) -> Failure {
    let why = match error.code() {
        Some(ErrorCode::DelegationTokenAuthDisabled) => "set the same delegation.token.secret.key on all nodes",
        Some(ErrorCode::DelegationTokenRequestNotAllowed) => {
            "authenticate with SASL or a client certificate, not with a token; pass the credentials with \
             --command-config. A user with groups from an identity provider cannot create tokens, nor can one whose \
             groups are unknown"
        }
        Some(ErrorCode::DelegationTokenAuthorizationFailed) => {
            "a token for another user needs CreateTokens on that user"
        }
        Some(ErrorCode::DelegationTokenNotFound) => "no token has this HMAC; it may have expired",
        Some(ErrorCode::DelegationTokenExpired) => "the token has expired; create a new one",
        Some(ErrorCode::DelegationTokenOwnerMismatch) => "only the token's owner and its renewers may do this",
        Some(ErrorCode::InvalidPrincipalType) => "owners and renewers are written as User:NAME",
        Some(ErrorCode::PolicyViolation) => {
            "there are too many tokens, or too many renewers; remove tokens with --expire"
        }
        Some(ErrorCode::UnsupportedVersion) => {
            "upgrade all nodes, then run: kafka-features upgrade --feature raftsman.metadata.version=1"
        }
        _ => return error.into(),
    };
    Failure::Message(format!("{error}: {why}"))
}
