//! Which records of a source topic a new copy or a rewind needs.

use raftsman_client::OffsetAt;
use raftsman_metadata::{LinkState, MetadataImage};
use raftsman_protocol::messages::alter_link::SourceTopic;
use raftsman_settings::topic;
use raftsman_types::WallTime;

use super::topics::SCHEMAS_TOPIC;

fn setting<'a>(source: &'a SourceTopic, key: &str) -> &'a str {
    source.configs.iter().find(|it| it.key == key).map_or("", |it| &it.value)
}

/// Whether this cluster has a topic of that name that does not follow a source yet.
pub fn may_rewind(image: &MetadataImage, name: &str) -> bool {
    let is_joining = |state: LinkState| state == LinkState::Adopting || state.is_rewinding();
    image.topic_ids.get(name).is_some_and(|id| image.read_only_mirror(*id).is_none_or(|it| is_joining(it.state)))
}

/// Whether a copy of the topic may begin at a start position. A compacted topic or the schemas topic holds state, which
/// would be wrong without its older records.
pub fn allows_start_position(source: &SourceTopic) -> bool {
    source.name != SCHEMAS_TOPIC && !setting(source, topic::CLEANUP_POLICY.name()).contains("compact")
}

/// The position of the oldest record that `retention.ms` still retains. Each cluster deletes older records at its own
/// pace, so their absence is not a reason to copy a partition again.
pub fn first_unexpired(source: &SourceTopic, now: WallTime) -> OffsetAt {
    let expires = setting(source, topic::CLEANUP_POLICY.name()).contains("delete");
    match setting(source, topic::RETENTION_MS.name()).parse::<i64>() {
        Ok(ms) if expires && (0..now.0).contains(&ms) => OffsetAt::Time(now.0 - ms),
        _ => OffsetAt::Earliest,
    }
}

#[cfg(test)]
mod tests {
    use raftsman_protocol::messages::alter_link::SourceConfig;

    use super::*;

    #[test]
    fn state_is_copied_whole_and_expired_records_are_not_needed() {
        for (name, policy, retention_ms, is_late, first) in [
            ("t", "delete", "30", true, OffsetAt::Time(70)),
            ("t", "delete", "-1", true, OffsetAt::Earliest),
            ("t", "delete", "101", true, OffsetAt::Earliest),
            ("t", "compact", "30", false, OffsetAt::Earliest),
            ("t", "compact,delete", "30", false, OffsetAt::Time(70)),
            ("_schemas", "delete", "-1", false, OffsetAt::Earliest),
        ] {
            let configs = [("cleanup.policy", policy), ("retention.ms", retention_ms)];
            let configs = configs.map(|(key, value)| SourceConfig { key: key.into(), value: value.into() }).into();
            let source = SourceTopic { name: name.into(), configs, ..Default::default() };
            assert_eq!((allows_start_position(&source), first_unexpired(&source, WallTime(100))), (is_late, first));
        }
    }
}
