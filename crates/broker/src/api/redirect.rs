//! Sends clients to other brokers while this broker has no controller and cannot serve them.
//!
//! Such a broker does not learn who has taken over its partitions. Clients keep asking a broker that responds, so it closes
//! their connections. It first responds to a lookup as well as it can, because the other brokers may know no more.

use std::sync::Arc;
use std::time::Duration;

use raftsman_env::time::sleep;
use raftsman_net::ResponseFuture;
use raftsman_net::overload::extend;
use raftsman_replica::{Certainty, ReplicaManager};
use raftsman_types::BrokerId;
use rand::seq::SliceRandom;
use tokio::sync::watch;

use super::{BrokerState, CloseReason, Context};

/// The time that a controller failover, a new connection and a running request each get to finish.
pub const GRACE: Duration = Duration::from_secs(1);
/// Probes between all pairs of brokers would overload a large cluster just when it has no controller.
const PROBES_PER_ROUND: usize = 2;

/// What this broker can do for the clients of some partitions. Of several partitions, the highest value applies.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Leadership {
    #[default]
    None,
    /// No other replica can be elected, so this says nothing about the network.
    Sole,
    Lost,
    /// The followers confirm this leader, so the quorum may be down for all brokers.
    Confirmed,
}

impl Leadership {
    /// The leadership of all partitions of a broker.
    pub fn of_all(replicas: &ReplicaManager) -> Leadership {
        let led = replicas.partitions().into_iter().filter_map(|at| replicas.certainty_without_controller(at));
        led.map(Leadership::from).max().unwrap_or_default()
    }
}

impl From<Certainty> for Leadership {
    fn from(certainty: Certainty) -> Leadership {
        match certainty {
            Certainty::Sure => Leadership::Sole,
            Certainty::Followed => Leadership::Confirmed,
            Certainty::Lost => Leadership::Lost,
        }
    }
}

/// The partitions that a client has asked for decide. If the broker leads none of them, all its partitions decide.
pub fn must_redirect(requested: Leadership, all: Leadership) -> bool {
    let deciding = if requested == Leadership::None { all } else { requested };
    matches!(deciding, Leadership::None | Leadership::Lost)
}

/// The leadership of all this broker's partitions. `None` while it has a controller, or no other broker seems to have one.
#[derive(Default)]
pub struct Redirect(watch::Sender<Option<Leadership>>);

impl Redirect {
    /// Follows the broker's contact with the controllers. `may_have_controller` probes another broker with a timeout.
    pub(crate) async fn run<F: Future<Output = bool>>(
        state: Arc<BrokerState>,
        may_have_controller: impl Fn(BrokerId, Duration) -> F,
    ) {
        loop {
            state.replicas.wait_for_contact(false).await;
            let follow_leadership = async {
                let mut alternative = None;
                loop {
                    sleep(GRACE).await;
                    alternative = find_alternative(&state, alternative, &may_have_controller).await;
                    state.redirect.set(alternative.map(|_| Leadership::of_all(&state.replicas)));
                }
            };
            tokio::select! {
                () = state.replicas.wait_for_contact(true) => state.redirect.set(None),
                () = follow_leadership => {}
            }
        }
    }

    pub(super) fn set(&self, all: Option<Leadership>) {
        if !redirects_all(&self.0.send_replace(all)) && redirects_all(&all) {
            tracing::warn!(
                "this broker reaches no controller, and no follower confirms it as leader: sending clients to other brokers"
            );
        }
    }

    /// Completes when a request that is still waiting should be given up.
    pub(super) fn abandoned(&self) -> impl Future<Output = ()> + use<> {
        let mut all = self.0.subscribe();
        async move {
            while all.wait_for(redirects_all).await.is_ok() {
                sleep(GRACE).await;
                if redirects_all(&all.borrow()) {
                    return;
                }
            }
        }
    }

    /// Closes the connection instead of waiting for a response that this broker can no longer give.
    pub(super) fn unless_abandoned(&self, response: ResponseFuture) -> ResponseFuture {
        let abandoned = self.abandoned();
        Box::pin(async move {
            tokio::select! {
                biased;
                reply = response => reply,
                () = abandoned => Err(CloseReason::already_logged("this broker reaches no controller")),
            }
        })
    }
}

fn redirects_all(all: &Option<Leadership>) -> bool {
    all.is_some_and(|all| must_redirect(Leadership::None, all))
}

/// Looks for a broker that could serve this one's clients, starting with the `previous` result. Without one, the clients
/// stay: a client that finds all brokers down bootstraps again, which librdkafka's transactions may not survive.
async fn find_alternative<F: Future<Output = bool>>(
    state: &BrokerState,
    previous: Option<BrokerId>,
    may_have_controller: impl Fn(BrokerId, Duration) -> F,
) -> Option<BrokerId> {
    let (image, own_id) = (state.metadata.load(), state.config.node_id);
    let mut peers = Vec::from_iter(image.brokers.keys().copied());
    peers.retain(|id| *id != own_id && image.is_active(*id) && state.replicas.is_related_to(*id));
    peers.shuffle(&mut raftsman_env::random::rng());
    // Brokers in the same rack are often cut off together, so the first probe prefers another rack.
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

impl Context {
    /// Raftsman's own clients ask the brokers in turn, and `raftsman health` has to reach this very broker.
    pub(super) fn may_be_redirected(&self) -> bool {
        // A bootstrap connection does not name its software.
        let name = self.software.get().map(|(name, _)| &**name).or(self.caller.client_id.as_deref());
        name.is_none_or(|name| !name.starts_with("raftsman"))
    }

    /// Whether the client of a lookup is better off with another broker.
    pub(super) fn must_redirect(&self, requested: Leadership) -> bool {
        self.state.redirect.0.borrow().is_some_and(|all| must_redirect(requested, all)) && self.may_be_redirected()
    }

    /// Closes the connection after the response to a lookup, if the client must be redirected.
    pub(super) fn redirect_after_lookup(&self, requested: Leadership) {
        if self.must_redirect(requested) && self.peer.connected_at.elapsed() >= GRACE {
            self.disconnect.request();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Leadership::{Confirmed, Lost, None, Sole};
    use super::*;

    #[test]
    fn only_clients_that_the_broker_cannot_serve_are_redirected() {
        for (case, requested, all, expected) in [
            ("an isolated leader", Lost, Lost, true),
            ("an admin client of an isolated leader", None, Lost, true),
            ("an isolated follower", None, None, true),
            ("an unreplicated topic on an isolated leader", Sole, Lost, false),
            ("both kinds of topic on an isolated leader", Sole.max(Lost), Lost, true),
            ("a quorum outage", None, Confirmed, false),
            ("a quorum outage with unreplicated topics", None, Sole, false),
            ("a quorum outage and a failed follower", Confirmed.max(Lost), Confirmed, false),
            ("an isolated rack with all replicas of another topic", Lost, Confirmed, true),
        ] {
            assert_eq!(must_redirect(requested, all), expected, "{case}");
        }
    }
}
