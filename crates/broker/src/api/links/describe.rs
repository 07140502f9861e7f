//! DescribeLinks: the state and lag of links and their topics.

use raftsman_metadata::NoteKind;
use raftsman_protocol::messages::describe_links::{DescribeLinksRequest, DescribeLinksResponse};
use raftsman_types::ErrorCode;

use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context};

const DENIED: &str = "Viewing cluster links requires the Describe permission on the cluster.";

/// The kinds of notes whose subject is a topic.
const OF_TOPICS: [NoteKind; 5] =
    [NoteKind::NameTaken, NoteKind::Permission, NoteKind::Setting, NoteKind::Topic, NoteKind::Waiting];

pub async fn handle(
    ctx: &Context,
    request: DescribeLinksRequest,
    _version: i16,
) -> Result<DescribeLinksResponse, CloseReason> {
    // Only brokers ask for the local part.
    let operation = if request.is_local { Operation::ClusterAction } else { Operation::Describe };
    if !ctx.is_authorized(operation, Resource::Cluster) {
        let (error_code, error_message) = (ErrorCode::ClusterAuthorizationFailed.code(), Some(DENIED.into()));
        return Ok(DescribeLinksResponse { error_code, error_message, ..Default::default() });
    }
    let mut links = ctx.state.links.respond(&request).await;
    let is_visible =
        |topic: &str| request.is_local || topic.is_empty() || ctx.permits(Operation::Describe, Resource::Topic(topic));
    for link in &mut links {
        link.topics.retain(|topic| is_visible(&topic.name));
        link.notes.retain(|note| OF_TOPICS.iter().all(|kind| note.kind != kind.name()) || is_visible(&note.subject));
    }
    Ok(DescribeLinksResponse { links, ..Default::default() })
}
