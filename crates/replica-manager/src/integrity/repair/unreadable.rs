//! Opens a partition's only replica after a read error has kept it closed at startup or during an undelete.
//!
//! The controller does not learn of the error, so this broker stays the leader, and no election is needed afterwards.
//! Clients get retriable errors meanwhile. Only the operator can give up the unreadable records.
//! If the topic is deleted, the files stay, and are kept for a later undelete once they are readable.

use std::ops::Range;
use std::time::Duration;

use raftsman_log::LogOpening;
use raftsman_types::{Offset, TopicIdPartition};

use crate::bookkeeping::corrupt::Reopening;
use crate::publish::Publisher;
use crate::replicas::Replicas;

const MIN_BACKOFF: Duration = Duration::from_secs(1);
const MAX_BACKOFF: Duration = Duration::from_secs(60);
/// The pause after a failed attempt to open a replica is at least this multiple of the attempt's duration. An attempt
/// delays metadata changes, and a failing read can take seconds.
const BACKOFF_FACTOR: u32 = 30;

/// Tries to open the unreadable replicas that are due. Blocks on disk I/O.
pub(crate) fn reopen_unreadable(replicas: &Replicas) {
    for at in replicas.corrupt.due_for_reopening(replicas.core.now()) {
        open_unreadable(replicas, at, false);
    }
}

/// Opens an unreadable replica even if that loses records, provided that `offsets` covers the whole log. If the replica
/// could be opened only by accepting that loss, returns the offsets from its new log end on, where records may have
/// been dropped. Blocks on disk I/O.
pub(crate) fn give_up_unreadable(
    replicas: &Replicas,
    at: TopicIdPartition,
    offsets: &Range<Offset>,
) -> Option<Range<Offset>> {
    if *offsets != (0..Offset::MAX) || open_unreadable(replicas, at, false).is_some() {
        return None;
    }
    open_unreadable(replicas, at, true).map(|end| end..Offset::MAX)
}

/// Returns the log end offset if the replica was unreadable and has been opened.
fn open_unreadable(replicas: &Replicas, at: TopicIdPartition, may_lose_data: bool) -> Option<Offset> {
    let core = &replicas.core;
    let mut publisher = Publisher::lock(replicas);
    let began = core.now();
    let replica = replicas.corrupt.get(at)?;
    let mut reopening = replica.reopening()?.clone();
    reopening.due = began + MIN_BACKOFF;
    let image = publisher.current_image().filter(|_| !replica.directory.is_offline());
    if let Some(image) = image {
        let name = &replica.name;
        let open = |opening: LogOpening| match may_lose_data {
            true => opening.open_incomplete(),
            false => opening.open_for_repair(&|_| (), &reopening.quarantine),
        };
        // Clear the `files_lost` mark first. Otherwise the replica could be reported as lost while it is renamed.
        replicas.absent.clear_files_lost(at);
        match publisher.open_again(name, at, &replica, &image, open) {
            Ok(partition) => {
                tracing::info!(partition = %name, "the replica that was unreadable is open");
                if let Err(error) = replica.directory.quarantine.load(&replica.directory.files) {
                    tracing::warn!("cannot list the quarantine: {error}");
                }
                partition.with_open_log(|log| partition.report_corrupt_segments(log));
                let end = partition.log_end().end;
                if image.topic(at.topic_id).is_none_or(|topic| topic.name != name.topic) {
                    publisher.keep([at].into_iter(), &image);
                    publisher.compare_kept(Some(at.topic_id), &image);
                }
                publisher.apply_states(&[at].into(), &image);
                return Some(end);
            }
            Err(error) => {
                let backoff = (2 * reopening.backoff).clamp(MIN_BACKOFF, MAX_BACKOFF);
                let due = core.now() + backoff.max(core.now().since(began) * BACKOFF_FACTOR);
                reopening = Reopening { error, due, backoff, ..reopening };
            }
        }
    }
    replicas.corrupt.postpone_reopening(at, reopening);
    None
}
