use std::path::PathBuf;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use raftsman_cli_support::addressing::ClusterArguments;
use raftsman_cli_support::kafka::servers;
use raftsman_metadata::LinkAction;
use raftsman_protocol::messages::alter_link::AlterLinkRequest;
use raftsman_schemas::readable::parse_datetime;

#[derive(Debug, Args)]
#[command(after_help = "--bootstrap-server and --command-config always refer to the destination cluster.")]
pub struct Arguments {
    #[command(flatten)]
    pub(super) target: ClusterArguments,
    #[command(subcommand)]
    pub(super) verb: Verb,
}

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Start mirroring a source cluster, or change the given options of an existing link.
    Create(Create),
    /// Replace the credentials for the source. The link keeps its topics, groups and other options.
    Update {
        #[command(flatten)]
        target: Target,
        /// Client properties file with all TLS and SASL settings for the source cluster.
        #[arg(long, value_name = "FILE")]
        source_config: PathBuf,
    },
    /// List the links with their state and lag.
    List,
    /// Show the state, lag and errors of each mirror topic.
    Describe {
        /// Name of the link. Defaults to all links.
        name: Option<String>,
        /// Show the partitions of only these topics.
        #[arg(long = "topic", alias = "topics", value_name = "TOPIC", value_delimiter = ',', requires = "name")]
        topics: Vec<String>,
        /// Show every partition with its offsets.
        #[arg(long)]
        partitions: bool,
    },
    /// Stop copying. The topics stay read-only.
    Pause(Selection),
    /// Continue copying, recheck failed topics, or cancel a promotion.
    Resume {
        #[command(flatten)]
        selection: Selection,
        /// Continue past expired records and missed tombstones, until the next resume without this flag.
        #[arg(long)]
        force: bool,
    },
    /// Wait until everything is copied, then make all the topics writable together. Stop the source's clients first.
    Promote(Transition),
    /// Make the topics writable without the source, and abort open transactions.
    Failover(Transition),
    /// Move the topics named by --topic to the deleted topics, and copy them again.
    Recopy(Transition),
    /// Make writable topics follow the source again, and quarantine the records that only this cluster has.
    Rewind {
        #[command(flatten)]
        transition: Transition,
        /// Also rewind promoted topics, and replace unrelated topics that have a source topic's name.
        #[arg(long)]
        force: bool,
        /// Do not ask for confirmation.
        #[arg(short, long)]
        yes: bool,
    },
    /// Remove a link after its promotion or failover. The topics stay.
    Delete {
        #[command(flatten)]
        target: Target,
        /// Remove the link even if it has problems, such as records that the source received after the promotion.
        #[arg(long)]
        force: bool,
    },
    /// Leave out topics or groups, and accept the problems that the link reports for them.
    #[command(group = clap::ArgGroup::new("names").args(["topics", "groups"]).required(true).multiple(true))]
    Exclude {
        #[command(flatten)]
        target: Target,
        /// Exact name of a topic that is not a mirror topic. Repeat the flag, or separate names with commas.
        #[arg(long = "topic", value_name = "TOPIC", value_delimiter = ',')]
        topics: Vec<String>,
        /// Exact ID of a group. Repeat the flag for several groups.
        #[arg(long = "group", value_name = "GROUP")]
        groups: Vec<String>,
    },
}

#[derive(Debug, Args)]
pub struct Target {
    /// Name of the link.
    pub name: String,
    /// Show what would happen without changing anything.
    #[arg(long)]
    pub dry_run: bool,
}

#[derive(Debug, Args)]
pub struct Selection {
    #[command(flatten)]
    pub target: Target,
    /// Apply only to this topic. Repeat the flag, or separate names with commas.
    #[arg(long = "topic", alias = "topics", value_name = "TOPIC", value_delimiter = ',')]
    pub topics: Vec<String>,
}

#[derive(Debug, Args)]
pub struct Transition {
    #[command(flatten)]
    pub selection: Selection,
    /// How long to wait, in milliseconds. The cluster continues the operation after a timeout.
    #[arg(long, default_value_t = 600_000, value_name = "MS")]
    pub timeout_ms: u64,
}

#[derive(Debug, Args)]
pub struct Create {
    #[command(flatten)]
    pub target: Target,
    /// Brokers of the source cluster, as a comma-separated list of host:port.
    #[arg(long, value_name = "HOST:PORT", value_parser = servers)]
    pub from: String,
    /// Client properties file with the TLS and SASL settings for the source cluster.
    #[arg(long, value_name = "FILE")]
    pub source_config: Option<PathBuf>,
    /// Mirror the topics whose whole name matches, such as 'orders|billing-.*'. Defaults to all topics.
    #[arg(long, value_name = "REGEX", value_parser = NonEmptyStringValueParser::new())]
    pub topics: Option<String>,
    /// Copy the offsets of the groups whose whole name matches. Defaults to all groups.
    #[arg(long, value_name = "REGEX", value_parser = NonEmptyStringValueParser::new())]
    pub groups: Option<String>,
    /// Do not mirror the topics whose whole name matches, even if they match --topics.
    #[arg(long, value_name = "REGEX", value_parser = NonEmptyStringValueParser::new())]
    pub exclude_topics: Option<String>,
    /// Do not copy the offsets of the groups whose whole name matches, even if they match --groups.
    #[arg(long, value_name = "REGEX", value_parser = NonEmptyStringValueParser::new())]
    pub exclude_groups: Option<String>,
    /// Where new copies start: earliest, latest, or a time such as 2026-05-17T08:30:00. Compacted topics are copied whole.
    #[arg(long, value_name = "WHEN", default_value = "earliest", value_parser = start_at)]
    pub start_at: i64,
    /// Do not mirror the schema registry's topic.
    #[arg(long)]
    pub no_schemas: bool,
    /// Copy ACLs, except those on the cluster resource.
    #[arg(long)]
    pub acls: bool,
    /// Copy client quotas.
    #[arg(long)]
    pub quotas: bool,
    /// Mirror a source with ACLs or authentication into a cluster that does not protect the records in that way.
    #[arg(long)]
    pub into_open_cluster: bool,
    /// Rate limit per destination broker in bytes per second, such as 50000000 or 50MB.
    #[arg(long, alias = "rate-limit", value_name = "BYTES", value_parser = crate::units::rate)]
    pub throttle: Option<i64>,
    /// Remove the options that are omitted from an existing link, instead of keeping them.
    #[arg(long)]
    pub replace: bool,
    /// With --replace, do not ask before removing an option.
    #[arg(short, long)]
    pub yes: bool,
}

/// The value of `start_at_ms` in the request.
fn start_at(text: &str) -> Result<i64, &'static str> {
    match text.to_ascii_lowercase().as_str() {
        "earliest" => Ok(0),
        "latest" => Ok(-1),
        _ => parse_datetime(text)
            .map(|ms| ms.max(0))
            .ok_or("expected earliest, latest, or a time like 2026-05-17T08:30:00"),
    }
}

impl Target {
    pub fn request(&self, action: LinkAction) -> AlterLinkRequest {
        AlterLinkRequest {
            name: self.name.clone().into(),
            action: action.name().into(),
            validate_only: self.dry_run,
            ..Default::default()
        }
    }
}

impl Selection {
    pub fn request(&self, action: LinkAction) -> AlterLinkRequest {
        let topics = self.topics.iter().map(|topic| topic.trim().to_owned().into()).collect();
        AlterLinkRequest { topics, ..self.target.request(action) }
    }
}
