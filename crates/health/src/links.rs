use std::time::Duration;

use raftsman_client::link_status::{DescribedLink, headline, is_checked, problems};
use raftsman_client::{Client, ClientError};
use raftsman_types::ErrorCode;
use tokio::time::{Instant, timeout_at};

const ERRORS_PER_LINK: usize = 10;
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The report's lines about cluster links.
#[derive(Debug, Default)]
pub struct Links {
    pub summaries: Vec<String>,
    pub errors: Vec<String>,
}

pub async fn ask(server: &Client, deadline: Instant) -> Links {
    let mut report = Links::default();
    match timeout_at(deadline, checked_links(server, deadline)).await {
        Ok(Ok(links)) => {
            for link in &links {
                report.summaries.push(headline(link));
                let problems = problems(link).into_iter().take(ERRORS_PER_LINK);
                report.errors.extend(problems.map(|problem| format!("Link error: {}: {problem}", link.name)));
            }
        }
        // Kafka and older releases have no links. The quorum check reports the missing permission.
        Ok(Err(error))
            if matches!(error.code(), Some(ErrorCode::UnsupportedVersion | ErrorCode::ClusterAuthorizationFailed)) => {}
        Ok(Err(error)) => report.errors.push(format!("Links unknown: {error}")),
        Err(_) => report.errors.push("Links unknown: the request timed out".to_owned()),
    }
    report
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
