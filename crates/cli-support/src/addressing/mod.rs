//! Which cluster and schema registry Raftsman's own commands use.
//!
//! Reading order: [`ClusterArguments`] (the order of precedence), [`profiles`], then `registry`.

pub mod profiles;
mod registry;

use std::time::Duration;

use clap::Args;
use profiles::Profiles;
use raftsman_client::{Client, ClientOptions};
use raftsman_env::time::Instant;

use crate::environment::variable;
use crate::failure::Failure;
use crate::kafka::{ClientProperties, ConnectionArguments, SERVERS_VARIABLE, connect_within, servers, servers_in};

pub const DEFAULT_SERVER: &str = "127.0.0.1:9092";
pub const REGISTRY_VARIABLE: &str = "SCHEMA_REGISTRY_URL";
const PROFILE_VARIABLE: &str = "RAFTSMAN_PROFILE";
pub const SERVERS: &str = "bootstrap.servers";
/// How long a person waits for a cluster that is not running.
const CONNECT_TIMEOUT_MS: u64 = 10_000;
/// How long a command that only shows something retries, in all its calls together.
const REPORT_TIMEOUT: Duration = Duration::from_secs(15);
/// How long such a command waits for one response.
const REPORT_REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Default, Args)]
pub struct ClusterArguments {
    #[command(flatten)]
    pub connection: ConnectionArguments,
    /// Use a saved cluster; see `raftsman profile`. Without flags, the cluster is KAFKA_BOOTSTRAP_SERVERS,
    /// else the selected profile, else 127.0.0.1:9092.
    #[arg(long, value_name = "NAME", global = true)]
    pub profile: Option<String>,
}

/// Where the address of the cluster comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    Flag,
    File,
    Variable,
    SelectedProfile,
    Default,
}

/// A chosen cluster.
#[derive(Debug, Clone)]
pub struct Target {
    pub connection: ConnectionArguments,
    pub origin: Origin,
    /// `SCHEMA_REGISTRY_URL`, unless that variable belongs to another cluster.
    registry_variable: Option<String>,
}

/// Looks up an environment variable.
type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

impl ClusterArguments {
    /// Chooses the cluster, and connects to nothing.
    pub fn resolve(&self) -> Result<Target, Failure> {
        self.resolve_in(&variable)
    }

    /// Whether the address would come from the `--command-config` file, because no flag names the cluster.
    pub fn uses_address_in_file(&self) -> Result<bool, Failure> {
        Ok(self.profile.is_none() && self.resolve_in(&|_| None)?.origin == Origin::File)
    }

    /// A profile's credentials are sent to an address other than the profile's own only if both the profile and the
    /// address are given as flags.
    fn resolve_in(&self, variables: Variables<'_>) -> Result<Target, Failure> {
        let profiles = Profiles::locate(variables);
        let mut connection = self.connection.clone();
        let servers_variable = variables(SERVERS_VARIABLE);
        let origin = if let Some(name) = &self.profile {
            profiles.apply(name, &mut connection)?;
            Origin::Flag
        } else if connection.has_address() {
            Origin::Flag
        } else if let Some(text) = ClientProperties::read(connection.command_config.as_deref(), &[])?.get(SERVERS) {
            connection.bootstrap_server = Some(servers(text).unwrap_or_else(|_| text.to_owned()));
            Origin::File
        } else if let Some(text) = &servers_variable {
            connection.bootstrap_server = Some(servers_in(SERVERS_VARIABLE, text)?);
            Origin::Variable
        } else if let Some(name) = profiles.selected()? {
            profiles.apply(&name, &mut connection)?;
            Origin::SelectedProfile
        } else {
            connection.bootstrap_server = Some(DEFAULT_SERVER.to_owned());
            Origin::Default
        };
        let is_same_cluster = servers_variable.is_none_or(|text| servers(&text).ok() == connection.bootstrap_server);
        let registry_variable = variables(REGISTRY_VARIABLE).filter(|_| is_same_cluster && !connection.is_profile);
        Ok(Target { connection, origin, registry_variable })
    }
}

impl Target {
    /// The properties of the Kafka client. The individual properties in `single` override those of the file.
    pub fn properties(&self, single: &[(String, String)]) -> Result<ClientProperties, Failure> {
        let properties = ClientProperties::read(self.connection.command_config.as_deref(), single)?;
        properties.ignore_registry_keys();
        Ok(properties)
    }

