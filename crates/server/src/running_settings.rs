//! Applies dynamic broker configuration (KIP-226). Topic defaults and the rates of throttled
//! replication are not included: the replicas read those from the metadata themselves.

use std::time::Duration;

use raftsman_broker::BrokerHandle;
use raftsman_broker::api::BrokerState;
use raftsman_conditions::Condition;
use raftsman_conditions::table::SETTING_NOT_APPLIED;
use raftsman_config::Settings;
use raftsman_env::thread;
use raftsman_env::time::{Instant, timeout_at};
use raftsman_metadata::{ConfigResource, MetadataImage, Settings as Altered};
use raftsman_settings::MissingProtection;
use raftsman_types::BrokerId;
use tokio::sync::oneshot;

use crate::network::{Machine, network};
use crate::wiring::cleaner;

/// The pause before settings that could not be applied are tried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// The components that have dynamic settings, each with the result of applying those settings.
type Outcomes = [(&'static str, Result<(), String>); 2];

/// Applies each change until the broker stops. `started` are the settings that the node was started with.
pub(crate) async fn follow(broker: &BrokerHandle, started: &Settings) {
    let node_id = broker.health().node_id;
    let mut images = broker.state().metadata.subscribe();
    let mut applied = [Altered::new(), Altered::new()];
    let mut retry_at = None;
    loop {
        let altered = altered(&images.borrow_and_update(), node_id);
        let is_new = altered != applied;
        if is_new || retry_at.is_some_and(|at| at <= Instant::now()) {
            let changes = altered.iter().flatten().map(|(key, value)| (&**key, &**value));
            // An earlier release accepted settings for protections that are not supported, so the metadata may have
            // them.
            for (key, value) in changes.clone().filter(|_| is_new) {
                if let Some(MissingProtection { consequence, .. }) = MissingProtection::promised_by(key, value) {
                    tracing::error!("{key} is set and protects nothing: {consequence}; delete it with kafka-configs");
                }
            }
            let has_succeeded = report(broker, apply(broker, started.altered(changes)).await, is_new);
            retry_at = (!has_succeeded).then(|| Instant::now() + RETRY_INTERVAL);
            applied = altered;
        }
        let changed = match retry_at {
            Some(at) => timeout_at(at, images.changed()).await.unwrap_or(Ok(())),
            None => images.changed().await,
        };
        if changed.is_err() {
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
async fn apply(broker: &BrokerHandle, settings: Settings) -> Outcomes {
    let cleaner = cleaner(&settings).map_err(|error| error.to_string());
    // Resolving host names may be slow, so use a thread that shutdown does not wait for.
    let (done, looked_up) = oneshot::channel();
    let started = thread::Builder::new().spawn(move || {
        // The receiver may have been dropped.
        let _ = done.send(network(&settings, Machine::detect()).map_err(|error| error.to_string()));
    });
    let network = match started {
        Ok(_) => looked_up.await.unwrap_or_else(|_| Err("the thread for it ended".to_owned())),
        Err(error) => Err(format!("no thread can be started: {error}")),
    };
    let network = network.and_then(|network| broker.reconfigure(&network).map_err(|error| error.to_string()));
    let replicas = &broker.state().replicas;
    let cleaner = cleaner.and_then(|cleaner| replicas.reconfigure_cleaner(cleaner).map_err(|error| error.to_string()));
    [("connections", network), ("the log cleaner", cleaner)]
}

/// Returns whether all settings were applied.
fn report(broker: &BrokerHandle, outcomes: Outcomes, is_new: bool) -> bool {
    let BrokerState { config, services, .. } = &**broker.state();
    for (of, outcome) in &outcomes {
        let Err(error) = outcome else {
            services.conditions.clear(&SETTING_NOT_APPLIED, of);
            continue;
        };
        if is_new {
            tracing::error!("cannot apply the dynamic settings of {of} on this node: {error}");
        }
        let message = format!("broker {} cannot apply the dynamic settings of {of}: {error}", config.node_id);
        services.conditions.raise(of, Condition::new(&SETTING_NOT_APPLIED, message));
    }
    outcomes.iter().all(|(_, outcome)| outcome.is_ok())
}
