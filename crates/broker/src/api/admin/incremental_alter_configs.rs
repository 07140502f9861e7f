//! IncrementalAlterConfigs (key 44): forwards config changes to the controller, but applies log level changes on this
//! node.

use raftsman_metadata::ConfigResourceType;
use raftsman_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterConfigsResourceResponse, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
};
use raftsman_types::ErrorCode;

use super::forward::{Outcome, forward};
use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context, Node};
use crate::config::LogLevel;

const SET: i8 = 0;
const DELETE: i8 = 1;

pub async fn handle(
    ctx: &Context<impl Node>,
    request: IncrementalAlterConfigsRequest,
    version: i16,
) -> Result<IncrementalAlterConfigsResponse, CloseReason> {
    let is_logger = |resource: &AlterConfigsResource| resource.resource_type == ConfigResourceType::BrokerLogger.code();
    if !request.resources.iter().any(is_logger) {
        return forward(ctx, request, version).await;
    }
    let order: Vec<bool> = request.resources.iter().map(is_logger).collect();
    let validate_only = request.validate_only;
    let (of_loggers, others): (Vec<_>, Vec<_>) = request.resources.into_iter().partition(is_logger);
    let mut of_loggers = of_loggers.into_iter().map(|resource| {
        let outcome = alter_levels(ctx, &resource, validate_only).err().unwrap_or(Outcome::of(ErrorCode::None, ""));
        AlterConfigsResourceResponse {
            error_code: outcome.code.code(),
            error_message: outcome.message,
            resource_type: resource.resource_type,
            resource_name: resource.resource_name,
        }
    });
    let mut response = match others.is_empty() {
        true => IncrementalAlterConfigsResponse::default(),
        false => {
            let request = IncrementalAlterConfigsRequest { resources: others, validate_only };
            forward(ctx, request, version).await?
        }
    };
    let mut forwarded = std::mem::take(&mut response.responses).into_iter();
    let in_order = order.into_iter().filter_map(|local| if local { of_loggers.next() } else { forwarded.next() });
    response.responses = in_order.collect();
    Ok(response)
}

fn alter_levels(ctx: &Context<impl Node>, resource: &AlterConfigsResource, validate_only: bool) -> Result<(), Outcome> {
    let invalid = |message: String| Outcome::of(ErrorCode::InvalidRequest, message);
    // As in Kafka, changing log levels requires ClusterAction on a controller, but AlterConfigs on a broker.
    let operation = if ctx.state.is_controller() { Operation::ClusterAction } else { Operation::AlterConfigs };
    if !ctx.is_authorized(operation, Resource::Cluster) {
        return Err(Outcome::of(ErrorCode::ClusterAuthorizationFailed, Resource::Cluster.denial_message()));
    }
    check_own_id(ctx, &resource.resource_name)?;
    let mut changes = Vec::with_capacity(resource.configs.len());
    for config in &resource.configs {
        let name: &str = &config.name;
        let level = match config.config_operation {
            SET => Some(parse(name, config.value.as_deref().unwrap_or_default())?),
            DELETE if name == "root" => {
                return Err(invalid("Removing the log level of the root logger is not allowed".to_owned()));
            }
            DELETE => None,
            _ => return Err(invalid("Log levels support only the SET and DELETE operations.".to_owned())),
        };
        changes.push((name, level));
    }
    let loggers = &ctx.state.services().loggers;
    let unknown = |name: &str| Outcome::of(ErrorCode::InvalidConfig, format!("Logger {name} does not exist!"));
    if validate_only {
        let known = loggers.levels();
        let missing = changes.iter().find(|(name, _)| known.iter().all(|(known, _)| known != name));
        return missing.map_or(Ok(()), |(name, _)| Err(unknown(name)));
    }
    // The audit line is written first, because the new levels may silence the audit log.
    crate::audit::write(&ctx.caller, "changing", || format!("set log levels {changes:?}"));
    loggers.alter(&changes).map_err(|error| unknown(&error.0))?;
    tracing::info!(client = %ctx.peer.address, "log levels were changed");
    Ok(())
}

/// Checks that the resource name is this node's id, because each node manages only its own log levels.
pub(super) fn check_own_id(ctx: &Context<impl Node>, name: &str) -> Result<(), Outcome> {
    let own = ctx.state.config().node_id;
    match name == own.to_string() {
        true => Ok(()),
        false => {
            let message = format!("Unexpected broker id, expected {own}, but received {name}");
            Err(Outcome::of(ErrorCode::InvalidRequest, message))
        }
    }
}

fn parse(logger: &str, level: &str) -> Result<LogLevel, Outcome> {
    LogLevel::parse(level).ok_or_else(|| {
        let valid = LogLevel::NAMES;
        let message = format!(
            "Cannot set the log level of {logger} to {level} as it is not a supported log level. Valid log levels are {valid}"
        );
        Outcome::of(ErrorCode::InvalidConfig, message)
    })
}
