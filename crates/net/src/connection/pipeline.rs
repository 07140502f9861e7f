use std::collections::VecDeque;
use std::task::{Context, Poll};
use std::time::Duration;

use raftsman_env::time::Instant;

use crate::CloseReason;
use crate::connection::byte_budget::Charge;
use crate::dispatcher::{Dispatched, Reply, ResponseFuture};

/// The in-flight requests of one connection, in order of arrival.
///
/// As in Kafka, a request normally starts only when all earlier requests are complete. Produce and OffsetCommit requests
/// are the exception: they append in order, but wait for replication concurrently.
///
/// A reply with a throttle time mutes the pipeline for that time: running requests continue, but no new request starts.
pub(crate) struct Pipeline {
    slots: VecDeque<Slot>,
    muted_until: Option<Instant>,
}

enum Slot {
    Waiting { request: Dispatched, charge: Charge },
    Running { response: ResponseFuture, overlaps: bool, _charge: Charge },
    Complete { reply: Result<Reply, CloseReason> },
}

impl Pipeline {
    pub(crate) fn new() -> Pipeline {
        Pipeline { slots: VecDeque::new(), muted_until: None }
    }

    /// The end of the current throttle time, before which no request may start. `None` if the client is not throttled.
    pub(crate) fn muted_until(&self) -> Option<Instant> {
        self.muted_until
    }

    /// Unmutes the pipeline if the throttle time has passed. Returns whether the pipeline was unmuted.
    pub(crate) fn unmute(&mut self) -> bool {
        self.muted_until.take_if(|until| *until <= Instant::now()).is_some()
    }

    pub(crate) fn len(&self) -> usize {
        self.slots.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    /// Queues a request. `charge` counts its frame against the byte budget until the request is
    /// complete.
    pub(crate) fn push(&mut self, request: Dispatched, charge: Charge) {
        self.slots.push_back(Slot::Waiting { request, charge });
    }

    /// Drops all requests, complete or not.
    pub(crate) fn clear(&mut self) {
        self.slots.clear();
    }

    /// Starts and polls the requests that may run, and returns whether any has completed. No request starts once the
    /// completed responses add up to `space` bytes. This keeps a client from piling up unread responses by pipelining.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>, mut space: usize) -> bool {
        let mut completed = false;
        // These flags describe the requests before the current slot: whether all are complete, and whether all
        // incomplete ones may run concurrently (`overlaps`).
        let mut all_complete = true;
        let mut all_overlap = true;
        for slot in &mut self.slots {
            if let Slot::Waiting { request, .. } = slot {
                let may_begin = self.muted_until.is_none() && (all_complete || (request.overlaps && all_overlap));
                if !may_begin || space == 0 {
                    break;
                }
            }
            if slot.poll(cx) {
                completed = true;
                self.muted_until = self.muted_until.max(slot.mutes_until());
            }
            match slot {
                Slot::Running { overlaps, .. } => {
                    all_complete = false;
                    all_overlap &= *overlaps;
                }
                // This error closes the connection, so later requests must not start.
                Slot::Complete { reply: Err(_) } => break,
                Slot::Complete { reply: Ok(Reply { frame: Some(frame), .. }) } => {
                    space = space.saturating_sub(frame.len())
                }
                _ => {}
            }
        }
        completed
    }

    /// The result of the oldest request, if it is complete.
    pub(crate) fn pop_complete(&mut self) -> Option<Result<Reply, CloseReason>> {
        if !matches!(self.slots.front(), Some(Slot::Complete { .. })) {
            return None;
        }
        match self.slots.pop_front() {
            Some(Slot::Complete { reply }) => Some(reply),
            _ => None,
        }
    }
}

impl Slot {
    const EMPTY: Slot = Slot::Complete { reply: Ok(Reply { frame: None, throttle: Duration::ZERO, memory: None }) };

    fn poll(&mut self, cx: &mut Context<'_>) -> bool {
        if let Slot::Waiting { .. } = self
            && let Slot::Waiting { request, charge } = std::mem::replace(self, Slot::EMPTY)
        {
            *self = Slot::Running { response: request.response, overlaps: request.overlaps, _charge: charge };
        }
        let Slot::Running { response, .. } = self else { return false };
        match response.as_mut().poll(cx) {
            Poll::Pending => false,
            Poll::Ready(reply) => {
                *self = Slot::Complete { reply };
                true
            }
        }
    }

    fn mutes_until(&self) -> Option<Instant> {
        match self {
            Slot::Complete { reply: Ok(Reply { throttle, .. }) } if !throttle.is_zero() => {
                Some(Instant::now() + *throttle)
            }
            _ => None,
        }
    }
}
