//! A topic's size and retention, for `raftsman topics describe`.

use raftsman_changes::topics::partition_sizes;
use raftsman_client::{Client, ConfigEntry, TopicMetadata};
use raftsman_settings::topic::{CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS};
use raftsman_types::{size, span};
use serde_json::Value;

const DAY_MS: i64 = 86_400_000;

/// Adds the members `size`, `size_bytes` and `retention`, which are null if they are unknown.
pub async fn add_storage(
    client: &Client,
    name: &str,
    topic: &TopicMetadata,
    settings: &[ConfigEntry],
    object: &mut Value,
) {
    let bytes = partition_sizes(client, name, topic).await.ok().map(|sizes| sizes.iter().sum::<i64>().unsigned_abs());
    object["size_bytes"] = bytes.into();
    object["size"] = bytes.map(size).into();
    object["retention"] = retention(&|key| settings.iter().find(|it| it.name == key)?.value.clone()).into();
}

fn retention(setting: &dyn Fn(&str) -> Option<String>) -> Option<String> {
    let limit = |key: &str| setting(key)?.parse::<i64>().ok().filter(|value| *value >= 0);
    let policy = setting(CLEANUP_POLICY.name())?;
    let mut limits = Vec::from_iter(policy.contains("compact").then(|| "compacted".to_owned()));
    if policy.contains("delete") {
        limits.extend(
            limit(RETENTION_MS.name())
                .map(|ms| if ms > 0 && ms % DAY_MS == 0 { format!("{} d", ms / DAY_MS) } else { span(ms) }),
        );
        limits
            .extend(limit(RETENTION_BYTES.name()).map(|bytes| format!("{} per partition", size(bytes.unsigned_abs()))));
    }
    Some(if limits.is_empty() { "unlimited".to_owned() } else { limits.join(", ") })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retention_names_only_the_limits_that_apply() {
        let of = |values: [&str; 3]| {
            let names = [CLEANUP_POLICY.name(), RETENTION_MS.name(), RETENTION_BYTES.name()];
            retention(&|key| Some(values[names.iter().position(|name| *name == key)?].to_owned()))
        };
        assert_eq!(of(["compact", "1000", "5"]).unwrap(), "compacted");
        assert_eq!(of(["delete", "-1", "-1"]).unwrap(), "unlimited");
        assert_eq!(of(["compact,delete", "-1", "5"]).unwrap(), "compacted, 5 B per partition");
        assert_eq!(retention(&|_| None), None);
    }
}
