//! One round in which the link coordinator compares this cluster with the source.

use std::collections::BTreeMap;

use raftsman_metadata::{CopyFailure, Link, LinkState, Mirror, NoteKind, features};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_link::{LinkSync, MirrorUpdate, UpdatedFailure};
use raftsman_protocol::messages::describe_links::{DescribedLink, LinkNote};
use raftsman_types::TopicId;

use crate::deleted_records::report_deleted_records;
use crate::error::LinkError;
use crate::group_settings::{SettingsCopier, consumed_topics};
use crate::late_commits::{LateCommits, promoted_offsets};
use crate::offsets::{CopiedGroups, OffsetCopier};
use crate::round::Round;
use crate::rules::account::{Account, Survey, exclude_own_topics, may_be_own_topic};
use crate::rules::progress::{advanced, are_ready, unchanged};
use crate::rules::promotion::Promotions;
use crate::rules::topics::is_aligned;
use crate::rules::{has_all_groups, is_omission, note, reports_of};
use crate::source::Source;

/// The result of a round in which the source responded.
pub(crate) struct Synced {
    pub notes: Vec<LinkNote>,
    pub following_groups: Vec<Str>,
    /// What the round failed to copy.
    pub omitted: Option<&'static str>,
}

#[derive(Default)]
pub(crate) struct Synchronizer {
    /// Dropped after an error, so that the next round reads renewed certificates.
    source: Option<Source>,
    pub offsets: OffsetCopier,
    group_settings: SettingsCopier,
    late_commits: LateCommits,
    /// The topic IDs of the previous survey. A change must appear in two surveys, so that one source broker with stale
    /// metadata cannot fail a topic.
    topic_ids: BTreeMap<Str, Option<TopicId>>,
}

impl Synchronizer {
    pub fn new(link: &Link) -> Synchronizer {
        Synchronizer { offsets: OffsetCopier::restore(link), ..Synchronizer::default() }
    }

    pub fn disconnect(&mut self) {
        self.source = None;
        self.topic_ids.clear();
    }

    /// Runs one round. The order of the steps matters for a promotion: the leaders must have stopped before the
    /// source's partition counts and group offsets are read, and the source must not have grown afterwards.
    pub async fn run(&mut self, round: &Round<'_>) -> Result<Synced, LinkError> {
        let source = Source::reuse_or_connect(round.running, self.source.take()).await?;
        let (mut status, mut notes) = (round.status().await, Vec::new());
        let account = Account::of(round.image, &round.running.name, round.link, &source.selection);
        let survey = source.survey(&account.names(), &mut notes).await?;
        let mut sync = self.changes(round, &account, &survey, &status, &mut notes);
        if round.link.state.copies() || round.has_topic_in(LinkState::is_promoting) {
            source.add_access(&round.link.settings, &mut sync, &mut notes).await?;
        }
        notes.extend(round.send(sync).await?);
        let ends = source.high_watermarks(account.watched(&survey)).await;
        let latest = round.running.host.image();
        account.complete(&latest, &survey, &ends, &mut notes);
        if notes.iter().any(may_be_own_topic) {
            exclude_own_topics(&latest, &source.links().await?, &mut notes);
        }
        if features::has_link_accounts(&latest) {
            let grown_topics = account.new_growth(&survey, &ends, &notes);
            round.send(LinkSync { grown_topics, ..LinkSync::default() }).await?;
        }
        report_deleted_records(round, &source, &survey, &mut notes).await;

        // The offsets of a recreated topic do not belong to the copy.
        status.topics.retain(|it| {
            let mirror = round.image.topic_ids.get(&*it.name).and_then(|id| round.image.mirrors.get(id));
            mirror
                .zip(survey.topic_ids.get(&it.name).copied().flatten())
                .is_some_and(|(mirror, id)| mirror.has_source(id))
        });
        let groups = self.copy_groups(round, &source, &survey, &status, &mut notes).await?;
        if round.link.state == LinkState::Promoting || round.has_topic_in(LinkState::is_promoting) {
            let promotions = Promotions {
                image: round.image,
                link: round.link,
                survey: &survey,
                reports: [&status, &round.status().await],
                has_new_topics: latest.mirrors_of(round.link.id).len() != round.image.mirrors_of(round.link.id).len(),
                has_offsets: groups.is_complete && !groups.has_lost_group,
            };
            round.send(promotions.decide(&mut notes)).await?;
        }
        (self.source, self.topic_ids) = (Some(source), survey.topic_ids);
        let omitted = notes.iter().any(is_omission).then_some("topics, settings or ACLs");
        let omitted = omitted.or((!groups.is_complete).then_some("group offsets"));
        Ok(Synced { notes, following_groups: groups.following, omitted })
    }

