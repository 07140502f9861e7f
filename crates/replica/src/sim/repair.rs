//! Runs the production repair task without a runtime. The simulation performs the task's disk work and requests.

use std::ops::ControlFlow;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_rpc::replica as pb;
use raftsman_types::TopicIdPartition;
use tokio::sync::oneshot;

use super::SteppedReplicas;
use crate::BoxFuture;
use crate::integrity::io::{Connection, RepairIo};
use crate::integrity::peers::range_reply;
use crate::partition::ScrubError;
use crate::partition::core::Core;
use crate::replicas::Drivers;

/// Something that the repair task waits for.
pub enum RepairRequest {
    /// Work for a thread that may wait for a disk.
    Blocking(Box<dyn FnOnce() + Send>),
    /// A request for another broker's [`SteppedReplicas::read_range`]. Drop the sender if that broker is unreachable.
    ReadRange(pb::ReadRangeRequest, oneshot::Sender<Result<pb::ReadRangeReply, String>>),
}

pub(super) type RepairRequests = Mutex<Vec<RepairRequest>>;

/// Drivers that start no threads or tasks, because the simulation takes every step. The reference is weak, because
/// queued requests refer to the replicas, which own the drivers.
#[derive(Clone, Default)]
pub(crate) struct ManualDrivers(pub(super) Weak<RepairRequests>);

impl ManualDrivers {
    fn queue(&self, request: RepairRequest) {
        if let Some(requests) = self.0.upgrade() {
            requests.lock().push(request);
        }
    }
}

impl Drivers for ManualDrivers {
    fn repair_io(&self) -> Arc<dyn RepairIo> {
        Arc::new(self.clone())
    }
}

impl RepairIo for ManualDrivers {
    fn spawn_blocking(&self, work: Box<dyn FnOnce() + Send>) {
        self.queue(RepairRequest::Blocking(work));
    }

    fn sleep<'a>(&self, core: &'a Core, duration: Duration) -> BoxFuture<'a, ()> {
        let due = core.now() + duration;
        Box::pin(std::future::poll_fn(move |_| if core.now() >= due { Poll::Ready(()) } else { Poll::Pending }))
    }

    fn read_range<'a>(
        &self,
        _: &'a Core,
        _: &'a mut Connection,
        request: pb::ReadRangeRequest,
    ) -> BoxFuture<'a, Result<pb::ReadRangeReply, String>> {
        let (sender, receiver) = oneshot::channel();
        self.queue(RepairRequest::ReadRange(request, sender));
        Box::pin(async move { receiver.await.map_err(|_| "it is unreachable".to_owned())? })
    }
}

impl SteppedReplicas {
    /// Runs the repair task until it has to wait, and returns its new requests. Call it after each completed request,
    /// and regularly for the task's timers.
    pub fn poll_repair(&mut self) -> Vec<RepairRequest> {
        let polled = self.repair_task.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        assert!(polled.is_pending(), "the repair task runs as long as the replicas exist");
        std::mem::take(&mut self.repair_requests.lock())
    }

    /// Serves another broker's repair.
    ///
    /// # Errors
    /// Why this broker cannot tell whether it has the records.
    pub fn read_range(&self, request: &pb::ReadRangeRequest) -> Result<pb::ReadRangeReply, String> {
        range_reply(&self.manager.inner, request).map_err(|status| status.message().to_owned())
    }

    /// Scrubs a replica in one step. Returns whether it is online and intact afterwards.
    pub fn scrub(&self, at: TopicIdPartition) -> bool {
        let Some(replica) = self.manager.partition(at) else { return false };
        let mut next = Some(0);
        while let Some(offset) = next {
            next = match replica.scrub_segment(offset, &mut |_| ControlFlow::Continue(())) {
                Ok(segment) => (!segment.is_active).then_some(segment.offsets.end),
                Err(ScrubError::Corrupt { next, .. }) => next,
                Err(_) => return false,
            };
        }
        !self.manager.core().findings.has_any(at) && replica.scrub_side_files().is_ok()
    }
}
