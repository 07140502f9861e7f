//! The code that the two tasks of the link coordinator share. Both tasks start each round from the metadata.

use std::sync::Arc;
use std::time::Duration;

use raftsman_env::time::{sleep, timeout};
use raftsman_metadata::{Link, LinkAction, LinkState, MetadataImage, Mirror, NoteKind, TopicImage};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_link::{AlterLinkRequest, AlterNote, LinkSync};
use raftsman_protocol::messages::describe_links::{DescribedLink, LinkNote};
use tokio::sync::Notify;

use crate::error::ClusterError;
use crate::rules::note;
use crate::rules::pages::pages;
use crate::rules::progress::link_coordinator;
use crate::running::RunningLink;
use crate::status::{add_reports, describe_link};

/// The interval between rounds while a user is waiting for a state change.
const BUSY_INTERVAL: Duration = Duration::from_millis(200);

/// The minimum time between rounds. It also gives the leaders time to apply a new state.
const ROUND_BACKOFF: Duration = Duration::from_millis(50);

/// The metadata on which one round is based.
pub(crate) struct Round<'a> {
    pub running: &'a RunningLink,
    pub image: &'a MetadataImage,
    pub link: &'a Link,
    /// The read-only topics, ordered by name.
    pub mirrors: Vec<(&'a Arc<TopicImage>, &'a Arc<Mirror>)>,
}

impl<'a> Round<'a> {
    /// `None` unless this broker is the link coordinator.
    pub fn begin(running: &'a RunningLink, image: &'a MetadataImage) -> Option<Round<'a>> {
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

    /// Whether any read-only topic without failures is in a state that matches the predicate.
    pub fn has_topic_in(&self, state: fn(LinkState) -> bool) -> bool {
        self.mirrors.iter().any(|(_, it)| state(it.state) && it.failures.is_empty())
    }

    pub async fn status(&self) -> DescribedLink {
        let mut status = describe_link(self.image, &self.running.name, self.link, Some(self.running));
        add_reports(&self.running.host, self.image, std::slice::from_mut(&mut status), false).await;
        status
    }

    /// Sends the changes to the controller, and returns its notes.
    pub async fn send(&self, sync: LinkSync) -> Result<Vec<LinkNote>, ClusterError> {
        let mut notes = Vec::new();
        if sync == LinkSync::default() {
            return Ok(notes);
        }
        let (source_cluster_id, link_epoch) = (Str::copy_from(&self.link.source_cluster_id), self.link.epoch);
        for sync in pages(LinkSync { source_cluster_id, link_epoch, ..sync }) {
            let (name, action) = (Str::copy_from(&self.running.name), LinkAction::Sync.name().into());
            let request = AlterLinkRequest { name, action, sync, ..Default::default() };
            for AlterNote { kind, subject, message } in self.running.host.cluster.alter(request).await?.notes {
                // A newer controller may know more kinds.
                notes.push(note(NoteKind::from_name(&kind).unwrap_or(NoteKind::Topic), &subject, &message));
            }
        }
        Ok(notes)
    }
}

/// Waits for the next round, which starts early if links or their coordinator change, or if it is `requested`.
pub(crate) async fn wait_for_next_round(
    running: &RunningLink,
    seen: &MetadataImage,
    is_busy: bool,
    requested: &Notify,
) {
    let (mut images, interval) = (running.host.images.clone(), running.host.sync_interval);
    let states = |image: &MetadataImage| Vec::from_iter(image.mirrors.values().map(|mirror| mirror.epoch));
    let before = (states(seen), link_coordinator(seen));
    let changed = async {
        images.wait_for(|it| it.links != seen.links || (states(it), link_coordinator(it)) != before).await.is_ok()
    };
    let (changed, requested) = (std::pin::pin!(changed), std::pin::pin!(requested.notified()));
    let interval = if is_busy { interval.min(BUSY_INTERVAL) } else { interval };
    let _has_expired = timeout(interval, futures::future::select(changed, requested)).await.is_err();
    sleep(ROUND_BACKOFF).await;
}
