//! The client id of requests between brokers.
//!
//! The client ID ends with the sending broker's incarnation ID, which is random and never sent to clients. The client
//! ID therefore identifies a broker even without authentication. It exempts the broker from quotas, but grants no
//! permissions to a caller without ClusterAction.

use raftsman_metadata::MetadataImage;
use raftsman_net::BROKER_CLIENT_PREFIX;
use raftsman_types::{BrokerId, Uuid};

pub fn of_broker(image: &MetadataImage, id: BrokerId) -> String {
    match image.broker(id) {
        Some(registration) => format!("{BROKER_CLIENT_PREFIX}{id}-{}", registration.incarnation.0),
        None => format!("{BROKER_CLIENT_PREFIX}{id}"),
    }
}

/// Whether this is the client id of a registered broker.
pub(crate) fn is_of_broker(image: &MetadataImage, client_id: &str) -> bool {
    split(client_id).is_some_and(|(id, _)| of_broker(image, id) == client_id)
}

/// Strips the incarnation ID from a broker's client ID, so that logs and metrics do not reveal it. The ID is stripped
/// even if this node's metadata does not have it, because it may belong to a broker that has just registered.
pub fn without_incarnation(client_id: &str) -> &str {
    let incarnation = split(client_id).map(|(_, rest)| rest).filter(|rest| rest.parse::<Uuid>().is_ok());
    incarnation.and_then(|rest| client_id.strip_suffix(rest)?.strip_suffix('-')).unwrap_or(client_id)
}

/// Splits a broker's client ID into the broker ID and the remaining text. Returns `None` for other client IDs.
fn split(client_id: &str) -> Option<(BrokerId, &str)> {
    let (id, rest) = client_id.strip_prefix(BROKER_CLIENT_PREFIX)?.split_once('-')?;
    Some((BrokerId(id.parse().ok()?), rest))
}
