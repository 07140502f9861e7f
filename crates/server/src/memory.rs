//! Memory budgets: from the settings, else derived from the memory limit.

use raftsman_broker::config::MemoryBudgets;
use raftsman_config::{ConfigError, ServerConfig, Settings};
use raftsman_settings::{Setting, node};
use rustix::process::{Resource, getrlimit};

use crate::platform;

/// The memory of the machine, or the limit of the process or its control group if that is lower.
pub(crate) fn memory_limit() -> Option<usize> {
    let limit = platform::memory_bytes().min(getrlimit(Resource::Data).current.unwrap_or(u64::MAX));
    usize::try_from(limit).ok().filter(|limit| *limit < usize::MAX)
}

/// # Errors
/// A setting is out of range.
pub(crate) fn budgets(settings: &Settings, limit: Option<usize>) -> Result<MemoryBudgets, ConfigError> {
    let defaults = MemoryBudgets::within(limit);
    let bytes = |setting: Setting<i64>, default: usize| {
        let given: Option<i64> = settings.given_number(setting)?;
        let given = given.and_then(|bytes| usize::try_from(bytes).ok()).filter(|bytes| *bytes > 0);
        Ok::<_, ConfigError>(given.unwrap_or(default))
    };
    let uploads: Option<usize> = settings.given_number(node::REMOTE_LOG_MANAGER_COPIER_THREAD_POOL_SIZE)?;
    Ok(MemoryBudgets {
        requests: bytes(node::QUEUED_MAX_REQUEST_BYTES, defaults.requests)?,
        responses: bytes(node::QUEUED_MAX_RESPONSE_BYTES, defaults.responses)?,
        compaction: bytes(node::LOG_CLEANER_DEDUPE_BUFFER_SIZE, defaults.compaction)?,
        remote_cache: bytes(node::REMOTE_CACHE_BYTES, defaults.remote_cache)?,
        uploads: uploads.map_or(defaults.uploads, |count| count.saturating_mul(MemoryBudgets::UPLOAD_BYTES)),
        ..defaults
    })
}

/// The size of each log directory's journal. The larger the journal is, the less often each log is written. The batches
/// in the journal also count as pending appends, and crash recovery replays them.
///
/// # Errors
/// The setting is out of range.
pub(crate) fn journal_bytes(
    settings: &Settings,
    budgets: &MemoryBudgets,
    directories: usize,
) -> Result<u64, ConfigError> {
    let derived = (budgets.pending_appends / directories.max(1)).clamp(64 << 20, 512 << 20);
    Ok(settings.given_number(node::LOG_JOURNAL_BYTES)?.unwrap_or(derived as u64))
}

/// Warns if the budgets of the features that this node runs can exceed its memory.
pub(crate) fn check_budgets(config: &ServerConfig, budgets: &MemoryBudgets) {
    let has_bucket = config.settings.flag(node::REMOTE_LOG_STORAGE_SYSTEM_ENABLE);
    let total = total(budgets, has_bucket, config.registry.is_some(), config.proxy.is_some());
    if let Some(limit) = budgets.limit.filter(|limit| total >= *limit) {
        tracing::warn!(
            "the memory budgets add up to {} MiB, but this node may use only {} MiB and can run out of memory under \
             load: raise its memory limit, or lower {}, {}, {} or {}",
            total >> 20,
            limit >> 20,
            node::QUEUED_MAX_REQUEST_BYTES,
            node::QUEUED_MAX_RESPONSE_BYTES,
            node::LOG_CLEANER_DEDUPE_BUFFER_SIZE,
            node::REMOTE_CACHE_BYTES
        );
    }
}

fn total(budgets: &MemoryBudgets, has_bucket: bool, has_registry: bool, has_proxy: bool) -> usize {
    let optional = [
        (has_bucket, budgets.remote_cache),
        (has_bucket, budgets.uploads),
        (has_registry, budgets.schemas),
        (has_proxy, budgets.proxy_requests),
    ];
    let optional = optional.into_iter().filter_map(|(is_used, bytes)| is_used.then_some(bytes));
    optional.fold(budgets.buffers(), usize::saturating_add)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    fn with(pairs: &[(&str, &str)], limit_mib: usize) -> MemoryBudgets {
        let pairs: Vec<(String, String)> = pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        budgets(&Settings::gather(None, &pairs, std::iter::empty()).unwrap().0, Some(limit_mib * MIB)).unwrap()
    }

    #[test]
    fn the_default_budgets_add_up_to_less_than_the_limit() {
        for mib in (128..20_000).step_by(128) {
            let budgets = with(&[], mib);
            assert!(total(&budgets, false, false, false) <= mib * MIB / 32 * 21, "{budgets:?}");
            assert!(mib < 512 || total(&budgets, true, true, true) <= mib * MIB / 32 * 31, "{budgets:?}");
        }
    }

    #[test]
    fn client_state_gets_the_memory_that_is_left() {
        assert_eq!([128, 256, 512, 2048, 8192].map(|mib| with(&[], mib).client_state() / MIB), [4, 8, 26, 134, 1024]);
        assert_eq!([32, 128, 256, 512, 2048].map(|mib| with(&[], mib).state_pool() / MIB), [8, 40, 112, 256, 1120]);
    }

    #[test]
    fn the_memory_for_batches_grows_with_a_large_machine() {
        for (gib, expected) in
            [(1, [32, 32, 32]), (8, [64, 128, 256]), (128, [256, 1024, 512]), (999, [1024, 1024, 512])]
        {
            let MemoryBudgets { recent_batches, pending_appends, replication, .. } = with(&[], gib << 10);
            assert_eq!([recent_batches, pending_appends, replication].map(|bytes| bytes / MIB), expected);
        }
    }

    #[test]
    fn the_journal_and_the_dedupe_buffer_grow_with_a_large_machine() {
        let no_settings = Settings::gather(None, &[], std::iter::empty()).unwrap().0;
        for (gib, directories, expected) in
            [(1, 1, [64, 64]), (4, 1, [64, 128]), (16, 1, [256, 512]), (16, 8, [64, 512]), (256, 1, [512, 2047])]
        {
            let budgets = with(&[], gib << 10);
            let journal = journal_bytes(&no_settings, &budgets, directories).unwrap() as usize;
            assert_eq!([journal, budgets.compaction].map(|bytes| bytes / MIB), expected, "{gib} GiB");
        }
    }

    #[test]
    fn settings_override_the_derived_budgets() {
        let given = [
            ("queued.max.request.bytes", "-1"),
            ("queued.max.response.bytes", "1000000"),
            ("log.cleaner.dedupe.buffer.size", "134217728"),
            ("remote.log.manager.copier.thread.pool.size", "3"),
        ];
        let MemoryBudgets { requests, responses, compaction, remote_cache, uploads, .. } = with(&given, 512);
        assert_eq!([requests, responses, compaction], [96 * MIB, 1_000_000, 128 * MIB]);
        assert_eq!([remote_cache, uploads], [32 * MIB, 96 * MIB]);
    }
}
