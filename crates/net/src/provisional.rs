use std::sync::Arc;

use tokio::sync::watch;

/// Tracks whether the credentials that a starting controller read from its disk are still current. Only the quorum can
/// confirm them, but the quorum needs authenticated connections in order to form. So peers are first authenticated
/// against these possibly stale credentials. Until the credentials are confirmed, ApiVersions is the only Kafka request
/// served. If they prove stale, the connections of those peers are closed.
#[derive(Debug, Clone, Default)]
pub struct ProvisionalAuth(Arc<watch::Sender<Option<bool>>>);

impl ProvisionalAuth {
    /// Records that the controller has loaded the current credentials. `are_valid` says whether the stored credentials
    /// that it used until now are still valid.
    pub fn resolve(&self, are_valid: bool) {
        self.0.send_replace(Some(are_valid));
    }

    pub async fn wait_until_resolved(&self) {
        // The wait cannot fail, because `self` owns the sender.
        let _ = self.0.subscribe().wait_for(Option::is_some).await;
    }

    /// Whether the stored credentials are still valid; `None` until that is known.
    pub(crate) fn outcome(&self) -> Option<bool> {
        *self.0.borrow()
    }
}
