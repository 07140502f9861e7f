//! The *account* of a link classifies each source topic in scope as one of these:
//!
//! - a mirror topic, whose leaders report its state;
//! - *released*: promoted or failed over at known offsets, and perhaps deleted here since. A failed-over topic is a
//!   problem while the link continues, unless it has switched cleanly at the source's present end;
//! - excluded by the operator, with a note;
//! - a problem, with a note that says so. This is the default for a topic that is none of the above.
//!
//! `describe`, `health`, the metrics and the exit codes all derive from the mirror topics and these notes.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_metadata::{DeletedMirror, Link, LinkState, MetadataImage, NoteKind, features};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_link::{GrownTopic, SourceTopic};
use raftsman_protocol::messages::describe_links::{DescribedLink, LinkNote};
use raftsman_types::{Offset, TopicId};

use super::note;
use super::topics::Selection;
use crate::error::SourceError;

/// The source's topics.
#[derive(Default)]
pub struct Survey {
    pub cluster_id: Str,
    /// The selected and the mirrored topics that the link can read.
    pub topics: BTreeMap<Str, SourceTopic>,
    /// The IDs of the source's topics, or `None` for a mirrored topic that the source says does not exist.
    pub topic_ids: BTreeMap<Str, Option<TopicId>>,
    /// Whether some groups are known to have no coordinator.
    pub has_offline_groups: bool,
}

/// The high watermarks of each topic's partitions in the source, or why they are unknown.
pub type SourceEnds = BTreeMap<Str, Result<Vec<Offset>, SourceError>>;

/// How a link uses its source cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SourceUse {
    Copied,
    /// The source is used only to maintain the account, after a promotion or during a pause.
    Watched,
    None,
}

pub fn source_use(image: &MetadataImage, link: &Link) -> SourceUse {
    let has = |state: fn(LinkState) -> bool| image.mirrors.values().any(|it| it.link_id == link.id && state(it.state));
    if link.state.copies() || has(|state| state.follows() || state == LinkState::Recopying) {
        SourceUse::Copied
    } else if matches!(link.state, LinkState::Promoted | LinkState::Paused) {
        SourceUse::Watched
    } else {
        SourceUse::None
    }
}

struct Released {
    copy: DeletedMirror,
    is_deleted: bool,
    is_excluded: bool,
}

/// The classification of a link's topics according to the metadata.
pub struct Account<'a> {
    name: &'a str,
    link: &'a Link,
    read_only: BTreeSet<&'a str>,
    /// The notes for the growth of source topics that is stored in the metadata.
    known_growth: Vec<LinkNote>,
    released: BTreeMap<&'a str, Released>,
}

