//! Keeps Raft from acting on a metadata directory that is outdated, replaced or a copy.
//!
//! A controller compares its log with the other controllers' logs before it first votes or follows a leader, and
//! periodically after that. It also checks that no leader's or candidate's log contradicts its own committed entries.

mod history;
pub(super) mod participation;
#[cfg(test)]
mod participation_tests;

use std::collections::BTreeSet;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use openraft::raft::VoteRequest;
use raftsman_env::random::random;
use raftsman_env::sync::Mutex;
use raftsman_env::time::{Instant, system_time};
use raftsman_rpc::raft::{Checkpoint, Comparison};
use raftsman_types::WallTime;
use tokio::sync::{Notify, watch};

use self::history::contradict;
use self::participation::{Conflict, Own, Participation};
use crate::raft::node::description::Description;
use crate::raft::node::log_report::LogReport;
use crate::raft::node::{RESTART, RaftNode};
use crate::raft::types::voter_sets::awaits_promotion;
use crate::raft::types::{LogId, RaftId, TypeConfig, Vote, format_address, vote_after};

/// How long this controller waits at startup for the remaining voters once a majority has responded.
const GRACE: Duration = Duration::from_millis(400);

/// Decides whether this controller may vote, campaign and follow a leader.
pub(crate) struct Verification {
    node: Arc<RaftNode>,
    /// A nonzero id that distinguishes this process from one that runs on a copy of the same metadata directory.
    process_id: u64,
    last_checkpoint: Mutex<Option<Checkpoint>>,
    /// Whether this controller may take part in elections. `None` until it has first queried the other controllers.
    participation: watch::Sender<Option<Participation>>,
    /// When a leader's request was last accepted.
    leader_heard: Mutex<Option<Instant>>,
    /// When a majority of the voters first responded. The `GRACE` period starts then.
    majority_since: OnceLock<Instant>,
    /// Whether this node is missing from the leader's `controller.quorum.voters`. If so, the leader will not make it a
    /// voter.
    is_unlisted: AtomicBool,
    /// Triggers a log comparison with the other controllers. Notified when another controller has committed entries
    /// that this controller lacks.
    is_due: Notify,
    /// A peer that knows the current leader, and so can tell this controller where to send a rejoin request. Set only
    /// while no leader contacts this controller.
    leader_known_to: watch::Sender<Option<Description>>,
}

impl Verification {
    /// Creates the initial state. A controller that has never belonged to a cluster has nothing to verify,
    /// and may vote immediately.
    pub fn new(node: Arc<RaftNode>) -> Verification {
        let is_new = node.identity.binding().is_none();
        Verification {
            node,
            process_id: random(),
            last_checkpoint: Mutex::default(),
            participation: watch::Sender::new(is_new.then_some(Participation::Full)),
            leader_heard: Mutex::default(),
            majority_since: OnceLock::new(),
            is_unlisted: AtomicBool::new(false),
            is_due: Notify::new(),
            leader_known_to: watch::Sender::new(None),
        }
    }

    pub(super) fn watch_informed_peer(&self) -> watch::Receiver<Option<Description>> {
        self.leader_known_to.subscribe()
    }

    pub(super) fn request_comparison(&self) {
        self.is_due.notify_one();
    }

    pub(super) async fn comparison_requested(&self) {
        self.is_due.notified().await;
    }

    /// Starts an election now, unless this controller must not be a candidate (see `Participation`).
    pub(super) async fn elect(&self, with_pre_vote: bool) {
        if self.may_campaign()
            && let Err(error) = self.node.raft.trigger().elect(with_pre_vote).await
        {
            tracing::warn!(%error, "cannot start an election");
        }
    }

    pub(super) fn participation(&self) -> Participation {
        self.participation.borrow().unwrap_or(Participation::Unverified)
    }

    pub(super) fn may_campaign(&self) -> bool {
        match self.participation() {
            Participation::Full => true,
            other => other.supports(self.node.log_end()),
        }
    }

