//! The two tasks of the link coordinator. [`advance`] never contacts the source cluster, so that a
//! failover does not wait for it.

use std::sync::Arc;
use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_metadata::{LinkState, NoteKind};
use raftsman_protocol::messages::alter_link::LinkSync;
use tokio::sync::Notify;

use crate::error::LinkError;
use crate::late_commits::known_late_commits;
use crate::rewind::{cap_offsets, lower_offsets};
use crate::round::{Round, wait_for_next_round};
use crate::rules::account::{SourceUse, known_growth, source_use};
use crate::rules::progress::local_step;
use crate::rules::topics::{Selection, tombstone_retention_ms};
use crate::rules::{note, reports_of};
use crate::running::{RunningLink, SyncStatus};
use crate::synchronizer::{Synced, Synchronizer};

/// Rounds may be incomplete for this long, plus two sync intervals, before the link reports an error.
const OMISSION_GRACE: Duration = Duration::from_secs(5);

/// Stores the leaders' reports in the metadata, and makes the state transitions that do not need the source cluster.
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
            lower_offsets(&running, &image, &mut sync.updates).await;
            cap_offsets(&running, &image, &sync.updates).await;
            if let Err(error) = round.send(sync).await {
                tracing::info!(link = %running.name, "storing the link's progress will be retried: {error}");
            }
            is_busy = round.has_topic_in(|state| !matches!(state, LinkState::Following | LinkState::Paused));
        }
        wait_for_next_round(&running, &image, is_busy, &Notify::new()).await;
    }
}

/// Copies everything except the records, maintains the link's account (see `rules::account`), and completes promotions.
pub(crate) async fn synchronize(running: Arc<RunningLink>) {
    let mut state = None;
    loop {
        let (started, image, mut is_busy) = (Instant::now(), running.host.image(), false);
        if let Some(round) = Round::begin(&running, &image) {
            let used = source_use(&image, round.link);
            running.sync.lock().get_or_insert_with(|| first_status(&round));
            let state = state.get_or_insert_with(|| Synchronizer::new(round.link));
            state.offsets.observe(&image, round.link);
            if used == SourceUse::None {
                state.disconnect();
                record_idle(running.sync.lock().get_or_insert_default());
            } else {
                let outcome = state.run(&round).await;
                is_busy = round.has_topic_in(|state| matches!(state, LinkState::Sealing | LinkState::Recopying))
                    && outcome.is_ok();
                record_outcome(&running, started, used, outcome);
            }
        } else {
            state = None;
            *running.sync.lock() = None;
        }
        wait_for_next_round(&running, &image, is_busy, &running.needs_check).await;
    }
}

/// The status before the first round. It includes the problems stored in the metadata, because they apply even if the
/// source never responds.
fn first_status(round: &Round<'_>) -> SyncStatus {
    // An invalid pattern is ignored here, because every round reports it.
    let notes = Selection::of(&round.link.settings)
        .map(|it| [known_growth(&round.running.name, round.link, &it), known_late_commits(round, &it)].concat());
    SyncStatus { notes: notes.unwrap_or_default(), ..SyncStatus::default() }
}

/// Updates the status of a link that no longer uses its source. The operator accepted the link's problems by failing it
/// over, so they become plain notes, which still show what was not copied.
fn record_idle(status: &mut SyncStatus) {
    let mut notes = std::mem::take(&mut status.notes);
    notes.retain(|note| !is_about_promotion(&note.kind));
    notes.iter_mut().for_each(|note| note.is_problem = false);
    *status = SyncStatus { notes, ..SyncStatus::default() };
}

fn is_about_promotion(kind: &str) -> bool {
    matches!(NoteKind::from_name(kind), Some(NoteKind::Waiting | NoteKind::Blocked))
}

/// Updates the status with the outcome of a round. After an error, the problems of the last complete round remain.
fn record_outcome(running: &RunningLink, started: Instant, used: SourceUse, outcome: Result<Synced, LinkError>) {
    let mut status = running.sync.lock();
    let status = status.get_or_insert_default();
    let incomplete_since = *status.incomplete_since.get_or_insert(started);
    status.checked_at = Some(started);
    let mut error = match outcome {
        Ok(Synced { notes, following_groups, omitted }) => {
            (status.notes, status.following_groups) = (notes, following_groups);
            if omitted.is_none() {
                (status.synced_at, status.incomplete_since) = (Some(Instant::now()), None);
            }
            let grace = OMISSION_GRACE + 2 * running.host.sync_interval;
            // Only the notes name topics, because they are filtered by the reader's permissions.
            let lasting = omitted.filter(|_| incomplete_since.elapsed() > grace);
            lasting.map(|what| format!("some {what} are left out; see the notes of `raftsman link describe`"))
        }
        Err(error) => {
            let is_earlier_error = |kind: &str, subject: &str| kind == NoteKind::Unchecked.name() && subject.is_empty();
            status.notes.retain(|it| !is_about_promotion(&it.kind) && !is_earlier_error(&it.kind, &it.subject));
            // `describe` already prints the error of a link that is copying, so only a watching link adds it here.
            let cause = if used == SourceUse::Watched { format!(": {error}") } else { ".".to_owned() };
            let message = format!("It is unknown whether the source has new records{cause}");
            status.notes.push(note(NoteKind::Unchecked, "", &message));
            Some(error.to_string())
        }
    };
    // The source of a finished migration may be shut down.
    if used == SourceUse::Watched {
        (status.synced_at, status.incomplete_since, error) = (None, None, None);
    }
    match (&error, &status.error) {
        (None, Some(_)) => tracing::info!(link = %running.name, "the link copies topics and group offsets again"),
        (Some(error), None) => {
            tracing::warn!(link = %running.name, "the link cannot copy topics and group offsets: {error}");
        }
        _ => {}
    }
    status.error = error;
}