impl<'a> Account<'a> {
    pub fn of(image: &'a MetadataImage, name: &'a str, link: &'a Link, selection: &Selection) -> Account<'a> {
        let known_growth = known_growth(name, link, selection);
        let mut account = Account { name, link, known_growth, read_only: BTreeSet::new(), released: BTreeMap::new() };
        let released =
            |topic: &str, copy, is_deleted| Released { copy, is_deleted, is_excluded: selection.excludes_topic(topic) };
        for (topic, copy) in image.deleted_mirrors_of(link.id) {
            account.released.insert(topic, released(topic, (**copy).clone(), true));
        }
        for (topic, mirror) in image.mirrors_of(link.id) {
            if mirror.state.is_writable() {
                account.released.insert(&topic.name, released(&topic.name, DeletedMirror::of(mirror), false));
            } else {
                account.read_only.insert(&topic.name);
            }
        }
        account
    }

    /// The sorted names of the topics that are in scope even if the link's pattern no longer matches them.
    pub fn names(&self) -> Vec<Str> {
        let released = self.released.iter().filter(|(_, it)| !it.is_excluded).map(|(name, _)| *name);
        BTreeSet::from_iter(released.chain(self.read_only.iter().copied())).into_iter().map(Str::copy_from).collect()
    }

    /// The released copy of a source topic. A topic that was deleted here and recreated in the source is a new topic.
    fn released(&self, source: &SourceTopic) -> Option<&Released> {
        self.released.get(&*source.name).filter(|it| !it.is_deleted || it.copy.has_source(TopicId(source.topic_id)))
    }

    /// The source topics that the link has never copied.
    pub fn unmirrored<'s>(&'s self, survey: &'s Survey) -> impl Iterator<Item = &'s SourceTopic> {
        survey.topics.values().filter(|it| !self.read_only.contains(&*it.name) && self.released(it).is_none())
    }

    /// The source topics whose new records the link would not copy.
    pub fn watched<'s>(&self, survey: &'s Survey) -> Vec<&'s SourceTopic> {
        let is_watched = |source: &&SourceTopic| {
            !self.read_only.contains(&*source.name)
                && (self.released(source).is_some() || self.link.state == LinkState::Promoted)
        };
        survey.topics.values().filter(is_watched).collect()
    }

    /// Adds a note for every topic that the `latest` metadata and the notes do not account for.
    pub fn complete(&self, latest: &MetadataImage, survey: &Survey, ends: &SourceEnds, notes: &mut Vec<LinkNote>) {
        notes.retain(|it| it.kind != NoteKind::Setting.name() || !self.released.contains_key(&*it.subject));
        for unreadable in notes.iter_mut().filter(|it| it.is_problem && !survey.topics.contains_key(&it.subject)) {
            if is_about_topic(unreadable) && self.released.contains_key(&*unreadable.subject) {
                // The owner of a promoted topic may revoke the link's permissions.
                let is_denied = unreadable.kind == NoteKind::Permission.name();
                *unreadable = self.unchecked_note(&unreadable.subject, &unreadable.message);
                unreadable.is_problem &= !is_denied;
            }
        }
        for source in self.watched(survey) {
            notes.extend(match ends.get(&source.name) {
                Some(Ok(ends)) => {
                    let (missing, cause) = self.growth(source, ends);
                    (missing > 0).then(|| growth_note(self.name, self.link, &source.name, cause, missing))
                }
                Some(Err(why)) => Some(self.unchecked_note(&source.name, &why.to_string())),
                None => Some(self.unchecked_note(&source.name, "the source did not respond")),
            });
        }
        let grown = notes.iter().filter(|it| it.kind == NoteKind::SourceGrew.name());
        let grown = BTreeSet::from_iter(grown.map(|it| it.subject.clone()));
        notes.extend(self.known_growth.iter().filter(|it| !grown.contains(&it.subject)).cloned());
        notes.extend(self.failed_over_notes(latest, survey, ends));
        let message = format!(
            "The topic was deleted here after it became writable. To copy it again, run `raftsman link recopy {} \
             --topic TOPIC`.",
            self.name
        );
        let deleted = survey.topics.values().filter(|it| self.released(it).is_some_and(|it| it.is_deleted));
        notes.extend(deleted.map(|it| note(NoteKind::Deleted, &it.name, &message)));
        let missing = self.missing_topic_notes(latest, survey, notes);
        notes.extend(missing);
    }

    /// The notes for topics that were failed over while the rest of the link continues.
    fn failed_over_notes(&self, latest: &MetadataImage, survey: &Survey, ends: &SourceEnds) -> Vec<LinkNote> {
        let continues = matches!(self.link.state, LinkState::Following | LinkState::Paused | LinkState::Promoting);
        // Without exclusions, the operator could not accept the problem.
        if !continues || !features::has_link_accounts(latest) {
            return Vec::new();
        }
        let message = format!(
            "The topic was failed over, so its records and group offsets may differ from the source's. To follow the \
             source again, run `raftsman link rewind {name} --topic TOPIC`. To keep the topic as it is here, run \
             `raftsman link exclude {name} --topic TOPIC`.",
            name = self.name
        );
        let left = survey.topics.values().filter(|it| self.released(it).is_some_and(|it| it.copy.is_failed_over));
        let noted = |source: &SourceTopic| {
            let is_problem = !has_all_records(latest, source, ends);
            LinkNote { is_problem, ..note(NoteKind::FailedOver, &source.name, &message) }
        };
        left.map(noted).collect()
    }

    /// The grown source topics that the notes report as problems, and that are not yet stored in the metadata.
    pub fn new_growth(&self, survey: &Survey, ends: &SourceEnds, notes: &[LinkNote]) -> Vec<GrownTopic> {
        let grown = notes.iter().filter(|it| it.is_problem && it.kind == NoteKind::SourceGrew.name());
        let measured = |name: &Str| {
            let (missing_offsets, _) = self.growth(survey.topics.get(name)?, ends.get(name)?.as_ref().ok()?);
            Some(GrownTopic { name: name.clone(), missing_offsets })
        };
        let unknown = grown.map(|it| &it.subject).filter(|name| !self.link.grown_topics.contains_key(&***name));
        unknown.filter_map(measured).collect()
    }

    fn missing_topic_notes(&self, latest: &MetadataImage, survey: &Survey, notes: &[LinkNote]) -> Vec<LinkNote> {
        let is_explanation =
            |it: &&LinkNote| is_about_topic(it) && (it.is_problem || it.kind == NoteKind::Unchecked.name());
        let explained = BTreeSet::from_iter(notes.iter().filter(is_explanation).map(|it| &*it.subject));
        let is_copied = |name: &str, id: TopicId| {
            let mirror = latest.topic_ids.get(name).and_then(|id| latest.mirrors.get(id));
            mirror.is_some_and(|it| it.link_id == self.link.id)
                || self.released.get(name).is_some_and(|it| it.copy.has_source(id))
        };
        let (kind, message) = match self.link.state {
            // A promoted link watches these topics, and reports their growth instead.
            LinkState::Promoted => return Vec::new(),
            state if state.copies() => (NoteKind::Topic, "The mirror topic has not been created yet."),
            LinkState::Paused => (NoteKind::Topic, "The topic is not copied. Resume the link, or exclude the topic."),
            _ => (NoteKind::Waiting, "The topic is not copied, because the link is not following its source."),
        };
        let existing = survey.topic_ids.iter().filter_map(|(name, id)| Some((&**name, (*id)?)));
        let missing = existing.filter(|(name, id)| !is_copied(name, *id) && !explained.contains(name));
        missing.map(|(name, _)| note(kind, name, message)).collect()
    }

    fn unchecked_note(&self, topic: &str, why: &str) -> LinkNote {
        let message = format!("It is unknown whether the source topic has new records: {why}");
        LinkNote { is_problem: self.link.state.copies(), ..note(NoteKind::Unchecked, topic, &message) }
    }

    /// How many of the source's offsets are missing here, and why.
    fn growth(&self, source: &SourceTopic, ends: &[Offset]) -> (Offset, &'static str) {
        let (copied, cause) = match self.released(source) {
            Some(it) if it.copy.has_source(TopicId(source.topic_id)) => {
                (&it.copy.ends[..], "The source topic has grown since the link stopped copying it")
            }
            Some(_) => (&[][..], "The source topic was created again after the link stopped copying it"),
            None => (&[][..], "The source topic was created after the link was promoted"),
        };
        let grown = ends.iter().enumerate().map(|(index, end)| end - copied.get(index).unwrap_or(&0));
        (grown.fold(0, |sum: Offset, grown| sum.saturating_add(grown.max(0))), cause)
    }
}