    /// Whether this controller leads, or has just heard from a leader.
    pub fn has_leader(&self) -> bool {
        let heard = *self.leader_heard.lock();
        heard.is_some_and(|at| at.elapsed() < 2 * self.node.timeouts.extended_lease())
            || self.node.state().leads_in_term.is_some()
    }

    /// Returns why this controller cannot vote yet. Returns `None` if it can vote, or if it is a caught-up observer
    /// that is not meant to become a voter.
    pub fn why_not_voting(&self) -> Option<&'static str> {
        let stored = self.node.metrics().borrow().membership_config.clone();
        let is_listed = self.node.address_book.listed().contains_key(&self.node.node_id())
            && self.node.metrics().borrow().current_leader != Some(self.node.identity.raft_id())
            && !self.is_unlisted.load(Ordering::Relaxed);
        let is_observer =
            awaits_promotion(stored.membership(), (self.node.identity.raft_id(), self.node.node_id()), is_listed);
        match self.participation() {
            Participation::Outdated { .. } => Some("its metadata log is outdated"),
            Participation::Replaced => Some("the quorum has replaced it, and it has not rejoined yet"),
            _ if !self.node.is_caught_up() => Some("it has not caught up with an active controller"),
            _ if is_observer => Some("it is an observer until the quorum promotes it"),
            Participation::Unverified | Participation::Full => None,
        }
    }

    fn set_participation(&self, next: Participation) {
        let before = self.participation.send_replace(Some(next));
        if before != Some(Participation::Full) || next != Participation::Full {
            self.node.raft.runtime_config().elect(self.may_campaign());
        }
        let path = self.node.address_book.metadata_dir().display();
        let index = |log_id: Option<LogId>| log_id.map_or(0, |log_id| log_id.index);
        match (before, next) {
            (Some(Participation::Outdated { .. }), Participation::Outdated { .. })
            | (Some(Participation::Replaced), Participation::Replaced) => {}
            (_, Participation::Outdated { .. }) => tracing::warn!(
                "the metadata log of this controller is outdated: {path} ends at entry {}, but the controller had \
                 acknowledged entry {}, as after a restore from a snapshot. It rejoins as an observer, and votes again \
                 once it has caught up. If the other voters cannot elect an active controller, start all voters",
                index(self.node.log_end()),
                index(self.node.acknowledgements.of(self.node.identity.raft_id()))
            ),
            (_, Participation::Replaced) => tracing::warn!(
                "the quorum has replaced this controller since it last used {path}, as after a start without that \
                 directory. It rejoins as an observer, and votes again once it has caught up"
            ),
            _ => {}
        }
    }

    /// Stops this controller with a fatal error that describes `conflict` and how to rejoin. Returns that message.
    fn stop_for(&self, conflict: &str) -> String {
        let reason = format!("{conflict}. {}", self.rejoin_remedy());
        self.node.fail(reason.clone());
        reason
    }

    fn rejoin_remedy(&self) -> String {
        let path = self.node.address_book.metadata_dir().display();
        let seconds = WallTime::from(system_time()).0 / 1000;
        format!(
            "To rejoin, set this node's metadata aside with `mv '{path}' '{path}.discarded-{seconds}'`, and start the \
             node again"
        )
    }

    fn stop_diverged(&self, other: &str) -> String {
        self.stop_for(&format!(
            "{other} has a different history: the quorum has continued without committed metadata that this controller \
             has, because a voter was restored from a snapshot. To keep this node's metadata instead of the quorum's, \
             stop the other controllers and run {} here",
            self.node.address_book.reform_command()
        ))
    }

    fn report(&self, conflict: Conflict<'_>) {
        let name = |other: &Description| format!("node {} at {}", other.node.node_id, other.address);
        match conflict {
            Conflict::Clone(original) => self.node.fail(format!(
                "{} is a copy of the metadata directory of {}, which is running: stop that node first, or give this \
                 one a unique node.id and empty data directories",
                self.node.address_book.metadata_dir().display(),
                name(original)
            )),
            Conflict::Reformed(survivor) => drop(self.stop_for(&format!(
                "the quorum was re-formed without this controller (raftsman quorum reform), and {} belongs to the new \
                 quorum",
                name(survivor)
            ))),
            Conflict::Diverged(other) => drop(self.stop_diverged(&name(other))),
        }
    }

    /// Returns the addresses to query during verification: those of the configured controllers, the voters and this
    /// controller. The set is empty in a single-controller cluster.
    fn addresses_to_verify(&self) -> BTreeSet<String> {
        let stored = self.node.metrics().borrow().membership_config.clone();
        let membership = stored.membership();
        let own = self.node.address_book.own();
        let mut addresses: BTreeSet<String> = self.node.address_book.seeds().into_iter().collect();
        if membership.nodes().count() > 1 {
            let ids = membership.voter_ids().chain([self.node.identity.raft_id()]);
            addresses.extend(self.node.all_addresses_of(ids.filter_map(|id| membership.get_node(&id))));
        } else {
            addresses.remove(&format_address(&own.host, own.port));
        }
        addresses
    }

    /// Compares logs with the other controllers, and updates whether this controller may take part in elections.
    /// Returns the controllers' responses.
    pub(super) async fn verify(&self) -> Vec<Description> {
        self.try_verify().await.unwrap_or_else(|error| {
            self.node.fail(format!("the metadata store cannot be read: {error}. {RESTART}"));
            Vec::new()
        })
    }

    async fn try_verify(&self) -> io::Result<Vec<Description>> {
        let responses = self.describe_and_compare(self.addresses_to_verify()).await?;
        self.node.disconnect_from_wrong_nodes(&responses);
        let binding = self.node.identity.binding();
        let node = self.node.address_book.own();
        let membership = self.node.metrics().borrow().membership_config.membership().clone();
        let own = Own {
            raft_id: self.node.identity.raft_id(),
            node_id: node.node_id,
            membership,
            cluster_id: binding.as_ref().map(|binding| &*binding.cluster_id),
            address: &format_address(&node.host, node.port),
            log: LogReport::from(&self.log_report(None)?),
            has_leader: self.has_leader(),
            has_waited: self.majority_since.get().is_some_and(|since| since.elapsed() >= GRACE),
            participation: self.participation(),
        };
        let peers = match own.peers(&responses) {
            Ok(peers) => peers,
            Err(conflict) => {
                self.report(conflict);
                return Ok(Vec::new());
            }
        };
        if let Some(leader) = peers.iter().find(|it| it.leader.as_ref().is_some_and(|(id, _)| *id == it.raft_id)) {
            self.is_unlisted.store(!leader.listed.contains(&own.node_id), Ordering::Relaxed);
        }
        if own.has_majority(&peers) {
            self.majority_since.get_or_init(Instant::now);
        }
        self.node.acknowledgements.note(own.raft_id, own.acknowledged(&peers));
        if !own.has_leader {
            for peer in &peers {
                self.node.address_book.note_reported(own.membership.get_node(&peer.raft_id), &peer.node);
            }
        }
        let could_campaign = self.may_campaign();
        self.set_participation(own.decide(&peers));
        // Look for peers that know a leader other than this controller. Compare the address as well as the id: a leader
        // with this controller's id at another address is another process, running on a copy of this controller's
        // metadata directory.
        let knows_leader = |peer: &&&Description| peer.leader.as_ref().is_some_and(|(_, leader)| leader != node);
        let informed = peers.iter().filter(knows_leader).max_by_key(|peer| peer.log.leads);
        self.leader_known_to.send_replace(informed.filter(|_| !own.has_leader).map(|it| (*it).clone()));
        // After a restart of all voters, the voter with the newest log starts an election without waiting for the
        // election timeout.
        let rank = |last_log_id, id| (last_log_id, std::cmp::Reverse(id));
        let mut voters = peers.iter().filter(|peer| own.log.voters.contains(&peer.raft_id));
        let is_best = voters.all(|it| rank(own.log.last_log_id, own.raft_id) > rank(it.log.last_log_id, it.raft_id));
        if !could_campaign && !own.has_leader && informed.is_none() && is_best {
            self.elect(true).await;
        }
        Ok(responses)
    }

    /// Checks a leader's request before it is passed to Raft. `log_ids` identifies the entries in the request. Returns
    /// `None` if the request may be passed on. If the sender may already be deposed, returns a vote with a higher term.
    /// The caller rejects the request with that vote, which forces a new election.
    ///
    /// # Errors
    /// This controller is stopping, because the leader's log contradicts a locally committed entry, or because of an
    /// earlier fatal error.
    pub(super) async fn check_leader(
        &self,
        vote: Vote,
        log_ids: &[LogId],
        acknowledged: impl IntoIterator<Item = (RaftId, LogId)>,
    ) -> Result<Option<Vote>, String> {
        // The wait cannot fail, because `self` owns the channel's sender.
        let _ = self.participation.subscribe().wait_for(Option::is_some).await;
        if let Some(failure) = self.node.watch_failure().borrow().clone() {
            return Err(failure);
        }
        let metrics = self.node.metrics().borrow().clone();
        if vote < metrics.vote {
            // The sender is a deposed leader. Pass the request on, because Raft itself rejects it.
            return Ok(None);
        }
        if metrics.last_applied.is_some_and(|committed| log_ids.iter().any(|id| contradict(*id, committed))) {
            return Err(self.stop_diverged("the active controller"));
        }
        for (member, log_id) in acknowledged {
            self.node.acknowledgements.note(member, Some(log_id));
        }
        let is_lost = |log_id: &LogId| metrics.last_applied < Some(*log_id) && self.node.log_end() < Some(*log_id);
        let lost = self.node.acknowledgements.of(metrics.id).filter(is_lost);
        self.set_participation(match (lost, self.participation()) {
            (None, _) => Participation::Full,
            (Some(_), outdated @ Participation::Outdated { .. }) => outdated,
            (Some(_), _) => Participation::Outdated { newest: None },
        });
        // This controller has lost log entries that it once acknowledged, so it may also have forgotten a vote. The
        // sender could then be a deposed leader. Force a new election, unless the sender became leader after the lost
        // entries were written.
        if let Some(lost) = lost.filter(|lost| vote.leader_id <= lost.leader_id) {
            return Ok(Some(vote_after(lost.leader_id.term)));
        }
        self.node.leaders.note(vote);
        *self.leader_heard.lock() = Some(Instant::now());
        Ok(None)
    }

    /// Checks a candidate's vote request before it is passed to Raft.
    ///
    /// # Errors
    /// Returns the reason why this controller does not vote for the candidate.
    pub(super) async fn check_candidate(&self, request: &VoteRequest<TypeConfig>) -> Result<(), String> {
        if self.participation() != Participation::Full {
            self.verify().await;
        }
        if let Some(failure) = self.node.watch_failure().borrow().clone() {
            return Err(failure);
        }
        // Allow the vote even if this controller has not heard from a leader or a majority since startup
        // (`Unverified`). The candidate may be able to reach a majority that this controller cannot reach.
        let participation = self.participation();
        if participation != Participation::Unverified && !participation.supports(request.last_log_id) {
            return Err("this controller abstains until it has caught up".to_owned());
        }
        // Check that the candidate's log has the entries that this controller knows to be committed. This costs a
        // request to the candidate, and is needed only if its last entry comes from a newer leader than this
        // controller's last entry. In an ordinary failover, both come from the same leader.
        let leader_of = |log_id: Option<LogId>| log_id.map(|log_id| log_id.leader_id);
        if leader_of(request.last_log_id) <= leader_of(self.node.log_end()) {
            return Ok(());
        }
        let stored = self.node.metrics().borrow().membership_config.clone();
        let candidate = request.vote.leader_id.node_id;
        let addresses = self.node.all_addresses_of(stored.membership().get_node(&candidate));
        let responses = self.describe_and_compare(addresses).await.map_err(|e| e.to_string())?;
        match responses.iter().any(|it| it.raft_id == candidate && it.log.comparison != Comparison::Compatible) {
            true => Err("the candidate lacks committed entries".to_owned()),
            false => Ok(()),
        }
    }
}
