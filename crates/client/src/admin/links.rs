//! Cluster links (a Raftsman extension).

use std::sync::Arc;
use std::time::Duration;

use raftsman_env::runtime::BoxFuture;
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_link::{AlterLinkRequest, AlterLinkResponse};
use raftsman_protocol::messages::describe_links::{DescribeLinksRequest, DescribedLink};
use raftsman_types::ErrorCode;

use super::cluster::request_versions;
use crate::connection::check;
use crate::{Client, ClientError, Connection};

/// A broker's highest supported level of this feature shows which Raftsman extension APIs it serves.
const FEATURE: &str = "raftsman.metadata.version";

/// Longer than a broker waits for the source cluster and the controller.
const ALTER_TIMEOUT: Duration = Duration::from_secs(60);

impl Client {
    /// Creates or changes a cluster link.
    ///
    /// # Errors
    /// The broker rejected the request, or no broker responded. `UNSUPPORTED_VERSION` if the broker has no links.
    pub fn alter_link<'a>(
        &'a self,
        request: &'a AlterLinkRequest,
    ) -> BoxFuture<'a, Result<AlterLinkResponse, ClientError>> {
        let what = "changing a cluster link";
        Box::pin(self.retried(what, move || async move {
            // An older broker would silently drop the exclusions and the start position.
            let connection = match request.excluded_topics.is_empty() && request.excluded_groups.is_empty() {
                true if request.action == "update" => self.connection_at_level(5, "`link update`").await?,
                true if request.start_at_ms != 0 => self.connection_at_level(4, "--start-at").await?,
                true => self.link_connection().await?,
                false => self.connection_at_level(4, "exclusions in cluster links").await?,
            };
            let response = connection.request_slow(request, 0, ALTER_TIMEOUT).await?;
            check(response.error_code, response.error_message.as_deref(), || what.to_owned())?;
            Ok(response)
        }))
    }

    /// The link with this name if it exists, or all links.
    ///
    /// # Errors
    /// As for [`Client::alter_link`].
    pub fn describe_links(&self, name: Option<&str>) -> BoxFuture<'_, Result<Vec<DescribedLink>, ClientError>> {
        self.describe_links_with(DescribeLinksRequest { name: name.map(Str::copy_from), ..Default::default() })
    }

    /// Like [`Client::describe_links`], with all options of the request.
    ///
    /// # Errors
    /// As for [`Client::alter_link`].
    pub fn describe_links_with(
        &self,
        request: DescribeLinksRequest,
    ) -> BoxFuture<'_, Result<Vec<DescribedLink>, ClientError>> {
        Box::pin(async move {
            let (what, request) = ("describing cluster links", &request);
            let ask = move || async move { self.link_connection().await?.request(request, 0).await };
            let response = self.retried(what, ask).await?;
            check(response.error_code, response.error_message.as_deref(), || what.to_owned())?;
            Ok(response.links)
        })
    }

    async fn link_connection(&self) -> Result<Arc<Connection>, ClientError> {
        self.connection_at_level(3, "cluster links").await
    }

    /// Returns a connection to a broker that supports this feature level. The check must precede the request,
    /// because a broker closes the connection on an unknown API.
    pub(super) async fn connection_at_level(&self, level: i16, what: &str) -> Result<Arc<Connection>, ClientError> {
        self.require_level(self.any_connection().await?, level, what).await
    }

    pub(super) async fn require_level(
        &self,
        connection: Arc<Connection>,
        level: i16,
        what: &str,
    ) -> Result<Arc<Connection>, ClientError> {
        let features = request_versions(&connection).await?.supported_features;
        if !self.options().at_controllers && features.iter().any(|it| it.name == FEATURE && it.max_version >= level) {
            return Ok(connection);
        }
        let message =
            format!("{} does not support {what}: use a broker of a current Raftsman release", connection.address());
        Err(ClientError::Server { code: ErrorCode::UnsupportedVersion, message })
    }
}
