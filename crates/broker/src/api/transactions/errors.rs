use raftsman_coordinator::runtime::Late;
use raftsman_coordinator::transactions::Reply;
use raftsman_protocol::ApiKey;
use raftsman_types::ErrorCode;

use crate::api::CloseReason;

/// The reason for closing the connection if the coordinator's reply has no response for the request. That is the case
/// for a late request, which a newer connection may have overtaken. A late request gets no error response, because a
/// client that is still connected would retry it on the same connection forever.
pub(super) fn close_reason(api: ApiKey, reply: &Reply) -> CloseReason {
    CloseReason::because(match reply {
        Reply::Late(Late { id, .. }) => {
            format!("a newer connection may have overtaken its {api} for the transactional ID {id:?}")
        }
        other => format!("unexpected coordinator response to {api}: {other:?}"),
    })
}

/// Maps an error code to one that this request version supports. `fenced_from` is the API's first version with
/// PRODUCER_FENCED (KIP-588), and `abortable_from` is its first version with TRANSACTION_ABORTABLE (KIP-890).
pub(super) fn known_error(code: i16, version: i16, fenced_from: i16, abortable_from: i16) -> i16 {
    let known = match ErrorCode::from_code(code) {
        ErrorCode::ProducerFenced if version < fenced_from => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable if version < abortable_from => ErrorCode::InvalidTxnState,
        known => known,
    };
    known.code()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_clients_get_errors_that_they_know() {
        let known = |error: ErrorCode, version| ErrorCode::from_code(known_error(error.code(), version, 2, 4));
        assert_eq!(known(ErrorCode::ProducerFenced, 1), ErrorCode::InvalidProducerEpoch);
        assert_eq!(known(ErrorCode::ProducerFenced, 2), ErrorCode::ProducerFenced);
        assert_eq!(known(ErrorCode::TransactionAbortable, 3), ErrorCode::InvalidTxnState);
        assert_eq!(known(ErrorCode::TransactionAbortable, 4), ErrorCode::TransactionAbortable);
        assert_eq!(known(ErrorCode::None, 0), ErrorCode::None);
    }
}
