//! How a controller with an empty log becomes part of a cluster.
//!
//! The controller asks the other controllers to describe themselves. If one of them belongs to a cluster, this
//! controller joins that cluster: the leader adds it as a learner, and makes it a voter if its `node.id` is in
//! `controller.quorum.voters`. If instead all configured voters respond with empty logs, the voter with the lowest id
//! becomes the candidate that forms the cluster. A majority is not enough, because a silent voter may have the data of
//! an existing cluster.
//!
//! Two candidates, such as one node before and after the loss of its disk, must not form two clusters. Each voter thus
//! promises to form a cluster with only one candidate, and stores that promise durably. A candidate initializes the
//! cluster only with promises from a majority, and makes its own promise last.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::random::random;
use raftsman_env::time::{Instant, timeout};
use raftsman_net::overload::{extend, sleep};
use raftsman_rpc::raft as pb;
use raftsman_types::{Uuid, WaitLog};
use tonic::Code;

use super::Members;
use super::node_ids::find_node_id_conflict;
use super::wait_reason::WaitReason;
use crate::raft::node::description::{ASK_TIMEOUT, Description};
use crate::raft::storage::identity::Binding;
use crate::raft::types::convert::member_to_pb;
use crate::raft::types::{QuorumNode, RaftId};

const JOIN_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY: Duration = Duration::from_millis(50);
/// How long a `node.id` conflict or a rejected join request may persist before this controller stops. If this node
/// replaces another one with the same `node.id`, the delay gives the old node time to exit.
const REJECTED_FOR: Duration = Duration::from_secs(5);
/// How long a controller waits for a cluster before it logs the reason for waiting.
const LOG_AFTER: Duration = Duration::from_secs(1);
/// How long a controller waits for a cluster before it advises breaking its promise. The candidate may only be slow.
const ADVISE_AFTER: Duration = Duration::from_secs(60);

/// The state that a controller keeps between its attempts to join or form a cluster.
#[derive(Debug)]
pub(super) struct Search {
    drawn_cluster_id: Option<Arc<str>>,
    /// Why the last attempt to join failed.
    not_joined: Option<String>,
    /// Whether the leader has already accepted a join request, so that the join is logged only once.
    pub is_admitted: bool,
    rejected: LastingError,
    contradicted: LastingError,
    wait_log: WaitLog,
    started: Instant,
}

impl Search {
    pub fn new() -> Search {
        Search {
            drawn_cluster_id: None,
            not_joined: None,
            is_admitted: false,
            rejected: LastingError::default(),
            contradicted: LastingError::default(),
            wait_log: WaitLog::once(LOG_AFTER),
            started: Instant::now(),
        }
    }

    fn log_wait(&mut self, reason: Option<String>) {
        if let Some(reason) = self.wait_log.due(reason, self.started.elapsed()) {
            tracing::warn!("{reason}");
        }
    }
}

/// Tracks how long a problem has persisted without interruption, so that only a persistent problem becomes an error.
#[derive(Debug, Default)]
struct LastingError(Option<Instant>);

impl LastingError {
    /// Records whether there is a problem now. Returns `reason` as an error once problems have been reported without
    /// interruption for [`REJECTED_FOR`].
    fn check(&mut self, reason: Option<String>) -> Result<(), String> {
        let Some(reason) = reason else {
            self.0 = None;
            return Ok(());
        };
        if self.0.get_or_insert_with(Instant::now).elapsed() < REJECTED_FOR { Ok(()) } else { Err(reason) }
    }
}

impl Members {
    /// Joins or forms a cluster, and afterwards keeps this controller's membership and address up to date. `configured`
    /// is the cluster id in `meta.properties`. If it is set, this controller does not join a cluster with another id.
    pub async fn become_member(self: Arc<Members>, configured: Option<String>) {
        let mut search = Search::new();
        let membership = async {
            while !self.attempt(configured.as_deref(), &mut search).await? {
                sleep(extend(RETRY)).await;
            }
            self.stay_member().await
        };
        if let Err(reason) = membership.await {
            self.node.fail(reason);
        }
    }

