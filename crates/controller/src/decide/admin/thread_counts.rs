//! Validates dynamic changes of thread counts such as `num.io.threads`. As in Kafka, one change can at most halve or
//! double a count, so that a typo cannot exhaust the system's threads.

use raftsman_metadata::{ConfigResource, ConfigSource, MetadataImage, StaticSettings};
use raftsman_settings::{Setting, node};
use raftsman_types::{BrokerId, ErrorCode};

use crate::decide::context::{RequestError, rejection};

const SETTINGS: [Setting<i32>; 5] = [
    node::BACKGROUND_THREADS,
    node::LOG_CLEANER_THREADS,
    node::NUM_IO_THREADS,
    node::NUM_NETWORK_THREADS,
    node::NUM_REPLICA_FETCHERS,
];

/// Rejects a thread count that is less than half, or more than double, the current count.
pub(super) fn check_thread_count(
    image: &MetadataImage,
    file: &StaticSettings,
    resource: &ConfigResource,
    (key, value): (&str, &str),
) -> Result<(), RequestError> {
    if SETTINGS.iter().all(|setting| setting.name() != key) {
        return Ok(());
    }
    let broker = resource.name.parse().map_or(BrokerId::NONE, BrokerId);
    let layers = image.broker_setting_layers(key, broker, file);
    let present = layers.first().and_then(|layer| layer.value.trim().parse().ok()).unwrap_or(1);
    let is_default = layers.first().is_none_or(|layer| layer.source == ConfigSource::DefaultConfig);
    let is_free = |wanted: &i64| is_default && (1..=2 * largest_default(key)).contains(wanted);
    let problem =
        value.trim().parse().ok().filter(|wanted| !is_free(wanted)).and_then(|wanted| problem(present, wanted));
    problem.map_or(Ok(()), |problem| {
        let message = format!("Dynamic thread count update validation failed for {key}={value}: {problem}");
        Err(rejection(ErrorCode::InvalidRequest, message))
    })
}

/// Returns the upper bound of a thread count's default. The actual default depends on the broker's CPU count, which the
/// controller does not know. Returns 0 for settings whose default does not depend on the CPU count.
fn largest_default(key: &str) -> i64 {
    let bounds = [(node::NUM_REPLICA_FETCHERS, 8), (node::NUM_NETWORK_THREADS, 32), (node::NUM_IO_THREADS, 16)];
    bounds.iter().find(|(setting, _)| setting.name() == key).map_or(0, |(_, bound)| *bound)
}

fn problem(present: i64, wanted: i64) -> Option<String> {
    let present = present.max(1);
    if wanted < (present / 2).max(1) {
        return Some(format!("value should be at least half the current value {present}"));
    }
    (wanted > present * 2).then(|| format!("value should not be greater than double the current value {present}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thread_counts_can_at_most_be_halved_or_multiplied_by_two() {
        for (present, wanted, is_allowed) in
            [(8, 4, true), (8, 3, false), (8, 16, true), (8, 17, false), (1, 2, true), (1, 0, false), (0, 2, true)]
        {
            assert_eq!(problem(present, wanted).is_none(), is_allowed, "from {present} to {wanted}");
        }
        let image = MetadataImage::default();
        let check = |setting| {
            let checked = check_thread_count(&image, &StaticSettings::new(), &ConfigResource::cluster(), setting);
            checked.map_err(|error| error.message)
        };
        assert!(check(("num.network.threads", "100000")).is_err_and(|message| message.contains("current value 3")));
        assert!(check(("num.replica.fetchers", "16")).is_ok() && check(("num.replica.fetchers", "17")).is_err());
        assert!(check(("num.network.threads", "12")).is_ok() && check(("log.cleaner.threads", "3")).is_err());
        assert!(check(("num.network.threads", "6")).is_ok() && check(("num.partitions", "100000")).is_ok());
    }
}
