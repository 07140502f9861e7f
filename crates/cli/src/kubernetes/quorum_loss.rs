//! Keeps brokers in the bootstrap Service while there is no quorum.
//!
//! A broker in a network partition must fail its readiness probe, so that no other pod is evicted. If most controller
//! pods are unready instead, they already block evictions, and clients need the broker. Only Kubernetes can distinguish
//! the two cases, so a broker asks it while no controller responds.

use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{LazyLock, Once};
use std::time::{Duration, Instant};

use raftsman_tools::failure::Failure;
use raftsman_tools::kafka::block_on;
use tokio::sync::watch;

use super::api;
use super::layout::{Layout, Member};
use super::rollout::{Pod, State};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A broker that loses contact with Kubernetes must become unready again.
const MAX_CONFIRMATION_AGE: Duration = Duration::from_secs(5);
/// Enough for another pod to pass its probe, and for Kubernetes to publish that.
const STAGGER: Duration = Duration::from_secs(4);

struct Poller {
    namespace: String,
    member: Member,
    /// The names and members of all controller pods.
    controllers: Vec<(String, Member)>,
    confirmed_at: watch::Sender<Option<Instant>>,
}

pub fn install_check(layout: &Layout, member: Member) {
    let Some(namespace) = api::namespace() else { return };
    let controllers = layout.voting_members().map(|it| (layout.pod_name(it), it)).collect();
    let (confirmed_at, confirmation) = watch::channel(None);
    let poller = Poller { namespace, member, controllers, confirmed_at };
    let requests = LazyLock::new(move || poller.spawn());
    raftsman_server::set_quorum_loss_check(Box::new(move || {
        // If the channel is full, a poll is already pending.
        let _ = requests.try_send(());
        confirmation.borrow().is_some_and(|at| at.elapsed() < MAX_CONFIRMATION_AGE)
    }));
}

impl Poller {
    fn spawn(self) -> SyncSender<()> {
        let (sender, requests) = sync_channel(1);
        if let Err(error) = std::thread::Builder::new().name("quorum-loss".into()).spawn(move || self.run(&requests)) {
            tracing::warn!("cannot start a thread, so this pod may be unready without a quorum: {error}");
        }
        sender
    }

    fn run(&self, requests: &Receiver<()>) {
        let warning = Once::new();
        while requests.recv().is_ok() {
            if let Err(why) = self.confirm_while_lost(requests) {
                warning.call_once(|| {
                    tracing::warn!(
                        "cannot read the controller pods, so this pod may be unready without a quorum: {why}"
                    );
                });
            }
            self.confirmed_at.send_replace(None);
            std::thread::sleep(POLL_INTERVAL); // tidy: limits the rate of requests to Kubernetes
        }
    }

    /// Returns when most controller pods are ready, or the probe has stopped asking.
    fn confirm_while_lost(&self, requests: &Receiver<()>) -> Result<(), Failure> {
        let began = Instant::now();
        while let Some(delay) = delay_until_ready(self.member, &block_on(self.read_controllers())?) {
            if began.elapsed() >= delay {
                self.confirmed_at.send_replace(Some(Instant::now()));
            }
            std::thread::sleep(POLL_INTERVAL); // tidy: limits the rate of requests to Kubernetes
            if requests.recv_timeout(MAX_CONFIRMATION_AGE).is_err() {
                break;
            }
        }
        Ok(())
    }

    async fn read_controllers(&self) -> Result<Vec<(Member, State)>, Failure> {
        let mut states = Vec::new();
        for (name, member) in &self.controllers {
            let object = api::get(&format!("/api/v1/namespaces/{}/pods/{name}", self.namespace)).await?;
            states.push((*member, Pod::of(name.clone(), *member, &object.unwrap_or_default(), "").state));
        }
        Ok(states)
    }
}

/// Returns `None` unless most controllers are unready, not counting `me`. Running controllers that cannot reach each
/// other would all become ready together and allow an eviction, so lower IDs go first.
fn delay_until_ready(me: Member, controllers: &[(Member, State)]) -> Option<Duration> {
    let unready = controllers.iter().filter(|(it, state)| it.node_id() != me.node_id() && *state != State::Ready);
    if 2 * unready.clone().count() <= controllers.len() {
        return None;
    }
    let ahead = unready.filter(|(it, state)| me.is_controller && it.index < me.index && *state == State::Unready);
    Some(ahead.map(|_| STAGGER).sum())
}

#[cfg(test)]
mod tests {
    use super::State::{Down, Ready, Unready};
    use super::*;

    #[test]
    fn a_broker_is_ready_only_if_other_pods_block_evictions() {
        let member = |index| Member { index, is_broker: true, is_controller: index < 3 };
        for (me, states, turns) in [
            (0, [Unready, Ready, Ready], None),
            (1, [Ready, Unready, Unready], None),
            (3, [Down, Ready, Ready], None),
            (2, [Down, Down, Ready], Some(0)),
            (0, [Unready; 3], Some(0)),
            (2, [Unready; 3], Some(2)),
            (3, [Unready; 3], Some(0)),
        ] {
            let controllers = Vec::from_iter((0..3).map(member).zip(states));
            let expected = turns.map(|turns: u32| STAGGER * turns);
            assert_eq!(delay_until_ready(member(me), &controllers), expected, "{me} {states:?}");
        }
    }
}
