//! Faults after which a broker returns with old data. They hit one broker at a time.
//!
//! A loss that leaves no evidence can only be detected by comparing logs, which needs a second replica
//! that returns in time. Such losses therefore occur only in scenarios without other faults.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use raftsman_log::fs::{FileSystem, OpenMode};
use raftsman_log::sim::MemoryFs;
use raftsman_metadata::Generations;
use raftsman_replica::sim::SteppedReplicas;
use raftsman_types::{BrokerId, TopicIdPartition};

use super::World;
use super::node::has_recovered;
use crate::simulation::environment::event::NemesisEvent;
use crate::simulation::invariants::Rollback;
use crate::simulation::scenario::Fault;

#[derive(Default)]
pub(crate) struct OldData {
    /// An earlier copy of each broker's disk, with the generations that it has.
    copies: BTreeMap<i32, (MemoryFs, Generations)>,
    /// The disks of brokers that run on an empty one.
    unmounted: BTreeMap<i32, MemoryFs>,
    /// How many times a broker has returned with old data.
    pub count: usize,
}

impl World {
    /// The first strike copies the broker's disk, and a later one restores the copy.
    pub(super) fn roll_back(&mut self, id: i32) {
        let Some((_, generations)) = self.old_data.copies.get(&id) else { return self.copy_disk(id) };
        let recorded = self.observer.image().generations.get(&BrokerId(id)).cloned().unwrap_or_default();
        let is_recorded = generations.iter().all(|(directory, own)| recorded.get(directory).is_some_and(|it| it > own));
        if !(is_recorded || self.is_undisturbed()) || !self.may_wipe(id) {
            return;
        }
        if let Some((copy, _)) = self.old_data.copies.remove(&id) {
            self.restart_on(id, copy, if is_recorded { Rollback::Detectable } else { Rollback::Silent });
        }
    }

    fn copy_disk(&mut self, id: i32) {
        let Some(node) = self.nodes.get(&id).filter(|_| self.observer.corrupt.is_empty()) else { return };
        let Some(manager) = node.process.as_ref().map(|process| process.broker.replicas().manager()) else { return };
        let copy = MemoryFs::new();
        // A failing disk may be unreadable.
        if manager.offline_directories() == 0 && copy_tree(&node.log_disk, &copy, Path::new("/")).is_ok() {
            self.old_data.copies.insert(id, (copy, manager.generations()));
        }
    }

    /// After a clean shutdown, the checkpoint files reveal the loss. After a kill, they may not.
    pub(super) fn lose_tail(&mut self, id: i32) {
        if !self.is_up(id) || !self.may_wipe(id) {
            return;
        }
        let is_silent = self.is_undisturbed() && self.env.one_in(2);
        let Some(node) = self.nodes.get_mut(&id) else { return };
        let disk = node.log_disk.clone();
        let partitions = node.process.as_ref().map(|process| partitions_by_directory(process.broker.replicas()));
        let may_cut = is_silent || node.process.take().is_some_and(|process| process.broker.stop());
        self.kill(id);
        disk.disarm();
        let segments = last_segments(&disk).expect("an intact disk can be listed");
        if let Some((path, length)) = self.env.choose(&segments).filter(|_| may_cut) {
            let kept = length.saturating_sub(self.env.between(1, 2000));
            truncate(&disk, path, kept).expect("an intact disk can be written");
            // If an empty segment follows, the log keeps its end offset and has a gap instead.
            let directory = path.parent().expect("a segment is in a directory");
            let files = disk.list(directory).expect("an intact disk can be listed");
            let has_gap = files.iter().any(|file| file.name.ends_with(".log") && directory.join(&file.name) > *path);
            if let Some(at) = partitions.as_ref().and_then(|partitions| partitions.get(directory)).filter(|_| has_gap) {
                self.expect_repair(id, *at);
            }
        }
        self.restart_on(id, disk, if is_silent { Rollback::Silent } else { Rollback::Detectable });
    }

    pub(super) fn start_empty(&mut self, id: i32) {
        if self.old_data.unmounted.contains_key(&id) || !self.may_wipe(id) {
            return;
        }
        self.old_data.unmounted.extend(self.nodes.get(&id).map(|node| (id, node.log_disk.clone())));
        self.restart_on(id, MemoryFs::new(), Rollback::Detectable);
        let wait = self.env.millis(100, 3000);
        self.later(wait, NemesisEvent::ReturnDisk(id));
    }

