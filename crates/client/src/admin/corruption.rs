//! Skips corrupt records (a Raftsman extension).

use std::time::Duration;

use raftsman_env::runtime::BoxFuture;
use raftsman_protocol::messages::skip_corrupt_records::{SkipCorruptRecordsRequest, SkipCorruptRecordsResponse};

use crate::{Client, ClientError, Lane};

/// Long, because the broker queries the other replicas again and rewrites whole segments.
const TIMEOUT: Duration = Duration::from_secs(600);

impl Client {
    /// Asks a broker to skip those records of its replica that have no intact copy. The response may contain both
    /// skipped offsets and an error.
    ///
    /// # Errors
    /// The broker did not respond. `UNSUPPORTED_VERSION` if the cluster cannot skip records.
    pub fn skip_corrupt_records<'a>(
        &'a self,
        node_id: i32,
        request: &'a SkipCorruptRecordsRequest,
    ) -> BoxFuture<'a, Result<SkipCorruptRecordsResponse, ClientError>> {
        Box::pin(async move {
            self.connection_at_level(4, "skipping corrupt records").await?;
            self.connection(node_id, Lane::Ordinary).await?.request_slow(request, 0, TIMEOUT).await
        })
    }
}
