//! The blocking threads, timers and connections that a repair uses. A simulation replaces them.

use std::time::Duration;

use raftsman_rpc::replica as pb;
use tokio::sync::oneshot;

use super::peers::Connection;
use crate::partition::core::Core;
use crate::{BoxFuture, ReplicaManager};

pub(crate) trait RepairIo: Send + Sync {
    /// Starts work that may wait for a disk.
    fn spawn_blocking(&self, work: Box<dyn FnOnce() + Send>);

    fn sleep<'a>(&self, core: &'a Core, duration: Duration) -> BoxFuture<'a, ()>;

    /// Sends a `ReadRange` request to the broker that it names. The error says why that broker cannot be read.
    fn read_range<'a>(
        &self,
        core: &'a Core,
        connection: &'a mut Connection,
        request: pb::ReadRangeRequest,
    ) -> BoxFuture<'a, Result<pb::ReadRangeReply, String>>;
}

impl dyn RepairIo {
    /// Returns `None` if `future` does not complete within `duration`.
    pub(super) async fn timeout<T>(
        &self,
        core: &Core,
        duration: Duration,
        future: impl Future<Output = T>,
    ) -> Option<T> {
        tokio::select! {
            biased;
            outcome = future => Some(outcome),
            () = self.sleep(core, duration) => None,
        }
    }
}

pub(crate) struct TokioIo;

impl RepairIo for TokioIo {
    fn spawn_blocking(&self, work: Box<dyn FnOnce() + Send>) {
        tokio::task::spawn_blocking(work);
    }

    fn sleep<'a>(&self, _: &'a Core, duration: Duration) -> BoxFuture<'a, ()> {
        Box::pin(tokio::time::sleep(duration))
    }

    fn read_range<'a>(
        &self,
        core: &'a Core,
        connection: &'a mut Connection,
        request: pb::ReadRangeRequest,
    ) -> BoxFuture<'a, Result<pb::ReadRangeReply, String>> {
        Box::pin(connection.read_range(core, request))
    }
}

impl ReplicaManager {
    /// Runs work that may wait for a disk. Never returns if the runtime is shutting down.
    pub(super) async fn blocking<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let (sender, receiver) = oneshot::channel();
        self.inner.drivers.repair_io().spawn_blocking(Box::new(move || drop(sender.send(work()))));
        match receiver.await {
            Ok(outcome) => outcome,
            Err(_) => std::future::pending().await,
        }
    }
}