    pub(super) fn return_disk(&mut self, id: i32) {
        if self.faults_over {
            return;
        }
        if !self.may_wipe(id) {
            let wait = self.env.millis(100, 500);
            return self.later(wait, NemesisEvent::ReturnDisk(id));
        }
        if let Some(disk) = self.old_data.unmounted.remove(&id) {
            self.restart_on(id, disk, Rollback::Detectable);
        }
    }

    /// Restarts a broker on another disk. Half of the time, all other nodes restart too, so that an
    /// election has to choose among the returning replicas.
    fn restart_on(&mut self, id: i32, disk: MemoryFs, rollback: Rollback) {
        // A detectable loss in one replica does not reveal an unrepaired silent loss in another.
        let has_silent_loss = self.wiped.contains(&id) && self.observer.rollbacks.get(&id) == Some(&Rollback::Silent);
        let rollback = if has_silent_loss { Rollback::Silent } else { rollback };
        self.wipe(id);
        disk.disarm();
        if let Some(node) = self.nodes.get_mut(&id) {
            node.log_disk = disk;
        }
        self.old_data.count += 1;
        self.observer.rollbacks.insert(id, rollback);
        let is_outage = self.env.one_in(2);
        let restarted: Vec<i32> = self.nodes.keys().copied().filter(|other| *other == id || is_outage).collect();
        for node in restarted {
            self.kill(node);
            let wait = self.env.millis(5, 600);
            self.later(wait, NemesisEvent::Start { node, life: self.life(node) });
        }
    }

    /// Whether all replicas are in sync, and no other kind of fault can delay a broker's return.
    fn is_undisturbed(&self) -> bool {
        let image = self.observer.image();
        self.scenario.faults.iter().all(|fault| Fault::OLD_DATA.contains(fault))
            && !self.scenario.reshapes
            && self.nodes.iter().all(|(id, node)| has_recovered(Some(node), BrokerId(*id), &image))
    }
}

fn partitions_by_directory(replicas: &SteppedReplicas) -> BTreeMap<PathBuf, TopicIdPartition> {
    let partitions = replicas.manager().partitions().into_iter();
    partitions.filter_map(|at| replicas.with_log(at, |log| (log.directory().to_owned(), at))).collect()
}

fn copy_tree(from: &MemoryFs, to: &MemoryFs, directory: &Path) -> io::Result<()> {
    for entry in from.list(directory)? {
        let path = directory.join(&entry.name);
        if entry.is_directory {
            to.create_directories(&path)?;
            copy_tree(from, to, &path)?;
            continue;
        }
        let mut content = vec![0; entry.length as usize];
        from.open(&path, OpenMode::Read)?.read_at(&mut content, 0)?;
        let file = to.open(&path, OpenMode::Create)?;
        file.write_all_at(&content, 0)?;
        file.sync_data()?;
        to.set_modified(&path, from.modified(&path)?)?;
    }
    to.sync_directory(directory)
}

/// The path and length of each replica's last segment that has records.
fn last_segments(disk: &MemoryFs) -> io::Result<Vec<(PathBuf, u64)>> {
    let subdirectories = |path: &Path| -> io::Result<Vec<PathBuf>> {
        Ok(disk.list(path)?.iter().filter(|entry| entry.is_directory).map(|entry| path.join(&entry.name)).collect())
    };
    let mut segments = Vec::new();
    for log_directory in subdirectories(Path::new("/"))? {
        for replica in subdirectories(&log_directory)? {
            let files = disk.list(&replica)?.into_iter();
            let last = files.filter(|file| file.name.ends_with(".log") && file.length > 0).max();
            segments.extend(last.map(|file| (replica.join(&file.name), file.length)));
        }
    }
    Ok(segments)
}

fn truncate(disk: &MemoryFs, path: &Path, length: u64) -> io::Result<()> {
    let file = disk.open(path, OpenMode::ReadWrite)?;
    file.set_length(length)?;
    file.sync_data()
}
