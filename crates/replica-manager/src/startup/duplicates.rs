//! Chooses between copies of one replica in several log directories. Such duplicates occur when a disk is reattached,
//! or after a crash at the end of a move. An unused copy is deleted only if the chosen copy has all its records.
//! Otherwise it is renamed with the suffix `-stray`.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use raftsman_log::dir::KeptPartition;
use raftsman_metadata::PartitionImage;
use raftsman_replication::epochs::LogComparison;
use raftsman_types::{BrokerId, DirectoryId, LeaderEpoch, Offset, TopicIdPartition};

use crate::disk::recorded_directory;
use crate::incidents::Incident;
use crate::moves::Moves;
use crate::partition::Partition;
use crate::partition::core::{Core, Directory};
use crate::replicas::Replicas;
use crate::settings::CurrentImage;

enum Candidate {
    Open(Arc<Partition>),
    /// A replica whose topic was deleted when its log directory was last in use. Its files were kept so that the topic
    /// can be undeleted.
    Kept(Arc<Directory>, KeptPartition),
}

/// A copy that was not chosen. It is deleted if `is_redundant`, and otherwise renamed with the suffix `-stray`.
struct UnusedCopy {
    directory: DirectoryId,
    path: PathBuf,
    offsets: Range<Offset>,
    is_redundant: bool,
    /// The path and offsets of the copy that was chosen instead, for the log message.
    chosen: String,
}

/// Chooses one copy of each replica that exists in several log directories. Future replicas are not affected.
pub(super) fn resolve_duplicates(replicas: &Replicas, image: &CurrentImage) {
    let core = &replicas.core;
    let mut unused = Vec::new();
    for (at, mut candidates) in find_duplicates(replicas) {
        let state = image.partition(at).or(image.deleted_partition(at));
        let chosen = candidates.swap_remove(choose(&candidates, state.map(|state| &**state), core.me()));
        replicas.partitions.remove(at);
        if let Candidate::Open(replica) = &chosen {
            replicas.moves.forget(replica);
            replica.as_move_source().set_copied(false);
            replica.set_settings(&image.settings(at.topic_id, &core.config));
            replicas.partitions.insert(Arc::clone(replica));
        }
        unused.extend(candidates.iter().map(|other| close_unused(&replicas.moves, other, &chosen)));
    }
    for directory in replicas.directories.online() {
        let here = unused.iter().filter(|copy| copy.directory == directory.id);
        let (redundant, different): (Vec<_>, Vec<_>) = here.partition(|copy| copy.is_redundant);
        delete_redundant(&replicas.core, directory, &redundant);
        keep_different(&replicas.core, directory, &different);
    }
}

fn find_duplicates(replicas: &Replicas) -> BTreeMap<TopicIdPartition, Vec<Candidate>> {
    let mut found: BTreeMap<TopicIdPartition, Vec<Candidate>> = BTreeMap::new();
    for copy in replicas.moves.copies().into_iter().filter(|copy| !copy.is_future()) {
        found.entry(copy.at).or_default().push(Candidate::Open(copy));
    }
    for directory in replicas.directories.iter() {
        for kept in directory.kept.list(None).into_iter().filter_map(|at| directory.kept.get(at)) {
            found.entry(kept.at).or_default().push(Candidate::Kept(Arc::clone(directory), kept));
        }
    }
    found.retain(|at, candidates| {
        candidates.extend(replicas.partitions.get(*at).map(Candidate::Open));
        candidates.len() > 1
    });
    found
}

fn close_unused(moves: &Moves, other: &Candidate, chosen: &Candidate) -> UnusedCopy {
    let offsets = other.offsets();
    let is_redundant = offsets.is_empty() || (chosen.offsets().start <= offsets.start && chosen.agrees_with(other));
    match other {
        Candidate::Open(copy) => {
            copy.as_future().end();
            moves.forget(copy);
        }
        Candidate::Kept(directory, kept) => {
            directory.kept.take(kept.at);
        }
    }
    let chosen = format!("{} (offsets {:?})", chosen.path().display(), chosen.offsets());
    UnusedCopy { directory: other.directory().id, path: other.path(), offsets, is_redundant, chosen }
}

