//! The two tasks of the link coordinator. [`advance`] never contacts the source cluster, so that a
//! failover does not wait for it. Both start each round from the metadata.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_metadata::{CopyFailure, Link, LinkAction, LinkState, MetadataImage, Mirror, NoteKind, TopicImage};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_link::{AlterLinkRequest, AlterNote, LinkSync, MirrorUpdate, UpdatedFailure};
use raftsman_protocol::messages::describe_links::{DescribedLink, LinkNote};
use raftsman_types::TopicId;
use tokio::time::{Instant, sleep, timeout};

use crate::offsets::OffsetCopier;
use crate::rules::progress::{advanced, are_ready, link_coordinator, local_step, unchanged};
use crate::rules::topics::{SCHEMAS_TOPIC, is_aligned, tombstone_retention_ms};
use crate::rules::{is_omission, note};
use crate::running::RunningLink;
use crate::source::{Source, Survey};
use crate::status::{add_reports, describe_link, reports_of};

/// The time between rounds while a user waits for them.
const BUSY_INTERVAL: Duration = Duration::from_millis(200);

/// The shortest time between rounds. It also lets the leaders apply a new state.
const ROUND_BACKOFF: Duration = Duration::from_millis(50);

/// Rounds may be incomplete for this long, plus two sync intervals, before that is an error.
const OMISSION_GRACE: Duration = Duration::from_secs(5);

/// Keeps a request within the controller's size limit. Later rounds send the other topics.
pub(crate) const TOPICS_PER_SYNC: usize = 5_000;

/// The metadata on which one round is based.
struct Round<'a> {
    running: &'a RunningLink,
    image: &'a MetadataImage,
    link: &'a Link,
    /// The read-only topics, ordered by name.
    mirrors: Vec<(&'a Arc<TopicImage>, &'a Arc<Mirror>)>,
}

impl<'a> Round<'a> {
    /// `None` unless this broker is the link coordinator.
    fn begin(running: &'a RunningLink, image: &'a MetadataImage) -> Option<Round<'a>> {
        let is_running = |link: &&Arc<Link>| link.id == running.link.id && link.settings == running.link.settings;
        let link = image
            .links
            .get(&running.name)
            .filter(is_running)
            .filter(|_| link_coordinator(image) == Some(running.host.node_id))?;
        let mut mirrors = image.mirrors_of(link.id);
        mirrors.retain(|(_, mirror)| !mirror.state.is_writable());
        Some(Round { running, image, link, mirrors })
    }

    /// Whether a topic without failures is in such a state.
    fn has(&self, state: fn(LinkState) -> bool) -> bool {
        self.mirrors.iter().any(|(_, it)| state(it.state) && it.failures.is_empty())
    }

    /// Whether the link has made the topic writable.
    fn has_released(&self, topic: &str) -> bool {
        let mirror = self.image.topic_ids.get(topic).and_then(|id| self.image.mirrors.get(id));
        mirror.is_some_and(|it| it.link_id == self.link.id && it.state.is_writable())
    }

    async fn status(&self) -> DescribedLink {
        let mut status = describe_link(self.image, &self.running.name, self.link, Some(self.running));
        add_reports(&self.running.host, self.image, std::slice::from_mut(&mut status)).await;
        status
    }

    async fn send(&self, sync: LinkSync) -> Result<Vec<LinkNote>, String> {
        if sync == LinkSync::default() {
            return Ok(Vec::new());
        }
        let sync = LinkSync {
            source_cluster_id: Str::copy_from(&self.link.source_cluster_id),
            link_epoch: self.link.epoch,
            ..sync
        };
        let (name, action) = (Str::copy_from(&self.running.name), LinkAction::Sync.name().into());
        let response =
            self.running.host.cluster.alter(AlterLinkRequest { name, action, sync, ..Default::default() }).await?;
        Ok(response
            .notes
            .into_iter()
            .map(|AlterNote { kind, subject, message }| LinkNote { kind, subject, message })
            .collect())
    }
}

/// Waits for the next round, which starts early if links or their coordinator change.
async fn pause(running: &RunningLink, seen: &MetadataImage, is_busy: bool) {
    let (mut images, interval) = (running.host.images.clone(), running.host.sync_interval);
    let states = |image: &MetadataImage| Vec::from_iter(image.mirrors.values().map(|mirror| mirror.epoch));
    let before = (states(seen), link_coordinator(seen));
    let changed = async {
        images.wait_for(|it| it.links != seen.links || (states(it), link_coordinator(it)) != before).await.is_ok()
    };
    let _expired = timeout(if is_busy { interval.min(BUSY_INTERVAL) } else { interval }, changed).await;
    sleep(ROUND_BACKOFF).await;
}

