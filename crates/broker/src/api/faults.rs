//! Applies the [faults](crate::faults) of a temporary cluster to a request.

use std::time::Duration;

use raftsman_env::time::{Instant, sleep};
use raftsman_net::BROKER_CLIENT_PREFIX;
use raftsman_types::{ErrorCode, Principal, TopicIdPartition};

use super::{CloseReason, Context};
use crate::faults::{Action, FaultFile, Operation, RequestKind, Stage, is_exempt};

/// A fault without a limit can apply thousands of times per second, so the log has only its first applications.
const LOGGED_APPLICATIONS: u64 = 100;
const REMOVAL_CHECK: Duration = Duration::from_millis(50);

/// What a request, or one of its partitions, operates on.
#[derive(Clone, Copy)]
pub(super) enum Target<'a> {
    Partition(TopicIdPartition),
    /// A group or a transactional ID.
    Named(&'a str),
}

/// The faults that may apply to one request.
pub(super) struct RequestFaults<'a> {
    ctx: &'a Context,
    file: &'a FaultFile,
    request: RequestKind,
    counted: Vec<u64>,
}

impl<'a> RequestFaults<'a> {
    /// `None` outside temporary clusters, and for the brokers' own requests.
    pub fn of(ctx: &'a Context, request: RequestKind) -> Option<RequestFaults<'a>> {
        let file = ctx.state.services.faults.as_ref()?;
        let is_broker = ctx.caller.principal == Principal::Node
            || ctx.caller.client_id.as_deref().is_some_and(|id| id.starts_with(BROKER_CLIENT_PREFIX));
        (!is_broker).then(|| RequestFaults { ctx, file, request, counted: Vec::new() })
    }

    /// The error to respond with, instead of performing the operation.
    pub fn rejection(&mut self, target: Target<'_>) -> Option<ErrorCode> {
        match self.apply(target, Stage::Before)?.1 {
            Action::Reject(code) => Some(ErrorCode::from_code(code)),
            Action::LoseResponse | Action::Delay(_) => None,
        }
    }

    /// Delays or loses the response to operations that have succeeded.
    pub async fn hold_response(mut self, succeeded: &[Target<'_>]) -> Result<(), CloseReason> {
        let actions = Vec::from_iter(succeeded.iter().filter_map(|target| self.apply(*target, Stage::After)));
        let began = Instant::now();
        for (id, action) in &actions {
            let Action::Delay(ms) = action else { continue };
            // Removing the fault ends the delay, so that the connection works again once the test leaves the block of
            // code that injected the fault.
            while let Some(rest) = Duration::from_millis(*ms).checked_sub(began.elapsed()).filter(|it| !it.is_zero())
                && self.file.read().is_ok_and(|faults| faults.by_id.contains_key(id))
            {
                sleep(rest.min(REMOVAL_CHECK)).await;
            }
        }
        match actions.iter().any(|(_, action)| *action == Action::LoseResponse) {
            true => Err(CloseReason::already_logged("a fault loses the response")),
            false => Ok(()),
        }
    }

    fn apply(&mut self, target: Target<'_>, stage: Stage) -> Option<(u64, Action)> {
        let image = self.ctx.state.metadata.load();
        let (name, partition) = match target {
            Target::Named(name) => (name, None),
            Target::Partition(at) => {
                (&*image.topic(at.topic_id).filter(|topic| !is_exempt(&topic.name))?.name, Some(at.partition))
            }
        };
        let client_id = self.ctx.caller.client_id.as_deref().unwrap_or_default();
        let operation = Operation { request: self.request, client_id, name, partition };
        // Most requests match no fault, and need no lock.
        let applied = self.file.read().and_then(|mut faults| match faults.apply(operation, stage, &self.counted) {
            None => Ok(None),
            Some(_) => self.file.update(|faults| {
                faults.apply(operation, stage, &self.counted).map(|(id, fault)| (id, fault.action, fault.applied))
            }),
        });
        let (id, action, count) =
            applied.inspect_err(|error| tracing::error!("the faults cannot be applied: {error}")).ok()??;
        self.counted.push(id);
        if count <= LOGGED_APPLICATIONS {
            let request = self.request.name();
            tracing::warn!(name, partition, client_id, count, "fault {id} applies: {request} {action}");
        }
        Some((id, action))
    }
}
