//! Passes the history of the console's charts between brokers, so that only a few of them have to record it.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use raftsman_env::task::spawn_blocking;
use raftsman_env::time::timeout;
use raftsman_metadata::Authorizer;
use raftsman_net::{Security, root_cause};
use raftsman_rpc::Authorized;
use raftsman_rpc::console::console_client::ConsoleClient;
use raftsman_rpc::console::console_server::{Console, ConsoleServer};
use raftsman_rpc::console::{HistoryReply, HistoryRequest};
use raftsman_types::BrokerId;
use tonic::{Code, Request, Response, Status};

use crate::cluster::MetadataCache;

const TIMEOUT: Duration = Duration::from_secs(5);
const MAX_HISTORY_BYTES: usize = 64 << 20;

type Export = Arc<dyn Fn() -> Result<Vec<u8>, String> + Send + Sync>;

#[derive(Clone)]
pub struct Consoles {
    node_id: BrokerId,
    security: Security,
    metadata: MetadataCache,
    export: Arc<OnceLock<Export>>,
}

impl Consoles {
    pub fn new(node_id: BrokerId, security: &Security, metadata: &MetadataCache) -> Consoles {
        Consoles { node_id, security: security.clone(), metadata: metadata.clone(), export: Arc::default() }
    }

    /// Registers this broker's console, with the function that encodes its history.
    pub fn offer(&self, export: Export) {
        self.export.get_or_init(|| export);
    }

    pub(crate) fn server(&self, authorizer: &Authorizer) -> Authorized<ConsoleServer<Consoles>> {
        let metadata = self.metadata.clone();
        Authorized::new(ConsoleServer::new(self.clone()), authorizer.clone(), move || metadata.load())
    }

    /// Returns another broker's history, which is empty unless `wants_samples`. Returns `None` if the broker has no console,
    /// or its release does not share the history.
    ///
    /// # Errors
    /// The broker does not respond.
    pub async fn ask(&self, broker: BrokerId, wants_samples: bool) -> Result<Option<Bytes>, String> {
        let image = self.metadata.load();
        let listener =
            image.broker(broker).and_then(|it| it.inter_broker()).ok_or("it has no inter-broker listener")?;
        let endpoint = raftsman_net::endpoint(&raftsman_net::join_host_port(&listener.host, listener.port));
        let connector = raftsman_net::connector(TIMEOUT, self.security.clone());
        let channel = endpoint.map_err(|error| root_cause(&error))?.connect_with_connector_lazy(connector);
        let mut client = ConsoleClient::new(channel).max_decoding_message_size(MAX_HISTORY_BYTES);
        match timeout(TIMEOUT, client.history(HistoryRequest { broker_id: broker.0, wants_samples })).await {
            Ok(Ok(reply)) => Ok(Some(reply.into_inner().samples)),
            Ok(Err(status)) if status.code() == Code::Unimplemented => Ok(None),
            Ok(Err(status)) => Err(root_cause(&status)),
            Err(_) => Err("the request timed out".to_owned()),
        }
    }
}

#[tonic::async_trait]
impl Console for Consoles {
    async fn history(&self, request: Request<HistoryRequest>) -> Result<Response<HistoryReply>, Status> {
        let HistoryRequest { broker_id, wants_samples } = request.into_inner();
        if broker_id != self.node_id.0 {
            return Err(Status::failed_precondition(format!("this is broker {}", self.node_id)));
        }
        let export = self.export.get().cloned().ok_or_else(|| Status::unimplemented("this broker has no console"))?;
        if !wants_samples {
            return Ok(Response::new(HistoryReply::default()));
        }
        let samples = spawn_blocking(move || export()).await.unwrap_or_else(|error| Err(error.to_string()));
        Ok(Response::new(HistoryReply { samples: samples.map_err(Status::internal)?.into() }))
    }
}
