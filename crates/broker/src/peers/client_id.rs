//! The client id of requests between brokers.
//!
//! It ends with the sender's incarnation id, which is random and is in no answer to a client. So it
//! shows that the sender is a broker even where nobody logs in. This exempts it from quotas. It
//! gives no rights to a caller without ClusterAction.

use raftsman_metadata::MetadataImage;
use raftsman_net::BROKER_CLIENT_PREFIX;
use raftsman_types::BrokerId;

pub(super) fn of_broker(image: &MetadataImage, id: BrokerId) -> String {
    match image.broker(id) {
        Some(registration) => format!("{BROKER_CLIENT_PREFIX}{id}-{}", registration.incarnation.0),
        None => format!("{BROKER_CLIENT_PREFIX}{id}"),
    }
}

/// Whether this is the client id of a registered broker.
pub(crate) fn is_of_broker(image: &MetadataImage, client_id: &str) -> bool {
    let id = client_id.strip_prefix(BROKER_CLIENT_PREFIX).and_then(|rest| rest.split_once('-')?.0.parse().ok());
    id.is_some_and(|id| of_broker(image, BrokerId(id)) == client_id)
}
