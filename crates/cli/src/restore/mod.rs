//! `raftsman restore`: restores a cluster or a topic from backups in object storage.
//!
//! Every step adds only what the cluster lacks, so running the command again resumes it.
//!
//! Reading order: `backup` (which one, and what is in it), `plan` (the topic to create), `topics`,
//! then `groups`, `schemas` and `settings`. `list` and `verify` only read.

mod authentication;
mod backup;
mod groups;
mod list;
mod plan;
mod schemas;
mod settings;
mod topics;
mod verify;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use authentication::requires_authentication;
use backup::Backup;
use clap::Args;
use raftsman_cli_support::addressing::ClusterArguments;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::{block_on, read_values};
use raftsman_cli_support::output::{complain, count, say};
use raftsman_client::{Client, ConfigResource, DeleteAclsFilter, ResourceKind};
use raftsman_config::resolve_placeholders;
use raftsman_metadata::{AclFilter, ResourceType, StaticSettings};
use raftsman_object_storage::{BucketConfig, InvalidBucket, ObjectBucket};
use raftsman_schemas::readable::parse_datetime;
use raftsman_settings::node;
use raftsman_types::is_internal_topic;

use crate::units::setting_with_units;

/// `raftsman restore`.
#[derive(Debug, Args)]
#[command(after_help = "No existing topic is touched. If the command is interrupted or fails in part, run it again.")]
pub struct RestoreArguments {
    #[command(flatten)]
    target: ClusterArguments,
    /// Object storage location of the backups: the source cluster's remote.storage.url.
    #[arg(long, value_name = "URL")]
    from: String,
    /// Properties file with the target cluster's remote.storage.* settings, such as a broker's
    /// server.properties.
    #[arg(long, value_name = "FILE")]
    bucket_config: Option<PathBuf>,
    /// Properties file with remote.storage.* settings for --from, if they differ from
    /// --bucket-config.
    #[arg(long, value_name = "FILE")]
    from_config: Option<PathBuf>,
    /// ID of the source cluster, if the bucket has backups of several clusters.
    #[arg(long, value_name = "ID")]
    cluster_id: Option<String>,
    /// Restore only this topic, from the last backup that has it.
    #[arg(long)]
    topic: Option<String>,
    /// Restore the topic under this name.
    #[arg(long = "as", value_name = "NAME", requires = "topic")]
    new_name: Option<String>,
    /// Ignore backups taken after this time, such as 2026-05-17T08:30:00 (UTC unless it has a
    /// zone).
    #[arg(long, value_name = "TIME", value_parser = time)]
    as_of: Option<i64>,
    /// A setting for the restored topics, such as retention.ms=-1. May be repeated.
    #[arg(long = "config", value_name = "KEY=VALUE", value_parser = setting_with_units)]
    configs: Vec<(String, String)>,
    /// Allow restoring the backup of a cluster with ACLs or authentication into an unsecured cluster,
    /// where all clients can read the records.
    #[arg(long)]
    into_open_cluster: bool,
    /// List the backups, and the topics in the latest one.
    #[arg(long)]
    list: bool,
    /// Only read the backup and verify its checksums. Needs no cluster and changes nothing.
    #[arg(long, conflicts_with = "list")]
    verify: bool,
}

fn time(text: &str) -> Result<i64, &'static str> {
    parse_datetime(text).ok_or("expected a time like 2026-05-17T08:30:00")
}

fn invalid_bucket(error: InvalidBucket) -> Failure {
    Failure::Usage(format!("{error} (the bucket's settings come from --bucket-config FILE)"))
}

/// A restore under way.
struct Restore<'a> {
    arguments: &'a RestoreArguments,
    backup: Backup<'a>,
    client: Client,
    target: Target,
    problems: Cell<usize>,
}

/// The cluster that is restored into.
struct Target {
    cluster_id: String,
    brokers: usize,
    /// The settings in force on one of its brokers.
    settings: StaticSettings,
    bucket: ObjectBucket,
}

