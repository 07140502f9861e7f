//! Keeps the settings of share groups equal to the source's, while the groups' topics follow the source.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_metadata::{ConfigResource, Link, NoteKind, Settings};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_link::{LinkSync, SourceGroupConfig, SourceGroupConfigs};
use raftsman_protocol::messages::describe_links::LinkNote;
use raftsman_settings::group;

use crate::error::LinkError;
use crate::offsets::GROUPS_PER_REQUEST;
use crate::round::Round;
use crate::rules::note;
use crate::source::{Source, SourceGroup};

/// How long to wait after the source denies listing the groups that have settings. The source logs every denial, and
/// the permission is optional.
const DENIAL_BACKOFF: Duration = Duration::from_secs(600);

const CONFLICT_MESSAGE: &str = "Group settings are not copied: the group has other settings here, and no offsets in the \
                         source. To copy the settings, delete those in this cluster.";

/// The topics for which a group has offsets in the source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ConsumedTopics {
    Nothing,
    /// At least one of the topics follows this link, and none has become writable.
    Mirrors,
    /// The group may run in this cluster, is not a share group, or has unknown offsets.
    Other,
}

pub(crate) fn consumed_topics(round: &Round<'_>, groups: &[SourceGroup]) -> BTreeMap<Str, ConsumedTopics> {
    let image = round.image;
    let reads = |group: &SourceGroup| {
        let (true, Ok(offsets)) = (group.is_share, &group.offsets) else { return ConsumedTopics::Other };
        let mirrors = offsets.iter().filter_map(|it| image.mirrors.get(image.topic_ids.get(&*it.topic)?));
        let states = Vec::from_iter(mirrors.filter(|it| it.link_id == round.link.id).map(|it| it.state));
        if offsets.is_empty() {
            ConsumedTopics::Nothing
        } else if states.iter().any(|it| it.follows()) && !states.iter().any(|it| it.is_writable()) {
            ConsumedTopics::Mirrors
        } else {
            ConsumedTopics::Other
        }
    };
    groups.iter().map(|group| (group.id.clone(), reads(group))).collect()
}

#[derive(Default)]
pub(crate) struct SettingsCopier {
    /// The settings that both clusters last had in common. The link may replace or remove such settings.
    copied: BTreeMap<Str, Settings>,
    listing_denied_at: Option<Instant>,
}

impl SettingsCopier {
    /// Returns false if this cluster has rejected the settings of a group that reads mirror topics.
    pub async fn copy(
        &mut self,
        round: &Round<'_>,
        source: &Source,
        mut reads: BTreeMap<Str, ConsumedTopics>,
        notes: &mut Vec<LinkNote>,
    ) -> Result<bool, LinkError> {
        if !source.copies_queues || !round.has_topic_in(|state| state.follows()) || !source.is_raftsman().await? {
            return Ok(true);
        }
        if self.listing_denied_at.is_none_or(|at| at.elapsed() > DENIAL_BACKOFF) {
            let configured = source.configured_groups().await?;
            self.listing_denied_at = configured.is_none().then(Instant::now);
            for id in configured.unwrap_or_default() {
                reads.entry(id).or_insert(ConsumedTopics::Nothing);
            }
        }
        for moved in notes.iter().filter(|it| it.kind == NoteKind::MovedGroup.name()) {
            reads.remove(&moved.subject);
        }
        reads.retain(|_, it| *it != ConsumedTopics::Other);
        self.copied.retain(|id, _| reads.contains_key(id));
        let has_writable_topic = round.image.mirrors_of(round.link.id).iter().any(|(_, it)| it.state.is_writable());
        let mut changed = Vec::new();
        let ids = BTreeSet::from_iter(reads.keys().cloned());
        for (id, theirs) in source.group_settings(ids, notes).await? {
            let stored = round.image.configs.get(&ConfigResource::group(&*id));
            let mut ours = stored.map(|it| (**it).clone()).unwrap_or_default();
            ours.retain(|key, _| Link::follows_group_setting(key));
            let reads_mirrors = reads.get(&id) == Some(&ConsumedTopics::Mirrors);
            let follows = reads_mirrors && !theirs.is_empty();
            notes.extend(missing_dead_letters(round, source, &id, &theirs).filter(|_| follows));
            // A group without offsets in the source may read any writable topic.
            let may_run_here = has_writable_topic && !reads_mirrors;
            if theirs == ours {
                self.copied.insert(id, theirs);
            } else if follows || ours.is_empty() || (!may_run_here && self.copied.get(&id) == Some(&ours)) {
                changed.push((id, theirs));
            } else if !theirs.is_empty() {
                notes.push(note(NoteKind::GroupSettings, &id, CONFLICT_MESSAGE));
            }
        }
        let mut is_complete = true;
        for groups in changed.chunks(GROUPS_PER_REQUEST) {
            let group_configs = groups.iter().map(|(id, settings)| encode(id, settings)).collect();
            let mut rejected = round.send(LinkSync { group_configs, ..LinkSync::default() }).await?;
            self.copied.extend(groups.iter().filter(|(id, _)| rejected.iter().all(|it| it.subject != *id)).cloned());
            // A group without offsets may be unrelated to this link, so its rejection is only a warning.
            for unused in rejected.iter_mut().filter(|it| reads.get(&it.subject) == Some(&ConsumedTopics::Nothing)) {
                *unused = note(NoteKind::GroupSettings, &unused.subject, &unused.message);
            }
            is_complete &= rejected.iter().all(|it| it.kind != NoteKind::Group.name());
            notes.extend(rejected);
        }
        Ok(is_complete)
    }
}

/// Warns if the link does not copy the group's dead-letter topic. The note omits the topic's name, because users who
/// are not allowed to know the name also see the note.
fn missing_dead_letters(round: &Round<'_>, source: &Source, id: &str, settings: &Settings) -> Option<LinkNote> {
    let topic: &str = settings.get(group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME.name()).filter(|it| !it.is_empty())?;
    let is_selected = source.selection.has_topic(topic) && !source.selection.excludes_topic(topic);
    let message = "The group's dead-letter topic is not copied, so failed jobs would wait after a switch. Add the \
                   topic to the link, or create it in this cluster.";
    (!is_selected && round.image.topic_by_name(topic).is_none()).then(|| note(NoteKind::GroupSettings, id, message))
}

fn encode(group_id: &Str, settings: &Settings) -> SourceGroupConfigs {
    let configs = settings
        .iter()
        .map(|(key, value)| SourceGroupConfig { key: Str::copy_from(key), value: Str::copy_from(value) });
    SourceGroupConfigs { group_id: group_id.clone(), configs: configs.collect() }
}
