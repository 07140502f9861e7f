//! Re-forms the controller quorum from this node, which is stopped.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::fs;
use std::io::{self, Read};
use std::path::Path;

use raftsman_config::ServerConfig;
use raftsman_controller::{
    Controller, ControllerConfig, LastState, METADATA_DIRECTORIES, RunningController, StartError,
};
use raftsman_env::random::random;
use raftsman_env::runtime::current_thread;
use raftsman_metadata::MetadataImage;
use raftsman_types::BrokerId;
use rustix::io::Errno;

use crate::directories::{Directories, DirectoriesError};
use crate::layout::METADATA_DIRECTORY;
use crate::node_security::NodeSecurity;
use crate::wiring::controller_config;

/// What re-forming the quorum changes, and what may be lost.
#[derive(Debug)]
pub struct ReformPlan {
    pub last: LastState,
    /// The voters that leave the quorum.
    pub removed: BTreeSet<BrokerId>,
    /// Running controllers of another cluster that were found at this cluster's controller addresses.
    pub other_cluster: Vec<RunningController>,
    pub at_risk: PartitionsAtRisk,
    /// What is corrupt in the metadata directory. `last` is then the part that can still be read.
    pub corruption: Option<String>,
}

/// The partitions whose in-sync replicas are all on the removed nodes, by name.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct PartitionsAtRisk {
    /// Partitions with a remaining replica, which may lack records.
    pub behind: Vec<String>,
    /// Partitions without a remaining replica.
    pub lost: Vec<String>,
}

impl PartitionsAtRisk {
    fn of(image: &MetadataImage, removed: &BTreeSet<BrokerId>) -> PartitionsAtRisk {
        let mut at_risk = PartitionsAtRisk::default();
        let remains = |brokers: &[BrokerId]| brokers.iter().any(|broker| !removed.contains(broker));
        for topic in image.topics.values() {
            for (index, partition) in topic.partitions.iter().filter(|(_, it)| !remains(&it.isr) && !remains(&it.elr)) {
                let list = if remains(&partition.replicas) { &mut at_risk.behind } else { &mut at_risk.lost };
                list.push(format!("{}-{index}", topic.name));
            }
        }
        at_risk.behind.sort();
        at_risk.lost.sort();
        at_risk
    }
}

fn text(error: impl Display) -> String {
    error.to_string()
}

/// Makes this node the only voter of its cluster, unless `dry_run` is set. The quorum changes in one
/// atomic step, so an interrupted call can be repeated.
///
/// # Errors
/// The node is running or has no metadata, or another controller of the cluster is running.
pub fn reform_quorum(config: &ServerConfig, dry_run: bool) -> Result<ReformPlan, String> {
    let (node_id, directory) = (config.node_id, config.metadata_log_dir.join(METADATA_DIRECTORY));
    let no_metadata = || {
        format!(
            "node {node_id} has no metadata log in {}: run this command on a controller that still has its disk, with \
             the settings that the controller is started with",
            directory.display()
        )
    };
    let in_directory = |error: io::Error| format!("{}: {error}", directory.display());
    if !config.roles.controller || !directory.join(METADATA_DIRECTORIES[0]).try_exists().map_err(in_directory)? {
        return Err(no_metadata());
    }
    let directories = match Directories::prepare(&[], Some(&config.metadata_log_dir), node_id, random) {
        Err(DirectoriesError::Locked { path }) => {
            return Err(format!("node {node_id} is running ({} is locked): stop it first", path.display()));
        }
        prepared => prepared.map_err(text)?,
    };
    let security = NodeSecurity::load(config).map_err(text)?;
    let controller = controller_config(config, &security, &directories).map_err(text)?;
    let runtime = current_thread().build().map_err(text)?;
    let mut corruption = None;
    let mut read = |it: &ControllerConfig, is_copy: bool| {
        let opened = match Controller::open(it) {
            Err(StartError::Corrupt(problem) | StartError::Unreadable(problem)) => {
                corruption.get_or_insert(problem);
                if !is_copy {
                    return Ok(None);
                }
                runtime.block_on(Controller::salvage(it)).map_err(in_directory)?;
                Controller::open(it)
            }
            opened => opened,
        };
        runtime.block_on(opened.map_err(text)?.last_state()).map_err(in_directory)
    };
    // A corrupt directory is changed only after all checks have passed.
    let last = match if dry_run { None } else { read(&controller, false)? } {
        None => with_copy(&controller, |copy| read(copy, true)).map_err(in_directory)??,
        last => last,
    };
    let last = last.ok_or_else(no_metadata)?;
    let cluster_id = last.image.cluster_id.clone().ok_or_else(no_metadata)?;
    let running = runtime.block_on(last.running_controllers(&controller));
    let (same_cluster, other_cluster): (Vec<_>, Vec<_>) =
        running.into_iter().partition(|it| *it.cluster_id == *cluster_id);
    if let Some(RunningController { node_id, address, .. }) = same_cluster.first() {
        return Err(format!(
            "node {node_id} at {address} is running with this cluster's metadata. If a majority of the voters still \
             has the metadata, start them instead of re-forming the quorum. Otherwise stop all controllers, and run \
             this command on the one for which --dry-run shows the highest term and entry"
        ));
    }
    if !dry_run {
        // Suspend deletion first, so that an interruption cannot leave a re-formed quorum without the suspension.
        if config.roles.broker {
            let reason = "the quorum was re-formed from one controller, which may have missed metadata changes";
            raftsman_broker::suspend_deletion(&config.log_dirs, &cluster_id, reason)?;
        }
        if corruption.is_some() {
            runtime.block_on(Controller::salvage(&controller)).map_err(in_directory)?;
        }
        runtime
            .block_on(Controller::open(&controller).map_err(text)?.reform_quorum(&controller))
            .map_err(in_directory)?;
    }
    let removed = last.voters.iter().map(|voter| voter.node_id).filter(|id| id.0 != node_id).collect();
    Ok(ReformPlan { at_risk: PartitionsAtRisk::of(&last.image, &removed), last, removed, other_cluster, corruption })
}

