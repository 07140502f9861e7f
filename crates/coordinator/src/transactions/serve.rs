use std::sync::Arc;
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_types::{ErrorCode, MonotonicTime, ProducerId};

use super::activity::HeldRequest;
use super::add_partitions::decide_add_partitions;
use super::connections::is_from_producer;
use super::decision::{Decided, Decision};
use super::end_transaction::decide_end_transaction;
use super::init_producer_id::decide_init_producer_id;
use super::list::{describe, list};
use super::record::record_bytes;
use super::{Call, EventContext, Record, Reply, Request, Status, Transaction, Transactions};
use crate::Incident;
use crate::runtime::Late;
use crate::runtime::Origin;

/// A transactional id's state, including the changes made while handling the current event. `None` if the id is
/// unknown.
pub(super) type Current = Option<Arc<Transaction>>;

/// A request that has no response yet, with its arrival time.
#[derive(Clone, Copy)]
struct OpenRequest<'a> {
    origin: &'a Origin,
    request: &'a Request,
    came_at: MonotonicTime,
}

impl Transactions {
    /// Responds to a request, or holds the request until it can be decided.
    pub(super) fn serve(&mut self, ctx: &mut EventContext<'_>, origin: &Origin, request: &Request) {
        if let Request::List(filter) = request {
            ctx.depend_on_all();
            return ctx.reply(origin.request, Reply::List(Ok(list(ctx.state, filter, ctx.now.wall))));
        }
        let Some(id) = request.transactional_id().filter(|id| !id.is_empty()).map(Str::detached) else {
            return ctx.reply(origin.request, request.rejection(ErrorCode::InvalidRequest));
        };
        ctx.depend_on([id.clone()]);
        let mut current = ctx.state.get(&id).cloned();
        match (request, &current) {
            (Request::Describe(_), Some(stored)) => {
                let markers = self.activities.get(&id).and_then(|activity| activity.markers.as_ref());
                let left = markers.and_then(|markers| markers.left.as_deref());
                ctx.reply(origin.request, Reply::Describe(Box::new(self.clients.add_to(describe(&id, stored, left)))));
            }
            (Request::Describe(_), None) => {
                ctx.reply(origin.request, request.rejection(ErrorCode::TransactionalIdNotFound));
            }
            _ => {
                let asked = OpenRequest { origin, request, came_at: ctx.now.monotonic };
                self.decide(ctx, &id, &mut current, asked);
                self.finish_step(ctx, &id);
            }
        }
    }

    /// Handles the result of a [`Call::ProducerId`]: resumes the requests that wait for the new id, or fails them.
    pub(super) fn on_producer_id_response(
        &mut self,
        ctx: &mut EventContext<'_>,
        id: &Str,
        outcome: Result<ProducerId, ErrorCode>,
    ) {
        ctx.depend_on([id.clone()]);
        let activity = self.activity(id);
        activity.awaits_producer_id = false;
        match outcome {
            Ok(unused) => {
                self.unused_ids.add(unused);
                self.resume(ctx, id, &mut ctx.state.get(id).cloned());
            }
            Err(error) => {
                for held in activity.held.extract_if(.., |held| held.awaits_producer_id) {
                    ctx.reply(held.origin.request, held.request.rejection(error));
                }
            }
        }
        self.finish_step(ctx, id);
    }

    /// Retries the transactional id's waiting requests in arrival order.
    pub(super) fn resume(&mut self, ctx: &mut EventContext<'_>, id: &Str, current: &mut Current) {
        for held in std::mem::take(&mut self.activity(id).held) {
            let asked = OpenRequest { origin: &held.origin, request: &held.request, came_at: held.came_at };
            self.decide(ctx, id, current, asked);
        }
    }

