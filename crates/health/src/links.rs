use std::time::Duration;

use raftsman_client::link_status::{DescribedLink, headline, is_checked, problems};
use raftsman_client::{Client, ClientError};
use raftsman_conditions::Condition;
use raftsman_conditions::table::{LINK_ERROR, LINKS_UNKNOWN};
use raftsman_types::ErrorCode;
use tokio::time::{Instant, timeout_at};

use super::Checked;

const ERRORS_PER_LINK: usize = 10;
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub async fn ask(server: &Client, deadline: Instant) -> Checked {
    let links = match timeout_at(deadline, checked_links(server, deadline)).await {
        Ok(Ok(links)) => links,
        // Kafka and older releases have no links. The quorum check reports the missing permission.
        Ok(Err(error))
            if matches!(error.code(), Some(ErrorCode::UnsupportedVersion | ErrorCode::ClusterAuthorizationFailed)) =>
        {
            Vec::new()
        }
        Ok(Err(error)) => return Condition::new(&LINKS_UNKNOWN, error.to_string()).into(),
        Err(_) => return Condition::new(&LINKS_UNKNOWN, "the request timed out").into(),
    };
    Checked { conditions: links.iter().flat_map(conditions).collect(), notes: links.iter().map(headline).collect() }
}

fn conditions(link: &DescribedLink) -> Vec<Condition> {
    let problems = problems(link).into_iter().take(ERRORS_PER_LINK);
    problems.map(|problem| Condition::new(&LINK_ERROR, format!("{}: {problem}", link.name))).collect()
}

/// Gives a link that has just started half of the remaining time for its first comparison with the source.
async fn checked_links(server: &Client, deadline: Instant) -> Result<Vec<DescribedLink>, ClientError> {
    let halfway = deadline - deadline.saturating_duration_since(Instant::now()) / 2;
    loop {
        let links = server.describe_links(None).await?;
        if links.iter().all(is_checked) || Instant::now() >= halfway {
            return Ok(links);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
