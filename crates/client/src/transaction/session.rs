use raftsman_protocol::messages::add_partitions_to_txn::{AddPartitionsToTxnRequest, AddPartitionsToTxnTopic};
use raftsman_protocol::messages::api_versions::ApiVersionsResponse;
use raftsman_protocol::messages::end_txn::EndTxnRequest;
use raftsman_protocol::messages::init_producer_id::InitProducerIdRequest;
use raftsman_protocol::{Request, Str};
use raftsman_types::{ProducerEpoch, ProducerId};

use crate::connection::check;
use crate::coordinator::{Coordinated, Coordinator};
use crate::producer::{Identity, TransactionalIdentity};
use crate::retry::Retry;
use crate::{Client, ClientError, Lane};

/// The last version without two-phase commit.
const INIT_PRODUCER_ID_VERSION: i16 = 5;
/// The last version that clients send.
const ADD_PARTITIONS_VERSION: i16 = 3;
/// The first version whose response has the next epoch (KIP-890).
const END_TXN_VERSION: i16 = 5;
const END_TXN_PLAIN_VERSION: i16 = 4;
/// The first version with finalized features.
const API_VERSIONS_VERSION: i16 = 3;
const TRANSACTION_VERSION: &str = "transaction.version";
/// From this level of `transaction.version` on each transaction has an epoch of its own.
const EPOCHS_FROM: i16 = 2;

/// A producer's requests to the coordinator of its transactional id.
#[derive(Debug)]
pub(super) struct Session {
    pub client: Client,
    pub transactional_id: Str,
    timeout_ms: i32,
    coordinator: Coordinator,
    /// Shared with the tasks that send records.
    pub identity: TransactionalIdentity,
}

impl Session {
    /// Takes over the transactional ID. Earlier producers are fenced, and their open transaction is ended.
    pub async fn begin(client: Client, transactional_id: &str, timeout_ms: i32) -> Result<Session, ClientError> {
        let of = Coordinated::Transactions(transactional_id.to_owned());
        let mut session = Session {
            client: client.clone(),
            transactional_id: Str::copy_from(transactional_id),
            timeout_ms,
            coordinator: Coordinator::new(client, of, Lane::Transaction),
            identity: TransactionalIdentity::new(transactional_id),
        };
        session.renew().await?;
        Ok(session)
    }

    /// Gets a new epoch.
    pub async fn renew(&mut self) -> Result<(), ClientError> {
        let Identity { id, epoch } = self.identity.current();
        let request = InitProducerIdRequest {
            transactional_id: Some(self.transactional_id.clone()),
            transaction_timeout_ms: self.timeout_ms,
            producer_id: id.0,
            producer_epoch: epoch.0,
            ..InitProducerIdRequest::default()
        };
        let response = self.ask(&request, INIT_PRODUCER_ID_VERSION, |response| response.error_code).await?;
        let has_epochs = self.has_epochs().await?;
        let identity = Identity { id: ProducerId(response.producer_id), epoch: ProducerEpoch(response.producer_epoch) };
        self.identity.set(identity, has_epochs);
        Ok(())
    }

    /// Whether the cluster gives each transaction an epoch of its own.
    async fn has_epochs(&mut self) -> Result<bool, ClientError> {
        let request = raftsman_net::versions_request();
        let response: ApiVersionsResponse =
            self.ask(&request, API_VERSIONS_VERSION, |response| response.error_code).await?;
        let level = response.finalized_features.iter().find(|feature| feature.name == *TRANSACTION_VERSION);
        Ok(level.is_some_and(|level| level.max_version_level >= EPOCHS_FROM))
    }

    /// Adds a partition to the transaction before the first write to it.
    pub async fn add_partition(&mut self, topic: &str, partition: i32) -> Result<(), ClientError> {
        let Identity { id, epoch } = self.identity.current();
        let topic =
            AddPartitionsToTxnTopic { name: Str::copy_from(topic), partitions: vec![partition], ..Default::default() };
        let request = AddPartitionsToTxnRequest {
            transactional_id: self.transactional_id.clone(),
            producer_id: id.0,
            producer_epoch: epoch.0,
            topics: vec![topic],
            ..AddPartitionsToTxnRequest::default()
        };
        let code = |topics: &[raftsman_protocol::messages::add_partitions_to_txn::AddPartitionsToTxnTopicResult]| {
            let results = topics.iter().flat_map(|topic| &topic.results_by_partition);
            results.map(|result| result.partition_error_code).find(|code| *code != 0).unwrap_or_default()
        };
        self.ask(&request, ADD_PARTITIONS_VERSION, |response| code(&response.results_by_topic)).await.map(drop)
    }

    /// Commits or aborts.
    pub async fn end(&mut self, committed: bool) -> Result<(), ClientError> {
        let Identity { id, epoch } = self.identity.current();
        let request = EndTxnRequest {
            transactional_id: self.transactional_id.clone(),
            producer_id: id.0,
            producer_epoch: epoch.0,
            committed,
        };
        if !self.identity.has_epochs() {
            return self.ask(&request, END_TXN_PLAIN_VERSION, |response| response.error_code).await.map(drop);
        }
        let response = self.ask(&request, END_TXN_VERSION, |response| response.error_code).await?;
        let next = Identity { id: ProducerId(response.producer_id), epoch: ProducerEpoch(response.producer_epoch) };
        self.identity.set(next, true);
        Ok(())
    }

    /// Sends a request to the coordinator, and retries on retriable errors. `code` extracts the response's error code.
    pub async fn ask<R: Request>(
        &mut self,
        request: &R,
        highest: i16,
        code: impl Fn(&R::Response) -> i16,
    ) -> Result<R::Response, ClientError> {
        ask(&self.client, &mut self.coordinator, &self.transactional_id, request, highest, code).await
    }
}

/// Sends a request to a transaction or group coordinator, and retries on retriable errors.
pub(super) async fn ask<R: Request>(
    client: &Client,
    coordinator: &mut Coordinator,
    transactional_id: &str,
    request: &R,
    highest: i16,
    code: impl Fn(&R::Response) -> i16,
) -> Result<R::Response, ClientError> {
    let what = || format!("{} of {transactional_id}", R::KEY.name());
    let mut retry = Retry::new(client.options(), client.options().api_timeout);
    loop {
        let response = match coordinator.connection().await {
            Ok(connection) => connection.request(request, highest).await,
            Err(error) => Err(error),
        };
        match response.and_then(|response| check(code(&response), None, what).map(|()| response)) {
            Err(error) if error.is_retriable() => {
                coordinator.failed(&error);
                retry.pause(|| error.to_string()).await?;
            }
            Err(error) => return Err(error.or_fenced(transactional_id)),
            done => return done,
        }
    }
}
