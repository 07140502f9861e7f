//! FindCoordinator (key 10): returns the broker that coordinates a group or a `transactional.id`. Creates
//! `__consumer_offsets` or `__transaction_state` on first use.

use raftsman_coordinator::runtime::partition_for;
use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::find_coordinator::{Coordinator, FindCoordinatorRequest, FindCoordinatorResponse};
use raftsman_types::{BrokerId, ErrorCode, TopicIdPartition};

use crate::api::authorize::{Operation, Resource};
use crate::api::cluster_view::ClusterView;
use crate::api::internal_topics;
use crate::api::{CloseReason, Context};
use crate::coordinator::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use crate::steering::rules::Occasion;

/// From this version on a request has several keys (KIP-699).
const SEVERAL_KEYS_FROM: i16 = 4;
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
const SHARE: i8 = 2;

/// Why no coordinator was found.
struct LookupError {
    error: ErrorCode,
    message: Str,
}

/// A coordinator's address on the client's listener.
struct CoordinatorAddress {
    node: BrokerId,
    host: Str,
    port: i32,
}

/// Looks up the coordinators in the metadata, after creating their internal topic if it is missing.
pub async fn handle(
    ctx: &Context,
    request: FindCoordinatorRequest,
    version: i16,
) -> Result<FindCoordinatorResponse, CloseReason> {
    let keys = if version < SEVERAL_KEYS_FROM { std::slice::from_ref(&request.key) } else { &request.coordinator_keys };
    let checked: Vec<_> = keys.iter().map(|key| authorize(ctx, request.key_type, key)).collect();
    match request.key_type {
        _ if checked.iter().all(Result::is_err) => {}
        GROUP => internal_topics::create_offsets_topic(ctx).await,
        TRANSACTION if ctx.state.transactions.is_served() => internal_topics::create_transactions_topic(ctx).await,
        TRANSACTION => internal_topics::warn_about_old_brokers(ctx).await,
        _ => {}
    }
    let image = ctx.state.metadata.load();
    let found = find_all(ctx, &image, request.key_type, keys, checked)?;
    let mut found = keys.iter().zip(found);
    if version < SEVERAL_KEYS_FROM
        && let Some((_, only)) = found.next()
    {
        return Ok(single_response(only, version));
    }
    let coordinators = found.map(|(key, found)| coordinator(key.clone(), found)).collect();
    Ok(FindCoordinatorResponse { coordinators, error_message: None, ..Default::default() })
}

fn authorize(ctx: &Context, key_type: i8, key: &str) -> Result<(), LookupError> {
    let (operation, resource) = match key_type {
        GROUP => (Operation::Describe, Resource::Group(key)),
        TRANSACTION => (Operation::Describe, Resource::TransactionalId(key)),
        SHARE => (Operation::ClusterAction, Resource::Cluster),
        _ => return Ok(()),
    };
    let is_allowed =
        if key_type == GROUP { ctx.may_fetch_offsets(key) } else { ctx.is_authorized(operation, resource) };
    match is_allowed {
        true => Ok(()),
        false => Err(reject(resource.rejection(), resource.denial_message())),
    }
}

fn find_all(
    ctx: &Context,
    image: &MetadataImage,
    key_type: i8,
    keys: &[Str],
    checked: Vec<Result<(), LookupError>>,
) -> Result<Vec<Result<CoordinatorAddress, LookupError>>, CloseReason> {
    let view = ClusterView::new(ctx, image);
    let found =
        keys.iter().zip(checked).map(|(key, checked)| checked.and_then(|()| find(ctx, image, &view, key_type, key)));
    let found = found.collect();
    ctx.before_response(Occasion::Coordinator(view.leadership.get()), "this broker does not know the coordinator")?;
    Ok(found)
}

fn find(
    ctx: &Context,
    image: &MetadataImage,
    view: &ClusterView<'_>,
    key_type: i8,
    key: &Str,
) -> Result<CoordinatorAddress, LookupError> {
    let not_available = || reject(ErrorCode::CoordinatorNotAvailable, "The coordinator is not available.");
    let topic = match key_type {
        GROUP => OFFSETS_TOPIC,
        TRANSACTION if !ctx.state.transactions.is_served() => {
            let message = "Transactions are served once all brokers have a version that supports them.";
            return Err(reject(ErrorCode::CoordinatorNotAvailable, message));
        }
        TRANSACTION => TRANSACTIONS_TOPIC,
        _ => return Err(reject(ErrorCode::InvalidRequest, "No coordinator of this type is served.")),
    };
    let topic = image.topic_by_name(topic).ok_or_else(not_available)?;
    let index = partition_for(key, i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX));
    let at = TopicIdPartition { topic_id: topic.id, partition: index };
    let leader = topic.partition(index).map(|partition| view.leader(at, partition)).ok_or_else(not_available)?;
    let broker = view.brokers().find(|(broker, _)| broker.id == leader.id);
    let (broker, endpoint) = broker.ok_or_else(not_available)?;
    Ok(CoordinatorAddress { node: broker.id, host: view.hosts.of(broker, endpoint), port: i32::from(endpoint.port) })
}

fn reject(error: ErrorCode, message: &'static str) -> LookupError {
    LookupError { error, message: message.into() }
}

fn coordinator(key: Str, found: Result<CoordinatorAddress, LookupError>) -> Coordinator {
    match found {
        Ok(place) => Coordinator {
            key,
            node_id: place.node.0,
            host: place.host,
            port: place.port,
            error_code: ErrorCode::None.code(),
            error_message: None,
        },
        Err(rejection) => Coordinator {
            key,
            node_id: BrokerId::NONE.0,
            host: Str::default(),
            port: -1,
            error_code: rejection.error.code(),
            error_message: Some(rejection.message),
        },
    }
}

fn single_response(found: Result<CoordinatorAddress, LookupError>, version: i16) -> FindCoordinatorResponse {
    let Coordinator { node_id, host, port, error_code, error_message, .. } = coordinator(Str::default(), found);
    // Version 0 has no `error_message` field.
    let error_message = error_message.filter(|_| version > 0);
    FindCoordinatorResponse { error_code, error_message, node_id, host, port, ..Default::default() }
}

#[cfg(test)]
mod tests {
    use raftsman_protocol::{Message, Writer};

    use super::*;

    #[test]
    fn a_rejection_fits_every_version() {
        for version in 0..=6 {
            let rejection = || Err(reject(ErrorCode::CoordinatorNotAvailable, "The coordinator is not available."));
            let response = if version < SEVERAL_KEYS_FROM {
                single_response(rejection(), version)
            } else {
                let coordinators = vec![coordinator("g".into(), rejection())];
                FindCoordinatorResponse { coordinators, error_message: None, ..Default::default() }
            };
            response.encode(&mut Writer::new(), version).expect("every version can carry its own form");
            let code = response.coordinators.first().map_or(response.error_code, |c| c.error_code);
            assert_eq!(code, ErrorCode::CoordinatorNotAvailable.code());
        }
    }
}
