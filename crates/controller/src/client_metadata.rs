//! Publishes the metadata to the controller's listeners, which need it for authentication and authorization.

use std::sync::Arc;

use raftsman_metadata::MetadataImage;

use crate::config::KafkaClients;
use crate::raft::Quorum;

/// Supplies the controller's listeners with metadata for authentication and authorization.
///
/// The locally stored image, which may be stale, is published immediately. The returned future waits until the
/// controller has caught up with the quorum, and then publishes every new image. Connections that authenticated against
/// the stored image are closed if its credentials or TLS settings turn out to be outdated.
pub(crate) fn publish_metadata(quorum: Arc<Quorum>, clients: KafkaClients) -> impl Future<Output = ()> {
    let KafkaClients { security, publish, secondary, .. } = clients;
    let stored = quorum.node.feed().image();
    let listeners = secondary.iter().map(|listener| &listener.security).chain([&security]);
    let has_sasl = listeners.clone().any(|listener| listener.sasl.is_some());
    let tls: Vec<_> = listeners.filter_map(|listener| listener.tls.clone()).map(|tls| (tls.config(), tls)).collect();
    publish(stored.clone(), false);
    async move {
        quorum.node.wait_until_caught_up().await;
        let mut versions = quorum.node.feed().watch_version();
        let current = quorum.node.feed().image();
        let mut are_valid = !has_sasl || keeps_credentials(&stored, &current);
        drop(stored);
        publish(current, true);
        let resolving = async {
            for (initial, tls) in &tls {
                tls.wait_until_current().await;
                are_valid &= Arc::ptr_eq(initial, &tls.config());
            }
            security.provisional.inspect(|auth| auth.resolve(are_valid));
        };
        let publishing = async {
            while versions.changed().await.is_ok() {
                publish(quorum.node.feed().image(), true);
            }
        };
        tokio::join!(resolving, publishing);
    }
}

fn keeps_credentials(stored: &MetadataImage, current: &MetadataImage) -> bool {
    stored.scram_users.iter().all(|(user, credential)| current.scram_users.get(user) == Some(credential))
        && stored.tokens == current.tokens
}
