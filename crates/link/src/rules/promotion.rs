//! Decides when the topics of a promotion become writable: all together, and only if nothing is missing.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_metadata::{Link, LinkState, MetadataImage, Mirror, NoteKind, TopicImage};
use raftsman_protocol::messages::alter_link::{LinkSync, MirrorUpdate};
use raftsman_protocol::messages::describe_links::{DescribedLink, LinkNote};

use super::account::{Survey, is_about_topic};
use super::progress::{advanced, are_ready};
use super::topics::{SCHEMAS_TOPIC, is_aligned};
use super::{note, reports_of};

/// What one round of the link coordinator has found.
pub struct Promotions<'a> {
    pub image: &'a MetadataImage,
    pub link: &'a Link,
    pub survey: &'a Survey,
    /// The leaders' reports from before and after the group offsets were copied.
    pub reports: [&'a DescribedLink; 2],
    /// Whether the round has added mirror topics, which `image` lacks.
    pub has_new_topics: bool,
    /// Whether the offsets of all groups were copied.
    pub has_offsets: bool,
}

type Member<'a> = (&'a TopicImage, &'a Mirror);

impl Promotions<'_> {
    /// The updates for the promotions that are complete. The others get notes.
    pub fn decide(&self, notes: &mut Vec<LinkNote>) -> LinkSync {
        let (is_whole_link, mut promotions) =
            (self.link.state == LinkState::Promoting, BTreeMap::<_, Vec<Member<'_>>>::new());
        for (topic, mirror) in self.image.mirrors_of(self.link.id) {
            if let Some(id) = self.link.promotion_of(mirror) {
                promotions.entry(id).or_default().push((topic, mirror));
            }
        }
        // The promotion of a link without mirror topics still checks the account.
        if is_whole_link && promotions.is_empty() {
            promotions.insert(0, Vec::new());
        }
        let mut sync = LinkSync::default();
        for members in promotions.values() {
            if self.is_blocked(members, notes) {
                let message = "Not everything that the link selects is copied, so no topic is promoted.";
                let subjects = if is_whole_link { vec![""] } else { members.iter().map(|(it, _)| &*it.name).collect() };
                notes.extend(subjects.into_iter().map(|subject| note(NoteKind::Blocked, subject, message)));
            } else if let Some(updates) =
                self.updates(members, notes).filter(|_| !(is_whole_link && self.has_new_topics))
            {
                sync.updates.extend(updates);
                sync.is_complete = is_whole_link;
            }
        }
        sync
    }

    /// Whether the account has a problem that concerns these topics. Schemas and ACLs concern all topics.
    fn is_blocked(&self, members: &[Member<'_>], notes: &[LinkNote]) -> bool {
        let names = BTreeSet::from_iter(members.iter().map(|(topic, _)| &*topic.name));
        let concerns = |it: &LinkNote| {
            self.link.state == LinkState::Promoting
                || it.subject.is_empty()
                || (is_about_topic(it) && (it.subject == SCHEMAS_TOPIC || names.contains(&*it.subject)))
                || it.topics.iter().any(|topic| names.contains(&**topic))
        };
        notes.iter().any(|it| it.is_problem && concerns(it))
    }

    /// `None` unless all topics are ready.
    fn updates(&self, members: &[Member<'_>], notes: &mut Vec<LinkNote>) -> Option<Vec<MirrorUpdate>> {
        let mut updates = Vec::new();
        for (topic, mirror) in members {
            let [before, after] = self.reports.map(|it| reports_of(it, &topic.name).filter(|it| are_ready(it)));
            let reports = before.and(after).filter(|_| mirror.state == LinkState::Sealing)?;
            if !self.survey.topics.get(&*topic.name).is_some_and(|source| is_aligned(self.image, topic, source)) {
                notes.push(note(
                    NoteKind::Waiting,
                    &topic.name,
                    "The topic's settings or partitions are not copied yet.",
                ));
                return None;
            }
            updates.push(advanced(topic.id, mirror, LinkState::Promoted, reports));
        }
        let obstacle = if !self.has_offsets {
            "Not all group offsets could be copied yet. To leave out a group, use `raftsman link exclude`."
        } else if !members.is_empty() && self.lacks_schemas() {
            "The copy of _schemas has not caught up."
        } else {
            return Some(updates);
        };
        notes.push(note(NoteKind::Waiting, "", obstacle));
        None
    }

    fn lacks_schemas(&self) -> bool {
        let mirror = self.image.topic_ids.get(SCHEMAS_TOPIC).and_then(|id| self.image.read_only_mirror(*id));
        match reports_of(self.reports[1], SCHEMAS_TOPIC) {
            Some(reports) => mirror.is_some() && reports.iter().any(|it| it.lag != 0),
            // This round has only just created the mirror topic.
            None => self.has_new_topics && self.survey.topics.contains_key(SCHEMAS_TOPIC),
        }
    }
}
