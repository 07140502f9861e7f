//! Warns of groups whose offsets do not come from the source. The link keeps such offsets, because it cannot tell a
//! drill's group from an application that runs only in this cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use raftsman_cli_support::output::say;
use raftsman_client::link_status::{DescribedLink, DescribedMirror, is_checked};
use raftsman_client::{Client, ClientError, GroupListing, OffsetAt};
use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;
use raftsman_metadata::{NamePattern, NoteKind};
use raftsman_types::{ErrorCode, Offset, TopicPartition, listed, shell_word};

const GROUPS_SHOWN: usize = 20;
const REQUESTS_IN_FLIGHT: usize = 30;
/// An unavailable group coordinator must not hold up the report of a failover.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(10);
const SEARCH_FAILED: &str = "It is unknown whether a group has kept offsets from a drill or a trial";

/// Below this `raftsman.metadata.version`, a link does not list the groups of promoted topics.
const MIN_METADATA_VERSION: i16 = 4;

/// A group for which the link's last sync has copied no offsets.
struct LocalGroup {
    id: String,
    is_share: bool,
    /// The topics with records that the group will not receive.
    topics: BTreeSet<Arc<str>>,
}

pub(super) fn is_following(topic: &DescribedMirror) -> bool {
    matches!(&*topic.state, "following" | "promoting")
}

/// Names the groups in scope that have offsets of their own in the selected topics, as of the link's last sync.
pub(super) async fn warn(client: &Client, link: &DescribedLink, is_selected: &dyn Fn(&DescribedMirror) -> bool) {
    let topics = BTreeSet::from_iter(link.topics.iter().filter(|it| is_selected(it)).map(|it| &*it.name));
    if topics.is_empty() {
        return;
    }
    let lines = match tokio::time::timeout(SEARCH_TIMEOUT, find(client, link, &topics)).await {
        Ok(Ok(groups)) => warnings(link, &groups),
        Ok(Err(error)) => vec![format!("{SEARCH_FAILED}: {error}")],
        Err(_) => vec![format!("{SEARCH_FAILED}: the request timed out")],
    };
    lines.iter().for_each(|line| say!("Warning: {line}"));
}

fn warnings(link: &DescribedLink, groups: &[LocalGroup]) -> Vec<String> {
    let compared = compared_topics(link);
    let (local, unknown): (Vec<_>, Vec<_>) =
        groups.iter().partition(|group| group.topics.iter().any(|topic| compared.contains(&**topic)));
    let mut lines = Vec::from_iter(local.iter().take(GROUPS_SHOWN).map(|group| warning(&link.name, group)));
    if local.len() > GROUPS_SHOWN {
        let ids = listed(local[GROUPS_SHOWN..].iter().map(|it| &it.id), usize::MAX);
        lines.push(format!("{ids}: The same applies to these groups."));
    }
    if !unknown.is_empty() {
        lines.push(format!(
            "It is unknown whether the offsets of these groups come from the source: {}. If a group has offsets only \
             from a drill or a trial, it skips records. Stop its members, and run `raftsman kafka-share-groups` or \
             `raftsman kafka-consumer-groups` with `--reset-offsets --group GROUP --all-topics --to-earliest --execute` \
             against this cluster.",
            listed(unknown.iter().map(|it| &it.id), GROUPS_SHOWN)
        ));
    }
    lines
}

fn warning(link: &str, group: &LocalGroup) -> String {
    let tool = if group.is_share { "kafka-share-groups" } else { "kafka-consumer-groups" };
    let topics = Vec::from_iter(group.topics.iter().map(|topic| &**topic)).join(" --topic ");
    let id = shell_word(&group.id);
    format!(
        "{}: The group's offsets are not copied from the source, so it continues after the records that it has read in \
         this cluster. If that was a drill or a trial, stop its members, and run `raftsman {tool} --reset-offsets \
         --group {id} --topic {topics} --to-earliest --execute` against this cluster. If the group belongs here, run \
         `raftsman link exclude {link} --group {id}`.",
        group.id
    )
}

/// The topics for which the link's last sync has seen the offsets of all the source's groups.
fn compared_topics(link: &DescribedLink) -> BTreeSet<&str> {
    let has_note = |kind: NoteKind| link.notes.iter().any(|note| note.kind == kind.name());
    // A failed round keeps the result of the previous one, unless the link coordinator has changed.
    let is_stale = has_note(NoteKind::Unchecked);
    let has_synced = if is_stale { link.last_sync_age_ms >= 0 } else { is_checked(link) };
    if !has_synced || has_note(NoteKind::Unreachable) || has_note(NoteKind::Waiting) {
        return BTreeSet::new();
    }
    let is_compared = |topic: &&DescribedMirror| {
        let is_verified = is_stale || topic.partitions.iter().all(|it| it.is_verified);
        topic.state == "promoted" || (is_following(topic) && is_verified)
    };
    BTreeSet::from_iter(link.topics.iter().filter(is_compared).map(|it| &*it.name))
}

