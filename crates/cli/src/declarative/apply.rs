//! `raftsman apply`.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use raftsman_changes::topics::is_internal;
use raftsman_cli_support::addressing::ClusterArguments;
use raftsman_cli_support::dialog::Format;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::block_on;
use raftsman_cli_support::output::count;
use raftsman_client::Client;
use raftsman_types::listed;
use tokio::time::{Instant, sleep, timeout_at};

use super::execute::{Batch, batches};
use super::identity::read_identity;
use super::lockout;
use super::plan::{Change, Plan, plan};
use super::queues::complete_queues;
use super::read::{Reader, choose_broker};
use super::report::{Report, Status};
use super::risk::Flag;
use super::source::{Source, UNCHANGED};
use super::spec::{Problem, Spec, Subject};
use super::state::State;

/// Wrong flags already exit with 2.
const DRIFT_EXIT_CODE: u8 = 3;
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long the other brokers may take to show the changes, after the first one has.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Debug, Args)]
#[command(after_help = "The file has up to four lists. `raftsman export` prints it for an existing cluster.
  topics:
    - {name: orders, partitions: 6, replication-factor: 3, config: {retention.ms: 7d}}
  groups:
    - {name: emails, config: {share.auto.offset.reset: earliest}}
  acls:
    - {principal: User:shop, topic: orders, operations: [Write, Describe]}
  quotas:
    - {user: shop, config: {producer_byte_rate: 1MB}}

Each topic, group, principal and quota in the file gets exactly these settings or ACLs.
No topic is ever deleted. Several files are applied as one.

The exit code is 0 if the cluster matches the file in the end, 3 if --dry-run finds changes,
and 1 after an error or if a change lacks its flag.")]
pub struct Arguments {
    /// YAML files, directories with such files, or - for standard input.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Print and validate the plan, but change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Also remove the group settings, ACLs and quotas of names that are not in the file, if it has their section.
    #[arg(long)]
    prune: bool,
    /// Allow changes that can lose records or release waiting jobs, such as a shorter retention or delay.
    #[arg(long)]
    allow_data_loss: bool,
    /// Allow removing ACLs, and adding ACLs that take access away.
    #[arg(long)]
    allow_access_loss: bool,
    /// Allow adding DENY ACLs. Unlike --allow-access-loss, this allows no removal. Without --prune, it also keeps
    /// each DENY for User:* on a resource that the file does not declare.
    #[arg(long)]
    allow_new_denies: bool,
    /// Allow a plan after which you can neither change nor list ACLs.
    #[arg(long)]
    allow_lockout: bool,
    /// Allow adding partitions to existing topics, which moves keys to other partitions.
    #[arg(long)]
    allow_new_partitions: bool,
    #[command(flatten)]
    format: Format,
    #[command(flatten, next_help_heading = "Connection")]
    cluster: ClusterArguments,
}

impl Arguments {
    fn allows(&self, flag: Flag) -> bool {
        match flag {
            Flag::DataLoss => self.allow_data_loss,
            Flag::AccessLoss => self.allow_access_loss,
            Flag::NewDenies => self.allow_new_denies || self.allow_access_loss,
            Flag::Lockout => self.allow_lockout,
            Flag::NewPartitions => self.allow_new_partitions,
        }
    }

    fn plan(&self, spec: &Spec, state: &State) -> Plan {
        let mut plan = plan(spec, state, self.prune);
        if !self.prune {
            plan.review_shared_denies(spec, self.allow_new_denies);
        }
        plan
    }

    /// The flags that the plan needs and the command lacks.
    fn missing_flags(&self, plan: &Plan) -> Vec<&'static str> {
        let needed = plan.changes.iter().filter_map(|change| Some(change.risk?.flag)).chain(plan.lockout);
        let mut flags = Vec::from_iter(needed.filter(|flag| !self.allows(*flag)));
        flags.sort();
        flags.dedup();
        flags.into_iter().map(Flag::name).collect()
    }
}

pub fn run(arguments: &Arguments) -> Result<ExitCode, Failure> {
    let mut report = Report::new(arguments.format.json);
    let outcome = Source::read(&arguments.files).and_then(|source| {
        if arguments.prune {
            source.check_for_pruning()?;
        }
        let target = arguments.cluster.resolve()?;
        block_on(async {
            let client = target.admin().await?;
            let summary = apply(&choose_broker(&client).await?, &source, arguments, &mut report).await?;
            if !arguments.dry_run {
                complete_queues(&client, &source.spec, &mut report).await;
            }
            Ok(summary)
        })
    });
    report.finish(&outcome);
    outcome.map(|_| if report.status == Status::Planned { ExitCode::from(DRIFT_EXIT_CODE) } else { ExitCode::SUCCESS })
}

