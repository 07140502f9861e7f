//! A coordinator that takes over must load exactly the committed state of its groups.

use raftsman_coordinator::groups::State;
use raftsman_types::TopicIdPartition;

use crate::simulation::invariants::violation::{Checked, Violation};

const RULE: &str = "groups are rebuilt as they were";

/// `loaded` is the state that the coordinator starts with, `committed` the replay of all committed
/// records.
pub(crate) fn check(node: i32, at: TopicIdPartition, loaded: &State, committed: Option<&State>) -> Checked {
    let nothing = State::default();
    let committed = committed.unwrap_or(&nothing);
    if loaded == committed {
        return Ok(());
    }
    let names = loaded.groups().chain(committed.groups()).map(|(name, _)| name);
    let differing = names.into_iter().find(|name| loaded.group(name) != committed.group(name));
    let what = match differing {
        Some(name) => format!("{name}: loaded {:?}, committed {:?}", loaded.group(name), committed.group(name)),
        None => "the same groups in another order".to_owned(),
    };
    Err(Violation::new(RULE, format!("{at}: broker {node}: {what}")))
}
