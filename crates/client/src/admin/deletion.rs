//! Lists and confirms suspensions of deletion (a Raftsman extension).

use std::time::Duration;

use raftsman_env::runtime::BoxFuture;
use raftsman_protocol::messages::resume_deletion::{DescribedSuspension, ResumeDeletionRequest};

use crate::connection::check;
use crate::{Client, ClientError};

/// Longer than a broker waits for the controller and the object storage.
const TIMEOUT: Duration = Duration::from_secs(20);

impl Client {
    /// Lists why deletion is suspended. Unless `validate_only` is set, it then confirms the
    /// suspensions that need it.
    ///
    /// # Errors
    /// The broker rejected the request, or no broker responded. `UNSUPPORTED_VERSION` if the broker
    /// never suspends deletion.
    pub fn resume_deletion(&self, validate_only: bool) -> BoxFuture<'_, Result<Vec<DescribedSuspension>, ClientError>> {
        let what = if validate_only { "listing suspensions of deletion" } else { "resuming deletion" };
        Box::pin(async move {
            let request = &ResumeDeletionRequest { validate_only };
            let ask = move || async move {
                self.connection_at_level(4, "suspending deletion").await?.request_slow(request, 0, TIMEOUT).await
            };
            let response = self.retried(what, ask).await?;
            check(response.error_code, response.error_message.as_deref(), || what.to_owned())?;
            Ok(response.suspensions)
        })
    }
}
