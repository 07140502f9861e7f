//! `raftsman login` and `logout`: a person's OAuth tokens for a profile.
//!
//! `device_flow` gets the first tokens, and `acceptance` tries them on the cluster.
//! [`raftsman_cli_support::saved_credentials`] stores and renews them.

mod acceptance;
mod device_flow;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use raftsman_cli_support::addressing::profiles::Profiles;
use raftsman_cli_support::environment::variable;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::{Properties, block_on, read_values};
use raftsman_cli_support::output::say;
use raftsman_cli_support::saved_credentials::{CREDENTIALS_FILE, CredentialsFile, ProviderOptions, SavedCredentials};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  raftsman profile create production --bootstrap-server kafka.example.com:9094
  raftsman login --profile production --issuer https://login.example.com/realms/main --client-id raftsman-cli
  raftsman login
  raftsman login --print-token")]
pub struct LogInArguments {
    #[command(flatten)]
    profile: ProfileArgument,
    /// Issuer URL of the OpenID Connect provider. The profile remembers this and the following flags.
    #[arg(long, value_name = "URL")]
    issuer: Option<String>,
    /// ID of a public client that may use the device flow.
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,
    /// Scopes to request [default: openid, and those of offline_access, groups, profile and email that the provider
    /// offers].
    #[arg(long, value_name = "SCOPES")]
    scope: Option<String>,
    /// API for which the token is requested, for providers such as Auth0.
    #[arg(long, value_name = "NAME")]
    audience: Option<String>,
    /// PEM file with the provider's CA certificates [default: the system's truststore].
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// Outbound proxy for requests to the provider, or none [default: $HTTPS_PROXY].
    #[arg(long, value_name = "URL")]
    proxy: Option<String>,
    /// Send the token to the brokers without TLS.
    #[arg(long)]
    plaintext: bool,
    /// Print a current access token for another client, instead of logging in.
    #[arg(long, conflicts_with_all = ["issuer", "client_id", "scope", "audience", "ca_file", "proxy", "plaintext"])]
    print_token: bool,
}

#[derive(Debug, Args)]
pub struct ProfileArgument {
    /// The saved cluster [default: the selected profile].
    #[arg(long, value_name = "NAME")]
    profile: Option<String>,
}

impl ProfileArgument {
    fn name(&self, profiles: &Profiles) -> Result<String, Failure> {
        let missing = "no profile is selected: add --profile NAME. `raftsman profile create` saves one";
        self.profile.clone().or(profiles.selected()?).ok_or_else(|| Failure::Usage(missing.to_owned()))
    }
}

/// A profile that was copied from another one shares its login.
fn credentials_file(profile: &Path) -> Result<CredentialsFile, Failure> {
    let named = read_values(Some(profile), &[])?.remove(CREDENTIALS_FILE);
    Ok(CredentialsFile(absolute(&named.map_or_else(|| CredentialsFile::beside(profile).0, |path| path.trim().into()))?))
}

fn absolute(path: &Path) -> Result<PathBuf, Failure> {
    std::path::absolute(path).map_err(Failure::system(format!("cannot locate {}", path.display())))
}

pub fn log_in(arguments: &LogInArguments) -> Result<ExitCode, Failure> {
    let profiles = Profiles::locate(&variable);
    let name = arguments.profile.name(&profiles)?;
    let path = profiles.existing(&name)?;
    let file = credentials_file(&path)?;
    if arguments.print_token {
        let token =
            block_on(async { file.current_token().await.map_err(|error| Failure::Message(error.to_string())) })?;
        say!("{token}");
        return Ok(ExitCode::SUCCESS);
    }
    let protocol = arguments.protocol(&name, &Properties::new(read_values(Some(&path), &[])?))?;
    let provider = arguments.provider(file.read()?.map(|saved| saved.provider))?;
    let location = file.0.display().to_string();
    let amendments =
        [("security.protocol", protocol), ("sasl.mechanism", "OAUTHBEARER"), (CREDENTIALS_FILE, &location)];
    let user = block_on(async {
        let tokens = device_flow::run(&provider).await?;
        let user = acceptance::check(&path, &amendments, tokens.access_token()).await?;
        let _lock = file.lock().await?;
        file.write(&SavedCredentials { provider, tokens: Some(tokens) }).map(|()| user)
    })?;
    profiles.amend(&name, &amendments)?;
    if profiles.selected()?.is_none() {
        profiles.select(Some(&name))?;
    }
    match profiles.selected()?.as_ref() == Some(&name) {
        true => say!("Logged in. Commands use {name} by default."),
        false => say!("Logged in. Add --profile {name} to commands, or run `raftsman profile use {name}`."),
    }
    user.iter().for_each(|line| say!("{line}"));
    Ok(ExitCode::SUCCESS)
}

pub fn log_out(arguments: &ProfileArgument) -> Result<ExitCode, Failure> {
    let profiles = Profiles::locate(&variable);
    let name = arguments.name(&profiles)?;
    match block_on(credentials_file(&profiles.existing(&name)?)?.log_out())? {
        true => say!("Logged out of {name}."),
        false => say!("Profile {name} is not logged in."),
    }
    Ok(ExitCode::SUCCESS)
}

impl LogInArguments {
    /// The profile's `security.protocol` after the login.
    fn protocol(&self, name: &str, profile: &Properties) -> Result<&'static str, Failure> {
        let present = profile.resolved("security.protocol")?.unwrap_or_default().to_ascii_uppercase();
        let has_certificate =
            ["ssl.keystore.location", "ssl.keystore.key"].iter().any(|key| profile.get(key).is_some());
        if (present.starts_with("SASL") || has_certificate) && profile.get(CREDENTIALS_FILE).is_none() {
            return Err(Failure::Usage(format!(
                "profile {name} has other credentials: create a new profile for the login"
            )));
        }
        Ok(if self.plaintext || present == "SASL_PLAINTEXT" { "SASL_PLAINTEXT" } else { "SASL_SSL" })
    }

    /// The provider options from the flags. Omitted flags keep their values from the last login at the same issuer.
    fn provider(&self, saved: Option<ProviderOptions>) -> Result<ProviderOptions, Failure> {
        let text = |flag: &Option<String>| flag.as_deref().map(|text| text.trim().to_owned());
        let issuer = text(&self.issuer);
        let saved =
            saved.filter(|saved| issuer.as_ref().is_none_or(|issuer| *issuer == saved.issuer)).unwrap_or_default();
        let options = ProviderOptions {
            issuer: issuer.unwrap_or(saved.issuer),
            client_id: text(&self.client_id).unwrap_or(saved.client_id),
            scope: text(&self.scope).or(saved.scope),
            audience: text(&self.audience).or(saved.audience).filter(|audience| !audience.is_empty()),
            ca_file: self.ca_file.as_deref().map(absolute).transpose()?.or(saved.ca_file),
            proxy: text(&self.proxy).or(saved.proxy),
        };
        if options.issuer.is_empty() || options.client_id.is_empty() {
            return Err(Failure::Usage("the first login needs --issuer URL and --client-id ID".to_owned()));
        }
        Ok(options)
    }
}
