//! Validates changes to `cordoned.log.dirs` (KIP-1066).

use std::path::PathBuf;

use raftsman_metadata::{ConfigResource, ConfigResourceType};
use raftsman_settings::{CordonedLogDirs, node};
use raftsman_types::ErrorCode;

use super::forward::Outcome;
use crate::api::{Context, Node, Operation, Resource};

const KEY: &str = node::CORDONED_LOG_DIRS.name();

/// One setting that an AlterConfigs or IncrementalAlterConfigs request changes, with the requested value.
pub(super) struct NewValue<'a> {
    pub resource_type: i8,
    pub resource: &'a str,
    pub key: &'a str,
    pub value: &'a str,
}

/// Validates new values of `cordoned.log.dirs`, and returns the first error, if any. A broker checks the value against
/// its own log directories. A controller does not know the directories, so it only allows uncordoning.
pub(super) fn rejected<'a>(
    ctx: &Context<impl Node>,
    mut values: impl Iterator<Item = NewValue<'a>>,
) -> Option<Outcome> {
    let node = &*ctx.state;
    values.find_map(|new| {
        if new.resource_type != ConfigResourceType::Broker.code() || new.key != KEY {
            return None;
        }
        // Check the permission here and not only on the controller, because the errors below reveal which directories
        // exist.
        if !ctx.authorizer().is_authorized(
            &node.metadata().load(),
            &ctx.caller,
            Operation::AlterConfigs,
            Resource::Cluster,
        ) {
            return Some(Outcome::of(Resource::Cluster.rejection(), Resource::Cluster.denial_message()));
        }
        let cordoned = CordonedLogDirs::parse(new.value);
        match node.is_controller() {
            true => not_yet_cordoned(node, new.resource, &cordoned),
            false if new.resource == node.config().node_id.to_string() => unknown(&node.config().log_dirs, &cordoned),
            false => None,
        }
    })
}

fn not_yet_cordoned(node: &impl Node, resource: &str, cordoned: &CordonedLogDirs) -> Option<Outcome> {
    let resource = ConfigResource { resource_type: ConfigResourceType::Broker, name: resource.into() };
    let image = node.metadata().load();
    let current = CordonedLogDirs::parse(image.config(&resource, KEY).map_or("", |value| value));
    let message = "When updating cordoned.log.dirs via controllers, the new value must be a subset of the current one: \
                   use --bootstrap-server to cordon more.";
    (!current.includes(cordoned)).then(|| Outcome::of(ErrorCode::InvalidConfig, message))
}

fn unknown(log_dirs: &[PathBuf], cordoned: &CordonedLogDirs) -> Option<Outcome> {
    let absolute: Vec<PathBuf> = log_dirs.iter().filter_map(|path| std::path::absolute(path).ok()).collect();
    let unknown = cordoned.unknown(log_dirs.iter().chain(&absolute))?;
    let message = format!(
        "Invalid value {} for configuration cordoned.log.dirs: this broker has no such log directory",
        unknown.display()
    );
    Some(Outcome::of(ErrorCode::InvalidRequest, message))
}