    /// Makes one attempt to join or form a cluster. Returns whether this controller is a member now.
    async fn attempt(&self, configured: Option<&str>, search: &mut Search) -> Result<bool, String> {
        let own_id = self.node.identity.raft_id();
        let seeds = self.node.describe_seeds().await;
        let wrong = find_node_id_conflict(
            (own_id, self.node.address_book.own().node_id),
            self.node.address_book.initial_voters(),
            &seeds,
        );
        search.contradicted.check(wrong.clone())?;
        if wrong.is_some() {
            search.log_wait(wrong);
            return Ok(false);
        }
        let membership = self.node.metrics().borrow().membership_config.membership().clone();
        let own_entry = membership.get_node(&own_id).cloned();
        if own_entry.as_ref() == Some(self.node.address_book.own()) {
            return Ok(true);
        }
        let is_itself = seeds.iter().any(|seed| seed.raft_id == own_id);
        let mut others: Vec<Description> = seeds.into_iter().filter(|seed| seed.raft_id != own_id).collect();
        // If `raftsman quorum reform` has replaced the quorum, members of the old quorum may still respond. Sort the
        // members of the newest quorum first, so that this controller joins that one.
        others.sort_by_key(|other| std::cmp::Reverse((other.log.reformed_at_ms, other.log.leads)));
        if let Some(member) = others.iter().find(|other| other.is_member()) {
            self.join_cluster_of(member, &others, configured, search).await?;
        } else if own_entry.is_some() {
            // This controller is a member whose address has changed, and no other member responds. If it is the leader,
            // for example as the only voter, it records the new address itself. The next attempt checks the result.
            if self.node.state().leads_in_term.is_some() {
                self.admit(own_id, self.node.address_book.own().clone()).await;
            }
            return Ok(false);
        } else if self.node.is_pristine().map_err(|e| e.to_string())? {
            let alone = is_itself && self.node.address_book.has_one_bootstrap_server();
            if alone || self.node.address_book.initial_voters().len() == 1 {
                self.check_never_joined()?;
            }
            if self.node.address_book.earlier_life().is_none() && (alone || self.may_form(&others)) {
                self.form(&others, configured, search).await?;
            }
        }
        search.log_wait(self.wait_reason(&others, search));
        Ok(false)
    }

    /// Fails if this node was in a cluster before. Its metadata log is now empty, so a newly formed cluster would have
    /// no topics, and brokers would delete their replicas of the old cluster's topics.
    fn check_never_joined(&self) -> Result<(), String> {
        let Some(evidence) = self.node.address_book.earlier_life() else { return Ok(()) };
        Err(format!(
            "the metadata log of this node is empty ({}), but the node was in a cluster before: {evidence}. Check that \
             all disks are mounted, and that metadata.log.dir, or else the first of log.dirs, is the same directory as \
             before. If the metadata log is lost, restore it from a backup",
            self.node.address_book.metadata_dir().display()
        ))
    }

    fn wait_reason(&self, others: &[Description], search: &Search) -> Option<String> {
        let binding = self.node.identity.binding();
        let wait_reason = WaitReason {
            own: self.node.address_book.own().node_id,
            listed: self.node.address_book.initial_voters().clone(),
            source: if self.node.address_book.listed().is_empty() {
                "--initial-controllers"
            } else {
                "controller.quorum.voters"
            },
            bootstrap: self.node.address_book.bootstrap(),
            others,
            promised: binding
                .as_ref()
                .filter(|_| search.started.elapsed() >= ADVISE_AFTER)
                .and_then(|b| Some((&*b.cluster_id, b.promised_to?))),
            lost_log: self.node.address_book.earlier_life(),
            not_joined: search.not_joined.as_deref(),
        };
        wait_reason.sentence()
    }

