//! AlterLink: changes a cluster link by forwarding the request to the active controller. For `create`, `update` and
//! `rewind`, this broker first reads the source cluster. For `delete`, it first checks that the link has no problems.

use std::collections::BTreeMap;

use raftsman_link::{LinkError, SourceError};
use raftsman_metadata::{LinkAction, NoteKind, features};
use raftsman_protocol::messages::alter_link::{AlterLinkRequest, AlterLinkResponse, AlterNote};
use raftsman_types::ErrorCode;

use super::describe::{HIDDEN, is_hidden};
use crate::api::admin::forward::{Forwarded, Outcome, forward};
use crate::api::admin::forwarded::TIMEOUT_MS;
use crate::api::authorize::{Operation, Resource, rejectable};
use crate::api::{CloseReason, Context};

const DENIED: &str = "Managing cluster links requires the Alter permission on the cluster.";

rejectable!(AlterLinkRequest, Cluster, AlterLinkResponse { error_message: Some(DENIED.into()) });

impl Forwarded for AlterLinkRequest {
    fn timeout_ms(&self) -> i32 {
        TIMEOUT_MS
    }

    fn rejected(&self, _version: i16, why: &Outcome) -> AlterLinkResponse {
        let (error_code, error_message) = why.fields();
        AlterLinkResponse { error_code, error_message, ..Default::default() }
    }
}

pub async fn handle(
    ctx: &Context,
    mut request: AlterLinkRequest,
    version: i16,
) -> Result<AlterLinkResponse, CloseReason> {
    if !request.topics.iter().all(|topic| ctx.is_authorized(Operation::Describe, Resource::Topic(topic))) {
        let message = "This change requires the Alter permission on every topic that it affects.";
        return Ok(rejected(ErrorCode::TopicAuthorizationFailed, message.to_owned()));
    }
    let mut supported = features::check_links(&ctx.state.metadata.load());
    // Excluding topics or groups from a link requires a feature check, because an older controller would silently
    // ignore the exclusions.
    if request.action == LinkAction::Exclude.name()
        || !(request.excluded_topics.is_empty() && request.excluded_groups.is_empty())
    {
        supported = supported.and(features::check_link_exclusions(&ctx.state.metadata.load()));
    }
    let prepared = match (supported, LinkAction::from_name(&request.action)) {
        (Err(message), _) => Err(message.to_owned()),
        (_, Some(LinkAction::Sync)) => Err("Only the link coordinator may use the action sync.".to_owned()),
        (_, Some(LinkAction::Create | LinkAction::Update)) => {
            let broker = ctx.state.config.node_id;
            ctx.state
                .links
                .prepare(&mut request)
                .await
                .map_err(|why| format!("Broker {broker} cannot set up the link: {why}"))
        }
        (_, Some(LinkAction::Rewind)) => ctx.state.links.prepare(&mut request).await.map_err(|why| match why {
            LinkError::Source(SourceError::UnreadableTopic { topic, .. }) if !may_describe(ctx, &topic) => {
                format!("Nothing was rewound. {HIDDEN}")
            }
            why => format!("Nothing was rewound: {why}"),
        }),
        (_, Some(LinkAction::Delete)) if !request.force => check_account(ctx, &request.name).await,
        _ => Ok(Vec::new()),
    };
    match prepared {
        Ok(notes) => {
            let mut response = forward_in_pages(ctx, request, version).await?;
            response.notes.extend(notes);
            hide_unauthorized(ctx, &mut response);
            Ok(response)
        }
        Err(message) => Ok(rejected(ErrorCode::InvalidRequest, message)),
    }
}

fn rejected(code: ErrorCode, message: String) -> AlterLinkResponse {
    AlterLinkResponse { error_code: code.code(), error_message: Some(message.into()), ..Default::default() }
}

fn may_describe(ctx: &Context, topic: &str) -> bool {
    ctx.permits(Operation::Describe, Resource::Topic(topic))
}

/// Removes the topics that the caller may not describe, and the notes about them. If a removed note says that a topic
/// is left out, adds a single note that says so without naming a topic.
fn hide_unauthorized(ctx: &Context, response: &mut AlterLinkResponse) {
    response.topics.retain(|topic| may_describe(ctx, &topic.name));
    let hidden = Vec::from_iter(response.notes.extract_if(.., |note| is_hidden(ctx, &note.kind, &note.subject)));
    let kinds = [NoteKind::NameTaken, NoteKind::Permission, NoteKind::Topic].map(NoteKind::name);
    if let Some(kind) = kinds.into_iter().find(|kind| hidden.iter().any(|note| note.kind == *kind)) {
        let message = "Topics that you may not describe are left out.".into();
        response.notes.push(AlterNote { kind: kind.into(), message, ..Default::default() });
    }
}

/// Fails if a link that is about to be deleted reports problems. The operator must learn of them now, because the
/// link's status disappears with the link.
async fn check_account(ctx: &Context, name: &str) -> Result<Vec<AlterNote>, String> {
    let image = ctx.state.metadata.load();
    let has_mirrors = |id| image.mirrors.values().any(|it| it.link_id == id && !it.state.is_writable());
    // Skip the check if the link is unknown or still has read-only mirror topics. The controller handles those cases.
    if image.links.get(name).is_none_or(|link| has_mirrors(link.id)) {
        return Ok(Vec::new());
    }
    drop(image);
    let Some(mut link) = ctx.state.links.checked(name).await else { return Ok(Vec::new()) };
    let unchecked = link.notes.iter().any(|it| it.kind == NoteKind::Unchecked.name());
    // An unreachable source cluster does not block the deletion. The link has no read-only mirror topics left, so the
    // operator may already have shut the source down.
    if link.notes.iter().any(|it| it.kind == NoteKind::Unchecked.name() && it.subject.is_empty()) {
        link.sync_error = None;
        link.notes.retain(|it| it.kind != NoteKind::Unchecked.name());
    }
    if !raftsman_link::problems(&link).is_empty() {
        return Err(format!(
            "The link {name} has problems, so something in its source may be missing here. `raftsman link describe \
             {name}` shows them. To accept them, add --force."
        ));
    }
    Ok(Vec::from_iter(unchecked.then(|| AlterNote {
        kind: NoteKind::Unchecked.name().into(),
        message: "The source cannot be read, so it is unknown whether it has new records.".into(),
        ..Default::default()
    })))
}

/// Forwards the request to the controller, split into several requests if its `sync` data is large, and merges the
/// responses. Stops at the first error. The user can repeat the command to apply the remaining topics.
async fn forward_in_pages(
    ctx: &Context,
    mut request: AlterLinkRequest,
    version: i16,
) -> Result<AlterLinkResponse, CloseReason> {
    let mut merged = AlterLinkResponse::default();
    let mut topics = BTreeMap::new();
    for sync in raftsman_link::pages(std::mem::take(&mut request.sync)) {
        let response = forward(ctx, AlterLinkRequest { sync, ..request.clone() }, version).await?;
        if response.error_code != 0 {
            return Ok(response);
        }
        merged.is_changed |= response.is_changed;
        merged.notes.extend(response.notes);
        for topic in response.topics {
            if topic.is_changed || !topics.contains_key(&topic.name) {
                topics.insert(topic.name.clone(), topic);
            }
        }
    }
    Ok(AlterLinkResponse { topics: topics.into_values().collect(), ..merged })
}
