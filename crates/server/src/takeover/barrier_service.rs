//! The gRPC service of the takeover barrier: a controller's responses to the reports of all nodes,
//! its own included.

use std::sync::Arc;

use raftsman_conditions::NodeConditions;
use raftsman_config::ServerConfig;
use raftsman_controller::KafkaClients;
use raftsman_env::runtime::boxed;
use raftsman_env::sync::{Mutex, MutexGuard};
use raftsman_env::time::Instant;
use raftsman_metadata::MetadataImage;
use raftsman_net::ControllerLimiter;
use raftsman_net::listener::{Acceptor, ListeningSocket, serve_controller};
use raftsman_rpc::Authorized;
use raftsman_rpc::takeover::takeover_server::{Takeover, TakeoverServer};
use raftsman_rpc::takeover::verdict::Verdict;
use raftsman_rpc::takeover::{self as pb, KafkaSnapshot, Step};
use raftsman_takeover::Export;
use raftsman_takeover::agreement::{Barrier, Decision, Report, Stage};
use raftsman_types::MonotonicTime;
use tonic::{Request, Response, Status};

use super::{TakeoverError, wire};
use crate::kafka_clients;
use crate::network::{Machine, controller_listener};
use crate::node_security::NodeSecurity;

pub(super) struct BarrierService {
    barrier: Mutex<Barrier>,
    began: Instant,
    /// Provides the ACLs and users that callers are checked against.
    image: Arc<MetadataImage>,
    /// The metadata that the nodes store in a rollback.
    export: Option<Export>,
}

impl BarrierService {
    pub fn new(barrier: Barrier, image: MetadataImage, export: Option<Export>) -> Arc<BarrierService> {
        Arc::new(BarrierService { barrier: Mutex::new(barrier), began: Instant::now(), image: Arc::new(image), export })
    }

    pub fn barrier(&self) -> MutexGuard<'_, Barrier> {
        self.barrier.lock()
    }

    pub fn on_report(&self, report: Report) -> Verdict {
        let (mut barrier, is_done) = (self.barrier(), report.stage == Stage::Done);
        match barrier.on_report(MonotonicTime::from_start(self.began.elapsed()), report) {
            Decision::Defer(text) => Verdict::Defer(text),
            Decision::Wait(text) => Verdict::Wait(text),
            Decision::Stop(text) => Verdict::Stop(text),
            Decision::Claim => Verdict::Claim(Step {}),
            Decision::Commit => match self.export.as_ref().filter(|it| !is_done && !barrier.is_superseded(it.position))
            {
                Some(Export { position, snapshot, .. }) => {
                    Verdict::Store(KafkaSnapshot { file_name: position.snapshot_name(), content: snapshot.clone() })
                }
                None => Verdict::Finish(Step {}),
            },
        }
    }

    /// Serves the controller listener, with its TLS, authentication and ACLs, on the current runtime. The caller
    /// must stop the returned threads.
    pub fn serve(
        self: Arc<BarrierService>,
        config: &ServerConfig,
        security: &NodeSecurity,
        socket: ListeningSocket,
    ) -> Result<KafkaClients, TakeoverError> {
        let name = config.listeners.controller.as_ref().map_or("", |listener| listener.name.as_str());
        let address = socket.local_addr().map_err(TakeoverError::of)?;
        let acceptor = Acceptor::new(name.into(), socket).map_err(TakeoverError::of)?;
        let image = self.image.clone();
        let clients = kafka_clients::start(
            config,
            security,
            &NodeConditions::default(),
            image.cluster_id.as_deref(),
            name,
            address,
            Vec::new(),
        );
        let clients = clients.map_err(TakeoverError::of)?;
        (clients.publish)(MetadataImage::clone(&image), false);
        let server =
            TakeoverServer::from_arc(self).max_decoding_message_size(raftsman_rpc::MAX_CONTROLLER_REQUEST_BYTES);
        let routes =
            tonic::service::Routes::new(Authorized::new(server, security.authorizer.clone(), move || image.clone()));
        let limits = controller_listener(Machine::detect(), config.roles.broker);
        let limiter = Arc::new(ControllerLimiter::new(limits.max_connections, limits.handshake_timeout));
        let serving =
            serve_controller(acceptor, limiter, routes, Some((clients.threads.clone(), clients.security.clone())));
        raftsman_env::task::spawn(boxed(serving));
        Ok(clients)
    }
}

#[tonic::async_trait]
impl Takeover for BarrierService {
    async fn report(&self, request: Request<pb::NodeReport>) -> Result<Response<pb::Verdict>, Status> {
        let report = wire::from_message(request.into_inner()).map_err(|e| Status::invalid_argument(e.to_string()))?;
        Ok(Response::new(pb::Verdict { verdict: Some(self.on_report(report)) }))
    }
}
