//! The gRPC client and service for requests to the leader of `_schemas`. If this broker is the leader, gRPC is
//! bypassed.

use std::time::Duration;

use raftsman_env::time::timeout;
use raftsman_net::{join_host_port, root_cause};
use raftsman_rpc::schemas::schemas_client::SchemasClient;
use raftsman_rpc::schemas::schemas_server::{Schemas, SchemasServer};
use raftsman_rpc::schemas::{ChangeReply, ChangeRequest, Position, ReadReply, ReadRequest};
use raftsman_rpc::{Authorized, caller_from_pb, caller_to_pb, id_bytes, id_from_bytes};
use raftsman_schemas::registry::{MAX_BODY_BYTES, Response};
use raftsman_types::{BrokerId, Caller, TopicId, TopicIdPartition};
use tonic::transport::Channel;
use tonic::{Code, Status};

use super::leader::{self, ChangeError, READ_WAIT};
use super::topic::Location;
use super::{RestRequest, SchemaService, WAIT_TIMEOUT};

/// How long the leader of `_schemas` may be unresponsive before the connection to it is considered dead.
const SILENCE_LIMIT: Duration = Duration::from_secs(2);

/// The cached gRPC connection to the leader of `_schemas`.
pub(super) struct Link {
    address: String,
    channel: Channel,
}

impl SchemaService {
    /// Returns the gRPC service that the inter-broker listener serves.
    pub(crate) fn server(&self) -> Authorized<SchemasServer<SchemaService>> {
        let metadata = self.0.metadata.clone();
        let server = SchemasServer::new(self.clone()).max_decoding_message_size(2 * MAX_BODY_BYTES);
        Authorized::new(server, self.0.config.authorizer.clone(), move || metadata.load())
    }

    /// Reads `_schemas` from its leader, which may be this broker.
    ///
    /// # Errors
    /// The leader returned an error, is unreachable or timed out.
    pub(super) async fn read(&self, from: Location, after: Option<Position>, waits: bool) -> Result<ReadReply, String> {
        let reading = async {
            if from.leader == self.0.config.node_id {
                return leader::read(&self.0.replicas, from.at, after, waits).await.map_err(|error| error.to_string());
            }
            let request = ReadRequest { topic_id: id_bytes(from.at.topic_id.0), after, waits };
            let reply = self.client(from.leader)?.read(request).await.inspect_err(|_| self.disconnect());
            reply.map(tonic::Response::into_inner).map_err(|status| describe(from.leader, &status))
        };
        let late = || format!("its leader, broker {}, did not respond in time", from.leader);
        timeout(if waits { READ_WAIT + WAIT_TIMEOUT } else { WAIT_TIMEOUT }, reading).await.map_err(|_| late())?
    }

    pub(super) async fn change_at(
        &self,
        leader: BrokerId,
        caller: &Caller,
        request: &RestRequest,
    ) -> Result<Response, ChangeError> {
        if leader == self.0.config.node_id {
            // Run the change in its own task, so that a panic during the append stops the process. In the caller's
            // task, the HTTP handler would catch the panic.
            let service = self.clone();
            let caller = caller.clone();
            let request = request.clone();
            let changing = self.0.runtime.spawn(async move { service.change(&caller, &request).await });
            return changing.await.unwrap_or_else(|_| Err(ChangeError::Unknown("the broker is stopping".to_owned())));
        }
        let RestRequest { method, path, query, body, extended } = request.clone();
        let request = ChangeRequest { caller: Some(caller_to_pb(caller)), method, path, query, body, extended };
        match self
            .client(leader)
            .map_err(ChangeError::NotWritten)?
            .change(request)
            .await
            .inspect_err(|_| self.disconnect())
        {
            Ok(reply) => {
                let ChangeReply { status, body } = reply.into_inner();
                Ok(Response { status: status.try_into().unwrap_or(500), body })
            }
            Err(status) if status.code() == Code::FailedPrecondition => {
                Err(ChangeError::NotWritten(describe(leader, &status)))
            }
            Err(status) => Err(ChangeError::Unknown(describe(leader, &status))),
        }
    }

    /// Drops the cached connection after a failed request, because the leader's address may have led to another node.
    fn disconnect(&self) {
        *self.0.link.lock() = None;
    }

    fn client(&self, leader: BrokerId) -> Result<SchemasClient<Channel>, String> {
        let image = self.0.metadata.load();
        let listener = image.broker(leader).and_then(|broker| broker.inter_broker());
        let listener = listener.ok_or_else(|| format!("broker {leader} has no inter-broker listener"))?;
        let address = join_host_port(&listener.host, listener.port);
        let mut link = self.0.link.lock();
        let channel = match link.as_ref().filter(|link| link.address == address) {
            Some(link) => link.channel.clone(),
            None => {
                // Connect on the broker's runtime. The caller may be running on an HTTP listener's runtime, and the
                // connection must outlive that runtime.
                let _entered = self.0.runtime.enter();
                let connector = raftsman_net::connector(SILENCE_LIMIT, self.0.config.inter_broker_security.clone());
                let endpoint = raftsman_net::endpoint(&address).map_err(|error| root_cause(&error))?;
                link.insert(Link { address, channel: endpoint.connect_with_connector_lazy(connector) }).channel.clone()
            }
        };
        // Responses need no size limit here, because the topic's settings already limit the size of a batch.
        Ok(SchemasClient::new(channel).max_decoding_message_size(usize::MAX))
    }
}

fn describe(leader: BrokerId, status: &Status) -> String {
    match (status.code(), std::error::Error::source(status)) {
        (Code::Unimplemented, _) => format!("its leader, broker {leader}, has an earlier version: upgrade it"),
        (_, Some(_)) => format!("its leader, broker {leader}, cannot be reached: {}", root_cause(status)),
        (_, None) => format!("its leader, broker {leader}, says: {}", status.message()),
    }
}

#[tonic::async_trait]
impl Schemas for SchemaService {
    async fn read(&self, request: tonic::Request<ReadRequest>) -> Result<tonic::Response<ReadReply>, Status> {
        let ReadRequest { topic_id, after, waits } = request.into_inner();
        let id = id_from_bytes("topic_id", &topic_id).map_err(|error| Status::invalid_argument(error.to_string()))?;
        let at = TopicIdPartition { topic_id: TopicId(id), partition: 0 };
        let reply = leader::read(&self.0.replicas, at, after, waits).await;
        reply.map(tonic::Response::new).map_err(|error| Status::unavailable(error.to_string()))
    }

    async fn change(&self, request: tonic::Request<ChangeRequest>) -> Result<tonic::Response<ChangeReply>, Status> {
        let ChangeRequest { caller, method, path, query, body, extended } = request.into_inner();
        let caller = caller.filter(|caller| !caller.principal.is_empty());
        let caller = caller.ok_or_else(|| Status::invalid_argument("the request names no caller"))?;
        let caller = caller_from_pb(&caller).map_err(|error| Status::invalid_argument(error.to_string()))?;
        match SchemaService::change(self, &caller, &RestRequest { method, path, query, body, extended }).await {
            Ok(Response { status, body }) => Ok(tonic::Response::new(ChangeReply { status: status.into(), body })),
            Err(ChangeError::NotWritten(why)) => Err(Status::failed_precondition(why)),
            Err(ChangeError::Unknown(why)) => Err(Status::unknown(why)),
        }
    }
}
