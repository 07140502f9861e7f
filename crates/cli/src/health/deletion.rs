use raftsman_client::Client;
use raftsman_types::ErrorCode;
use tokio::time::{Instant, timeout_at};

const LINES_PER_CAUSE: usize = 3;

/// A line for each reason why deletion is suspended, or the line that says why that is unknown.
pub async fn ask(server: &Client, deadline: Instant, connection_flags: &str) -> Result<Vec<String>, String> {
    let suspensions = match timeout_at(deadline, server.resume_deletion(true)).await {
        Ok(Ok(suspensions)) => suspensions,
        // Kafka and older releases never suspend deletion. The quorum check reports the missing permission.
        Ok(Err(error))
            if matches!(error.code(), Some(ErrorCode::UnsupportedVersion | ErrorCode::ClusterAuthorizationFailed)) =>
        {
            Vec::new()
        }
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
    Ok(lines)
}
