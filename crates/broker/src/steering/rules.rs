//! The rules of steering. They do no I/O, and read no clock.

use std::time::Duration;

use raftsman_coordinator::runtime::Suspicion;
use raftsman_env::time::Instant;
use raftsman_metadata::MetadataImage;
use raftsman_types::BrokerId;

use super::libraries::Repeats;
use super::waits::{self, GRACE};
use super::{Leadership, Library, PeerTable};

/// How long Metadata responses for librdkafka list a fenced broker. It is not reported as any partition's leader.
pub(crate) const LISTED_AFTER_FENCING: Duration = Duration::from_secs(5);
/// How much later than this broker the other brokers may learn of a failure.
const METADATA_LAG: Duration = Duration::from_secs(1);
/// Half of the brokers (every other one, in ID order) prompt their clients this much later.
const STAGGER: Duration = Duration::from_secs(2);
// The brokers that prompt later must still list the fenced broker.
const _: () = assert!(METADATA_LAG.as_millis() + STAGGER.as_millis() < LISTED_AFTER_FENCING.as_millis());

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Steering {
    Serve,
    /// Decide again at this time, or when the metadata changes.
    Delay(Instant),
    /// Close the connection after its running requests.
    ServeAndClose,
    /// Give up the request without a response.
    Close,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Client {
    pub library: &'static Library,
    pub connected_at: Instant,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Occasion<'a> {
    /// A Metadata request for topics that `other_leaders` lead. `have_changed` compares the leaders with those at
    /// `asked_at`.
    Refresh { asked_at: Instant, other_leaders: &'a [BrokerId], have_changed: bool },
    /// A Metadata response would list no broker.
    NoBrokers,
    /// A Metadata response is ready, for partitions with this leadership.
    Metadata(Leadership),
    /// A FindCoordinator response is ready, for partitions with this leadership.
    Coordinator(Leadership),
    /// A request waits for the controller or a coordinator.
    Waiting { since: Instant },
    /// AddOffsetsToTxn has not been followed by TxnOffsetCommit: see `coordinator::announced_commits`.
    MissingCommit,
    /// Another broker has failed.
    Failure(Prompt, Usage),
    /// A coordinator suspects that the client has given up a request, and carried on over a newer connection.
    Late(Suspect),
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Suspect {
    pub suspicion: Suspicion,
    pub since: Instant,
    /// Whether the request is an offset commit from outside the group.
    pub is_from_outside: bool,
    /// Whether the client has closed the connection.
    pub is_closed: bool,
    /// When an earlier request of the connection has waited for the close, in vain.
    pub waited_at: Option<Instant>,
}

/// Asks a connection whether its client has to learn of a failed broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Prompt {
    pub broker: BrokerId,
    /// Whether a connection stays open if it is not in use.
    pub spares_quiet: bool,
}

/// What a client has done on a connection.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Usage {
    /// The time of the last Metadata request.
    pub refreshed_at: Option<Instant>,
    /// The time of the last Produce or Fetch request.
    pub used_at: Option<Instant>,
    /// Whether that request was from a producer that is not idempotent.
    pub may_duplicate: bool,
}

pub(crate) fn steer(client: Client, occasion: Occasion<'_>, peers: &PeerTable, now: Instant) -> Steering {
    let library = client.library;
    let was_bootstrapping = |at| at < client.connected_at + GRACE;
    let is_redirected = |requested| library.may_be_redirected && is_better_off_elsewhere(requested, peers);
    match occasion {
        Occasion::Refresh { asked_at, other_leaders, have_changed } if !was_bootstrapping(asked_at) => {
            // A client usually refreshes because it has lost a leader, and does so before a new one can be elected. If
            // the response names the old leader, librdkafka does not ask again for a second.
            if other_leaders.iter().any(|id| peers.was_disconnected_within(*id, waits::LEADER_ELECTION, now)) {
                delay(asked_at + waits::LEADER_ELECTION, now, Steering::Serve)
            } else if have_changed || other_leaders.is_empty() || !library.tolerates_delays {
                Steering::Serve
            } else {
                delay(asked_at + waits::LOSS_DETECTION, now, Steering::Serve)
            }
        }
        // librdkafka would discard all its brokers, including the bootstrap servers.
        Occasion::NoBrokers if library.discards_omitted_brokers => Steering::Close,
        // An error would make librdkafka forget the new coordinator that another broker has just named.
        Occasion::Coordinator(Leadership::Lost) if is_redirected(Leadership::Lost) => Steering::Close,
        // Respond before closing the connection, because the other brokers may have no newer metadata.
        Occasion::Metadata(requested) | Occasion::Coordinator(requested)
            if is_redirected(requested) && !was_bootstrapping(now) =>
        {
            Steering::ServeAndClose
        }
        Occasion::Waiting { since } => match peers.redirects_all_since() {
            Some(isolated) => delay(since.max(isolated) + GRACE, now, Steering::Close),
            None => Steering::Serve,
        },
        Occasion::MissingCommit if library.refreshes_on_close => Steering::ServeAndClose,
        Occasion::Failure(prompt, usage) if library.refreshes_on_close && must_refresh(prompt, usage, peers) => {
            Steering::ServeAndClose
        }
        Occasion::Late(suspect) => judge(suspect, library, now),
        _ => Steering::Serve,
    }
}

/// A late request gets no error response, because a live client would repeat it on the same connection forever.
///
/// Only the client's own close proves that a request is late. A broker does not wait for that proof if the client repeats
/// the request, unless two healthy clients would keep disconnecting each other.
fn judge(suspect: Suspect, library: &Library, now: Instant) -> Steering {
    let is_repeated = match library.repeats {
        Repeats::Nothing => false,
        Repeats::MembersAndProducers => !suspect.is_from_outside,
        Repeats::Everything => true,
    };
    let has_waited = suspect.waited_at.is_some_and(|at| suspect.since < at + waits::CLIENT_CLOSE_PERIOD);
    if suspect.is_closed || is_repeated && suspect.suspicion != Suspicion::OvertakenByAnyClient {
        Steering::Close
    } else if library.tolerates_delays && !has_waited {
        delay(suspect.since + waits::CLIENT_CLOSE, now, Steering::Serve)
    } else {
        Steering::Serve
    }
}

fn delay(until: Instant, now: Instant, then: Steering) -> Steering {
    if now < until { Steering::Delay(until) } else { then }
}

/// Whether this broker is isolated and no longer serves the requested partitions, whose new leaders it cannot know.
/// If the broker leads none of the requested partitions, the state of all its partitions is used instead.
fn is_better_off_elsewhere(requested: Leadership, peers: &PeerTable) -> bool {
    let deciding = |all| if requested == Leadership::None { all } else { requested };
    peers.isolation().is_some_and(|isolation| !deciding(isolation.leadership).is_serving())
}

/// A host that loses power closes no connection, so librdkafka waits 60 s for its responses. It does refresh its metadata
/// when any other connection closes, and since version 2.10 it abandons a broker that the metadata omits.
///
/// The refresh is unsafe for a producer that is not idempotent: librdkafka resends the batches of an abandoned broker even
/// with `retries=0`, and versions before 2.10 send newer batches to the new leader first.
///
/// A quiet producer does not reconnect, and once librdkafka has lost a connection to every broker, it discards all but its
/// bootstrap servers. Connections that have neither produced nor fetched, such as those to coordinators, therefore stay open.
fn must_refresh(prompt: Prompt, usage: Usage, peers: &PeerTable) -> bool {
    let Some(fenced_at) = peers.silent_since(prompt.broker) else { return false };
    let omitted = fenced_at + LISTED_AFTER_FENCING;
    let is_used = usage.used_at.is_some_and(|at| at >= omitted || !prompt.spares_quiet);
    is_used && usage.refreshed_at < Some(omitted) && !usage.may_duplicate
}

/// Returns how long after a failure this broker prompts its clients, and how. Returns `None` if this broker is not active,
/// or if its clients have no other broker to ask.
///
/// Half of the brokers wait longer, and close only the connections that are in use. Otherwise a client would have no
/// connection left for the refresh, and would report that all brokers are down.
pub(super) fn prompt(image: &MetadataImage, this_broker: BrokerId, failed: BrokerId) -> Option<(Duration, Prompt)> {
    let active = || image.brokers.keys().filter(|id| image.is_active(**id));
    let is_second = active().position(|id| *id == this_broker).filter(|_| active().count() > 1)? % 2 == 1;
    let delay = LISTED_AFTER_FENCING + METADATA_LAG + if is_second { STAGGER } else { Duration::ZERO };
    Some((delay, Prompt { broker: failed, spares_quiet: is_second }))
}

/// Whether a Metadata response lists a fenced broker.
///
/// librdkafka discards an omitted broker while its partitions and transactions still refer to it, which stalls them for
/// about a second. Its admin client contacts every listed broker, so a stopped broker is listed only if the request
/// names topics. Java's share consumer needs the opposite: it stays with a failed leader until that is omitted.
pub(crate) fn is_listed(
    library: &Library,
    names_topics: bool,
    broker: BrokerId,
    peers: &PeerTable,
    now: Instant,
) -> bool {
    let recent = peers.fencing(broker).filter(|fencing| now < fencing.at + LISTED_AFTER_FENCING);
    library.discards_omitted_brokers && recent.is_some_and(|fencing| fencing.is_failure || names_topics)
}
