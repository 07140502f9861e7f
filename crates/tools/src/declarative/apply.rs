//! `raftsman apply`.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{Read, stdin};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use raftsman_client::Client;
use raftsman_settings::syntax::encoding::decode;
use raftsman_types::{StableSort, listed};
use tokio::time::{Instant, sleep, timeout_at};

use super::execute::{Batch, batches};
use super::parse::parse;
use super::plan::{Change, plan};
use super::read::{Reader, choose_broker};
use super::risk::Flag;
use super::spec::{Lines, Problem, Spec, Subject};
use crate::addressing::ClusterArguments;
use crate::dialog::printable;
use crate::failure::Failure;
use crate::kafka::block_on;
use crate::output::{complain, count, say};

/// Wrong flags already exit with 2.
const DRIFT_EXIT_CODE: u8 = 3;
const MAX_FILE_BYTES: u64 = 64 << 20;
const MAX_SHOWN_ERRORS: usize = 20;
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long the other brokers may take to show the changes, after the first one has.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(15);
const UNCHANGED: &str = "Nothing was changed.";

#[derive(Debug, Args)]
#[command(after_help = "The file has up to four lists. `raftsman export` prints it for an existing cluster.
  topics:
    - {name: orders, partitions: 6, replication-factor: 3, config: {retention.ms: 86400000}}
  groups:
    - {name: emails, config: {share.auto.offset.reset: earliest}}
  acls:
    - {principal: User:shop, topic: orders, operations: [Write, Describe]}
  quotas:
    - {user: shop, config: {producer_byte_rate: 1048576}}

Each topic, group, principal and quota in the file gets exactly these settings or ACLs.
No topic is ever deleted.

The exit code is 0 if the cluster matches the file in the end, 3 if --dry-run finds changes,
and 1 after an error or if a change lacks its flag.")]
pub struct Arguments {
    /// The YAML file, or - for standard input.
    file: PathBuf,
    /// Print and validate the plan, but change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Also remove the group settings, ACLs and quotas of names that are not in the file, if it has their section.
    #[arg(long)]
    prune: bool,
    /// Allow changes that can lose records, such as a shorter retention or another cleanup.policy.
    #[arg(long)]
    allow_data_loss: bool,
    /// Allow removing ACLs, and adding ACLs that take access away.
    #[arg(long)]
    allow_access_loss: bool,
    /// Allow adding partitions to existing topics, which moves keys to other partitions.
    #[arg(long)]
    allow_new_partitions: bool,
    #[command(flatten, next_help_heading = "Connection")]
    cluster: ClusterArguments,
}

impl Arguments {
    fn allows(&self, flag: Flag) -> bool {
        match flag {
            Flag::DataLoss => self.allow_data_loss,
            Flag::AccessLoss => self.allow_access_loss,
            Flag::NewPartitions => self.allow_new_partitions,
        }
    }

    /// Names the flags that the changes need and the command lacks.
    fn missing_flags(&self, changes: &[Change]) -> Option<String> {
        let risks = changes.iter().filter_map(|change| change.risk);
        let mut flags = Vec::from_iter(risks.map(|risk| risk.flag).filter(|flag| !self.allows(*flag)));
        let withheld = flags.len();
        flags.stable_sort();
        flags.dedup();
        let names = Vec::from_iter(flags.iter().map(|flag| flag.name())).join(" ");
        (withheld > 0).then(|| format!("To allow {} in the plan, add {names}.", count(withheld, "marked change")))
    }
}

/// A file that has been parsed.
struct Source {
    name: String,
    spec: Spec,
    lines: Lines,
}