/// Calls `read` for a temporary copy of the metadata directory, because opening a store rewrites it.
fn with_copy<T>(config: &ControllerConfig, read: impl FnOnce(&ControllerConfig) -> T) -> io::Result<T> {
    let copy = config.metadata_dir.join("dry-run");
    if copy.try_exists()? {
        fs::remove_dir_all(&copy)?;
    }
    let copied =
        METADATA_DIRECTORIES.iter().try_for_each(|name| copy_tree(&config.metadata_dir.join(name), &copy.join(name)));
    let read = copied.map(|()| read(&ControllerConfig { metadata_dir: copy.clone(), ..config.clone() }));
    let removed = fs::remove_dir_all(&copy);
    read.and_then(|read| removed.map(|()| read))
}

fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    if !from.try_exists()? {
        return Ok(());
    }
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        match entry.file_type()?.is_dir() {
            true => copy_tree(&entry.path(), &to.join(entry.file_name()))?,
            false => copy_readable(&entry.path(), &to.join(entry.file_name()))?,
        }
    }
    Ok(())
}

/// Copies a file up to its first unreadable block. Opening the copy then shows what is missing.
fn copy_readable(from: &Path, to: &Path) -> io::Result<()> {
    let mut bytes = Vec::new();
    match fs::File::open(from)?.read_to_end(&mut bytes) {
        Err(error) if Errno::from_io_error(&error) != Some(Errno::IO) => Err(error),
        _ => fs::write(to, bytes),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use raftsman_metadata::{PartitionImage, TopicImage};
    use raftsman_types::TopicId;

    use super::*;

    #[test]
    fn partitions_are_at_risk_without_a_complete_replica_on_a_remaining_node() {
        let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect();
        let partition = |replicas, isr, elr| {
            Arc::new(PartitionImage { replicas: ids(replicas), isr: ids(isr), elr: ids(elr), ..Default::default() })
        };
        let partitions = [
            partition(&[1, 2], &[1, 2], &[]),
            partition(&[1, 2], &[2], &[1]),
            partition(&[1, 2], &[2], &[]),
            partition(&[2, 3], &[2, 3], &[]),
        ];
        let topic = TopicImage { id: TopicId::ZERO, name: "t".into(), partitions: (0..).zip(partitions).collect() };
        let mut image = MetadataImage::default();
        image.topics.insert(topic.id, Arc::new(topic));
        let expected = PartitionsAtRisk { behind: vec!["t-2".to_owned()], lost: vec!["t-3".to_owned()] };
        assert_eq!(PartitionsAtRisk::of(&image, &[2, 3].map(BrokerId).into()), expected);
    }
}
