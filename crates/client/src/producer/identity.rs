use std::sync::Arc;

use raftsman_protocol::Str;
use raftsman_protocol::messages::init_producer_id::InitProducerIdRequest;
use raftsman_types::{ProducerEpoch, ProducerId};
use tokio::sync::Mutex;

use crate::connection::check;
use crate::retry::Retry;
use crate::{Client, ClientError};

/// The last version without two-phase commit.
const INIT_PRODUCER_ID_VERSION: i16 = 5;

/// A producer id with its epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Identity {
    pub id: ProducerId,
    pub epoch: ProducerEpoch,
}

/// The producer ID and epoch that the coordinator assigned to a transactional producer. Clones share them.
#[derive(Debug, Clone)]
pub(crate) struct TransactionalIdentity {
    pub transactional_id: Str,
    current: Arc<raftsman_env::sync::Mutex<(Identity, bool)>>,
}

impl TransactionalIdentity {
    /// An identity without a producer id yet.
    pub fn new(transactional_id: &str) -> TransactionalIdentity {
        let none = Identity { id: ProducerId::NONE, epoch: ProducerEpoch::NONE };
        let current = Arc::new(raftsman_env::sync::Mutex::new((none, false)));
        TransactionalIdentity { transactional_id: Str::copy_from(transactional_id), current }
    }

    /// The identity of the current transaction.
    pub fn current(&self) -> Identity {
        self.lock().0
    }

    /// Whether each transaction has an epoch of its own (`transaction.version` 2, KIP-890).
    pub fn has_epochs(&self) -> bool {
        self.lock().1
    }

    pub fn set(&self, identity: Identity, has_epochs: bool) {
        *self.lock() = (identity, has_epochs);
    }

    fn lock(&self) -> raftsman_env::sync::MutexGuard<'_, (Identity, bool)> {
        self.current.lock()
    }
}

/// Provides the producer ids of one producer's partitions. All share one id, until a partition
/// needs a new one because the outcome of a batch under the old one is unknown.
#[derive(Debug)]
pub(super) struct IdentitySource {
    client: Client,
    shared: Mutex<Option<Identity>>,
}

impl IdentitySource {
    pub fn new(client: Client) -> IdentitySource {
        IdentitySource { client, shared: Mutex::default() }
    }

    /// The identity that all partitions start with.
    pub async fn shared(&self, retry: &mut Retry) -> Result<Identity, ClientError> {
        let mut shared = self.shared.lock().await;
        if let Some(identity) = *shared {
            return Ok(identity);
        }
        let identity = self.fresh(retry).await?;
        *shared = Some(identity);
        Ok(identity)
    }

    /// Allocates an unused identity.
    pub async fn fresh(&self, retry: &mut Retry) -> Result<Identity, ClientError> {
        loop {
            match self.ask().await {
                Err(error) if error.is_retriable() => retry.pause(|| format!("a producer id: {error}")).await?,
                done => return done,
            }
        }
    }

    async fn ask(&self) -> Result<Identity, ClientError> {
        let request = InitProducerIdRequest {
            transactional_id: None,
            transaction_timeout_ms: i32::MAX,
            producer_id: ProducerId::NONE.0,
            producer_epoch: ProducerEpoch::NONE.0,
            ..InitProducerIdRequest::default()
        };
        let response = self.client.any_connection().await?.request(&request, INIT_PRODUCER_ID_VERSION).await?;
        check(response.error_code, None, || "a producer id".to_owned())?;
        Ok(Identity { id: ProducerId(response.producer_id), epoch: ProducerEpoch(response.producer_epoch) })
    }
}
