//! `raftsman export`.

use std::io::{Write, stdout};
use std::process::ExitCode;

use clap::{Args, ValueEnum};
use raftsman_changes::values::is_operational;
use raftsman_cli_support::addressing::ClusterArguments;
use raftsman_cli_support::dialog::printable;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::block_on;
use raftsman_cli_support::output::complain;
use raftsman_client::Client;
use raftsman_types::listed;

use super::filter::Filter;
use super::read::{Reader, choose_broker};
use super::render::render;
use super::spec::{PARTIAL_KEY, Spec, Subject, Topic};
use super::state::{State, TopicState};

#[derive(Debug, Args)]
#[command(after_help = "Internal topics, default values and the throttles of reassignments are left out.
With --topics, --groups or --principals, so are the other sections, unless --only names them.

Examples:
  raftsman export > cluster.yaml
  raftsman export --topics 'shop-.*' --principals shop > teams/shop.yaml
  raftsman export --exclude-topics '.*-(changelog|repartition)'
  raftsman export --only topics,groups -b kafka1:9092 | raftsman apply - -b raftsman1:9092")]
pub struct Arguments {
    /// Export only these sections.
    #[arg(long, value_name = "SECTION", value_delimiter = ',', ignore_case = true)]
    only: Vec<Section>,
    /// If something cannot be read, print the rest instead of failing.
    #[arg(long)]
    allow_incomplete: bool,
    #[command(flatten, next_help_heading = "Filter")]
    filter: Filter,
    #[command(flatten, next_help_heading = "Connection")]
    cluster: ClusterArguments,
}

impl Arguments {
    fn has_section(&self, section: Section) -> bool {
        let patterns = match section {
            Section::Topics => &self.filter.topics,
            Section::Groups => &self.filter.groups,
            Section::Acls | Section::Quotas => &self.filter.principals,
        };
        if self.only.is_empty() {
            !patterns.is_empty() || !self.filter.selects_names()
        } else {
            self.only.contains(&section)
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Section {
    Topics,
    Groups,
    Acls,
    Quotas,
}

pub fn run(arguments: &Arguments) -> Result<ExitCode, Failure> {
    let target = arguments.cluster.resolve()?;
    let (spec, gaps) = block_on(async { read(&choose_broker(&target.admin().await?).await?, arguments).await })?;
    let gaps = Vec::from_iter(gaps.iter().map(|gap| printable(gap)));
    if !gaps.is_empty() && !arguments.allow_incomplete {
        return Err(Failure::Message(format!(
            "The export would be incomplete:\n  {}\nChoose other sections with --only, or add --allow-incomplete.",
            gaps.join("\n  ")
        )));
    }
    gaps.iter().for_each(|gap| complain!("WARN the export is incomplete: {gap}"));
    for flag in arguments.filter.unmatched(&spec) {
        complain!("WARN {flag} matches nothing. It takes a regular expression for the whole name, such as 'shop-.*'");
    }
    if spec == Spec::default() || (arguments.filter.selects_names() && !spec.has_entries()) {
        return Err(Failure::Message("No section could be exported.".to_owned()));
    }
    let mut text = String::from_iter(gaps.iter().map(|gap| format!("# Incomplete: {gap}\n")));
    // `--prune` does not apply to topics.
    if !(arguments.filter.groups.is_empty() && arguments.filter.principals.is_empty()) {
        text.extend([PARTIAL_KEY, ": true\n"]);
    }
    text.push_str(&render(&spec));
    let mut output = stdout().lock();
    output.write_all(text.as_bytes()).and_then(|()| output.flush()).map_err(Failure::output)?;
    Ok(ExitCode::SUCCESS)
}

/// Returns the sections, and what they lack. A section of which nothing could be read is left out instead of empty, so
/// that `apply --prune` does not touch it.
async fn read(client: &Client, arguments: &Arguments) -> Result<(Spec, Vec<String>), Failure> {
    let mut reader = Reader::new(client);
    let mut complete = Vec::new();
    for section in Section::value_variants().iter().copied().filter(|section| arguments.has_section(*section)) {
        let earlier_gaps = reader.gaps.len();
        match section {
            Section::Topics => {
                let mut names = reader.list_topics().await?;
                names.retain(|name| arguments.filter.has_topic(name));
                reader.read_topics(&names, &|_, factors| factors.iter().any(|factor| *factor > 1)).await?;
            }
            Section::Groups => {
                let mut names = reader.list_groups().await?;
                names.retain(|name| arguments.filter.has_group(name));
                reader.read_groups(&names).await?;
            }
            Section::Acls => reader.read_acls().await?,
            Section::Quotas => reader.read_quotas().await?,
        }
        complete.extend((reader.gaps.len() == earlier_gaps).then_some(section));
    }
    let Reader { mut state, mut gaps, .. } = reader;
    arguments.filter.retain_principals(&mut state);
    if complete.contains(&Section::Acls) && state.acls.is_none() {
        complain!("WARN the cluster has no authorizer, so the file has no acls");
    }
    for (name, topic) in state.topics.iter().filter(|(_, topic)| topic.replication_factors.len() > 1) {
        let factors = listed(&topic.replication_factors, 5);
        complain!("WARN topic {name} has partitions with {factors} replicas; the file has the lowest count");
    }
    gaps.extend(hidden_overrides(&state));
    let mut spec = to_spec(&state);
    spec.topics.take_if(|topics| topics.is_empty() && !complete.contains(&Section::Topics));
    spec.groups.take_if(|groups| groups.is_empty() && !complete.contains(&Section::Groups));
    spec.quotas.take_if(|quotas| quotas.is_empty() && !complete.contains(&Section::Quotas));
    Ok((spec, gaps))
}

fn hidden_overrides(state: &State) -> Option<String> {
    let topics = state.topics.iter().map(|(name, topic)| (Subject::Topic(name.clone()), &topic.config));
    let groups = state.groups.iter().map(|(name, config)| (Subject::Group(name.clone()), config));
    let mut hidden = Vec::new();
    for (subject, config) in topics.chain(groups) {
        let overridden = config.hidden.iter().filter(|(_, is_overridden)| **is_overridden);
        hidden.extend(overridden.map(|(name, _)| format!("{name} of {subject}")));
    }
    (!hidden.is_empty()).then(|| format!("the broker hides the sensitive settings {}", listed(&hidden, 10)))
}

pub(super) fn to_spec(state: &State) -> Spec {
    let topic = |topic: &TopicState| {
        let mut config = topic.config.overrides.clone();
        config.retain(|name, _| !is_operational(name));
        let replication_factor = topic.replication_factors.first().and_then(|factor| i16::try_from(*factor).ok());
        Topic { partitions: Some(topic.partitions), replication_factor, config }
    };
    let groups = state.groups.iter().filter(|(_, config)| !config.overrides.is_empty());
    Spec {
        topics: Some(state.topics.iter().map(|(name, present)| (name.clone(), topic(present))).collect()),
        groups: Some(groups.map(|(name, config)| (name.clone(), config.overrides.clone())).collect()),
        acls: state.acls.clone(),
        quotas: Some(state.quotas.iter().map(|(key, config)| (key.clone(), config.overrides.clone())).collect()),
    }
}
