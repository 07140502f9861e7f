//! Handles `raftsman link exclude`, which adds topics or groups to a cluster link's list of names not to copy. An
//! operator uses it to confirm that the link is meant to leave them out.

use raftsman_metadata::{NamePattern, Operation, features};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_link::AlterLinkRequest;

use super::change::{LinkChange, invalid};
use super::commands::authorize;
use crate::decide::context::RequestError;

/// The maximum length of a pattern. DescribeLinks returns the pattern as a Kafka protocol string, which has this limit.
const MAX_PATTERN_BYTES: usize = i16::MAX as usize;

impl LinkChange<'_> {
    pub fn exclude(&mut self, request: &AlterLinkRequest) -> Result<(), RequestError> {
        let image = self.call.context.image;
        features::check_link_exclusions(image).map_err(invalid)?;
        for topic in &request.topics {
            authorize(self.call, Operation::Alter, topic)?;
            let mirror = image.topic_ids.get(&**topic).and_then(|id| image.read_only_mirror(*id));
            if mirror.is_some_and(|it| it.link_id == self.link.id) {
                return Err(invalid(format!(
                    "{topic} is a read-only mirror topic, so nothing was changed. To stop copying it, first run \
                     `raftsman link failover {} --topic {topic}`.",
                    self.name
                )));
            }
        }
        add_names(&mut self.link.settings.excluded_topics, &request.topics)?;
        add_names(&mut self.link.settings.excluded_groups, &request.groups)?;
        self.store_link();
        Ok(())
    }
}

/// Adds literal names to a regular expression, as alternatives. The names come first, so that the existing expression's
/// flags, such as `(?i)`, do not apply to them.
fn add_names(pattern: &mut String, names: &[Str]) -> Result<(), RequestError> {
    let too_many = |why: String| invalid(format!("The names cannot be added: {why}. Give `create` a shorter pattern."));
    if names.iter().any(|name| name.is_empty()) {
        return Err(invalid("The name of a topic or group must not be empty."));
    }
    let present = NamePattern::new(pattern).map_err(too_many)?;
    let mut alternatives: Vec<_> =
        names.iter().filter(|name| !present.matches(name)).map(|name| quoted(name)).collect();
    alternatives.extend((!pattern.is_empty()).then(|| pattern.clone()));
    *pattern = alternatives.join("|");
    if pattern.len() > MAX_PATTERN_BYTES {
        return Err(too_many(format!("the exclusion would exceed {MAX_PATTERN_BYTES} bytes")));
    }
    NamePattern::new(pattern).map(drop).map_err(too_many)
}

fn quoted(name: &str) -> String {
    let is_special = |it: char| r"\.+*?()|[]{}^$".contains(it);
    name.chars().flat_map(|it| is_special(it).then_some('\\').into_iter().chain([it])).collect()
}