impl Source {
    fn read(path: &Path) -> Result<Source, Failure> {
        let is_stdin = path == Path::new("-");
        let name = if is_stdin { "standard input".to_owned() } else { path.display().to_string() };
        let mut bytes = Vec::new();
        let read = match is_stdin {
            true => stdin().take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes),
            false => File::open(path).and_then(|file| file.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)),
        };
        if read.map_err(Failure::system(format!("cannot read {name}")))? as u64 > MAX_FILE_BYTES {
            return Err(Failure::Usage(format!("{name} is larger than {} MiB; split it", MAX_FILE_BYTES >> 20)));
        }
        let text = decode(&bytes).ok_or_else(|| Failure::Usage(format!("{name} is not text; save it as UTF-8")))?;
        match parse(&text) {
            Ok((spec, lines)) => Ok(Source { name, spec, lines }),
            Err(mistakes) => {
                let errors = mistakes.into_iter().map(|mistake| (Some(mistake.line), mistake.message));
                Err(Failure::Usage(format!("{}\n{UNCHANGED}", located(&name, errors.collect()))))
            }
        }
    }

    fn describe(&self, problems: &[Problem]) -> String {
        let errors = problems.iter().map(|problem| (self.lines.of(problem), problem.to_string()));
        located(&self.name, errors.collect())
    }
}

/// Formats errors as `FILE:LINE: MESSAGE`.
fn located(file: &str, mut errors: Vec<(Option<usize>, String)>) -> String {
    errors.stable_sort();
    errors.dedup();
    let shown = errors.iter().take(MAX_SHOWN_ERRORS).map(|(line, message)| match line {
        Some(line) => format!("{file}:{line}: {}", printable(message)),
        None => printable(message),
    });
    let more = (errors.len() > MAX_SHOWN_ERRORS).then(|| format!("and {} more", errors.len() - MAX_SHOWN_ERRORS));
    Vec::from_iter(shown.chain(more)).join("\n")
}

pub fn run(arguments: &Arguments) -> Result<ExitCode, Failure> {
    let source = Source::read(&arguments.file)?;
    if arguments.prune && !source.spec.has_entries() {
        let name = &source.name;
        return Err(Failure::Usage(format!("{name} has no entries, so --prune would remove everything. {UNCHANGED}")));
    }
    if arguments.prune && !source.lines.blank_sections.is_empty() {
        let errors = source.lines.blank_sections.iter().map(|(name, line)| {
            (Some(*line), format!("{name} has no list. Write `{name}: []` to prune all, or remove the key to keep all"))
        });
        return Err(Failure::Usage(format!("{}\n{UNCHANGED}", located(&source.name, errors.collect()))));
    }
    let target = arguments.cluster.resolve()?;
    block_on(async { apply(&choose_broker(&target.admin().await?).await?, &source, arguments).await })
}

async fn apply(client: &Client, source: &Source, arguments: &Arguments) -> Result<ExitCode, Failure> {
    let unchanged = |reason: String| Failure::Message(format!("{reason}\n{UNCHANGED}"));
    let state = Reader::read_for(client, &source.spec, arguments.prune).await;
    let state = state.map_err(|failure| unchanged(failure.to_string()))?;
    let mut plan = plan(&source.spec, &state, arguments.prune);
    plan.changes.iter().for_each(|change| say!("{change}"));
    plan.warnings.iter().for_each(|warning| complain!("WARN {warning}"));
    let batches = batches(&plan.changes, &state);
    let rejected = validate(client, &batches, arguments.dry_run).await;
    plan.problems.extend(rejected.map_err(|failure| unchanged(failure.to_string()))?);
    if !plan.problems.is_empty() {
        return Err(unchanged(source.describe(&plan.problems)));
    }
    if plan.changes.is_empty() {
        say!("No changes: the cluster matches {}.", source.name);
        return Ok(ExitCode::SUCCESS);
    }
    let changes = count(plan.changes.len(), "change");
    let missing_flags = arguments.missing_flags(&plan.changes);
    if arguments.dry_run {
        say!("Dry run: {changes} planned.{}", missing_flags.map(|flags| format!(" {flags}")).unwrap_or_default());
        return Ok(ExitCode::from(DRIFT_EXIT_CODE));
    }
    if let Some(flags) = missing_flags {
        return Err(unchanged(flags));
    }
    execute(client, &batches, source).await?;
    await_brokers(client, &changed_part(&source.spec, &plan.changes), arguments.prune).await?;
    say!("Applied {changes}.");
    Ok(ExitCode::SUCCESS)
}