/// Stores what the leaders report, and takes the steps that need nothing else.
pub(crate) async fn advance(running: Arc<RunningLink>) {
    loop {
        let (image, mut is_busy) = (running.host.image(), false);
        if let Some(round) = Round::begin(&running, &image).filter(|round| !round.mirrors.is_empty()) {
            let (status, mut sync) = (round.status().await, LinkSync::default());
            for (topic, mirror) in &round.mirrors {
                let retention_ms = tombstone_retention_ms(&image, &topic.name, mirror);
                sync.updates.extend(
                    reports_of(&status, &topic.name).and_then(|it| local_step(topic.id, mirror, retention_ms, it)),
                );
            }
            if let Err(error) = round.send(sync).await {
                tracing::info!(link = %running.name, "storing the link's progress will be retried: {error}");
            }
            is_busy = round.has(|state| !matches!(state, LinkState::Following | LinkState::Paused));
        }
        pause(&running, &image, is_busy).await;
    }
}

/// Copies everything but the records, and completes promotions.
pub(crate) async fn synchronize(running: Arc<RunningLink>) {
    let mut state = Synchronizer::default();
    loop {
        let (image, mut is_busy) = (running.host.image(), false);
        let needs_source = |state: LinkState| state.follows() || state == LinkState::Recopying;
        match Round::begin(&running, &image) {
            Some(round) if round.link.state.copies() || round.mirrors.iter().any(|(_, it)| needs_source(it.state)) => {
                running.sync.lock().get_or_insert_default().synced_at.get_or_insert_with(Instant::now);
                let outcome = state.run(&round).await;
                is_busy =
                    round.has(|state| matches!(state, LinkState::Sealing | LinkState::Recopying)) && outcome.is_ok();
                record(&running, outcome);
            }
            round => {
                state = Synchronizer::default();
                let mut status = running.sync.lock();
                *status = status.take().filter(|_| round.is_some());
                if let Some(status) = &mut *status {
                    (status.synced_at, status.error) = (None, None);
                    status.notes.retain(|note| note.kind != NoteKind::Waiting.name());
                }
            }
        }
        pause(&running, &image, is_busy).await;
    }
}

fn record(running: &RunningLink, outcome: Result<Synced, String>) {
    let mut status = running.sync.lock();
    let status = status.get_or_insert_default();
    let error = match outcome {
        Ok(Synced { notes, omitted }) => {
            status.notes = notes;
            if omitted.is_none() {
                status.synced_at = Some(Instant::now());
            }
            let grace = OMISSION_GRACE + 2 * running.host.sync_interval;
            let lasting = omitted.filter(|_| status.synced_at.is_some_and(|at| at.elapsed() > grace));
            // Only the notes name topics, because they are filtered by the reader's permissions.
            lasting.map(|what| format!("some {what} are left out; see the notes of `raftsman link describe`"))
        }
        Err(error) => Some(error),
    };
    match (&error, &status.error) {
        (None, Some(_)) => tracing::info!(link = %running.name, "the link copies topics and group offsets again"),
        (Some(error), None) => {
            tracing::warn!(link = %running.name, "the link cannot copy topics and group offsets: {error}");
        }
        _ => {}
    }
    status.error = error;
}

/// The result of a round in which the source responded.
struct Synced {
    notes: Vec<LinkNote>,
    /// What the round should have copied, but could not.
    omitted: Option<&'static str>,
}

#[derive(Default)]
struct Synchronizer {
    /// Dropped after an error, so that the next round reads renewed certificates.
    source: Option<Source>,
    offsets: OffsetCopier,
    /// The topic IDs of the previous survey. One source broker with old metadata must not fail a topic.
    topic_ids: BTreeMap<Str, Option<TopicId>>,
}

