//! `raftsman kafka-storage`: the parts of kafka-storage.sh that are still needed, given that nodes format their
//! directories automatically.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, Subcommand};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{complain, say};
use raftsman_config::{VoterAddress, process_environment, read_properties_text};
use raftsman_kafka_tools::features::{print_dependencies, print_mapping};
use raftsman_sasl::InitialUser;
use raftsman_server::{ServerConfig, store_initial_controllers, store_initial_users};
use raftsman_settings::syntax::properties;
use raftsman_types::Uuid;

/// The commands of kafka-storage.sh.
#[derive(Debug, Clone, Subcommand)]
pub enum StorageCommand {
    /// With --config FILE, set a new cluster's initial controllers (--standalone, --initial-controllers)
    /// or SCRAM users (--add-scram). Nodes format empty directories automatically at startup.
    Format(FormatArguments),
    /// Show a node's log directories and their metadata.
    Info {
        /// The node's server.properties.
        #[arg(long, short, value_name = "FILE")]
        config: PathBuf,
    },
    /// Print a random UUID, suitable as a cluster ID.
    RandomUuid,
    /// Show the feature levels that belong to a release of Kafka.
    VersionMapping {
        /// The release, like 4.0 or 4.0-IV1.
        #[arg(long, short, value_name = "RELEASE")]
        release_version: Option<String>,
    },
    /// Show the dependencies of a feature level.
    FeatureDependencies {
        /// The feature and its level: group.version=1; may be repeated.
        #[arg(long, short, required = true, value_name = "FEATURE=LEVEL")]
        feature: Vec<String>,
    },
}

/// What Kafka's `format` takes.
#[derive(Debug, Clone, Default, Args)]
pub struct FormatArguments {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, hide = true)]
    rest: Vec<String>,
}

/// `raftsman kafka-storage`.
#[derive(Debug, Clone, Args)]
pub struct StorageArguments {
    /// What to do.
    #[command(subcommand)]
    pub command: StorageCommand,
}

/// Runs the command.
pub fn run(arguments: &StorageArguments) -> Result<ExitCode, Failure> {
    match &arguments.command {
        StorageCommand::Format(FormatArguments { rest }) => {
            crate::file_modes::deny_others();
            let has_controllers = set_initial_controllers(rest)?;
            match values_of(rest, "--add-scram", "-S")?.as_slice() {
                [] if has_controllers => {}
                [] => complain!("Nothing to format: the node formats its directories automatically at startup."),
                users => add_initial_users(values_of(rest, "--config", "-c")?.last().map(Path::new), users)?,
            }
            if rest.iter().any(|word| word.starts_with("-t") || word.starts_with("--cluster-id")) {
                complain!(
                    "The cluster id given here is not used: the cluster generates its own when it forms, see \
                     meta.properties afterwards."
                );
            }
            let unused = flags_without_effect(rest);
            if !unused.is_empty() {
                complain!("WARN without effect on this tool: {}", unused.join(", "));
            }
        }
        StorageCommand::Info { config } => return info(config),
        StorageCommand::RandomUuid => say!("{}", random_id()),
        StorageCommand::VersionMapping { release_version } => print_mapping(release_version.as_deref())?,
        StorageCommand::FeatureDependencies { feature } => print_dependencies(feature)?,
    }
    Ok(ExitCode::SUCCESS)
}

/// The values of a flag, given as `--flag VALUE`, `--flag=VALUE`, `-f VALUE` or `-fVALUE`.
fn values_of<'a>(words: &'a [String], long: &str, short: &str) -> Result<Vec<&'a str>, Failure> {
    let (mut words, mut values) = (words.iter(), Vec::new());
    while let Some(word) = words.next() {
        match word.strip_prefix(long).or_else(|| word.strip_prefix(short)) {
            Some("") => {
                values.push(words.next().ok_or_else(|| Failure::Usage(format!("{long} needs a value")))?.as_str())
            }
            Some(value) => values.push(value.strip_prefix('=').unwrap_or(value)),
            None => {}
        }
    }
    Ok(values)
}

