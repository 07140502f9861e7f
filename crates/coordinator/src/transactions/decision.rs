use raftsman_types::{ErrorCode, ProducerId};

use super::{Reply, Transaction};
use crate::runtime::TransactionalProducer;

/// A decision, or the error code for the response.
pub(super) type Decided = Result<Decision, ErrorCode>;

/// What the coordinator does with a transaction request: respond, write a new state, or hold the request.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Decision {
    /// The response is sent without changing the transaction.
    Reply(Reply),
    /// The transaction is written, and then the reply is sent.
    Write(Transaction, Reply),
    /// The open transaction must be aborted first. The given state starts the abort. After writing it, the coordinator
    /// handles the request again.
    EndFirst(Transaction),
    /// The request is held, and handled again once the pending transaction markers are written.
    AwaitEnd,
    /// The commit is rejected with a retriable error, because the transaction has no records yet. Kafka's 4.x producer
    /// can send EndTxn before it has sent its records. After a retriable error it sends the records and retries, but it
    /// treats any other error as fatal.
    IsEarly(TransactionalProducer),
    /// The request is handled again once a new producer id has been allocated.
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