/// Returns what the cluster would reject. A dry run also works for a user who may only read.
async fn validate(client: &Client, batches: &[Batch<'_>], is_dry_run: bool) -> Result<Vec<Problem>, Failure> {
    let mut rejections = Vec::new();
    for batch in batches {
        rejections.extend(batch.send(client, true).await?);
    }
    if is_dry_run && rejections.iter().any(|rejection| rejection.is_denied) {
        complain!("WARN the cluster has not validated all changes, because this user may not make them");
        rejections.retain(|rejection| !rejection.is_denied);
    }
    Ok(rejections.into_iter().map(|rejection| rejection.problem).collect())
}

/// Stops at the first request that fails.
async fn execute(client: &Client, batches: &[Batch<'_>], source: &Source) -> Result<(), Failure> {
    let mut done = 0;
    for batch in batches {
        let reason = match batch.send(client, false).await {
            Ok(rejections) if rejections.is_empty() => {
                done += batch.change_count();
                continue;
            }
            Ok(rejections) => source.describe(&Vec::from_iter(rejections.into_iter().map(|it| it.problem))),
            Err(failure) => failure.to_string(),
        };
        return Err(Failure::Message(format!(
            "{reason}\nThe plan is incomplete: at least {done} of its changes were made. Fix the cause and apply again."
        )));
    }
    Ok(())
}

/// Leaves out the entries and sections without changes, so that they are not read from every broker.
fn changed_part(spec: &Spec, changes: &[Change]) -> Spec {
    let mut part = Spec::default();
    for change in changes {
        match &change.subject {
            Subject::Topic(name) => {
                let topic = spec.topics.as_ref().and_then(|topics| topics.get(name));
                part.topics.get_or_insert_default().extend(topic.map(|topic| (name.clone(), topic.clone())));
            }
            Subject::Group(_) => part.groups = part.groups.or_else(|| spec.groups.clone()),
            Subject::Quota(_) => part.quotas = part.quotas.or_else(|| spec.quotas.clone()),
            Subject::Acl(_) => part.acls = part.acls.or_else(|| spec.acls.clone()),
        }
    }
    part
}

/// Waits until every reachable broker matches the file. Brokers learn of a change after the controller has
/// acknowledged it, and the next command may ask any of them.
async fn await_brokers(client: &Client, spec: &Spec, prunes: bool) -> Result<(), Failure> {
    let difference = &RefCell::new("no broker responded".to_owned());
    let mut lagging = BTreeSet::new();
    lagging.extend(client.metadata().brokers.keys().copied());
    let mut waits = FuturesUnordered::from_iter(lagging.clone().into_iter().map(|node_id| async move {
        let broker = client.preferring(node_id);
        while let Some(found) = first_difference(&broker, spec, prunes).await {
            difference.replace(found);
            sleep(POLL_INTERVAL).await;
        }
        node_id
    }));
    let mut deadline = Instant::now() + client.options().api_timeout;
    let mut is_confirmed = false;
    while let Ok(Some(node_id)) = timeout_at(deadline, waits.next()).await {
        lagging.remove(&node_id);
        deadline = deadline.min(Instant::now() + PROPAGATION_TIMEOUT);
        is_confirmed = true;
    }
    if !is_confirmed {
        let difference = difference.borrow();
        return Err(Failure::Message(format!("The changes were made, but no broker confirms them: {difference}")));
    }
    if !lagging.is_empty() {
        complain!("WARN these brokers do not show the changes yet: {}", listed(&lagging, 10));
    }
    Ok(())
}

async fn first_difference(client: &Client, spec: &Spec, prunes: bool) -> Option<String> {
    let plan = match Reader::read_for(client, spec, prunes).await {
        Ok(state) => plan(spec, &state, prunes),
        Err(failure) => return Some(failure.to_string()),
    };
    let problem = plan.problems.first().map(Problem::to_string);
    problem.or_else(|| plan.changes.first().map(|change| format!("the plan still has {change}")))
}
