//! Lists, describes and aborts transactions (KIP-664).

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_transactions::{DescribeTransactionsRequest, TransactionState};
use raftsman_protocol::messages::init_producer_id::InitProducerIdRequest;
use raftsman_protocol::messages::list_transactions::ListTransactionsRequest;
use raftsman_protocol::messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest,
};
use raftsman_types::TopicPartition;

use super::{CoordinatorKey, at};
use crate::connection::check;
use crate::{Client, ClientError, Connection};

const LIST_TRANSACTIONS_VERSION: i16 = 2;
const DESCRIBE_TRANSACTIONS_VERSION: i16 = 0;
const WRITE_TXN_MARKERS_VERSION: i16 = 1;
const INIT_PRODUCER_ID_VERSION: i16 = 5;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TransactionFilter {
    /// Matches only these producers. Empty matches all.
    pub producer_ids: Vec<i64>,
    /// Matches only transactions that have been running for longer than this.
    pub longer_than_ms: Option<i64>,
    /// A regular expression that the transactional ID must match.
    pub id_pattern: Option<String>,
}

/// An entry of a ListTransactions response.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct TransactionListing {
    pub transactional_id: String,
    /// The coordinator's node ID.
    pub coordinator: i32,
    pub producer_id: i64,
    /// Kafka's name for the transaction state.
    pub state: String,
}

/// A transactional id with its transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransactionDescription {
    /// The coordinator's node ID.
    pub coordinator: i32,
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// Kafka's name for the transaction state.
    pub state: String,
    /// The transaction timeout.
    pub timeout_ms: i32,
    /// When the open transaction began, in milliseconds since the Unix epoch.
    pub started_ms: Option<i64>,
    /// The partitions in the open transaction.
    pub partitions: Vec<TopicPartition>,
    /// The producer's client ID and host. Kafka does not know them, nor does a new coordinator.
    pub client: Option<(String, String)>,
}

/// A transaction to abort in one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AbortedTransaction {
    pub at: TopicPartition,
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub coordinator_epoch: i32,
}

impl Client {
    /// The transactional ids of all brokers.
    ///
    /// # Errors
    /// A broker does not respond, or rejects the request.
    pub async fn list_transactions(&self, filter: &TransactionFilter) -> Result<Vec<TransactionListing>, ClientError> {
        let request = ListTransactionsRequest {
            producer_id_filters: filter.producer_ids.clone(),
            duration_filter: filter.longer_than_ms.unwrap_or(-1),
            transactional_id_pattern: filter.id_pattern.as_deref().map(Str::copy_from),
            ..ListTransactionsRequest::default()
        };
        let mut all = Vec::new();
        for coordinator in self.describe_topics(Some(&[])).await?.brokers.into_keys() {
            let ask = async || {
                let response = self.broker(coordinator).await?.request(&request, LIST_TRANSACTIONS_VERSION).await?;
                check(response.error_code, None, || format!("listing transactions of broker {coordinator}"))?;
                Ok(response)
            };
            let response = self.retried("listing transactions", ask).await?;
            all.extend(response.transaction_states.iter().map(|listed| TransactionListing {
                transactional_id: listed.transactional_id.to_string(),
                coordinator,
                producer_id: listed.producer_id,
                state: listed.transaction_state.to_string(),
            }));
        }
        all.sort_unstable();
        Ok(all)
    }

    /// Describes a transactional ID according to its coordinator.
    ///
    /// # Errors
    /// `TRANSACTIONAL_ID_NOT_FOUND`, another error, or no server responded.
    pub async fn describe_transaction(&self, transactional_id: &str) -> Result<TransactionDescription, ClientError> {
        let request = DescribeTransactionsRequest {
            transactional_ids: vec![Str::copy_from(transactional_id)],
            includes_clients: true,
        };
        let ask = async || {
            let key = CoordinatorKey::Transaction(transactional_id);
            let (coordinator, connection) = self.coordinator(key).await?;
            let response = connection.request(&request, DESCRIBE_TRANSACTIONS_VERSION).await?;
            let state =
                response.transaction_states.first().ok_or_else(|| self.empty_response("DescribeTransactions"))?;
            check(state.error_code, None, || format!("describing transactional id {transactional_id}"))?;
            Ok(description(coordinator, state))
        };
        self.retried("describing a transaction", ask).await
    }

    /// Aborts a hanging transaction, which its coordinator no longer knows, in one partition.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn abort_transaction(&self, aborted: &AbortedTransaction) -> Result<(), ClientError> {
        let results = self
            .send_to_leaders([aborted.at.clone()], async |connection: Arc<Connection>, _: Vec<TopicPartition>| {
                let topic = WritableTxnMarkerTopic {
                    name: Str::from(aborted.at.topic.clone()),
                    partition_indexes: vec![aborted.at.partition],
                    ..Default::default()
                };
                let marker = WritableTxnMarker {
                    producer_id: aborted.producer_id,
                    producer_epoch: aborted.producer_epoch,
                    transaction_result: false,
                    topics: vec![topic],
                    coordinator_epoch: aborted.coordinator_epoch,
                    ..WritableTxnMarker::default()
                };
                let request = WriteTxnMarkersRequest { markers: vec![marker] };
                let response = connection.request(&request, WRITE_TXN_MARKERS_VERSION).await?;
                let topics = response.markers.iter().flat_map(|marker| &marker.topics);
                let partitions = topics.flat_map(|topic| topic.partitions.iter().map(move |p| (&topic.name, p)));
                let results = partitions.map(|(topic, partition)| {
                    let at = at(topic, partition.partition_index);
                    let result = check(partition.error_code, None, || format!("aborting a transaction in {at}"));
                    (at, result)
                });
                Ok(results.collect())
            })
            .await;
        results.into_values().next().unwrap_or_else(|| Err(self.empty_response("WriteTxnMarkers")))
    }

    /// Ends the open transaction of a transactional id and fences its producer, by starting a new
    /// epoch.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn fence_producer(&self, transactional_id: &str) -> Result<(), ClientError> {
        let request = InitProducerIdRequest {
            transactional_id: Some(Str::copy_from(transactional_id)),
            transaction_timeout_ms: self.timeout_ms(),
            ..InitProducerIdRequest::default()
        };
        let ask = async || {
            let (_, connection) = self.coordinator(CoordinatorKey::Transaction(transactional_id)).await?;
            let response = connection.request(&request, INIT_PRODUCER_ID_VERSION).await?;
            check(response.error_code, None, || format!("ending the transaction of {transactional_id}"))
        };
        self.retried("ending a transaction", ask).await
    }
}

fn description(coordinator: i32, state: &TransactionState) -> TransactionDescription {
    let mut partitions = BTreeMap::new();
    for topic in &state.topics {
        partitions.extend(topic.partitions.iter().map(|partition| (at(&topic.topic, *partition), ())));
    }
    let started = state.transaction_start_time_ms;
    TransactionDescription {
        coordinator,
        producer_id: state.producer_id,
        producer_epoch: state.producer_epoch,
        state: state.transaction_state.to_string(),
        timeout_ms: state.transaction_timeout_ms,
        started_ms: (started >= 0).then_some(started),
        partitions: partitions.into_keys().collect(),
        client: (!state.client_host.is_empty()).then(|| (state.client_id.to_string(), state.client_host.to_string())),
    }
}