    /// Whether this controller should form the cluster now. It must have the lowest ID of the configured voters, and
    /// all others must be present with empty logs.
    fn may_form(&self, others: &[Description]) -> bool {
        let mut voters = self.node.address_book.initial_voters().keys();
        voters.next() == Some(&self.node.address_book.own().node_id)
            && voters.all(|id| others.iter().any(|other| other.node.node_id == *id && self.may_form_with(other)))
    }

    /// Whether this controller may form a cluster with `other`. Both must have the same voter list, because majorities
    /// of different lists may not overlap. `other` must also respond at the address listed for its `node.id`; otherwise
    /// that id is misconfigured.
    fn may_form_with(&self, other: &Description) -> bool {
        let own = self.node.address_book.initial_voters();
        let is_at_listed_address = own.get(&other.node.node_id) == Some(&other.address);
        other.pristine && !other.lost_log && is_at_listed_address && own.keys().eq(&other.listed)
    }

    /// Asks the other controllers to promise that they will form a cluster only with this controller. If a majority
    /// promises, initializes the cluster with those controllers.
    async fn form(&self, others: &[Description], configured: Option<&str>, search: &mut Search) -> Result<(), String> {
        let own_id = self.node.identity.raft_id();
        let own = self.node.address_book.own().clone();
        let own_promise = self.node.identity.binding().filter(|binding| binding.promised_to == Some(own_id));
        let cluster_id = match own_promise {
            Some(binding) => binding.cluster_id,
            None => search
                .drawn_cluster_id
                .get_or_insert_with(|| {
                    configured.map_or_else(|| Uuid::from_random(random()).to_string().into(), Arc::from)
                })
                .clone(),
        };
        let mut members: BTreeMap<RaftId, QuorumNode> = BTreeMap::new();
        for other in others.iter().filter(|other| self.may_form_with(other)) {
            if self.ask_promise(other, &cluster_id, &own).await {
                members.insert(other.raft_id, other.node.clone());
            }
        }
        if (members.len() + 1) * 2 <= self.node.address_book.initial_voters().len() {
            return Ok(());
        }
        let promise = Binding { cluster_id: cluster_id.clone(), promised_to: Some(own_id) };
        let wanted = promise.clone();
        let bound = self
            .node
            .identity
            .rebind(move |now| match now {
                None => Some(wanted),
                Some(_) => None,
            })
            .await
            .map_err(|e| format!("the metadata store cannot be written: {e}"))?;
        if bound != Some(promise) {
            return Ok(());
        }
        members.insert(own_id, own);
        let count = members.len();
        match self.node.raft.initialize(members).await {
            Ok(()) => tracing::info!(%cluster_id, voters = count, "formed a cluster"),
            Err(error) => tracing::warn!(%error, "cannot form the cluster yet"),
        }
        Ok(())
    }

    async fn ask_promise(&self, other: &Description, cluster_id: &str, own: &QuorumNode) -> bool {
        let Ok(mut client) = self.node.peers.client(&other.address) else { return false };
        let request = pb::PromiseRequest {
            cluster_id: cluster_id.to_owned(),
            candidate: Some(member_to_pb(self.node.identity.raft_id(), own)),
            to: other.raft_id,
        };
        match timeout(extend(ASK_TIMEOUT), client.promise(request)).await {
            Ok(Ok(reply)) => reply.into_inner().promised,
            Ok(Err(_)) | Err(_) => false,
        }
    }

    /// Handles a candidate's request for a promise to form a cluster only with that candidate. Returns whether the
    /// promise is granted. After promising one candidate, this controller rejects all others. The same candidate may
    /// get a new promise, because asking again proves that it has abandoned its earlier attempt.
    pub(in crate::raft) async fn promise(&self, cluster_id: &str, candidate: RaftId) -> io::Result<bool> {
        if !self.node.is_pristine()? || self.node.address_book.earlier_life().is_some() {
            return Ok(false);
        }
        let wanted = Binding { cluster_id: cluster_id.into(), promised_to: Some(candidate) };
        let own_id = self.node.identity.raft_id();
        let promise = wanted.clone();
        let bound = self.node.identity.rebind(move |now| match now {
            None => Some(promise),
            Some(now) if now.promised_to == Some(candidate) && candidate != own_id => Some(promise),
            Some(_) => None,
        });
        Ok(bound.await? == Some(wanted))
    }

