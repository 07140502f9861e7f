use std::sync::Arc;
use std::sync::atomic::AtomicI64;

use raftsman_broker::BrokerHandle;
use raftsman_broker::cluster::MetadataCache;
use raftsman_conditions::Condition;
use raftsman_conditions::NodeConditions;
use raftsman_conditions::table::THREADS_EXHAUSTED;
use raftsman_config::{ServerConfig, Settings};
use raftsman_controller::ControllerHandle;
use raftsman_env::runtime::current_thread;
use raftsman_env::thread::{self, JoinHandle};
use raftsman_env::time::{system_time, timeout};
use raftsman_http::{HttpThread, Measured, NodeHandles, Status};
use tokio::sync::{oneshot, watch};

use crate::certificates::Certificates;
use crate::conditions::sampling::Sampler;
use crate::conditions::{connections, services, settings, signing_keys, voters};
use crate::directories::Directories;
use crate::node_security::NodeSecurity;
use crate::self_check::{AdvertisedAddress, warn_of_unreachable};
use crate::{backup, health_endpoint, remote, running_settings};

/// Watches a node's broker and controller: writes the cluster id to the data directories once it is
/// known, reports failures, and stops both in order. Runs in its own thread with a small runtime.
pub(crate) struct Supervisor {
    pub controller: Option<ControllerHandle>,
    pub broker: Option<BrokerHandle>,
    /// The console, the schema registry and the REST proxy.
    pub http: [Option<HttpThread>; 3],
    pub directories: Directories,
    /// The configuration that the node was started with.
    pub config: ServerConfig,
    pub security: NodeSecurity,
    /// Checked once the node is ready.
    pub advertised: Vec<AdvertisedAddress>,
    pub conditions: NodeConditions,
    pub status: watch::Sender<Status>,
    pub last_backup_ms: Arc<AtomicI64>,
}

impl Supervisor {
    /// Starts the supervisor thread. It exits after a failure, or when `stopped` receives a message. That message
    /// says whether to move leaderships to other brokers first.
    pub fn start(mut self, stopped: oneshot::Receiver<bool>) -> std::io::Result<JoinHandle<()>> {
        let runtime = current_thread().max_blocking_threads(4).build()?;
        thread::Builder::new().name("supervisor".to_owned()).spawn(move || {
            runtime.block_on(async move {
                if let Some((host, port)) = &self.config.health_listener {
                    let node = NodeHandles {
                        status: self.status.subscribe(),
                        measured: self.measured(),
                        authorizer: self.security.authorizer.clone(),
                        metrics_token: self.config.metrics_token.clone(),
                        sasl: self.security.listeners.values().filter_map(|listener| listener.sasl.clone()).collect(),
                    };
                    health_endpoint::start(host, *port, self.security.health.clone(), node);
                }
                // If the handle was dropped, the node stops without moving its leaderships.
                let controlled = tokio::select! {
                    stopped = stopped => stopped.unwrap_or(false),
                    () = self.watch() => false,
                };
                self.stop(controlled).await;
            });
        })
    }

    fn measured(&self) -> Measured {
        let of_controller = self.controller.as_ref().and_then(ControllerHandle::secured_listener_metrics);
        Measured {
            node_id: self.config.node_id,
            conditions: self.conditions.clone(),
            started: system_time(),
            last_backup_ms: self.last_backup_ms.clone(),
            broker: self.broker.as_ref().map(|broker| broker.state().clone()),
            networks: self.broker.as_ref().and_then(BrokerHandle::network).into_iter().chain(of_controller).collect(),
            certificates: self.security.certificates.served(),
            controller: self.controller.as_ref().map(|controller| controller.metrics().clone()),
            proxy: self.http.iter().flatten().find_map(|thread| thread.proxy_metrics.clone()),
        }
    }

    /// Waits until the node fails. The caller then stops the node, so that other nodes take over immediately.
    async fn watch(&mut self) {
        let Supervisor {
            controller,
            broker,
            directories,
            config,
            security,
            advertised,
            status,
            last_backup_ms,
            conditions,
            http,
        } = self;
        let certificates = &security.certificates;
        let metadata = broker.as_ref().map_or(&certificates.controller_metadata, |broker| &broker.state().metadata);
        let controller_metrics = controller.as_ref().map(ControllerHandle::metrics);
        let sampler =
            Sampler { conditions, node: config.node_id, broker: broker.as_ref(), controller: controller_metrics, http };
        let failure = tokio::select! {
            Err(failure) = certificates.clone().keep_current(config.clone(), metadata.clone(), conditions.clone()) => failure,
            failure = report_conditions(sampler, config, security, metadata.clone()) => failure,
            failure = complete_start(controller.as_ref(), broker.as_ref(), certificates, directories, status, std::mem::take(advertised)) => failure,
            failure = controller_failed(controller.as_ref()) => failure,
            failure = broker_failed(broker.as_ref()) => failure,
            failure = apply_altered_settings(broker.as_ref(), &config.settings) => failure,
            failure = crate::disks::watch(conditions, config, broker.as_ref(), controller.as_ref()) => failure,
            failure = back_up(broker.as_ref(), last_backup_ms) => failure,
        };
        status.send_modify(|status| status.failure = Some(failure));
    }

    async fn stop(self, controlled: bool) {
        let Supervisor { controller, broker, http, .. } = self;
        // The HTTP listeners stop first, because they read through the broker.
        drop(http);
        // The broker stops first, because this controller may be the one that moves its
        // leaderships.
        if let Some(broker) = broker
            && !broker.shutdown(controlled).await
        {
            tracing::warn!(
                "the logs could not be closed cleanly: they will be recovered at the next startup, which takes longer"
            );
        }
        if let Some(controller) = controller.as_ref().filter(|_| controlled) {
            controller.wait_until_broker_is_fenced().await;
            controller.hand_over().await;
        }
        if let Some(controller) = controller {
            stop_controller(controller).await;
        }
    }
}

