//! DescribeLinks: the state and lag of links and their topics.

use raftsman_link::Summary;
use raftsman_metadata::NoteKind;
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_links::{
    DescribeLinksRequest, DescribeLinksResponse, DescribedLink, LinkNote,
};
use raftsman_types::ErrorCode;

use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context};

const DENIED: &str = "Viewing cluster links requires the Describe permission on the cluster.";

pub(super) const HIDDEN: &str = "The link has a problem with a topic that you may not describe.";

pub async fn handle(
    ctx: &Context,
    request: DescribeLinksRequest,
    _version: i16,
) -> Result<DescribeLinksResponse, CloseReason> {
    // `is_local` requires ClusterAction, because only other brokers request this broker's local view of the links.
    let operation = if request.is_local { Operation::ClusterAction } else { Operation::Describe };
    if !ctx.is_authorized(operation, Resource::Cluster) {
        let error_code = ErrorCode::ClusterAuthorizationFailed.code();
        let error_message = Some(DENIED.into());
        return Ok(DescribeLinksResponse { error_code, error_message, ..Default::default() });
    }
    let mut links = ctx.state.links.respond(&request).await;
    if !request.is_local {
        links.iter_mut().for_each(|link| hide_unauthorized(ctx, link));
    }
    Ok(DescribeLinksResponse { links, ..Default::default() })
}

/// Whether a note is about a topic that the caller may not describe.
pub(super) fn is_hidden(ctx: &Context, kind: &str, subject: &str) -> bool {
    let is_about_topic = NoteKind::from_name(kind).is_none_or(NoteKind::is_about_topic);
    is_about_topic && !subject.is_empty() && !ctx.permits(Operation::Describe, Resource::Topic(subject))
}

/// Removes the topics that the caller may not describe from the link's description. If a removed topic has a problem, a
/// note without details still reports it. Consumer groups are not removed: as in ListGroups, the caller's Describe
/// permission on the cluster suffices to see them.
fn hide_unauthorized(ctx: &Context, link: &mut DescribedLink) {
    let may_describe = |topic: &str| ctx.permits(Operation::Describe, Resource::Topic(topic));
    let hidden_topics: Vec<_> = link.topics.extract_if(.., |topic| !may_describe(&topic.name)).collect();
    let hidden_problems = link
        .notes
        .extract_if(.., |note| is_hidden(ctx, &note.kind, &note.subject))
        .filter(|note| note.is_problem)
        .count();
    for note in link.notes.iter_mut().filter(|note| !note.topics.iter().all(|topic| may_describe(topic))) {
        note.message = HIDDEN.into();
        note.topics.retain(|topic| may_describe(topic));
    }
    let hidden = Summary::of_topics(&hidden_topics);
    if hidden_problems > 0 || hidden.failed > 0 || hidden.is_unavailable {
        let kind = NoteKind::Permission.name().into();
        let subject = Str::default();
        link.notes.push(LinkNote { kind, subject, message: HIDDEN.into(), is_problem: true, topics: Vec::new() });
    }
}