    fn decide(&mut self, ctx: &mut EventContext<'_>, id: &Str, current: &mut Current, asked: OpenRequest<'_>) {
        let OpenRequest { origin, request, .. } = asked;
        loop {
            match self.decide_request(ctx, id, current.as_deref(), origin, request) {
                Err(error) => ctx.reply(origin.request, request.rejection(error)),
                Ok(Decision::Reply(reply)) => ctx.reply(origin.request, reply),
                Ok(Decision::Write(next, _)) if is_too_large(ctx, id, &next) => {
                    let partitions = next.partitions.len();
                    let limit = ctx.max_record_bytes;
                    ctx.report(Incident::TransactionTooLarge { id: id.clone(), partitions, limit });
                    ctx.reply(origin.request, request.rejection(ErrorCode::UnknownServerError));
                }
                Ok(Decision::Write(next, reply)) => {
                    self.write(ctx, id, current, next);
                    ctx.reply(origin.request, reply);
                }
                Ok(Decision::EndFirst(next)) => {
                    let client_id = origin.client_id.clone();
                    let host = origin.client_host.clone();
                    ctx.report(Incident::TransactionFenced { id: id.clone(), client_id, host });
                    self.write(ctx, id, current, next);
                    continue;
                }
                Ok(Decision::IsEarly(sender)) => {
                    let error = self.activity(id).reject_early_commit(sender, ctx.now.monotonic);
                    ctx.reply(origin.request, request.rejection(error));
                }
                Ok(Decision::AwaitEnd) => self.hold(id, asked, false),
                Ok(Decision::AwaitProducerId) => {
                    self.hold(id, asked, true);
                    if !std::mem::replace(&mut self.activity(id).awaits_producer_id, true) {
                        ctx.call(Call::ProducerId(id.clone()));
                    }
                }
            }
            return;
        }
    }

    fn decide_request(
        &mut self,
        ctx: &EventContext<'_>,
        id: &Str,
        stored: Option<&Transaction>,
        origin: &Origin,
        request: &Request,
    ) -> Decided {
        if let Some(suspicion) = self.connections.suspect(id, stored, origin, request) {
            return Ok(Decision::Reply(Reply::Late(Late { id: id.clone(), suspicion })));
        }
        let now = ctx.now.wall;
        let unused = &mut self.unused_ids;
        let decision = match request {
            Request::InitProducerId(request) => decide_init_producer_id(ctx.config, stored, request, unused, now),
            Request::AddPartitions(request) => decide_add_partitions(stored, request, &self.image, now),
            Request::EndTransaction(request) => decide_end_transaction(stored, request, origin.version, unused, now),
            Request::Describe(_) | Request::List(_) => Err(ErrorCode::InvalidRequest),
        }?;
        if matches!(decision, Decision::Reply(_) | Decision::Write(..) | Decision::EndFirst(_)) {
            self.connections.note(id, stored, origin, request);
            if is_from_producer(request) {
                self.clients.note(id, origin);
            }
        }
        Ok(decision)
    }

    fn hold(&mut self, id: &Str, asked: OpenRequest<'_>, awaits_producer_id: bool) {
        let OpenRequest { origin, request, came_at } = asked;
        let held = HeldRequest { origin: origin.clone(), request: request.clone(), came_at, awaits_producer_id };
        self.activity(id).held.push(held);
    }

    /// Writes a transaction's next state. Starts the transaction timeout if the transaction opens, and sends the
    /// markers if it is ending.
    pub(super) fn write(&mut self, ctx: &mut EventContext<'_>, id: &Str, current: &mut Current, mut next: Transaction) {
        // Carry over the deferred markers: those that earlier transactions could not write because a topic was deleted.
        // They are needed if the topic is undeleted, even if `next` has a new producer id or epoch.
        next.deferred = current.as_ref().map(|stored| stored.deferred.clone()).unwrap_or_default();
        next.defer_markers(&self.image);
        self.schedule_deferred(ctx, id, &next);
        let next = match next.status {
            // A transaction without partitions needs no markers, so it completes immediately.
            Status::Ending(end) if next.partitions.is_empty() => next.ended(end, ctx.now.wall),
            _ => next,
        };
        match next.status {
            Status::Ongoing if current.as_ref().is_none_or(|stored| stored.status != Status::Ongoing) => {
                let timeout = Duration::from_millis(next.timeout_ms.max(0).unsigned_abs().into());
                self.activity(id).times_out_at = Some(ctx.now.monotonic + timeout);
            }
            Status::Ending(end) => self.send_markers(ctx, id, &next, end),
            _ => {}
        }
        *current = Some(self.store(ctx, id, next));
    }

    /// Writes a transaction's record without starting a timeout or markers.
    pub(super) fn store(&self, ctx: &mut EventContext<'_>, id: &Str, next: Transaction) -> Arc<Transaction> {
        let next = Arc::new(next);
        ctx.write(vec![Record { id: id.clone(), value: Some(Arc::clone(&next)), omits_tags: self.omits_tags }]);
        next
    }
}

/// Whether an ongoing transaction has grown so large that its PrepareCommit or PrepareAbort record could exceed the
/// record size limit. That record is slightly larger than the record of the ongoing transaction.
fn is_too_large(ctx: &EventContext<'_>, id: &Str, next: &Transaction) -> bool {
    next.status == Status::Ongoing && record_bytes(id, next) > ctx.max_record_bytes
}