/// Returns the summary line.
async fn apply(
    client: &Client,
    source: &Source,
    arguments: &Arguments,
    report: &mut Report,
) -> Result<String, Failure> {
    let unchanged = |reason: String| Failure::Message(format!("{reason}\n{UNCHANGED}"));
    let failed = |failure: Failure| unchanged(failure.to_string());
    let (state, mut plan) = read_plan(client, &source.spec, arguments).await.map_err(failed)?;
    let kept = kept_topics(client, &source.spec, arguments.prune).await.map_err(failed)?;
    plan.changes.iter().for_each(|change| report.add_change(change));
    plan.warnings.iter().for_each(|warning| report.warn(warning));
    if !kept.is_empty() {
        report.warn(&format!("--prune deletes no topics, and the file omits {}", listed(&kept, 10)));
    }
    report.missing_flags = arguments.missing_flags(&plan);
    let batches = batches(&plan.changes, &state);
    plan.problems.extend(validate(client, &batches, arguments.dry_run, report).await.map_err(failed)?);
    if !plan.problems.is_empty() {
        return Err(unchanged(source.describe(&plan.problems)));
    }
    if plan.changes.is_empty() {
        report.status = Status::Unchanged;
        return Ok(match kept.len() {
            0 => format!("No changes: the cluster matches {}.", source.name),
            others => format!("No changes, but the cluster has {} beyond {}.", count(others, "topic"), source.name),
        });
    }
    let changes = count(plan.changes.len(), "change");
    let flags = report.missing_flags.join(" ");
    let advice = (!flags.is_empty()).then(|| format!("To allow this plan, add {flags}."));
    if arguments.dry_run {
        report.status = Status::Planned;
        return Ok(format!("Dry run: {changes} planned.{}", advice.map(|it| format!(" {it}")).unwrap_or_default()));
    }
    if let Some(advice) = advice {
        return Err(unchanged(advice));
    }
    report.status = Status::Incomplete;
    execute(client, &batches, source).await?;
    await_brokers(client, &changed_part(&source.spec, &plan.changes), arguments, report).await?;
    report.status = Status::Applied;
    Ok(format!("Applied {changes}."))
}

async fn read_plan(client: &Client, spec: &Spec, arguments: &Arguments) -> Result<(State, Plan), Failure> {
    let reader = Reader::read_for(client, spec, arguments.prune).await?;
    if !reader.gaps.is_empty() {
        return Err(Failure::Message(reader.gaps.join("\n")));
    }
    let mut plan = arguments.plan(spec, &reader.state);
    if plan.changes.iter().any(|change| lockout::cluster_acl(change).is_some()) {
        lockout::check(&mut plan, &reader.state, &read_identity(client).await?);
    }
    Ok((reader.state, plan))
}

/// The topics that a user could expect `--prune` to delete.
async fn kept_topics(client: &Client, spec: &Spec, prunes: bool) -> Result<Vec<String>, Failure> {
    let Some(declared) = spec.topics.as_ref().filter(|_| prunes) else { return Ok(Vec::new()) };
    let names = client.describe_topics(None).await?.topics.into_keys().map(|name| name.to_string());
    Ok(names.filter(|name| !is_internal(name) && !declared.contains_key(name)).collect())
}

/// Returns what the cluster would reject. A dry run also works for a user who may only read.
async fn validate(
    client: &Client,
    batches: &[Batch<'_>],
    is_dry_run: bool,
    report: &mut Report,
) -> Result<Vec<Problem>, Failure> {
    let mut rejections = Vec::new();
    for batch in batches {
        rejections.extend(batch.send(client, true).await?);
    }
    if is_dry_run && rejections.iter().any(|rejection| rejection.is_denied) {
        report.warn("the cluster has not validated all changes, because this user may not make them");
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
async fn await_brokers(
    client: &Client,
    spec: &Spec,
    arguments: &Arguments,
    report: &mut Report,
) -> Result<(), Failure> {
    let difference = &RefCell::new("no broker responded".to_owned());
    let mut lagging = BTreeSet::new();
    lagging.extend(client.metadata().brokers.keys().copied());
    let mut waits = FuturesUnordered::from_iter(lagging.clone().into_iter().map(|node_id| async move {
        let broker = client.preferring(node_id);
        while let Some(found) = first_difference(&broker, spec, arguments).await {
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
        report.warn(&format!("these brokers do not show the changes yet: {}", listed(&lagging, 10)));
    }
    Ok(())
}

async fn first_difference(client: &Client, spec: &Spec, arguments: &Arguments) -> Option<String> {
    let plan = match Reader::read_for(client, spec, arguments.prune).await {
        Ok(reader) if reader.gaps.is_empty() => arguments.plan(spec, &reader.state),
        // The user could read all of this before the changes, so this broker must have applied the changed ACLs. The
        // ACLs were sent last, so the broker has all other changes too.
        Ok(_) if spec.acls.is_some() => return None,
        Ok(reader) => return Some(reader.gaps.join("\n")),
        Err(failure) => return Some(failure.to_string()),
    };
    let problem = plan.problems.first().map(Problem::to_string);
    problem.or_else(|| plan.changes.first().map(|change| format!("the plan still has {change}")))
}
