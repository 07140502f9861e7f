use std::sync::Arc;

use raftsman_rpc::Authorized;
use raftsman_rpc::takeover::takeover_server::{Takeover, TakeoverServer};
use raftsman_rpc::takeover::{NodeReport, Running, Verdict, verdict};
use tonic::{Request, Response, Status};

use crate::raft::{MetadataFeed, Quorum};

/// A gRPC service that reports that this controller is running, and in which cluster. Other nodes query it while they
/// are waiting to migrate from Kafka (a takeover), or to roll back to Kafka.
pub(crate) struct RunningNotice(Arc<MetadataFeed>);

impl RunningNotice {
    pub fn server(quorum: &Quorum) -> Authorized<TakeoverServer<RunningNotice>> {
        let feed = quorum.node.feed().clone();
        let server = TakeoverServer::new(RunningNotice(feed.clone()));
        Authorized::new(server, quorum.authorizer.clone(), move || Arc::new(feed.image()))
    }
}

#[tonic::async_trait]
impl Takeover for RunningNotice {
    async fn report(&self, _: Request<NodeReport>) -> Result<Response<Verdict>, Status> {
        let image = self.0.image();
        let cluster_id = image.cluster_id.as_deref().unwrap_or_default().to_owned();
        let running = Running {
            cluster_id,
            origin: image.origin.as_ref().map(Into::into),
            is_confirmed: image.origin.is_none_or(|origin| image.version > origin.first_version),
            has_acls: !image.acls.is_empty(),
        };
        Ok(Response::new(Verdict { verdict: Some(verdict::Verdict::Running(running)) }))
    }
}
