//! Rules for the controllers and their metadata.

pub(super) mod demotions;
pub(super) mod election_safety;
pub(super) mod image_rules;
pub(super) mod metadata_log_matching;
mod moves;
