//! Probes other brokers after a failure, and records the results in the peer table.

use std::time::Duration;

use futures::future::join_all;
use raftsman_env::time::{Instant, sleep, sleep_until};
use raftsman_net::overload::extend;
use raftsman_types::BrokerId;
use rand::seq::SliceRandom;

use super::rules::{self, LISTED_AFTER_FENCING};
use super::waits::GRACE;
use super::{Leadership, PeerTable, Prompts};
use crate::api::BrokerState;
use crate::cluster::MetadataCache;

/// Probes between all pairs of brokers would overload a large cluster just when it has no controller.
const PROBES_PER_ROUND: usize = 2;

/// Prompts the connections after another broker has failed silently. `is_silent` probes a broker with a timeout.
pub(crate) async fn watch_failures<F: Future<Output = bool>>(
    this_broker: BrokerId,
    metadata: &MetadataCache,
    prompts: &Prompts,
    is_silent: impl Fn(BrokerId, Duration) -> F,
) {
    let (mut images, peers) = (metadata.subscribe(), metadata.peers());
    let is_still_silent = |id| peers.read(|table| table.silent_since(id).is_some());
    while images.changed().await.is_ok() {
        let (noticed_at, mut failed) = (Instant::now(), peers.read(PeerTable::unprobed));
        failed.retain(|(id, _)| *id != this_broker);
        let probe = async |(id, fencing)| {
            let is_silent = is_silent(id, LISTED_AFTER_FENCING).await;
            peers.update(|table| table.on_probe(id, fencing, is_silent));
        };
        join_all(failed.iter().copied().map(probe)).await;
        for (broker, _) in failed {
            let Some((delay, prompt)) = rules::prompt(&metadata.load(), this_broker, broker) else { continue };
            if is_still_silent(broker) {
                sleep_until(noticed_at + delay).await;
            }
            if is_still_silent(broker) {
                tracing::info!(%broker, "a broker has failed silently: prompting librdkafka clients to refresh their metadata");
                prompts.send(prompt).await;
                break;
            }
        }
    }
}

/// Follows this broker's contact with the controllers. `may_have_controller` probes another broker with a timeout.
pub(crate) async fn watch_isolation<F: Future<Output = bool>>(
    state: &BrokerState,
    may_have_controller: impl Fn(BrokerId, Duration) -> F,
) {
    let (replicas, peers) = (&state.replicas, state.metadata.peers());
    loop {
        replicas.wait_for_contact(false).await;
        let follow_leadership = async {
            let mut alternative = None;
            loop {
                sleep(GRACE).await;
                alternative = find_alternative(state, alternative, &may_have_controller).await;
                let led =
                    || replicas.partitions().into_iter().filter_map(|at| replicas.certainty_without_controller(at));
                let leadership = alternative.map(|_| led().map(Leadership::from).max().unwrap_or_default());
                if leadership.is_some_and(|it| !it.is_serving()) && peers.read(|it| it.redirects_all_since().is_none())
                {
                    tracing::warn!(
                        "this broker reaches no controller, and no follower confirms it as leader: sending clients to other brokers"
                    );
                }
                peers.update(|table| table.set_isolation(leadership, Instant::now()));
            }
        };
        tokio::select! {
            () = replicas.wait_for_contact(true) => peers.update(|table| table.set_isolation(None, Instant::now())),
            () = follow_leadership => {}
        }
    }
}

/// Looks for another broker that could serve this broker's clients, starting with the `previous` result. If there is
/// none, the clients are not disconnected, because a client that finds all brokers down bootstraps again, which
/// librdkafka's transactions may not survive.
async fn find_alternative<F: Future<Output = bool>>(
    state: &BrokerState,
    previous: Option<BrokerId>,
    may_have_controller: impl Fn(BrokerId, Duration) -> F,
) -> Option<BrokerId> {
    let (image, own_id) = (state.metadata.load(), state.config.node_id);
    let mut peers = Vec::from_iter(image.brokers.keys().copied());
    peers.retain(|id| *id != own_id && image.is_active(*id) && state.replicas.is_related_to(*id));
    peers.shuffle(&mut raftsman_env::random::rng());
    // A network partition often isolates a whole rack, so the first probe prefers a broker in another rack.
    let rack = |id| image.broker(id).map(|broker| &broker.rack);
    peers.sort_by_key(|id| (Some(*id) != previous, rack(*id) == rack(own_id)));
    if let Some(others) = peers.get_mut(1..) {
        others.shuffle(&mut raftsman_env::random::rng());
    }
    for id in peers.into_iter().take(PROBES_PER_ROUND) {
        if may_have_controller(id, extend(GRACE / 2).min(2 * GRACE)).await {
            return Some(id);
        }
    }
    None
}