/// Whether a writable topic has received every record of its source. The `deleted_records` module checks that the
/// records still exist.
fn has_all_records(image: &MetadataImage, source: &SourceTopic, ends: &SourceEnds) -> bool {
    let Some(mirror) = image.topic_ids.get(&*source.name).and_then(|id| image.mirrors.get(id)) else { return false };
    let Some(Ok(source_ends)) = ends.get(&source.name) else { return false };
    let has_same_ends = mirror.ends.iter().map(|end| &end.offset).eq(source_ends);
    mirror.has_switched_cleanly() && mirror.has_source(TopicId(source.topic_id)) && has_same_ends
}

/// The notes for the grown source topics that are stored in the metadata. They are available without the source.
pub fn known_growth(name: &str, link: &Link, selection: &Selection) -> Vec<LinkNote> {
    let cause = "An earlier check found records in the source topic that the link has not copied";
    let grown = link.grown_topics.iter().filter(|(topic, _)| !selection.excludes_topic(topic));
    grown.map(|(topic, missing)| growth_note(name, link, topic, cause, *missing)).collect()
}

fn growth_note(name: &str, link: &Link, topic: &str, cause: &str, missing: Offset) -> LinkNote {
    let message = format!(
        "{cause}. Offsets that are missing here: {missing}. Stop its producers in the source cluster. To accept the \
         loss, run `raftsman link exclude {name} --topic {topic}`."
    );
    // A failover of the whole link accepts that records are missing.
    let is_problem = !matches!(link.state, LinkState::FailingOver | LinkState::FailedOver);
    LinkNote { is_problem, ..note(NoteKind::SourceGrew, topic, &message) }
}

pub fn is_about_topic(note: &LinkNote) -> bool {
    NoteKind::from_name(&note.kind).is_some_and(NoteKind::is_about_topic)
}

/// Whether a link in the opposite direction could explain the note.
pub fn may_be_own_topic(note: &LinkNote) -> bool {
    matches!(NoteKind::from_name(&note.kind), Some(NoteKind::NameTaken | NoteKind::SourceGrew | NoteKind::FailedOver))
}

/// Turns the notes about source topics that mirror this cluster's own topics into exclusions. Two clusters can follow
/// each other, and such a topic has nothing to copy.
pub fn exclude_own_topics(image: &MetadataImage, source_links: &[DescribedLink], notes: &mut [LinkNote]) {
    let mirrors = source_links.iter().flat_map(|link| &link.topics);
    let own = mirrors.filter(|it| {
        LinkState::from_name(&it.state).is_some_and(|state| state.follows() || state == LinkState::Paused)
            && image.topic_ids.get(&*it.name) == Some(&TopicId(it.source_topic_id))
    });
    let own = BTreeSet::from_iter(own.map(|it| &it.name));
    for own_note in notes.iter_mut().filter(|it| may_be_own_topic(it) && own.contains(&it.subject)) {
        *own_note =
            note(NoteKind::Excluded, &own_note.subject, "The source topic is a mirror of this cluster's topic.");
    }
}