/// Stops the controller with a timeout, in case the metadata disk hangs. Everything that the controller has
/// acknowledged is already on that disk.
async fn stop_controller(controller: ControllerHandle) {
    const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(10);
    let (stopped, has_stopped) = oneshot::channel();
    // Use a plain thread, because dropping the runtime would wait for a blocking task.
    let thread = thread::Builder::new().name("controller-stop".to_owned()).spawn(move || {
        controller.shutdown();
        stopped.send(())
    });
    if let Err(error) = thread {
        return tracing::error!("cannot start a thread to stop the controller: {error}");
    }
    match timeout(TIMEOUT, has_stopped).await {
        Ok(Ok(())) => {}
        Ok(Err(_)) => tracing::error!("the controller panicked while it was stopping"),
        Err(_) => tracing::warn!("the controller has not stopped within {TIMEOUT:?}: check the metadata disk"),
    }
}

/// Waits until the node belongs to a cluster and is ready, and updates its status and directories.
/// Returns only if that fails, with the reason.
async fn complete_start(
    controller: Option<&ControllerHandle>,
    broker: Option<&BrokerHandle>,
    certificates: &Certificates,
    directories: &mut Directories,
    status: &watch::Sender<Status>,
    advertised: Vec<AdvertisedAddress>,
) -> String {
    if let Some(controller) = controller {
        let mut health = controller.watch_health();
        let known = health.wait_for(|health| health.cluster_id.is_some() && health.active_controller.is_some()).await;
        let Ok(known) = known.map(|health| health.cluster_id.clone()) else { return std::future::pending().await };
        if let Some(failure) = set_cluster_id(known, directories, status) {
            return failure;
        }
    }
    if let Some(broker) = broker {
        let ready = tokio::select! {
            biased;
            failure = remote::lacks_bucket(broker) => return failure,
            ready = broker.wait_ready() => ready,
        };
        // `broker_failed` reports the failure.
        if ready.is_err() {
            return std::future::pending().await;
        }
        if let Some(failure) = set_cluster_id(broker.health().cluster_id, directories, status) {
            return failure;
        }
    }
    certificates.wait_until_current().await;
    if let Some(controller) = controller {
        controller.wait_until_serving().await;
    }
    tracing::info!("ready");
    status.send_modify(|status| status.is_ready = true);
    warn_of_unreachable(advertised).await;
    std::future::pending().await
}

fn set_cluster_id(
    cluster_id: Option<Arc<str>>,
    directories: &mut Directories,
    status: &watch::Sender<Status>,
) -> Option<String> {
    let cluster_id = cluster_id?;
    if let Err(error) = directories.complete(&cluster_id) {
        return Some(error.to_string());
    }
    status.send_modify(|status| status.cluster_id = Some(cluster_id));
    None
}

async fn controller_failed(controller: Option<&ControllerHandle>) -> String {
    let Some(controller) = controller else { return std::future::pending().await };
    let mut health = controller.watch_health();
    match health.wait_for(|health| health.failure.is_some()).await {
        Ok(health) => health.failure.clone().unwrap_or_default(),
        Err(_) => "the controller has stopped unexpectedly: the log says why".to_owned(),
    }
}

/// Never returns.
async fn report_conditions(
    sampler: Sampler<'_>,
    config: &ServerConfig,
    security: &NodeSecurity,
    metadata: MetadataCache,
) -> String {
    let Sampler { conditions, node, broker, controller, .. } = sampler;
    let certificates = Arc::new(security.certificates.clone());
    conditions.watch(&certificates, move |certificates| certificates.conditions(node));
    let node_id = Arc::new(node);
    conditions.watch(&node_id, |node| Vec::from_iter(connections::of_accept_errors(*node)));
    conditions.watch(&node_id, |node| {
        let failure = thread::check_limit().err().map(|error| format!("node {node} cannot start a thread: {error}"));
        Vec::from_iter(failure.map(|message| Condition::new(&THREADS_EXHAUSTED, message)))
    });
    let metrics = controller.cloned().map(Arc::new);
    if let Some(metrics) = &metrics {
        conditions.watch(metrics, crate::conditions::lost_brokers::conditions);
    }
    services::report_closed_listeners(conditions, config, security);
    signing_keys::watch(conditions, node, &security.listeners);
    if let Some(threads) = broker.and_then(BrokerHandle::network_threads) {
        connections::watch(conditions, node, threads);
    }
    tokio::join!(
        sampler.run(),
        settings::follow(conditions, config, metadata),
        voters::follow(conditions, config, controller, broker)
    );
    std::future::pending().await
}

/// Never returns, so that a broker that stops is reported by `broker_failed`.
async fn apply_altered_settings(broker: Option<&BrokerHandle>, settings: &Settings) -> String {
    if let Some(broker) = broker {
        running_settings::follow(broker, settings).await;
    }
    std::future::pending().await
}

/// Never returns, because a failed backup is retried.
async fn back_up(broker: Option<&BrokerHandle>, last_ms: &AtomicI64) -> String {
    if let Some(broker) = broker {
        backup::upload::back_up(broker, last_ms).await;
    }
    std::future::pending().await
}

async fn broker_failed(broker: Option<&BrokerHandle>) -> String {
    match broker {
        Some(broker) => broker.wait_failed().await,
        None => std::future::pending().await,
    }
}