async fn find(client: &Client, link: &DescribedLink, topics: &BTreeSet<&str>) -> Result<Vec<LocalGroup>, ClientError> {
    let features = client.describe_features().await?.features;
    if features.get(RAFTSMAN_METADATA_VERSION).is_none_or(|it| it.finalized < MIN_METADATA_VERSION) {
        return Ok(Vec::new());
    }
    let mut groups = client.list_groups(&[], &[]).await?;
    retain_unaccounted(link, &mut groups);
    let mut found = Vec::new();
    for chunk in groups.chunks(REQUESTS_IN_FLIGHT) {
        for result in join_all(chunk.iter().map(|group| describe(client, group, topics))).await {
            match result {
                Ok(group) if group.topics.is_empty() => {}
                Ok(group) => found.push(group),
                Err(error) if error.code() == Some(ErrorCode::GroupAuthorizationFailed) => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok(found)
}

/// Keeps the groups in the link's scope that the link does not account for: they do not follow the source, have not
/// moved to this cluster, and have no reported problem.
fn retain_unaccounted(link: &DescribedLink, groups: &mut Vec<GroupListing>) {
    let compile = |pattern: &str| NamePattern::new(pattern).ok().filter(|_| !pattern.is_empty());
    let selected = compile(&link.group_pattern);
    let excluded = compile(&link.excluded_groups);
    let kinds = [NoteKind::Group, NoteKind::GroupAhead, NoteKind::MovedGroup].map(NoteKind::name);
    let noted = link.notes.iter().filter(|note| kinds.contains(&&*note.kind)).map(|note| &note.subject);
    let accounted = BTreeSet::from_iter(link.following_groups.iter().chain(noted).map(|id| &**id));
    groups.retain(|group| {
        !accounted.contains(group.group_id.as_str())
            && selected.as_ref().is_none_or(|it| it.matches(&group.group_id))
            && !excluded.as_ref().is_some_and(|it| it.matches(&group.group_id))
    });
}

/// An offset at the start of the log skips nothing, so a reset to the earliest offset ends the warning.
async fn describe(client: &Client, group: &GroupListing, topics: &BTreeSet<&str>) -> Result<LocalGroup, ClientError> {
    let id = group.group_id.clone();
    let is_share = group.group_type.eq_ignore_ascii_case("share");
    let mut ends: BTreeMap<TopicPartition, Offset> = if is_share {
        let partitions = client.share_partitions(&id, true).await?.into_iter();
        let finished_end = |bounds: Option<Vec<Offset>>| bounds?.last().copied();
        partitions.map(|(at, it)| (at, finished_end(it.finished_bounds).unwrap_or(it.start_offset))).collect()
    } else {
        client.committed_offsets(&id).await?.into_iter().map(|(at, it)| (at, it.offset)).collect()
    };
    ends.retain(|at, end| *end > 0 && topics.contains(&*at.topic));
    if !ends.is_empty() {
        for (at, start) in client.list_offsets(Vec::from_iter(ends.keys().cloned()), OffsetAt::Earliest).await {
            if start.ok().flatten().is_some_and(|start| ends.get(&at).is_some_and(|end| *end <= start.offset)) {
                ends.remove(&at);
            }
        }
    }
    Ok(LocalGroup { id, is_share, topics: BTreeSet::from_iter(ends.into_keys().map(|at| at.topic)) })
}

#[cfg(test)]
mod tests {
    use raftsman_client::link_status::LinkNote;

    use super::*;

    #[test]
    fn a_group_is_named_from_the_last_sync_or_as_unknown() {
        let groups = [LocalGroup { id: "my group".to_owned(), is_share: true, topics: ["jobs".into()].into() }];
        let reset = "`raftsman kafka-share-groups --reset-offsets --group 'my group' --topic jobs --to-earliest";
        let unknown = "come from the source: my group.";
        for (state, kind, last_sync_age_ms, expected) in [
            ("following", NoteKind::Start, 5, reset),
            ("following", NoteKind::Unchecked, 5, reset),
            ("following", NoteKind::Unchecked, -1, unknown),
            ("following", NoteKind::Unreachable, 5, unknown),
            ("paused", NoteKind::Start, 5, unknown),
        ] {
            let link = DescribedLink {
                topics: vec![DescribedMirror { name: "jobs".into(), state: state.into(), ..Default::default() }],
                notes: vec![LinkNote { kind: kind.name().into(), ..Default::default() }],
                check_age_ms: 5,
                last_sync_age_ms,
                ..Default::default()
            };
            let lines = warnings(&link, &groups);
            assert!(lines.len() == 1 && lines[0].contains(expected), "{state} {kind:?}: {lines:?}");
        }
    }

    #[test]
    fn only_groups_in_scope_that_the_link_does_not_account_for_are_named() {
        let note = |kind: NoteKind, id: &'static str| LinkNote {
            kind: kind.name().into(),
            subject: id.into(),
            ..Default::default()
        };
        let link = DescribedLink {
            group_pattern: "app-.*".into(),
            excluded_groups: "app-excluded".into(),
            following_groups: vec!["app-following".into()],
            notes: vec![note(NoteKind::MovedGroup, "app-moved"), note(NoteKind::LocalGroup, "app-running")],
            ..Default::default()
        };
        let ids = ["other", "app-excluded", "app-following", "app-moved", "app-running", "app-drill"];
        let mut groups = Vec::from(ids.map(|id| GroupListing {
            group_id: id.to_owned(),
            protocol_type: String::new(),
            state: String::new(),
            group_type: String::new(),
        }));
        retain_unaccounted(&link, &mut groups);
        assert_eq!(Vec::from_iter(groups.iter().map(|it| it.group_id.as_str())), ["app-running", "app-drill"]);
    }
}
