//! A client's commits take effect in the order in which it has sent them, or at least never set its offset back.

use super::groups::LoggedCommit;
use super::member_data::sender_of;
use crate::simulation::invariants::violation::{Checked, Violation};

/// Checks a commit against the `previous` one that took effect for its partition. Each comes with its metadata string.
pub(crate) fn check(group: &str, previous: (&str, LoggedCommit), next: (&str, LoggedCommit)) -> Checked {
    let senders = sender_of(previous.0).zip(sender_of(next.0));
    let is_overtaken = senders.is_some_and(|((client, later), (sender, number))| client == sender && number < later);
    if is_overtaken && next.1.offset < previous.1.offset {
        let what = format!("{group}: {next:?} after {previous:?}");
        return Err(Violation::new("a late commit never undoes a later one", what));
    }
    Ok(())
}
