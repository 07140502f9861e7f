//! Applies dynamic broker configuration (KIP-226). Topic defaults and the rates of throttled
//! replication are not included: the replicas read those from the metadata themselves.

use raftsman_broker::BrokerHandle;
use raftsman_config::Settings;
use raftsman_metadata::{ConfigResource, MetadataImage, Settings as Altered};
use raftsman_settings::MissingProtection;
use raftsman_types::BrokerId;
use tokio::sync::oneshot;

use crate::network::{Machine, network};
use crate::wiring::cleaner;

/// Applies each change until the broker stops. `started` are the settings that the node was started with.
pub(crate) async fn follow(broker: &BrokerHandle, started: &Settings) {
    let node_id = broker.health().node_id;
    let mut images = broker.state().metadata.subscribe();
    let mut applied = [Altered::new(), Altered::new()];
    loop {
        let altered = altered(&images.borrow_and_update(), node_id);
        if altered != applied {
            let changes = altered.iter().flatten().map(|(key, value)| (&**key, &**value));
            // An earlier release accepted settings that promise unsupported protection.
            for (key, value) in changes.clone() {
                if let Some(MissingProtection { consequence, .. }) = MissingProtection::promised_by(key, value) {
                    tracing::error!("{key} is set and protects nothing: {consequence}; delete it with kafka-configs");
                }
            }
            apply(broker, started.altered(changes)).await;
            applied = altered;
        }
        if images.changed().await.is_err() {
            return;
        }
    }
}

/// The cluster-wide dynamic settings, followed by this broker's, which take precedence.
fn altered(image: &MetadataImage, node_id: BrokerId) -> [Altered; 2] {
    let of = |resource| image.configs.get(&resource).map(|settings| (**settings).clone()).unwrap_or_default();
    [of(ConfigResource::cluster()), of(ConfigResource::broker(node_id))]
}

/// The values were validated when they were altered, but can still fail on this machine, for example if a host name
/// does not resolve. The previous settings then stay in effect.
async fn apply(broker: &BrokerHandle, settings: Settings) {
    let cleaner = cleaner(&settings).map_err(|error| error.to_string());
    // Resolving host names may be slow, so use a thread that shutdown does not wait for.
    let (done, looked_up) = oneshot::channel();
    std::thread::spawn(move || {
        // The receiver may have been dropped.
        let _ = done.send(network(&settings, Machine::detect()).map_err(|error| error.to_string()));
    });
    let network = looked_up.await.unwrap_or_else(|_| Err("the thread for it ended".to_owned()));
    let network = network.and_then(|network| broker.reconfigure(&network).map_err(|error| error.to_string()));
    let replicas = &broker.state().replicas;
    let cleaner = cleaner.and_then(|cleaner| replicas.reconfigure_cleaner(cleaner).map_err(|error| error.to_string()));
    for (of, outcome) in [("connections", network), ("the log cleaner", cleaner)] {
        if let Err(error) = outcome {
            tracing::error!("cannot apply the dynamic settings of {of} on this node: {error}");
        }
    }
}
