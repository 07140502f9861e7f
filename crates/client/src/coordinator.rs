use std::sync::Arc;

use raftsman_env::runtime::BoxFuture;
use raftsman_types::ErrorCode;

use crate::{Client, ClientError, Connection, Lane};

/// What a coordinator is responsible for.
#[derive(Debug, Clone)]
pub(crate) enum Coordinated {
    Group(String),
    /// The transactions of a transactional id.
    Transactions(String),
}

/// Looks up and caches a coordinator, and looks it up again after it has moved.
#[derive(Debug)]
pub(crate) struct Coordinator {
    client: Client,
    of: Coordinated,
    lane: Lane,
    node_id: Option<i32>,
}

impl Coordinator {
    pub fn new(client: Client, of: Coordinated, lane: Lane) -> Coordinator {
        Coordinator { client, of, lane, node_id: None }
    }

    pub async fn connection(&mut self) -> Result<Arc<Connection>, ClientError> {
        let node_id = match self.node_id {
            Some(node_id) => node_id,
            None => self.look_up().await?,
        };
        self.node_id = Some(node_id);
        self.client.connection(node_id, self.lane).await.inspect_err(|_| self.node_id = None)
    }

    fn look_up(&self) -> BoxFuture<'_, Result<i32, ClientError>> {
        Box::pin(async move {
            let node_id = match &self.of {
                Coordinated::Group(group_id) => self.client.group_coordinator(group_id).await?,
                Coordinated::Transactions(transactional_id) => {
                    self.client.transaction_coordinator(transactional_id).await?
                }
            };
            if !self.client.metadata().brokers.contains_key(&node_id) {
                self.client.refresh(self.client.metadata().version, &[]).await?;
            }
            Ok(node_id)
        })
    }

    /// Forgets the coordinator if the error says that it has moved.
    pub fn failed(&mut self, error: &ClientError) {
        if matches!(error.code(), None | Some(ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable)) {
            self.node_id = None;
        }
    }
}
