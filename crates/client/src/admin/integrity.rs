//! Reports on corruption, scrubbing and the quarantine (Raftsman extensions).

use std::sync::Arc;
use std::time::Duration;

use raftsman_env::runtime::BoxFuture;
use raftsman_protocol::messages::describe_integrity::{DescribeIntegrityRequest, DescribeIntegrityResponse};
use raftsman_protocol::messages::describe_quarantine::{DescribeQuarantineRequest, DescribeQuarantineResponse};
use raftsman_protocol::messages::read_quarantine::{ReadQuarantineRequest, ReadQuarantineResponse};
use raftsman_protocol::messages::verify_replicas::{VerifiedReplica, VerifyReplicasRequest};

use crate::connection::check;
use crate::{Client, ClientError, Connection, Lane};

impl Client {
    /// The corruption that a broker knows of, its quarantine and its last scrub. Without `node_id`,
    /// any broker describes its own.
    ///
    /// # Errors
    /// The broker rejected the request or did not respond. `UNSUPPORTED_VERSION` if it does not scrub.
    pub fn describe_integrity(
        &self,
        node_id: Option<i32>,
        counts_hidden_topics: bool,
    ) -> BoxFuture<'_, Result<DescribeIntegrityResponse, ClientError>> {
        Box::pin(async move {
            let request = DescribeIntegrityRequest { counts_hidden_topics, ..Default::default() };
            let response = self.scrubbing_connection(node_id).await?.request(&request, 0).await?;
            check(response.error_code, None, || "checking for corruption needs Describe on the cluster".to_owned())?;
            Ok(response)
        })
    }

    /// Like [`describe_integrity`](Client::describe_integrity), with the node's conditions, for which it has `timeout`.
    /// With `relay_to`, the broker asks that node, unless its release is older than 0.6.0.
    ///
    /// # Errors
    /// As for [`describe_integrity`](Client::describe_integrity). `BROKER_NOT_AVAILABLE` if the relay fails.
    pub fn describe_conditions(
        &self,
        node_id: Option<i32>,
        relay_to: Option<i32>,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<DescribeIntegrityResponse, ClientError>> {
        Box::pin(async move {
            let request = DescribeIntegrityRequest {
                conditions_timeout_ms: i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX).max(1),
                relay_to: relay_to.unwrap_or(-1),
                ..Default::default()
            };
            let connection = self.scrubbing_connection(node_id).await?;
            let response = connection.request_slow(&request, 0, timeout + self.options().request_timeout).await?;
            let denied = || "checking the nodes needs Describe on the cluster".to_owned();
            check(response.error_code, response.error_message.as_deref(), denied)?;
            Ok(response)
        })
    }

    /// Scrubs the next segments of a broker's replicas. The result covers the first of them.
    ///
    /// # Errors
    /// As for [`describe_integrity`](Client::describe_integrity).
    pub fn verify_replicas<'a>(
        &'a self,
        node_id: i32,
        request: &'a VerifyReplicasRequest,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<Vec<VerifiedReplica>, ClientError>> {
        Box::pin(async move {
            let response = self.scrubbing_connection(Some(node_id)).await?.request_slow(request, 0, timeout).await?;
            check(response.error_code, None, || "verifying replicas needs Alter on the cluster".to_owned())?;
            Ok(response.replicas)
        })
    }

    /// The directories in a broker's quarantine.
    ///
    /// # Errors
    /// The broker rejected the request or did not respond. `UNSUPPORTED_VERSION` if its release is too old.
    pub fn describe_quarantine<'a>(
        &'a self,
        node_id: i32,
        request: &'a DescribeQuarantineRequest,
    ) -> BoxFuture<'a, Result<DescribeQuarantineResponse, ClientError>> {
        Box::pin(async move {
            let connection = self.connection(node_id, Lane::Ordinary).await?;
            let response =
                self.require_level(connection, 5, "`raftsman quarantine`").await?.request(request, 0).await?;
            check(response.error_code, None, || "this needs Describe on the cluster and the topic".to_owned())?;
            Ok(response)
        })
    }

    /// A page of a directory that [`describe_quarantine`](Client::describe_quarantine) has listed.
    ///
    /// # Errors
    /// The broker rejected the request or did not respond.
    pub fn read_quarantine<'a>(
        &'a self,
        node_id: i32,
        request: &'a ReadQuarantineRequest,
    ) -> BoxFuture<'a, Result<ReadQuarantineResponse, ClientError>> {
        Box::pin(async move {
            let response = self.connection(node_id, Lane::Ordinary).await?.request(request, 0).await?;
            let denied = || "reading the quarantine needs Alter on the cluster and Read on the topic".to_owned();
            check(response.error_code, response.error_message.as_deref(), denied)?;
            Ok(response)
        })
    }

    async fn scrubbing_connection(&self, node_id: Option<i32>) -> Result<Arc<Connection>, ClientError> {
        let connection = match node_id {
            Some(node_id) => self.connection(node_id, Lane::Ordinary).await?,
            None => self.any_connection().await?,
        };
        self.require_level(connection, 4, "scrubbing").await
    }
}