impl Target {
    fn has_authorizer(&self) -> bool {
        node::AUTHORIZER_CLASS_NAME.set_in(&self.settings).is_some_and(|class| !class.is_empty())
    }

    fn enforces_acls(&self) -> bool {
        self.has_authorizer() && node::AUTHORIZER_LOG_ONLY.set_in(&self.settings) != Some(true)
    }
}

impl Restore<'_> {
    /// Reports something that did not come back. The other steps go on.
    fn problem(&self, text: impl Display) {
        self.problems.set(self.problems.get() + 1);
        complain!("{text}");
    }
}

pub fn run(arguments: &RestoreArguments) -> Result<ExitCode, Failure> {
    if let Some(name) =
        [&arguments.topic, &arguments.new_name].into_iter().flatten().find(|name| is_internal_topic(name))
    {
        return Err(Failure::Usage(format!(
            "{name} is not restored as a topic: groups' offsets come back with their topics"
        )));
    }
    let settings = bucket_settings(arguments.from_config.as_deref().or(arguments.bucket_config.as_deref()))?;
    let source = open(&settings, &arguments.from)?;
    if arguments.list {
        return block_on(list::list(&source, arguments)).map(|()| ExitCode::SUCCESS);
    }
    if arguments.verify {
        return block_on(verify::verify(&source, arguments)).map(|()| ExitCode::SUCCESS);
    }
    arguments.target.resolve()?.connection.run("restore", async |client| {
        let target = target(&client, arguments).await?;
        let backup = Backup::choose(&source, arguments, Some(&target.cluster_id)).await?;
        if !backup.image.acls.is_empty() && !arguments.into_open_cluster {
            check_protection(&client, &target, arguments).await?;
        }
        if backup.requires_authentication && !requires_authentication(&target.settings) && !arguments.into_open_cluster
        {
            return Err(Failure::Message(
                "the cluster of this backup required authentication, but this cluster requires none, so anyone who \
                 reaches it could read the records. Secure its listeners, or add --into-open-cluster"
                    .to_owned(),
            ));
        }
        say!("Restoring from {backup} into cluster {}.", target.cluster_id);
        restore(&Restore { arguments, backup, client, target, problems: Cell::new(0) }).await
    })
}

/// Checks that ACLs will protect the restored records.
async fn check_protection(client: &Client, target: &Target, arguments: &RestoreArguments) -> Result<(), Failure> {
    let reject = |cause: String, remedy: String| {
        Err(Failure::Message(format!(
            "ACLs protect the records of this backup, but {cause}, so all its clients could read them. {remedy}, or add \
             --into-open-cluster"
        )))
    };
    if !target.enforces_acls() {
        let (class, log_only) = (node::AUTHORIZER_CLASS_NAME, node::AUTHORIZER_LOG_ONLY);
        return reject(
            "the cluster enforces none".into(),
            format!("Start its nodes with {class} and without {log_only}"),
        );
    }
    let if_no_acl = node::ALLOW_EVERYONE_IF_NO_ACL_FOUND;
    // The restore of a whole cluster includes the ACLs.
    let single = arguments.new_name.as_ref().or(arguments.topic.as_ref());
    let Some(topic) = single.filter(|_| if_no_acl.set_in(&target.settings) == Some(true)) else { return Ok(()) };
    let of_topic = DeleteAclsFilter {
        resource_type_filter: ResourceType::Topic.code(),
        resource_name_filter: Some(topic.clone().into()),
        pattern_type_filter: AclFilter::MATCH,
        principal_filter: None,
        host_filter: None,
        operation: AclFilter::ANY,
        permission_type: AclFilter::ANY,
    };
    if client.describe_acls(of_topic).await?.is_empty() {
        return reject(format!("the cluster has {if_no_acl}=true and no ACL for {topic}"), "Add one".into());
    }
    Ok(())
}