/// Applies `--standalone` or `--initial-controllers`. Returns whether anything was stored.
fn set_initial_controllers(words: &[String]) -> Result<bool, Failure> {
    let has = |flags: [&str; 2]| words.iter().any(|word| flags.contains(&word.as_str()));
    let (is_standalone, list) = (has(["--standalone", "-s"]), values_of(words, "--initial-controllers", "-I")?.pop());
    let flag = match (is_standalone, list, has(["--no-initial-controllers", "-N"])) {
        (false, None, _) => return Ok(false),
        (true, None, false) => "--standalone",
        (false, Some(_), false) => "--initial-controllers",
        _ => {
            let flags = "--standalone, --initial-controllers and --no-initial-controllers";
            return Err(Failure::Usage(format!("{flags} are mutually exclusive")));
        }
    };
    let path = values_of(words, "--config", "-c")?.pop();
    let (config, _) = ServerConfig::load(path.map(Path::new), &[], process_environment())?;
    let (node_id, own) = (config.node_id, config.listeners.controller_advertised.as_ref());
    let controllers = match list {
        Some(list) => parse_controllers(list)?,
        None => own.iter().map(|own| VoterAddress { node_id, host: own.host.clone(), port: own.port }).collect(),
    };
    if !config.roles.controller || controllers.iter().all(|controller| controller.node_id != node_id) {
        complain!("WARN {flag} has no effect: node {node_id} is not an initial controller, so it joins the cluster");
        return Ok(false);
    }
    if !config.voters.is_empty() {
        if config.voters.len().max(controllers.len()) > 1 {
            complain!(
                "WARN {flag} has no effect unless controller.quorum.bootstrap.servers lists the controllers and \
                 controller.quorum.voters is unset"
            );
        }
        return Ok(false);
    }
    let directory = &config.metadata_log_dir;
    let stored = store_initial_controllers(directory, &controllers);
    let stored = stored.map_err(Failure::system(format!("cannot write to {}", directory.display())))?;
    say!("Stored the initial controllers in {}. They form the cluster, unless it exists already.", stored.display());
    Ok(true)
}

/// Parses a list of `id@host:port:directory-id`. Directory IDs are optional, because nodes generate their own.
fn parse_controllers(list: &str) -> Result<Vec<VoterAddress>, Failure> {
    let mut controllers: Vec<VoterAddress> = Vec::new();
    for entry in list.split(',').map(str::trim) {
        let invalid = |why| Failure::Usage(format!("--initial-controllers: {entry:?} {why}"));
        let parsed = VoterAddress::parse(entry).or_else(|| VoterAddress::parse(entry.rsplit_once(':')?.0));
        let parsed = parsed.ok_or_else(|| invalid("is not id@host:port:directory-id"))?;
        if controllers
            .iter()
            .any(|it| it.node_id == parsed.node_id || (&it.host, it.port) == (&parsed.host, parsed.port))
        {
            return Err(invalid("repeats an ID or an address"));
        }
        controllers.push(parsed);
    }
    Ok(controllers)
}

fn add_initial_users(config: Option<&Path>, texts: &[&str]) -> Result<(), Failure> {
    let users = InitialUser::parse_all(&texts.join(" "), &mut rand::rng());
    let users = users.map_err(|why| Failure::Usage(format!("--add-scram: {why}")))?;
    let path = config.ok_or_else(|| Failure::Usage("--add-scram needs the node's file: --config FILE".to_owned()))?;
    let (config, _) = ServerConfig::load(Some(path), &[], process_environment())?;
    if !config.roles.controller {
        complain!("WARN --add-scram has no effect on a node that is only a broker: give it to the controllers");
        return Ok(());
    }
    let directory = &config.metadata_log_dir;
    let stored = store_initial_users(directory, &users);
    let stored = stored.map_err(Failure::system(format!("cannot write to {}", directory.display())))?;
    say!("Stored the initial users in {}. The cluster gets them when it forms.", stored.display());
    if directory.join("meta.properties").exists() {
        complain!("WARN this node has been started before. If its cluster has formed, add users with kafka-configs.");
    }
    Ok(())
}

