//! The broker's side of a rewind. A broker reads the source for the controller's decision, and the link coordinator
//! lowers the group offsets, as it does in a failover. The leaders truncate their logs in the `leader` module.

use std::collections::BTreeSet;
use std::time::Duration;

use raftsman_conditions::Condition;
use raftsman_conditions::table::FAILOVER_OFFSETS;
use raftsman_env::time::timeout;
use raftsman_metadata::{LinkState, MetadataImage, NoteKind, features};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_link::{AlterLinkRequest, LinkSync, MirrorUpdate};
use raftsman_protocol::messages::commit_link_offsets::{CommitLinkOffsetsRequest, RewoundTopic};
use raftsman_protocol::messages::describe_links::LinkNote;
use raftsman_types::{ErrorCode, TopicId};

use crate::error::{ClusterError, LinkError, SettingsError, SourceError};
use crate::rules::note;
use crate::rules::positions::{first_unexpired, may_rewind};
use crate::running::{LinkHost, RunningLink};
use crate::source::Source;

const OFFSETS_TOPIC: &str = "__consumer_offsets";
/// How long a failover waits for the group coordinators.
const MAX_FAILOVER_WAIT: Duration = Duration::from_secs(5);
/// How long it is a warning that a failover has not lowered the group offsets.
const FAILOVER_WARNING_TIME: Duration = Duration::from_secs(900);

/// Adds the source's topics to a `rewind` request, with their offsets and their history.
pub(crate) async fn prepare(host: &LinkHost, request: &mut AlterLinkRequest) -> Result<Vec<LinkNote>, LinkError> {
    let (image, mut notes) = (host.image(), Vec::new());
    features::check_link_option(&image, "rewind").map_err(SettingsError::MetadataVersion)?;
    // The controller returns the error for an unknown link.
    let Some(link) = image.links.get(&*request.name) else { return Ok(notes) };
    let source = Source::connect(host, &request.name, &link.settings).await?;
    let mut mirrored: Vec<_> = image.mirrors_of(link.id).iter().map(|(topic, _)| Str::copy_from(&topic.name)).collect();
    mirrored.retain(|name| !source.selection.excludes_topic(name) || request.topics.contains(name));
    let mut survey = source.survey(&mirrored, &mut notes).await?;
    let is_selected = |name: &Str| request.topics.is_empty() || request.topics.contains(name);
    survey.topics.retain(|name, _| is_selected(name));
    notes.retain(|note| is_selected(&note.subject) && note.is_problem);
    if let Some(unreadable) = notes.first() {
        return Err(SourceError::UnreadableTopic {
            topic: unreadable.subject.clone(),
            why: unreadable.message.clone(),
        }
        .into());
    }
    if let Some(name) = request.topics.iter().find(|name| !survey.topics.contains_key(*name)) {
        return Err(SourceError::UnknownTopic(name.clone()).into());
    }
    // Without the source's history, a rewind could truncate records that both clusters have.
    source.add_promotions(&image, &mut survey, &mut notes).await?;
    let mut diverged: Vec<_> = survey.topics.values_mut().filter(|it| may_rewind(&image, &it.name)).collect();
    let now = host.replicas.wall_time();
    source.add_logs(&mut diverged, &|topic| first_unexpired(topic, now)).await?;
    let topics = survey.topics.into_values().collect();
    request.sync = LinkSync { source_cluster_id: survey.cluster_id, topics, ..Default::default() };
    Ok(notes)
}