    /// Durably records that this controller belongs to the cluster of `member`, and sends a join request to that
    /// cluster's leader.
    async fn join_cluster_of(
        &self,
        member: &Description,
        others: &[Description],
        configured: Option<&str>,
        search: &mut Search,
    ) -> Result<(), String> {
        let Some(cluster_id) = member.cluster_id.clone() else { return Ok(()) };
        if let Some(configured) = configured.filter(|configured| **configured != *cluster_id) {
            return Err(format!(
                "this node belongs to cluster {configured} (meta.properties), but the controller at {} belongs to cluster {cluster_id}: \
                 check controller.quorum.voters, or which directory is mounted here",
                member.address
            ));
        }
        let joined = Binding { cluster_id: cluster_id.as_str().into(), promised_to: None };
        let promise_is_void = |promised_to: RaftId| {
            // This controller has promised to form a cluster only with the candidate `promised_to`. If that candidate
            // has joined `member`'s cluster, it never formed its own, so the promise no longer applies.
            others.iter().any(|o| o.raft_id == promised_to && o.cluster_id.as_deref() == Some(&cluster_id))
        };
        let own_id = self.node.identity.raft_id();
        let pristine = self.node.is_pristine().map_err(|e| e.to_string())?;
        let bound = self
            .node
            .identity
            .rebind(|now| match now {
                None => Some(joined),
                Some(now) if now.cluster_id == joined.cluster_id => None,
                Some(now) if pristine && now.promised_to.is_some_and(|id| id != own_id && promise_is_void(id)) => {
                    Some(joined)
                }
                Some(_) => None,
            })
            .await
            .map_err(|e| format!("the metadata store cannot be written: {e}"))?;
        match bound {
            Some(bound) if &*bound.cluster_id == cluster_id.as_str() => {
                self.ask_to_join(&bound.cluster_id, member, search).await
            }
            Some(bound) if !pristine => Err(format!(
                "the metadata log of this node belongs to cluster {}, but the controller at {} belongs to cluster {cluster_id}: \
                 check controller.quorum.voters, or which directory is mounted here",
                bound.cluster_id, member.address
            )),
            _ => Ok(()),
        }
    }

    /// Sends a join request to the leader that `member` knows of.
    ///
    /// # Errors
    /// The leader has kept rejecting this controller for [`REJECTED_FOR`].
    pub(super) async fn ask_to_join(
        &self,
        cluster_id: &str,
        member: &Description,
        search: &mut Search,
    ) -> Result<(), String> {
        // If `member` knows no leader, as during an election, send the request to `member` itself. The caller retries.
        let address = match &member.leader {
            Some((id, leader)) => self.node.locate(*id, leader).await,
            None => member.address.clone(),
        };
        let Ok(mut client) = self.node.peers.client(&address) else { return Ok(()) };
        let request = pb::JoinRequest {
            cluster_id: cluster_id.to_owned(),
            member: Some(member_to_pb(self.node.identity.raft_id(), self.node.address_book.own())),
            wants_vote: false,
        };
        let response = timeout(extend(JOIN_TIMEOUT), client.join(request)).await;
        let mut rejected = None;
        search.not_joined = match response {
            Ok(Ok(reply)) => {
                let joined = reply.get_ref().joined;
                if joined && !std::mem::replace(&mut search.is_admitted, joined) {
                    tracing::info!(cluster_id, "joined the cluster's controllers");
                }
                None
            }
            Ok(Err(status)) => {
                let reason = status.message().to_owned();
                if status.code() == Code::AlreadyExists {
                    rejected = Some(format!("cannot join the controllers of cluster {cluster_id}: {reason}"));
                }
                Some(format!("the controller at {address} responded: {reason}"))
            }
            Err(_) => Some(format!("the active controller at {address} did not respond")),
        };
        search.rejected.check(rejected)
    }
}
