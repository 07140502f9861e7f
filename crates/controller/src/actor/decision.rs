//! Decides one request, using a copy of the actor's state. Decisions run outside the actor's thread, because they can
//! take long in a large cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_metadata::MetadataImage;
use raftsman_net::panics::contain;
use raftsman_quota::Balance;
use raftsman_types::{BrokerId, ErrorCode, MonotonicTime, WallTime};
use rand::rngs::StdRng;

use super::incident::Incidents;
use super::pipeline::Origin;
use super::reports::{CurrentReports, ReceivedReports};
use super::returns::Returns;
use super::{ActorConfig, Audit, Incident};
use crate::decide::{self, Controllers, DecisionContext, Liveness, Outcome, Reply, Request, RequestError};

/// A request that is ready to be decided on any thread.
pub struct PendingDecision {
    pub(super) controller_epoch: u64,
    pub(super) origin: Origin,
    /// The request to decide, or `None` if this decision forms the cluster.
    pub(super) request: Option<Request>,
    pub(super) config: Arc<ActorConfig>,
    pub(super) image: MetadataImage,
    pub(super) now: MonotonicTime,
    pub(super) wall_time: WallTime,
    pub(super) controllers: Controllers,
    pub(super) sessions: BTreeMap<BrokerId, (Liveness, bool)>,
    pub(super) reports: ReceivedReports,
    pub(super) returns: Returns,
    pub(super) mutations: Option<Balance>,
    pub(super) incidents: Incidents,
    pub(super) rng: StdRng,
}

/// The result of [`PendingDecision::run`], for [`super::Actor::finish_decision`].
pub struct FinishedDecision {
    pub(super) controller_epoch: u64,
    pub(super) request: Option<Request>,
    pub(super) outcome: Outcome,
    /// The metadata image with the outcome's records applied.
    pub(super) image: MetadataImage,
    /// The error message if the request was rejected because of a bug.
    pub(super) fault: Option<String>,
    pub(super) incident: Option<Incident>,
    pub(super) skipped_brokers: Vec<Incident>,
    pub(super) audit: Option<Audit>,
    pub(super) incidents: Incidents,
}

impl PendingDecision {
    pub fn run(mut self) -> Box<FinishedDecision> {
        let (outcome, image, fault) = match self.checked_outcome() {
            Ok((outcome, image)) => (outcome, image, None),
            Err(cause) => {
                let message = format!("the controller rejected {} and changed nothing: {cause}", self.subject());
                let error = RequestError { code: ErrorCode::UnknownServerError, message: message.clone() };
                let reply = match &self.request {
                    Some(request) => request.rejected(error),
                    None => Reply::Done(Err(error)),
                };
                (Outcome { entries: Vec::new(), reply }, self.image.clone(), Some(message))
            }
        };
        let PendingDecision { controller_epoch, request, mut incidents, .. } = self;
        let reports =
            CurrentReports { now: self.now, image: &self.image, reports: &self.reports, returns: &self.returns };
        let incident =
            request.as_ref().and_then(|it| incidents.describe(&self.origin, it, &self.image, &reports, &outcome));
        let skipped_brokers = match request {
            Some(Request::RebalanceLeaders) => incidents.skipped_brokers(&self.image, &self.reports.fitness),
            _ => Vec::new(),
        };
        let audit = request.as_ref().and_then(|it| Audit::of(it, &self.image, &outcome));
        Box::new(FinishedDecision {
            controller_epoch,
            request,
            outcome,
            image,
            fault,
            incident,
            skipped_brokers,
            audit,
            incidents,
        })
    }

    /// Decides the request and replays its records. Deciding changes no state, so a panic fails only this request.
    fn checked_outcome(&mut self) -> Result<(Outcome, MetadataImage), String> {
        let context = DecisionContext {
            settings: &self.config.settings,
            authorizer: &self.config.authorizer,
            image: &self.image,
            controllers: &self.controllers,
            wall_time: self.wall_time,
            liveness: &|broker| self.sessions.get(&broker).map_or(Liveness::Gone, |(liveness, _)| *liveness),
            has_just_recovered: &|broker| self.returns.has_just_recovered(self.now, broker),
            is_just_back: &|broker| self.returns.is_just_back(self.now, broker),
            is_stopping: &|broker| self.sessions.get(&broker).is_some_and(|(_, is_stopping)| *is_stopping),
            reports: &CurrentReports {
                now: self.now,
                image: &self.image,
                reports: &self.reports,
                returns: &self.returns,
            },
            mutations: self.mutations,
        };
        let outcome = match &self.request {
            Some(request) => {
                contain("a decision of the controller", || decide::decide(&context, request, &mut self.rng))
                    .map_err(|panicked| panicked.to_string())?
            }
            None => {
                let records = decide::form_cluster(context.settings, &self.config.cluster_id, context.controllers);
                Outcome { entries: vec![records], reply: Reply::Done(Ok(())) }
            }
        };
        match outcome.check(&self.image) {
            Ok(image) => Ok((outcome, image)),
            Err(broken) => {
                Err(format!("it would have made the metadata invalid ({broken}), which is a bug in Raftsman"))
            }
        }
    }

    fn subject(&self) -> String {
        match &self.request {
            Some(Request::FenceBroker(dead)) => format!("to fence broker {}", dead.broker),
            Some(Request::Forwarded(forwarded)) => format!("a request of the client at {}", forwarded.caller.host()),
            Some(_) => "a request of a broker".to_owned(),
            None => "to form the cluster".to_owned(),
        }
    }
}
