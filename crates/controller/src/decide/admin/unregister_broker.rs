//! Unregisters a decommissioned broker (KIP-746).

use raftsman_metadata::{MetadataRecord, Operation, Resource};
use raftsman_protocol::messages::unregister_broker::{UnregisterBrokerRequest, UnregisterBrokerResponse};
use raftsman_types::{BrokerId, ErrorCode};
use rand::Rng;

use super::call::Call;
use crate::decide::brokers::fencing::{Absence, leave};
use crate::decide::context::{Decision, Draft};
use crate::decide::partitions::min_isr::push_clearing_elr;

/// Handles UnregisterBroker. The broker leaves every ISR and ELR. Its replicas stay assigned to it, in case a broker
/// with the same ID comes back.
pub(super) fn unregister_broker(
    call: &Call<'_>,
    request: &UnregisterBrokerRequest,
    _rng: &mut impl Rng,
) -> Decision<UnregisterBrokerResponse> {
    let rejected = |code: ErrorCode, message: String| {
        let error_message = Some(message.into());
        Decision::unchanged(UnregisterBrokerResponse { error_code: code.code(), error_message, ..Default::default() })
    };
    if !call.is_authorized(Operation::Alter, Resource::Cluster) {
        return rejected(ErrorCode::ClusterAuthorizationFailed, "Cluster authorization failed.".to_owned());
    }
    let broker = BrokerId(request.broker_id);
    let Some(broker_epoch) = call.context.image.broker_epoch(broker) else {
        let message = format!("Broker ID {broker} is not currently registered");
        return rejected(ErrorCode::BrokerIdNotRegistered, message);
    };
    let mut draft = Draft::new(call.context.image);
    leave(call.context, &mut draft, broker, Absence::Permanent);
    push_clearing_elr(&mut draft, MetadataRecord::UnregisterBroker { broker, broker_epoch });
    draft.finish(UnregisterBrokerResponse { error_message: None, ..Default::default() })
}
