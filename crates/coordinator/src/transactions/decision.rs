use raftsman_types::{ErrorCode, ProducerId};

use super::{Reply, Transaction};
use crate::runtime::TransactionalProducer;

/// A decision, or the error code for the response.
pub(super) type Decided = Result<Decision, ErrorCode>;

/// The outcome of deciding a request.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Decision {
    /// Nothing changes.
    Reply(Reply),
    /// The transaction is written, and then the reply is sent.
    Write(Transaction, Reply),
    /// The write ends the open transaction. Once it has ended, the request is decided again.
    EndFirst(Transaction),
    /// The request is decided again once the markers that it waits for are written.
    AwaitEnd,
    /// There is nothing to commit yet. Kafka's client (4.x) can send a commit before its records. It sends the records
    /// when it is told to try again, and treats any other error as fatal.
    IsEarly(TransactionalProducer),
    /// The request is decided again with an unused producer id.
    AwaitProducerId,
}

/// Producer ids that are allocated to this coordinator and have never been used.
#[derive(Debug, Default)]
pub(super) struct UnusedIds(Vec<ProducerId>);

impl UnusedIds {
    pub fn add(&mut self, id: ProducerId) {
        self.0.push(id);
    }

    pub fn take(&mut self) -> Option<ProducerId> {
        self.0.pop()
    }
}