/// Lowers the group offsets of rewound topics. While a group's offset is still beyond the truncation point, removes the
/// updates that would end the rewind, because the group would skip the source's records.
pub(crate) async fn lower_offsets(link: &RunningLink, image: &MetadataImage, updates: &mut Vec<MirrorUpdate>) {
    let ends_rewind = |update: &MirrorUpdate| {
        let mirror = image.mirrors.get(&TopicId(update.topic_id));
        mirror.is_some_and(|it| it.state == LinkState::Truncating) && update.state == LinkState::Following.code()
    };
    let topic =
        |it: &MirrorUpdate| RewoundTopic { topic_id: it.topic_id, mirror_epoch: it.mirror_epoch, ..Default::default() };
    let rewound: Vec<_> = updates.iter().filter(|it| ends_rewind(it)).map(topic).collect();
    let waits = match rewound.is_empty() {
        true => Vec::new(),
        false => rewind_group_offsets(&link.host, image, rewound).await.unwrap_or_else(|why| {
            vec![note(NoteKind::Waiting, "", &format!("The group offsets cannot be rewound yet: {why}."))]
        }),
    };
    updates.retain(|update| waits.is_empty() || !ends_rewind(update));
    *link.rewind_notes.lock() = waits;
}

/// Lowers the group offsets that are beyond the log end of a topic whose failover `updates` would complete. A mirror
/// topic that has lost its tail has such offsets, and the group would skip the first new records. A failover must be
/// possible without the group coordinators, so this is tried only once.
pub(crate) async fn cap_offsets(link: &RunningLink, image: &MetadataImage, updates: &[MirrorUpdate]) {
    let ending = updates.iter().filter(|update| update.state == LinkState::FailedOver.code());
    let topics = Vec::from_iter(ending.map(|update| RewoundTopic {
        topic_id: update.topic_id,
        mirror_epoch: update.mirror_epoch,
        failover_ends: update.ends.iter().map(|end| end.end_offset).collect(),
    }));
    if topics.is_empty() {
        return;
    }
    let subject = format!("{} {}", link.name, topics[0].topic_id);
    let mut groups = Vec::new();
    let why = match timeout(MAX_FAILOVER_WAIT, rewind_group_offsets(&link.host, image, topics)).await {
        Ok(Ok(waiting)) if waiting.is_empty() => return link.host.conditions.clear(&FAILOVER_OFFSETS, &subject),
        Ok(Ok(waiting)) => {
            groups.push((*waiting[0].subject).into());
            format!("the group {} has members", waiting[0].subject)
        }
        Ok(Err(error)) => error.to_string(),
        Err(_) => "a group coordinator did not respond".to_owned(),
    };
    tracing::warn!(link = %link.name, "the failover may leave group offsets beyond the end of a log, so check them with `raftsman groups describe`: {why}");
    let message =
        format!("the failover of link {} may have left group offsets beyond the end of a log: {why}", link.name);
    let condition = Condition { groups, ..Condition::new(&FAILOVER_OFFSETS, message) };
    link.host.conditions.raise_for(FAILOVER_WARNING_TIME, &subject, condition);
}

/// Asks all group coordinators to lower the offsets. Returns a note for each group whose members prevent that.
async fn rewind_group_offsets(
    host: &LinkHost,
    image: &MetadataImage,
    rewound: Vec<RewoundTopic>,
) -> Result<Vec<LinkNote>, ClusterError> {
    let leaders = |image: &MetadataImage| {
        let partitions = image.topic_by_name(OFFSETS_TOPIC).into_iter().flat_map(|it| it.partitions.values());
        Vec::from_iter(partitions.map(|it| (it.leader, it.leader_epoch)))
    };
    let (before, mut notes) = (leaders(image), Vec::new());
    let request = CommitLinkOffsetsRequest { sender: host.node_id.0, rewound, ..Default::default() };
    for leader in BTreeSet::from_iter(before.iter().map(|(leader, _)| *leader)) {
        let broker = leader.ok_or(ClusterError::CoordinatorNotAvailable)?;
        let response = host.cluster.commit(broker, request.clone()).await?;
        if let Some(code) = response.group_errors.first() {
            return Err(ClusterError::CoordinatorFailed { broker, code: ErrorCode::from_code(*code) });
        }
        let message = "The group has members that have consumed the diverged records. Stop these members.";
        notes.extend(response.waiting_groups.iter().map(|id| note(NoteKind::RewindingGroup, id, message)));
    }
    if leaders(&host.image()) == before { Ok(notes) } else { Err(ClusterError::CoordinatorMoved) }
}
