use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_transactions::TransactionState as DescribedTransaction;
use raftsman_protocol::messages::end_txn::EndTxnResponse;
use raftsman_protocol::messages::init_producer_id::InitProducerIdResponse;
use raftsman_types::ErrorCode;

use super::{Reply, Request};

impl Request {
    /// The request's transactional id, which selects the partition of `__transaction_state`.
    pub fn transactional_id(&self) -> Option<&Str> {
        match self {
            Request::InitProducerId(request) => request.transactional_id.as_ref(),
            Request::AddPartitions(request) => Some(&request.transactional_id),
            Request::EndTransaction(request) => Some(&request.transactional_id),
            Request::Describe(transactional_id) => Some(transactional_id),
            Request::List(_) => None,
        }
    }

    /// The response to a request that failed as a whole.
    pub fn rejection(&self, error: ErrorCode) -> Reply {
        let error_code = error.code();
        match self {
            Request::InitProducerId(_) => {
                Reply::InitProducerId(InitProducerIdResponse { error_code, producer_epoch: -1, ..Default::default() })
            }
            Request::AddPartitions(request) => {
                Reply::AddPartitions(request.partitions.iter().map(|partition| (partition.clone(), error)).collect())
            }
            Request::EndTransaction(_) => Reply::EndTransaction(EndTxnResponse { error_code, ..Default::default() }),
            Request::Describe(transactional_id) => Reply::Describe(Box::new(DescribedTransaction {
                error_code,
                transactional_id: transactional_id.clone(),
                ..Default::default()
            })),
            Request::List(_) => Reply::List(Err(error)),
        }
    }
}
