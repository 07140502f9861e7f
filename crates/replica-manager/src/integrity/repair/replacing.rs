//! Handles replicas that cannot be repaired in place: quarantines their files, so that the records are copied from the
//! leader again.

use std::sync::Arc;

use crate::partition::Partition;
use crate::publish::Publisher;
use crate::publish::removing::end_replicas;
use crate::replicas::Replicas;

/// Finishes an attempt to replace a corrupt follower, which has stopped replicating so that it cannot join the ISR
/// meanwhile. If the follower has left the ISR, an empty replica replaces it. Otherwise the follower resumes
/// replicating. Returns whether the follower was replaced. Blocks on disk I/O.
pub(crate) fn end_withdrawal(replicas: &Replicas, replica: &Arc<Partition>, has_left_isr: bool) -> bool {
    let mut publisher = Publisher::lock(replicas);
    let at = replica.at;
    replica.repair().end_withdrawal();
    let Some(image) = publisher.current_image() else { return false };
    let is_replaced = has_left_isr && publisher.is_ready_for_replacement(replica);
    if is_replaced {
        // Sync the replica's files before they move. Recent appends may be durable only in the log directory's
        // journal, and crash recovery does not replay the journal into quarantined files.
        replica.sync_files();
        end_replicas(replicas, [at].into_iter());
        let findings = &replicas.core.findings;
        findings.of_partition(at).into_iter().for_each(|key| findings.remove(key));
        publisher.quarantine_replica(replica.directory(), at, &replica.topic, &replica.path());
    }
    publisher.apply_states(&[at].into(), &image);
    is_replaced
}
