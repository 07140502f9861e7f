//! Flips bits and removes files, and scrubs the affected replicas until the broker has repaired them.
//!
//! The faults spare one in-sync replica, and hit only records that this replica has too. They leave out the cases
//! that `docs/disk-failures.md` lists as undetectable.

use std::io;
use std::path::{Path, PathBuf};

use raftsman_log::fs::{FileSystem, OpenMode};
use raftsman_log::segment_base_offset;
use raftsman_log::sim::{Feature, MemoryFs};
use raftsman_records::split_batches;
use raftsman_types::{BrokerId, Offset, TopicIdPartition};

use super::World;
use super::node::has_recovered;
use crate::simulation::environment::Environment;
use crate::simulation::environment::event::NemesisEvent;
use crate::simulation::invariants::Rollback;
use crate::simulation::scenario::Fault;
use crate::simulation::scenario::topics::{CHANGELOG_TOPIC, Cleanup};

/// The endings of the names of files that hold no records.
const SIDE_FILES: [&str; 6] = [".index", ".timeindex", ".txnindex", ".snapshot", "-checkpoint", "-progress"];

impl World {
    pub(super) fn corrupt(&mut self, fault: Fault, id: i32) {
        let Some((at, directory)) = self.choose_replica(id) else { return };
        let stops = self.env.one_in(2);
        let is_closed = stops && !self.env.one_in(3) && self.stop_cleanly(id);
        if stops {
            self.kill(id);
            self.observer.rollbacks.insert(id, Rollback::Detectable);
            self.start_later(id);
        }
        let disk = &self.nodes[&id].log_disk;
        disk.disarm();
        let committed_end = self.observer.truth.partition(at).end();
        let mut files =
            ReplicaFiles { disk, directory, committed_end, is_closed, env: &mut self.env, changed: Vec::new() };
        let corrupted = match fault {
            Fault::FlipBit => files.flip_bit_in_batch(self.observer.cleanup(at) == Cleanup::Keys),
            Fault::LoseSegments => files.remove_segments(),
            _ => files.corrupt_side_files(),
        };
        corrupted.expect("an intact disk can be written");
        if files.changed.is_empty() {
            return;
        }
        if files.changed.iter().any(|path| path.ends_with("log-start-offset-checkpoint")) {
            self.observer.lost_log_starts(id);
        }
        self.expect_repair(id, at);
        self.observer.count_feature(at, Feature::Corruption);
    }

    /// Lets a replica have unreadable offsets, and requires that its broker repairs them.
    pub(super) fn expect_repair(&mut self, id: i32, at: TopicIdPartition) {
        if self.observer.corrupt.is_empty() {
            self.scrub_later();
        }
        self.observer.corrupt.insert((id, at));
    }

    /// Returns a replica whose records an intact replica has too, and its directory.
    fn choose_replica(&mut self, id: i32) -> Option<(TopicIdPartition, PathBuf)> {
        // An unclean election or an undelete could bring the corrupt files back as the only copy.
        if self.scenario.unclean || self.scenario.reconfigures || !self.may_lose_data(id) || !self.wiped.is_empty() {
            return None;
        }
        let image = self.observer.image();
        let is_intact =
            |id: i32| self.observer.corrupt.iter().all(|(of, _)| *of != id) && !self.failing_disks.contains_key(&id);
        let replicas = self.nodes.get(&id).filter(|_| is_intact(id))?.process.as_ref()?.broker.replicas();
        let mut candidates = replicas.manager().partitions();
        candidates.retain(|at| {
            image.partition(*at).is_some_and(|state| {
                state.isr.iter().any(|other| other.0 != id && is_intact(other.0)) && state.isr.contains(&BrokerId(id))
            })
        });
        if let Some(changelog) = image.topic_by_name(CHANGELOG_TOPIC).filter(|_| !self.env.one_in(4)) {
            candidates.retain(|at| at.topic_id == changelog.id);
        }
        let at = *self.env.choose(&candidates)?;
        replicas.with_log(at, |log| (at, log.directory().to_owned()))
    }

    /// The delay gives clients, followers and compaction time to meet the corruption first.
    fn scrub_later(&mut self) {
        let wait = self.env.millis(100, 2000);
        self.later(wait, NemesisEvent::Scrub);
    }

    pub(super) fn scrub(&mut self) {
        let image = self.observer.image();
        self.observer.corrupt.retain(|(id, at)| {
            let node = &self.nodes[id];
            let Some(process) = node.process.as_ref().filter(|_| node.backlog.is_none() && !node.stalled) else {
                return true;
            };
            let replicas = process.broker.replicas();
            self.repairs.insert((*id, node.life), replicas.manager().repair_status().repaired);
            let is_assigned = image.partition(*at).is_some_and(|state| state.has_replica(BrokerId(*id)));
            let is_intact = replicas.scrub(*at) || !is_assigned && replicas.inspect(*at).is_none();
            !is_intact || !has_recovered(Some(node), BrokerId(*id), &image)
        });
        if !self.observer.corrupt.is_empty() {
            self.scrub_later();
        }
    }
}