    async fn copy_groups(
        &mut self,
        round: &Round<'_>,
        source: &Source,
        survey: &Survey,
        status: &DescribedLink,
        notes: &mut Vec<LinkNote>,
    ) -> Result<CopiedGroups, LinkError> {
        let has_offsets = |mirror: &Mirror| mirror.state.follows() || mirror.has_switched_cleanly();
        if !round.image.mirrors.values().any(|it| it.link_id == round.link.id && has_offsets(it)) {
            return Ok(CopiedGroups { is_complete: true, ..CopiedGroups::default() });
        }
        let mut groups = source.groups(round.has_topic_in(|state| state == LinkState::Sealing), notes).await?;
        if survey.has_offline_groups {
            notes.push(note(NoteKind::Unreachable, "__consumer_offsets", "A source partition has no leader."));
        }
        let promoted = promoted_offsets(round, status, &groups);
        let reads = consumed_topics(round, &groups);
        if self.offsets.removes_offsets(round, status) && has_all_groups(notes) {
            let redrives = source.missing_redrive_groups(&groups).await?;
            groups.extend(redrives);
        }
        let mut copied = self.offsets.copy(round, status, groups, notes).await;
        let late = self.late_commits.check(round, &source.selection, promoted, &mut copied, notes).await;
        if features::has_link_accounts(round.image) {
            let moved_offsets = self.offsets.changed_moves(round.link, late);
            round.send(LinkSync { moved_offsets, ..LinkSync::default() }).await?;
        }
        copied.is_complete &= self.group_settings.copy(round, source, reads, notes).await?;
        Ok(copied)
    }

    /// How the source's topics differ from the metadata.
    fn changes(
        &self,
        round: &Round<'_>,
        account: &Account<'_>,
        survey: &Survey,
        status: &DescribedLink,
        notes: &mut Vec<LinkNote>,
    ) -> LinkSync {
        let (image, mut sync) = (round.image, LinkSync::default());
        for (topic, mirror) in &round.mirrors {
            let (source, id) = (survey.topics.get(&*topic.name), survey.topic_ids.get(&*topic.name));
            if mirror.state == LinkState::Recopying {
                let reports = reports_of(status, &topic.name).filter(|reports| are_ready(reports));
                sync.updates.extend(reports.map(|it| advanced(topic.id, mirror, LinkState::Following, it)));
                sync.topics.extend(source.cloned());
                notes.extend(source.is_none().then(|| {
                    let message = "The old copy is kept until the source topic can be read.";
                    LinkNote { is_problem: true, ..note(NoteKind::Waiting, &topic.name, message) }
                }));
            } else if mirror.state.follows() {
                sync.topics.extend(source.filter(|source| !is_aligned(image, topic, source)).cloned());
                let confirmed = id.filter(|_| id == self.topic_ids.get(&*topic.name));
                sync.updates.extend(confirmed.and_then(|id| topic_failure(topic.id, mirror, *id)));
            }
        }
        if round.link.state.copies() {
            // The controller returns the note for a topic name that is already taken.
            sync.topics.extend(account.unmirrored(survey).cloned());
        }
        sync
    }
}

/// Sets the failure of a whole topic, or clears the failure if the source topic exists again.
fn topic_failure(topic_id: TopicId, mirror: &Mirror, source_id: Option<TopicId>) -> Option<MirrorUpdate> {
    let present = mirror.failures.get(&Mirror::ALL_PARTITIONS).copied();
    let failure = match source_id {
        None => Some(CopyFailure::SourceDeleted),
        Some(id) if !mirror.has_source(id) || (present.is_some() && mirror.source_topic_id == TopicId::ZERO) => {
            Some(CopyFailure::SourceRecreated)
        }
        Some(_) => None,
    };
    let failures =
        vec![UpdatedFailure { partition: Mirror::ALL_PARTITIONS, failure: failure.map_or(0, CopyFailure::code) }];
    (failure != present).then(|| MirrorUpdate { failures, ..unchanged(topic_id, mirror) })
}
