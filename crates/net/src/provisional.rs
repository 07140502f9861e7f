use std::sync::Arc;

use tokio::sync::watch;

/// Authentication on a starting controller. The quorum cannot form without connections, so peers are authenticated
/// against stored credentials, which may have been replaced while the node was down. Such connections get no responses
/// to Kafka requests, and are closed if the credentials prove stale.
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