struct ReplicaFiles<'a> {
    disk: &'a MemoryFs,
    directory: PathBuf,
    committed_end: Offset,
    /// Whether the broker was shut down cleanly. Otherwise a loss at the log's end can look like a torn write.
    is_closed: bool,
    env: &'a mut Environment,
    changed: Vec<PathBuf>,
}

impl ReplicaFiles<'_> {
    /// The files in a directory that are not empty, in the order of their names.
    fn list(&self, directory: &Path, ending: &str) -> io::Result<Vec<PathBuf>> {
        let files =
            self.disk.list(directory)?.into_iter().filter(|file| file.length > 0 && file.name.ends_with(ending));
        Ok(files.map(|file| directory.join(file.name)).collect())
    }

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let file = self.disk.open(path, OpenMode::Read)?;
        let mut content = vec![0; file.length()? as usize];
        file.read_at(&mut content, 0)?;
        Ok(content)
    }

    fn flip_bit_in_batch(&mut self, is_compacted: bool) -> io::Result<()> {
        let mut batches = Vec::new();
        for path in self.list(&self.directory, ".log")? {
            let mut position = 0;
            for batch in split_batches(self.read(&path)?.into(), false).map_while(Result::ok) {
                let end = position + batch.size_in_bytes();
                if batch.last_offset() < self.committed_end {
                    // No checksum covers the base offset, and in a compacted log a neighbouring offset may be unused.
                    batches.push((path.clone(), position + if is_compacted { size_of::<Offset>() } else { 0 }, end));
                }
                position = end;
            }
        }
        if !self.is_closed {
            batches.pop();
        }
        self.env.choose(&batches).map_or(Ok(()), |(path, start, end)| self.flip_bit(path, *start, *end))
    }

    fn flip_bit(&mut self, path: &Path, start: usize, end: usize) -> io::Result<()> {
        let (position, bit) = (self.env.between(start as u64, end as u64), self.env.between(0, 8));
        self.env.trace.say(self.env.now(), || format!("bit {bit} of byte {position} flips in {}", path.display()));
        self.changed.push(path.to_owned());
        let file = self.disk.open(path, OpenMode::ReadWrite)?;
        file.write_all_at(&[self.read(path)?[position as usize] ^ (1 << bit)], position)?;
        file.sync_data()
    }

    fn remove(&mut self, path: &Path) -> io::Result<()> {
        self.env.trace.say(self.env.now(), || format!("{} disappears", path.display()));
        self.changed.push(path.to_owned());
        self.disk.remove_file(path)?;
        self.disk.sync_directory(path.parent().expect("a file is in a directory"))
    }

    /// Removes adjacent segments, with or without their indexes and snapshots.
    fn remove_segments(&mut self) -> io::Result<()> {
        let mut segments = self.list(&self.directory, ".log")?;
        let loses_end = self.is_closed && self.env.one_in(3);
        if !loses_end {
            segments.retain(|path| segment_base_offset(path) <= Some(self.committed_end));
            segments.pop();
        }
        let count = segments.len().min(self.env.between(1, 4) as usize);
        let first = match segments.len() - count {
            last if loses_end => last,
            _ if self.env.one_in(2) => 0,
            last => self.env.between(0, last as u64 + 1) as usize,
        };
        let (lost, with_side_files) = (&segments[first..first + count], !self.env.one_in(3));
        for file in self.disk.list(&self.directory)? {
            let path = self.directory.join(file.name);
            if lost.contains(&path) || with_side_files && lost.contains(&path.with_extension("log")) {
                self.remove(&path)?;
            }
        }
        // Only the checkpoint files reveal a lost end.
        if !loses_end && self.env.one_in(3) { self.corrupt_side_files() } else { Ok(()) }
    }

    fn corrupt_side_files(&mut self) -> io::Result<()> {
        let log_directory = self.directory.parent().expect("a replica is in a log directory").to_owned();
        for ending in SIDE_FILES {
            if self.env.one_in(2) {
                continue;
            }
            let one_in = self.env.between(1, 4) as u32;
            for path in [self.list(&self.directory, ending)?, self.list(&log_directory, ending)?].concat() {
                match (self.env.one_in(one_in), self.env.one_in(2)) {
                    (true, true) => self.remove(&path)?,
                    (true, false) => self.flip_bit(&path, 0, self.read(&path)?.len())?,
                    (false, _) => {}
                }
            }
        }
        Ok(())
    }
}
