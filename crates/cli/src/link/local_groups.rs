//! Warns of groups whose offsets do not come from the source. The link keeps such offsets, because it cannot tell a
//! drill's group from an application that runs only in this cluster.

use std::collections::BTreeSet;

use futures::future::join_all;
use raftsman_client::link_status::{DescribedLink, DescribedMirror};
use raftsman_client::{Client, ClientError, GroupListing};
use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;
use raftsman_metadata::{NamePattern, NoteKind};
use raftsman_tools::output::say;
use raftsman_types::{ErrorCode, listed};

const GROUPS_SHOWN: usize = 20;
const REQUESTS_IN_FLIGHT: usize = 30;

/// Below this `raftsman.metadata.version`, a link does not list the groups of promoted topics.
const MIN_METADATA_VERSION: i16 = 4;

/// Whether the link copies the group offsets of this topic.
pub(super) fn has_copied_offsets(topic: &DescribedMirror) -> bool {
    topic.state == "following" && topic.partitions.iter().all(|it| it.is_verified)
}

/// Names the groups in scope that have offsets of their own in the selected topics. `link` must be freshly checked.
pub(super) async fn warn(client: &Client, link: &DescribedLink, is_selected: &dyn Fn(&DescribedMirror) -> bool) {
    let topics = BTreeSet::from_iter(link.topics.iter().filter(|it| is_selected(it)).map(|it| &*it.name));
    if topics.is_empty() || !lists_all_groups(link) {
        return;
    }
    match find(client, link, &topics).await {
        Ok(ids) if ids.is_empty() => {}
        Ok(ids) => say!(
            "Warning: {}: The group's offsets are not copied from the source, so it continues after the records that \
             it has read in this cluster. If that was a drill or a trial, stop its members, and reset its offsets or \
             delete it.",
            listed(ids, GROUPS_SHOWN)
        ),
        Err(error) => say!("Warning: It is unknown whether a group has kept offsets from a drill or a trial: {error}"),
    }
}

/// Whether the link's last round has seen all of the source's groups.
fn lists_all_groups(link: &DescribedLink) -> bool {
    let kinds = [NoteKind::Unchecked, NoteKind::Unreachable, NoteKind::Waiting].map(NoteKind::name);
    link.sync_error.is_none() && link.notes.iter().all(|note| !kinds.contains(&&*note.kind))
}

async fn find(client: &Client, link: &DescribedLink, topics: &BTreeSet<&str>) -> Result<Vec<String>, ClientError> {
    let features = client.describe_features().await?.features;
    if features.get(RAFTSMAN_METADATA_VERSION).is_none_or(|it| it.finalized < MIN_METADATA_VERSION) {
        return Ok(Vec::new());
    }
    let mut groups = client.list_groups(&[], &[]).await?;
    retain_unaccounted(link, &mut groups);
    let mut ids = Vec::new();
    for chunk in groups.chunks(REQUESTS_IN_FLIGHT) {
        let results = join_all(chunk.iter().map(|group| has_offsets(client, group, topics))).await;
        for (group, result) in chunk.iter().zip(results) {
            match result {
                Ok(true) => ids.push(group.group_id.clone()),
                Ok(false) => {}
                Err(error) if error.code() == Some(ErrorCode::GroupAuthorizationFailed) => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok(ids)
}

/// Keeps the groups in the link's scope that neither follow, nor have moved, nor have a problem.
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

async fn has_offsets(client: &Client, group: &GroupListing, topics: &BTreeSet<&str>) -> Result<bool, ClientError> {
    if group.group_type.eq_ignore_ascii_case("share") {
        let offsets = client.share_offsets(&group.group_id).await?;
        return Ok(offsets.iter().any(|(at, it)| it.start.is_some() && topics.contains(&*at.topic)));
    }
    Ok(client.committed_offsets(&group.group_id).await?.keys().any(|at| topics.contains(&*at.topic)))
}

#[cfg(test)]
mod tests {
    use raftsman_client::link_status::LinkNote;

    use super::*;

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
