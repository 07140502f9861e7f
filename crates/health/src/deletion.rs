use raftsman_client::Client;
use raftsman_conditions::Condition;
use raftsman_conditions::table::{DELETION_SUSPENDED, DELETION_UNKNOWN, HIDDEN};
use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;
use raftsman_types::ErrorCode;
use tokio::time::{Instant, timeout_at};

use super::Checked;

const LINES_PER_CAUSE: usize = 3;

const OLD_RELEASE: &str = "Deletion unknown: this server's release cannot tell whether deletion is suspended. \
                           Upgrade it, or name an upgraded broker in --bootstrap-server";

/// Why deletion is suspended. A server that cannot tell fails only a strict check, so that a rolling upgrade passes.
pub async fn ask(server: &Client, deadline: Instant, connection_flags: &str) -> Checked {
    let suspensions = match timeout_at(deadline, server.resume_deletion(true)).await {
        Ok(Ok(suspensions)) => suspensions,
        Ok(Err(error)) if error.code() == Some(ErrorCode::UnsupportedVersion) => {
            // Kafka never suspends deletion, but the other brokers of an older release's cluster may.
            let described = timeout_at(deadline, server.describe_features()).await;
            let is_kafka = matches!(described, Ok(Ok(it)) if !it.features.contains_key(RAFTSMAN_METADATA_VERSION));
            return if is_kafka { Checked::default() } else { Condition::new(&HIDDEN, OLD_RELEASE).into() };
        }
        // The quorum check reports the missing permission.
        Ok(Err(error)) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => Vec::new(),
        Ok(Err(error)) => return Condition::new(&DELETION_UNKNOWN, error.to_string()).into(),
        Err(_) => return Condition::new(&DELETION_UNKNOWN, "the request timed out").into(),
    };
    let is_shown = |index: &usize| {
        suspensions[..*index].iter().filter(|earlier| earlier.cause == suspensions[*index].cause).count()
            < LINES_PER_CAUSE
    };
    let shown = (0..suspensions.len()).filter(is_shown);
    let conditions = shown.map(|index| Condition::new(&DELETION_SUSPENDED, &*suspensions[index].message)).collect();
    let needs_confirmation = suspensions.iter().any(|suspension| suspension.needs_confirmation);
    let note =
        needs_confirmation.then(|| format!("To confirm afterwards, run: raftsman resume-deletion {connection_flags}"));
    Checked { conditions, notes: Vec::from_iter(note) }
}
