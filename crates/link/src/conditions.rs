//! Warns of a cluster link that reports no error, but falls behind its source because it is paused or stalled.

use std::time::Duration;

use raftsman_conditions::table::{LINK_PAUSED, LINK_STALLED};
use raftsman_conditions::{Condition, Kind};
use raftsman_metadata::LinkState;
use raftsman_protocol::messages::describe_links::{DescribedLink, DescribedMirror};
use raftsman_types::{listed, span};

/// Rounds that neither end nor fail are reported after this time, plus two sync intervals.
const SYNC_GRACE: Duration = Duration::from_secs(60);
const MAX_NAMED_TOPICS: usize = 3;

/// `link` has the partitions that this broker leads, and names its coordinator only if that is this broker.
pub(crate) fn warnings(link: &DescribedLink, sync_interval: Duration) -> Vec<Condition> {
    let name = &link.name;
    let paused = LinkState::Paused.name();
    let is_stalled = |topic: &DescribedMirror| topic.partitions.iter().any(|partition| partition.state == "stalled");
    let stalled = "the source has newer records, but has sent none for 30 s";
    let mut all = Vec::from_iter(of_topics(link, &LINK_STALLED, &is_stalled, stalled));
    if link.coordinator < 0 {
        return all;
    }
    if link.state == paused {
        let message = format!("link {name} is paused, so it copies neither records nor group offsets");
        all.push(Condition::new(&LINK_PAUSED, message));
    } else {
        all.extend(of_topics(link, &LINK_PAUSED, &|topic| topic.state == paused, "copying is paused"));
    }
    let max_age = SYNC_GRACE + 2 * sync_interval;
    if link.sync_error.is_none() && u128::try_from(link.last_sync_age_ms).is_ok_and(|ms| ms > max_age.as_millis()) {
        let message =
            format!("link {name} has copied no group offsets or new topics for {}", span(link.last_sync_age_ms));
        let remedy = format!("Check that the source responds, and read the log of node {}", link.coordinator);
        all.push(Condition::new(&LINK_STALLED, message).with_remedy(remedy));
    }
    all
}

fn of_topics(
    link: &DescribedLink,
    kind: &'static Kind,
    is_affected: &dyn Fn(&DescribedMirror) -> bool,
    what: &str,
) -> Option<Condition> {
    let names = Vec::from_iter(link.topics.iter().filter(|topic| is_affected(topic)).map(|topic| &*topic.name));
    let message = format!("link {}: {}: {what}", link.name, listed(names.clone(), MAX_NAMED_TOPICS));
    let named = names.iter().take(MAX_NAMED_TOPICS);
    (!names.is_empty()).then(|| named.fold(Condition::new(kind, message), |it, name| it.naming_topic(*name)))
}

#[cfg(test)]
mod tests {
    use raftsman_protocol::messages::describe_links::DescribedMirrorPartition;

    use super::*;

    #[test]
    fn a_link_that_falls_behind_without_an_error_has_a_warning() {
        const OK: &str = "following";
        for (states, coordinator, last_sync_age_ms, expected) in [
            ([OK, OK, OK], 1, 70_000, ""),
            (["paused"; 3], 1, -1, "link east is paused, so it copies neither records nor group offsets"),
            (["paused"; 3], -1, -1, ""),
            ([OK, "paused", "paused"], 1, 0, "link east: orders: copying is paused"),
            (
                [OK, OK, "stalled"],
                -1,
                -1,
                "link east: orders: the source has newer records, but has sent none for 30 s",
            ),
            ([OK, OK, OK], 1, 600_000, "link east has copied no group offsets or new topics for 10 min"),
        ] {
            let [state, of_topic, of_partition] = states.map(Into::into);
            let partitions = vec![DescribedMirrorPartition { state: of_partition, ..Default::default() }];
            let topics =
                vec![DescribedMirror { name: "orders".into(), state: of_topic, partitions, ..Default::default() }];
            let link = DescribedLink {
                name: "east".into(),
                state,
                coordinator,
                last_sync_age_ms,
                topics,
                ..Default::default()
            };
            let messages = String::from_iter(warnings(&link, Duration::from_secs(5)).into_iter().map(|it| it.message));
            assert_eq!(messages, expected);
        }
    }
}