async fn restore(restore: &Restore<'_>) -> Result<ExitCode, Failure> {
    let is_whole = restore.arguments.topic.is_none();
    if is_whole {
        settings::restore_settings(restore).await;
    }
    let restored = topics::restore_topics(restore).await?;
    if let Err(error) = schemas::check_schemas(restore, &restored).await {
        restore.problem(format_args!("The schemas could not be checked: {error}"));
    }
    groups::restore_groups(restore, &restored).await;
    // These come last, because they may take away this client's permissions or slow it down.
    if is_whole {
        settings::restore_access(restore).await;
    }
    match restore.problems.get() {
        0 => {
            say!("Restored {}.", count(restored.len(), "topic"));
            Ok(ExitCode::SUCCESS)
        }
        problems => Err(Failure::Message(format!(
            "Restored {}, with {} named above. Running the command again adds only what is missing.",
            count(restored.len(), "topic"),
            count(problems, "problem")
        ))),
    }
}

/// Only the bucket's settings are resolved, so a broker's file can be used on another machine.
fn bucket_settings(file: Option<&Path>) -> Result<BTreeMap<String, String>, Failure> {
    let mut values = read_values(file, &[])?;
    values.retain(|key, _| {
        ["remote.storage.", "rsm.config.", "config.providers"].iter().any(|start| key.starts_with(start))
    });
    resolve_placeholders(&mut values).map_err(Failure::Usage)?;
    Ok(values)
}

fn open(settings: &BTreeMap<String, String>, url: &str) -> Result<ObjectBucket, Failure> {
    let config = BucketConfig::read(&|name| settings.get(name).cloned(), Some(url)).map_err(invalid_bucket)?;
    let config = config.waiting(|progress| complain!("WARN {progress}"));
    ObjectBucket::open(&config, &|name| std::env::var(name).ok()).map_err(invalid_bucket)
}

async fn target(client: &Client, arguments: &RestoreArguments) -> Result<Target, Failure> {
    let cluster = client.describe_cluster().await?;
    let live: Vec<i32> =
        cluster.brokers.iter().filter(|broker| !broker.is_fenced).map(|broker| broker.node_id).collect();
    let broker = live.first().ok_or_else(|| Failure::Message("the cluster has no live broker".to_owned()))?;
    let entries =
        client.describe_configs(&ConfigResource { kind: ResourceKind::Broker, name: broker.to_string() }).await?;
    let settings: StaticSettings = entries.into_iter().filter_map(|entry| Some((entry.name, entry.value?))).collect();
    let enable = node::REMOTE_LOG_STORAGE_SYSTEM_ENABLE;
    let of_cluster = BucketConfig::url_in(&|name| settings.get(name).cloned()).map_err(invalid_bucket)?;
    let Some(of_cluster) = of_cluster.filter(|_| enable.set_in(&settings) == Some(true)) else {
        let url = node::REMOTE_STORAGE_URL;
        return Err(Failure::Message(format!(
            "the cluster has no object storage to restore into: start its nodes with {enable}=true and {url}"
        )));
    };
    let own = bucket_settings(arguments.bucket_config.as_deref())?;
    // A shared directory may be mounted at another path here.
    let is_directory = |url: &String| url.starts_with("file://");
    let is_here = |url: &String| url.strip_prefix("file://").is_some_and(|path| Path::new(path).is_dir());
    let url = match BucketConfig::url_in(&|name| own.get(name).cloned()).map_err(invalid_bucket)? {
        // This is the old cluster's file.
        Some(url) if is_directory(&url) && url == arguments.from.trim_end_matches('/') && is_here(&of_cluster) => {
            of_cluster
        }
        Some(url) if url == of_cluster || (is_directory(&url) && is_directory(&of_cluster)) => url,
        None => of_cluster,
        Some(url) => {
            return Err(Failure::Usage(format!(
                "--bucket-config is for {url}, but the cluster's bucket is {of_cluster}; the settings for --from belong in \
                 --from-config"
            )));
        }
    };
    Ok(Target { cluster_id: cluster.cluster_id, brokers: live.len(), bucket: open(&own, &url)?, settings })
}