impl Synchronizer {
    /// The order matters for a promotion: the leaders have stopped before the source's partition
    /// counts and group offsets are read, and the source has not grown afterwards.
    async fn run(&mut self, round: &Round<'_>) -> Result<Synced, String> {
        let source = Source::of(round.running, self.source.take()).await?;
        let (mut status, mut notes) = (round.status().await, Vec::new());
        let names: Vec<_> = round.mirrors.iter().map(|(topic, _)| Str::copy_from(&topic.name)).collect();
        let survey = source.survey(&names, &mut notes).await?;
        // The link no longer needs access to the source of a writable topic.
        notes.retain(|it| !round.has_released(&it.subject));
        let mut sync = self.changes(round, &survey, &status, &mut notes);
        source.add_access(&round.link.settings, &mut sync, &mut notes).await?;
        notes.extend(round.send(sync).await?);
        let has_omissions = notes.iter().any(is_omission);
        if round.link.state == LinkState::Promoting && round.mirrors.is_empty() {
            if has_omissions {
                let message = "Not everything that the link selects is copied. Fix the cause, or finish without \
                               the rest with `raftsman link failover`.";
                notes.push(note(NoteKind::Waiting, "", message));
            } else {
                // The command reads the notes as soon as the link is promoted.
                round.running.sync.lock().get_or_insert_default().notes.clone_from(&notes);
                round.send(LinkSync { is_complete: true, ..Default::default() }).await?;
            }
        }

        // The offsets of a recreated topic do not belong to the copy.
        status.topics.retain(|it| {
            let mirror = round.image.topic_ids.get(&*it.name).and_then(|id| round.image.mirrors.get(id));
            mirror
                .zip(survey.topic_ids.get(&it.name).copied().flatten())
                .is_some_and(|(mirror, id)| mirror.has_source(id))
        });
        let is_sealing = round.has(|state| state == LinkState::Sealing);
        let groups = source.groups(is_sealing, &mut notes).await?;
        if survey.has_offline_groups {
            notes.push(note(NoteKind::Unreachable, "__consumer_offsets", "A source partition has no leader."));
        }
        let has_all_groups = notes.iter().all(|it| it.kind != NoteKind::Unreachable.name());
        let has_offsets = self.offsets.copy(&round.running.host, round.image, &status, groups, &mut notes).await;
        if is_sealing && has_all_groups && has_offsets && !self.offsets.has_lost_group {
            let updates = promotions(round, &survey, [&status, &round.status().await], &mut notes);
            round.send(LinkSync { updates, ..Default::default() }).await?;
        } else if is_sealing {
            let message =
                "Not all group offsets could be copied yet. To leave out a group, change the link's group pattern.";
            notes.push(note(NoteKind::Waiting, "", message));
        }
        (self.source, self.topic_ids) = (Some(source), survey.topic_ids);
        let groups = (!has_all_groups || !has_offsets).then_some("group offsets");
        Ok(Synced { notes, omitted: has_omissions.then_some("topics, settings or ACLs").or(groups) })
    }

    /// How the source's topics differ from the metadata.
    fn changes(
        &self,
        round: &Round<'_>,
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
                    note(NoteKind::Waiting, &topic.name, "The old copy is kept until the source topic can be read.")
                }));
            } else if mirror.state.follows() {
                sync.topics.extend(source.filter(|source| !is_aligned(image, topic, source)).cloned());
                let confirmed = id.filter(|_| id == self.topic_ids.get(&*topic.name));
                sync.updates.extend(confirmed.and_then(|id| topic_failure(topic.id, mirror, *id)));
            }
        }
        if round.link.state.copies() {
            let others = survey.topics.values().filter(|source| reports_of(status, &source.name).is_none());
            let (taken, new): (Vec<_>, Vec<_>) =
                others.cloned().partition(|it| image.topic_ids.contains_key(&*it.name));
            // The controller has the note for a name that is taken.
            sync.topics.extend(new.into_iter().chain(taken));
        }
        sync.topics.truncate(TOPICS_PER_SYNC);
        sync
    }
}

/// Sets the failure of a whole topic, or clears it if the source topic is back.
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

/// The topics that can become writable, given the reports from before and after the copy of the group offsets.
fn promotions(
    round: &Round<'_>,
    survey: &Survey,
    [before, after]: [&DescribedLink; 2],
    notes: &mut Vec<LinkNote>,
) -> Vec<MirrorUpdate> {
    let follows_schemas = round.mirrors.iter().any(|(topic, _)| &*topic.name == SCHEMAS_TOPIC);
    let lacks_schemas =
        follows_schemas && reports_of(after, SCHEMAS_TOPIC).is_some_and(|all| all.iter().any(|it| it.lag != 0));
    let promoting = round.mirrors.iter().filter(|(_, mirror)| mirror.state.is_promoting()).count();
    let mut updates = Vec::new();
    for (topic, mirror) in round.mirrors.iter().filter(|(_, mirror)| mirror.state == LinkState::Sealing) {
        let [Some(_), Some(reports)] = [before, after].map(|it| reports_of(it, &topic.name).filter(|it| are_ready(it)))
        else {
            continue;
        };
        let obstacle = if !survey.topics.get(&*topic.name).is_some_and(|source| is_aligned(round.image, topic, source))
        {
            "The topic's settings or partitions are not copied yet."
        } else if lacks_schemas {
            "The copy of _schemas has not caught up."
        } else if &*topic.name == SCHEMAS_TOPIC && promoting > 1 {
            "The schemas are promoted after the other topics."
        } else {
            updates.push(advanced(topic.id, mirror, LinkState::Promoted, reports));
            continue;
        };
        notes.push(note(NoteKind::Waiting, &topic.name, obstacle));
    }
    updates
}
