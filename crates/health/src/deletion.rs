use raftsman_client::Client;
use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;
use raftsman_types::ErrorCode;
use tokio::time::{Instant, timeout_at};

const LINES_PER_CAUSE: usize = 3;

const OLD_RELEASE: &str = "Deletion unknown: this server's release cannot tell whether deletion is suspended. \
                           Upgrade it, or name an upgraded broker in --bootstrap-server";

#[derive(Debug, Default)]
pub struct Deletion {
    /// The lines that fail the check.
    pub problems: Vec<String>,
    /// The line for a server that cannot tell. It fails only a strict check, so that a rolling upgrade passes.
    pub unsupported: Option<String>,
}

/// Why deletion is suspended, or the line that says why the request has failed.
pub async fn ask(server: &Client, deadline: Instant, connection_flags: &str) -> Result<Deletion, String> {
    let suspensions = match timeout_at(deadline, server.resume_deletion(true)).await {
        Ok(Ok(suspensions)) => suspensions,
        Ok(Err(error)) if error.code() == Some(ErrorCode::UnsupportedVersion) => {
            // Kafka never suspends deletion, but the other brokers of an older release's cluster may.
            let described = timeout_at(deadline, server.describe_features()).await;
            let is_kafka = matches!(described, Ok(Ok(it)) if !it.features.contains_key(RAFTSMAN_METADATA_VERSION));
            return Ok(Deletion { problems: Vec::new(), unsupported: (!is_kafka).then(|| OLD_RELEASE.to_owned()) });
        }
        // The quorum check reports the missing permission.
        Ok(Err(error)) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => Vec::new(),
        Ok(Err(error)) => return Err(format!("Deletion unknown: {error}")),
        Err(_) => return Err("Deletion unknown: the request timed out".to_owned()),
    };
    let is_shown = |index: &usize| {
        suspensions[..*index].iter().filter(|earlier| earlier.cause == suspensions[*index].cause).count()
            < LINES_PER_CAUSE
    };
    let shown = (0..suspensions.len()).filter(is_shown);
    let mut lines = Vec::from_iter(shown.map(|index| format!("Deletion suspended: {}", suspensions[index].message)));
    if suspensions.iter().any(|suspension| suspension.needs_confirmation) {
        lines.push(format!("To confirm afterwards, run: raftsman resume-deletion {connection_flags}"));
    }
    Ok(Deletion { problems: lines, unsupported: None })
}
