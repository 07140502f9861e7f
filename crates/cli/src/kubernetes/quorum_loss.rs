//! Keeps brokers in the bootstrap Service while there is no quorum.
//!
//! A broker in a network partition must fail its readiness probe, so that no other pod is evicted. If most controller
//! pods are unready instead, they already block evictions, and clients need the broker. Only Kubernetes can distinguish
//! the two cases, so a broker looks up the ready pods while no controller responds. It uses DNS, because the API would
//! need a Role, which not every user who installs the chart may create.

use std::io::ErrorKind;
use std::net::{IpAddr, ToSocketAddrs};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{LazyLock, Once};
use std::time::{Duration, Instant};

use clap::Args;
use raftsman_net::{Security, connect};
use raftsman_tools::failure::Failure;
use raftsman_tools::kafka::block_on;
use tokio::sync::watch;

use super::layout::{CONTROLLER_PORT, Layout, Member};
use super::rollout::State;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A broker that loses contact with Kubernetes must become unready again.
const MAX_CONFIRMATION_AGE: Duration = Duration::from_secs(5);
/// Enough for another pod to pass its probe, and for Kubernetes to publish that.
const PUBLISH_DELAY: Duration = Duration::from_secs(4);
const CONNECT_TIMEOUT: Duration = Duration::from_millis(250);

#[derive(Debug, Args)]
pub struct QuorumLossArguments {
    /// A headless Service with the ready pods. A broker stays ready if that Service lacks most controllers.
    #[arg(long, value_name = "HOST")]
    ready_host: Option<String>,
    /// For how long the cluster's DNS caches a response.
    #[arg(long, value_name = "SECONDS", default_value_t = 30)]
    dns_cache_seconds: u32,
}

struct Poller {
    ready_host: String,
    /// The time until other pods see that a pod is ready.
    stagger: Duration,
    member: Member,
    own_host: String,
    /// The hosts and members of all controller pods.
    controllers: Vec<(String, Member)>,
    confirmed_at: watch::Sender<Option<Instant>>,
}

pub fn install_check(arguments: &QuorumLossArguments, layout: &Layout, member: Member) {
    let Some(ready_host) = arguments.ready_host.clone() else { return };
    let stagger = Duration::from_secs(arguments.dns_cache_seconds.into()) + PUBLISH_DELAY;
    let controllers = layout.voting_members().map(|it| (layout.host(it), it)).collect();
    let (confirmed_at, confirmation) = watch::channel(None);
    let poller = Poller { ready_host, stagger, member, own_host: layout.host(member), controllers, confirmed_at };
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
                        "cannot look up the controller pods, so this pod may be unready without a quorum: {why}"
                    );
                });
            }
            self.confirmed_at.send_replace(None);
            std::thread::sleep(POLL_INTERVAL); // tidy: limits the rate of DNS queries
        }
    }

    /// Returns when most controller pods are ready, or the probe has stopped asking.
    fn confirm_while_lost(&self, requests: &Receiver<()>) -> Result<(), Failure> {
        let began = Instant::now();
        while let Some(ahead) = pods_ahead(self.member, &self.read_controllers()?) {
            if began.elapsed() >= self.stagger * ahead {
                self.confirmed_at.send_replace(Some(Instant::now()));
            }
            std::thread::sleep(POLL_INTERVAL); // tidy: limits the rate of DNS queries
            if requests.recv_timeout(MAX_CONFIRMATION_AGE).is_err() {
                break;
            }
        }
        Ok(())
    }

    fn read_controllers(&self) -> Result<Vec<(Member, State)>, Failure> {
        let ready = addresses_of(&self.ready_host)?;
        let mut states = Vec::new();
        for (host, member) in &self.controllers {
            let state = match addresses_of(host)?.first() {
                Some(address) if ready.contains(address) => State::Ready,
                Some(address) if !refuses_connections(*address)? => State::Unready,
                _ => State::Down,
            };
            states.push((*member, state));
        }
        // A DNS server that has lost its records would report all pods as down.
        match addresses_of(&self.own_host)?.is_empty() {
            true => Err(Failure::system(&self.own_host)(ErrorKind::NotFound.into())),
            false => Ok(states),
        }
    }
}

/// Returns no addresses only if DNS has responded that there are none.
fn addresses_of(host: &str) -> Result<Vec<IpAddr>, Failure> {
    // The standard library exposes only the messages of EAI_NONAME and EAI_NODATA.
    const ABSENT: [&str; 2] = ["Name or service not known", "No address associated with hostname"];
    // The final dot skips the search domains.
    match (format!("{}.", host.trim_end_matches('.')), 0).to_socket_addrs() {
        Ok(addresses) => Ok(addresses.map(|address| address.ip()).collect()),
        Err(error) if ABSENT.iter().any(|message| error.to_string().ends_with(message)) => Ok(Vec::new()),
        Err(error) => Err(Failure::system(host)(error)),
    }
}

fn refuses_connections(address: IpAddr) -> Result<bool, Failure> {
    let host = address.to_string();
    block_on(async {
        let outcome =
            tokio::time::timeout(CONNECT_TIMEOUT, connect(&host, CONTROLLER_PORT, &Security::Plaintext)).await;
        Ok(matches!(outcome, Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused))
    })
}

/// Returns `None` unless most controllers are unready, not counting `me`. Running controllers that cannot reach each
/// other would all become ready together and allow an eviction, so this counts those with lower IDs, which go first.
fn pods_ahead(me: Member, controllers: &[(Member, State)]) -> Option<u32> {
    let unready = controllers.iter().filter(|(it, state)| it.node_id() != me.node_id() && *state != State::Ready);
    if 2 * unready.clone().count() <= controllers.len() {
        return None;
    }
    let ahead = unready.filter(|(it, state)| me.is_controller && it.index < me.index && *state == State::Unready);
    Some(ahead.count() as u32)
}

#[cfg(test)]
mod tests {
    use super::State::{Down, Ready, Unready};
    use super::*;

    #[test]
    fn a_broker_is_ready_only_if_other_pods_block_evictions() {
        let member = |index| Member { index, is_broker: true, is_controller: index < 3 };
        for (me, states, expected) in [
            (0, [Unready, Ready, Ready], None),
            (1, [Ready, Unready, Unready], None),
            (3, [Down, Ready, Ready], None),
            (2, [Down, Down, Ready], Some(0)),
            (0, [Unready; 3], Some(0)),
            (2, [Unready; 3], Some(2)),
            (3, [Unready; 3], Some(0)),
        ] {
            let controllers = Vec::from_iter((0..3).map(member).zip(states));
            assert_eq!(pods_ahead(member(me), &controllers), expected, "{me} {states:?}");
        }
    }
}