    pub async fn connect(&self, options: ClientOptions) -> Result<Client, Failure> {
        let has_own_timeout = options.api_timeout != ClientOptions::default().api_timeout;
        let timeout_ms = (!has_own_timeout).then_some(CONNECT_TIMEOUT_MS);
        let connected = connect_within(timeout_ms, self.connection.bootstrap_server()?, options).await;
        let origin = match self.origin {
            Origin::Flag => return connected,
            Origin::File => "bootstrap.servers in --command-config",
            Origin::Variable => SERVERS_VARIABLE,
            Origin::SelectedProfile => "that of the selected profile",
            Origin::Default => "the default",
        };
        let remedy = "For another cluster, add --bootstrap-server or --profile";
        connected.map_err(|failure| Failure::Message(format!("{failure}\nThe address is {origin}. {remedy}.")))
    }

    /// Connects for administrative requests.
    pub async fn admin(&self) -> Result<Client, Failure> {
        self.admin_for(false).await
    }

    /// Like [`admin`](Self::admin). A report has one deadline for all retries, so that it shows soon what is known.
    pub async fn admin_for(&self, is_report: bool) -> Result<Client, Failure> {
        let properties = self.properties(&[])?;
        let mut options = properties.client_options("raftsman-admin")?;
        if is_report {
            let timeout = properties.millis("default.api.timeout.ms")?.unwrap_or(REPORT_TIMEOUT);
            options.retry_deadline = Some(Instant::now() + timeout);
            options.request_timeout = properties.millis("request.timeout.ms")?.unwrap_or(REPORT_REQUEST_TIMEOUT);
        }
        properties.warn_of_unused("this command");
        self.connect(options).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_precede_variables_and_variables_precede_the_selected_profile() {
        let home = tempfile::tempdir().unwrap();
        let directory = home.path().join(".config/raftsman/profiles");
        std::fs::create_dir_all(&directory).unwrap();
        for name in ["a", "b"] {
            std::fs::write(directory.join(format!("{name}.properties")), format!("{SERVERS}={name}:1")).unwrap();
        }
        let resolve = |flags: &str, set: &[(&str, &str)]| {
            let set = [set, &[("HOME", home.path().to_str().unwrap())]].concat();
            let variables = |name: &str| set.iter().find(|it| it.0 == name).map(|it| it.1.to_owned());
            match crate::parse::<ClusterArguments>(flags.split_whitespace()).resolve_in(&variables) {
                Err(failure) => failure.to_string(),
                Ok(Target { connection, registry_variable, .. }) => {
                    let file = connection.command_config.map(|path| path.file_stem().unwrap().display().to_string());
                    [connection.bootstrap_server, file, registry_variable].map(|it| it.unwrap_or("-".into())).join(" ")
                }
            }
        };
        assert_eq!(resolve("", &[]), "127.0.0.1:9092 - -");
        std::fs::write(directory.join("selected"), "a\n").unwrap();
        let both = [(SERVERS_VARIABLE, "PLAINTEXT://v:1"), (REGISTRY_VARIABLE, "url")];
        let file = format!("--command-config {}", directory.join("b.properties").display());
        for (flags, set, expected) in [
            ("", &[][..], "a:1 a -"),
            ("", &[(PROFILE_VARIABLE, "b")], "b:1 b -"),
            ("", &[(PROFILE_VARIABLE, &file["--command-config ".len()..])], "b:1 b -"),
            ("", &both[1..], "a:1 a -"),
            ("", &both, "v:1 - url"),
            ("--bootstrap-server f:1", &both, "f:1 - -"),
            ("--bootstrap-server f:1", &both[1..], "f:1 - url"),
            ("--profile b", &both, "b:1 b -"),
            ("--profile b --bootstrap-server f:1", &[], "f:1 b -"),
            (&file, &both, "b:1 b -"),
            ("--profile c", &[], "there is no profile c"),
            ("-b f:1", &[], "f:1 - -"),
            ("--profile ../a", &[], "a profile name"),
            ("", &[(SERVERS_VARIABLE, "kafka")], "KAFKA_BOOTSTRAP_SERVERS: \"kafka\" has no port"),
        ] {
            let resolved = resolve(flags, set);
            assert!(resolved.starts_with(expected), "{flags} {set:?}: {resolved}");
        }
        let arguments = |flags: &str| crate::parse::<ClusterArguments>(flags.split_whitespace());
        let uses_file = ["", "-b f:1", "--profile b", &file].map(|it| arguments(it).uses_address_in_file().unwrap());
        assert_eq!(uses_file, [false, false, false, true]);
    }
}
