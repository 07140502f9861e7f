use std::ops::Range;
use std::sync::Arc;

use futures::FutureExt;
use raftsman_conditions::{NodeConditions, Subject};
use raftsman_env::sync::Mutex;
use raftsman_types::{ErrorCode, ProducerId};

use super::{ControllerClient, ControllerError};
use crate::conditions::operations::ALLOCATE_PRODUCER_ID;
use crate::coordinator::NewProducerId;

/// Hands out producer ids from blocks that the controller allocates (KIP-730): one round trip per block.
pub struct ProducerIds {
    controller: ControllerClient,
    conditions: NodeConditions,
    block: Mutex<Range<i64>>,
    /// Held while a block is fetched, so that concurrent callers of `next` do not each fetch a block.
    refill: tokio::sync::Mutex<()>,
}

impl ProducerIds {
    pub fn new(controller: ControllerClient, conditions: NodeConditions) -> ProducerIds {
        ProducerIds { controller, conditions, block: Mutex::new(0..0), refill: tokio::sync::Mutex::new(()) }
    }

    /// Returns a producer id that has never been used in this cluster.
    ///
    /// # Errors
    /// [`ControllerError`] if a new block was needed and could not be fetched.
    pub async fn next(&self) -> Result<ProducerId, ControllerError> {
        if let Some(id) = self.take() {
            return Ok(id);
        }
        let _refilling = self.refill.lock().await;
        if let Some(id) = self.take() {
            return Ok(id);
        }
        let allocated = self.controller.allocate_producer_ids().await;
        let mut block =
            allocated.inspect_err(|error| self.conditions.failed(&ALLOCATE_PRODUCER_ID, Subject::Node, error))?;
        self.conditions.succeeded(&ALLOCATE_PRODUCER_ID, &Subject::Node);
        let id = block.next().ok_or(ControllerError::Rejected(ErrorCode::UnknownServerError))?;
        *self.block.lock() = block;
        Ok(ProducerId(id))
    }

    /// Wraps [`ProducerIds::next`] as a callback for the transaction coordinator.
    pub fn source(self: &Arc<Self>) -> Arc<NewProducerId> {
        let ids = Arc::clone(self);
        Arc::new(move || {
            let ids = Arc::clone(&ids);
            async move { ids.next().await.map_err(|_| ErrorCode::CoordinatorNotAvailable) }.boxed()
        })
    }

    fn take(&self) -> Option<ProducerId> {
        self.block.lock().next().map(ProducerId)
    }
}
