use raftsman_metadata::PartitionImage;
use raftsman_types::{Offset, TopicIdPartition};

use crate::simulation::invariants::violation::{Checked, Violation};

/// LeaderCandidateCompleteness: every running replica in the ISR or ELR has all committed records.
/// `end_of` returns the log end on a broker, or `None` if it is not to be checked.
pub(crate) fn check(
    at: TopicIdPartition,
    state: &PartitionImage,
    committed_end: Offset,
    end_of: impl Fn(i32) -> Option<Offset>,
) -> Checked {
    for member in state.isr.iter().chain(&state.elr) {
        if let Some(end) = end_of(member.0)
            && end < committed_end
        {
            let what = format!(
                "{at}: broker {member} may lead (ISR {:?}, ELR {:?}) and ends at {end}, committed is up to {committed_end}",
                state.isr, state.elr
            );
            return Err(Violation::new("LeaderCandidateCompleteness", what));
        }
    }
    Ok(())
}
