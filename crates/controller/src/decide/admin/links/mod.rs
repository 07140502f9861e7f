//! Handles AlterLink. `commands` handles requests from users. The link coordinator's reports are handled by `topics`
//! (the source's topics), `access` (its ACLs and quotas) and `progress` (the state of mirror topics).

mod access;
mod change;
mod commands;
mod exclude;
mod group_settings;
mod growth;
mod moved_groups;
mod progress;
mod promotion;
mod rewind;
mod topics;

use raftsman_metadata::{LinkAction, Operation, Resource, features};
use raftsman_protocol::messages::alter_link::{AlterLinkRequest, AlterLinkResponse};
use raftsman_types::ErrorCode;
use rand::Rng;

use self::change::{LinkChange, invalid};
use super::call::Call;
use crate::decide::context::{Decision, RequestError, rejection};

pub(super) fn alter_link(
    call: &Call<'_>,
    request: &AlterLinkRequest,
    rng: &mut impl Rng,
) -> Decision<AlterLinkResponse> {
    decide(call, request, rng).unwrap_or_else(|RequestError { code, message }| {
        Decision::unchanged(AlterLinkResponse {
            error_code: code.code(),
            error_message: Some(message.into()),
            ..Default::default()
        })
    })
}

fn decide(
    call: &Call<'_>,
    request: &AlterLinkRequest,
    rng: &mut impl Rng,
) -> Result<Decision<AlterLinkResponse>, RequestError> {
    let image = call.context.image;
    let name = &request.name;
    let sync = &request.sync;
    let action = LinkAction::from_name(&request.action);
    let operation = if action == Some(LinkAction::Sync) { Operation::ClusterAction } else { Operation::Alter };
    if !call.is_authorized(operation, Resource::Cluster) {
        return Err(rejection(ErrorCode::ClusterAuthorizationFailed, Resource::Cluster.denial_message()));
    }
    features::check_links(image).map_err(invalid)?;
    let action = action.ok_or_else(|| invalid(format!("Unknown action {:?}.", request.action)))?;
    let link = match (action, image.links.get(&**name)) {
        (LinkAction::Create, existing) => commands::configure(call, request, existing, rng)?,
        (_, Some(link)) => (**link).clone(),
        (LinkAction::Delete, None) => return Ok(Decision::unchanged(AlterLinkResponse::default())),
        (_, None) => {
            let message = format!("The cluster link {name} does not exist. `raftsman link list` shows all links.");
            return Err(rejection(ErrorCode::ResourceNotFound, message));
        }
    };
    let mut change = LinkChange::new(call, name, link);
    match action {
        LinkAction::Sync
            if (sync.link_epoch, &*sync.source_cluster_id) != (change.link.epoch, &*change.link.source_cluster_id) =>
        {
            return Err(rejection(ErrorCode::FencedLeaderEpoch, "The link has changed meanwhile."));
        }
        LinkAction::Create | LinkAction::Sync => {
            change.store_link();
            change.copy_access(sync, rng);
            if action == LinkAction::Sync {
                change.apply_updates(sync, rng);
                change.store_moved_offsets(sync);
                sync.group_configs.iter().for_each(|group| change.copy_group_settings(group));
            }
            sync.topics.iter().for_each(|topic| change.follow(topic, action == LinkAction::Create, rng));
            change.update_growth(if action == LinkAction::Sync { &sync.grown_topics } else { &[] });
            change.close_if_done(sync.is_complete);
            if action == LinkAction::Create {
                change.report_topics(&[]);
            }
        }
        LinkAction::Update => change.replace_credentials(request)?,
        LinkAction::Rewind => change.rewind(request, rng)?,
        LinkAction::Exclude => change.exclude(request)?,
        LinkAction::Delete => change.delete(request)?,
        _ => change.command(action, request)?,
    }
    Ok(change.finish(request.validate_only))
}