fn delete_redundant(core: &Core, directory: &Arc<Directory>, copies: &[&UnusedCopy]) {
    let paths = paths_of(copies);
    if !paths.is_empty() && directory.retire(core, &paths, Duration::ZERO) {
        for path in paths {
            core.incident(Incident::Deleted("another log directory has all their records"), || {
                path.display().to_string()
            });
        }
    }
}

fn keep_different(core: &Core, directory: &Arc<Directory>, copies: &[&UnusedCopy]) {
    if copies.is_empty() {
        return;
    }
    let renamed = match directory.files.set_strays_aside(&paths_of(copies)) {
        Ok(renamed) => renamed,
        Err(error) => return directory.fail(core, &error),
    };
    for (UnusedCopy { chosen, offsets, .. }, path) in copies.iter().zip(renamed) {
        tracing::error!(
            "a replica is in two log directories: {chosen} is used, and {} (offsets {offsets:?}) is kept because it may \
             have other records; compare them with kafka-dump-log",
            path.display()
        );
    }
}

fn paths_of(copies: &[&UnusedCopy]) -> Vec<PathBuf> {
    copies.iter().map(|copy| copy.path.clone()).collect()
}

/// Returns the index of the copy to use. The copy in the directory that the metadata names is preferred, unless a
/// longer copy extends it and no other broker has the partition's committed records.
fn choose(candidates: &[Candidate], state: Option<&PartitionImage>, me: BrokerId) -> usize {
    let longest = (0..candidates.len()).max_by_key(|index| candidates[*index].offsets().end).unwrap_or(0);
    let directory = state.and_then(|state| recorded_directory(state, me));
    let Some(recorded) = candidates.iter().position(|candidate| Some(candidate.directory().id) == directory) else {
        return longest;
    };
    // If another broker has the committed records, it may become the leader. This broker would then truncate the longer
    // copy's extra records as a follower, so keep the copy in the directory that the metadata names.
    let may_follow = state.is_some_and(|state| state.holders().iter().any(|id| *id != me));
    if !may_follow && candidates[longest].extends(&candidates[recorded]) { longest } else { recorded }
}

impl Candidate {
    fn directory(&self) -> &Arc<Directory> {
        match self {
            Candidate::Open(replica) => replica.directory(),
            Candidate::Kept(directory, _) => directory,
        }
    }

    fn path(&self) -> PathBuf {
        match self {
            Candidate::Open(replica) => replica.path(),
            Candidate::Kept(directory, kept) => directory.files.kept_path(kept),
        }
    }

    fn offsets(&self) -> Range<Offset> {
        match self {
            Candidate::Open(replica) => replica.log_end().start..replica.log_end().end,
            Candidate::Kept(_, kept) => kept.log_start_offset..kept.log_end_offset,
        }
    }

    /// Whether `other` is consistent with this log. That is true if `other` is empty, or if comparing its last leader
    /// epoch and end offset with this log shows no divergence.
    fn agrees_with(&self, other: &Candidate) -> bool {
        if other.offsets().is_empty() {
            return true;
        }
        let (Candidate::Open(own), Candidate::Open(other)) = (self, other) else { return false };
        let end = other.log_end();
        end.last_epoch != LeaderEpoch::NONE
            && own.as_move_source().compare_with(end).is_ok_and(|it| matches!(it.logs, LogComparison::Agree))
    }

    /// Whether this log continues `other`: it ends later and does not diverge. Unless `other` is empty, this log must
    /// also not start earlier, because it would then bring back records that `other` has deleted.
    fn extends(&self, other: &Candidate) -> bool {
        let (own, others) = (self.offsets(), other.offsets());
        own.end > others.end && (others.is_empty() || own.start >= others.start) && self.agrees_with(other)
    }
}
