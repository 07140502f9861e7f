//! Validates dynamic changes of the expiration of transactional IDs and offsets.

use raftsman_metadata::{MetadataImage, Settings, features};
use raftsman_settings::node::{OFFSETS_RETENTION_MINUTES, TRANSACTIONAL_ID_EXPIRATION_MS};
use raftsman_types::{ErrorCode, listed};

use crate::decide::context::{RequestError, rejection};

/// Rejects a new value that some broker would ignore, because that broker could expire state earlier than configured.
pub(super) fn check(image: &MetadataImage, before: &Settings, after: &Settings) -> Result<(), RequestError> {
    let outdated = features::brokers_without(image, features::BROKER_BEHAVIOR);
    for name in [TRANSACTIONAL_ID_EXPIRATION_MS.name(), OFFSETS_RETENTION_MINUTES.name()] {
        if !outdated.is_empty() && after.contains_key(name) && before.get(name) != after.get(name) {
            let brokers = listed(outdated, 10);
            let message = format!("These brokers read {name} only from their files: {brokers}. Upgrade them first.");
            return Err(rejection(ErrorCode::InvalidConfig, message));
        }
    }
    Ok(())
}