/// The flags of `format` that have an effect in Kafka but none here.
fn flags_without_effect(words: &[String]) -> Vec<&str> {
    const FLAGS: [&str; 4] = ["--feature", "-f", "--release-version", "-r"];
    words.iter().filter_map(|word| word.split('=').next()).filter(|flag| FLAGS.contains(flag)).collect()
}

/// An id that does not start with a dash, which would look like a flag.
fn random_id() -> String {
    loop {
        let id = Uuid::from_random(rand::random()).to_string();
        if !id.starts_with('-') {
            return id;
        }
    }
}

/// Prints the directories of a node. Ends with 1 if one is not formatted, as Kafka's tool does.
fn info(path: &Path) -> Result<ExitCode, Failure> {
    let (config, _) = ServerConfig::load(Some(path), &[], std::iter::empty())?;
    let directories = config.directories();
    let (formatted, empty): (Vec<_>, Vec<_>) =
        directories.iter().partition(|directory| directory.join("meta.properties").exists());
    let several = |count: usize, one: &str, many: &str| if count == 1 { one.to_owned() } else { many.to_owned() };
    say!("{}", several(directories.len(), "Found log directory:", "Found log directories:"));
    directories.iter().for_each(|directory| say!("  {}", directory.display()));
    say!("");
    if let Some(first) = formatted.first() {
        say!("Found metadata: {{{}}}\n", metadata(first)?);
    }
    if empty.is_empty() {
        return Ok(ExitCode::SUCCESS);
    }
    say!("{}", several(empty.len(), "Found problem:", "Found problems:"));
    empty
        .iter()
        .for_each(|directory| say!("  {} is not formatted: the node does it when it starts.", directory.display()));
    say!("");
    Ok(ExitCode::FAILURE)
}

/// What a node wrote about itself into a directory.
fn metadata(directory: &Path) -> Result<String, Failure> {
    let path = directory.join("meta.properties");
    let text = read_properties_text(&path).map_err(Failure::system(format!("cannot read {}", path.display())))?;
    let read = properties::parse(&text).map_err(|error| Failure::Message(format!("{}: {error}", path.display())))?;
    let values: BTreeMap<String, String> = read.into_iter().map(|property| (property.key, property.value)).collect();
    Ok(values.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flag_has_its_values_in_all_spellings() {
        let words = ["--add-scram", "a=1", "-g", "--add-scram=b=2", "-S", "c", "-Sd", "--cluster-id", "x", "-c"]
            .map(str::to_owned);
        assert_eq!(values_of(&words, "--add-scram", "-S").unwrap(), ["a=1", "b=2", "c", "d"]);
        assert!(values_of(&words, "--config", "-c").is_err());
    }

    #[test]
    fn initial_controllers_have_optional_directory_ids() {
        let parsed = parse_controllers("1@a:9093:b3BlcmF0b3ItY2x1c3Rlcg, 2@[::1]:9094").unwrap();
        let parsed: Vec<_> = parsed.iter().map(|it| (it.node_id, it.host.as_str(), it.port)).collect();
        assert_eq!(parsed, [(1, "a", 9093), (2, "::1", 9094)]);
        for invalid in ["", "a:9093", "1@a", "1@a:1,1@b:1", "1@a:1,2@a:1"] {
            assert!(parse_controllers(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn ids_are_no_flags() {
        for _ in 0..200 {
            let id = random_id();
            assert!(id.len() == 22 && !id.starts_with('-'), "{id}");
        }
    }

    #[test]
    fn a_directory_tells_whose_it_is() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("meta.properties"), "version=1\nnode.id=3\ncluster.id=c\n").unwrap();
        assert_eq!(metadata(directory.path()).unwrap(), "cluster.id=c, node.id=3, version=1");
    }
}
