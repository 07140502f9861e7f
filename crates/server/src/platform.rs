//! The limits of the machine, which each operating system reports differently.

#[cfg(target_os = "linux")]
pub(crate) use linux::{memory_bytes, open_files_max};
#[cfg(not(target_os = "linux"))]
pub(crate) use portable::{memory_bytes, open_files_max};

#[cfg(target_os = "linux")]
mod linux {
    use rustix::process::Rlimit;

    /// The memory of the machine, or of the control group if that is less.
    pub(crate) fn memory_bytes() -> u64 {
        let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default();
        let group = read("/sys/fs/cgroup/memory.max").trim().parse().unwrap_or(u64::MAX);
        let total = kib_of(&read("/proc/meminfo"), "MemTotal:").map_or(u64::MAX, |kib| kib.saturating_mul(1024));
        total.min(group)
    }

    fn kib_of(meminfo: &str, name: &str) -> Option<u64> {
        meminfo.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next()?.parse().ok())
    }

    /// The value to raise the soft limit of open files to. `None` means unlimited.
    pub(crate) fn open_files_max(limit: Rlimit) -> Option<u64> {
        limit.maximum
    }
}

#[cfg(any(test, not(target_os = "linux")))]
mod portable {
    use rustix::process::Rlimit;
    use sysinfo::System;

    /// The hard limit on macOS is usually unlimited, but the kernel may not grant more than this.
    const OPEN_MAX: u64 = 10_240;

    pub(crate) fn memory_bytes() -> u64 {
        let Ok(mut system) = System::new() else { return u64::MAX };
        system.refresh_memory();
        Some(system.total_memory()).filter(|bytes| *bytes > 0).unwrap_or(u64::MAX)
    }

    pub(crate) fn open_files_max(limit: Rlimit) -> Option<u64> {
        Some(limit.current?.max(limit.maximum.unwrap_or(OPEN_MAX).min(OPEN_MAX)))
    }
}

#[cfg(test)]
mod tests {
    use rustix::process::Rlimit;

    use super::*;

    #[test]
    fn the_portable_fallback_finds_the_memory_of_the_machine() {
        assert!((memory_bytes()..u64::MAX).contains(&portable::memory_bytes()));
    }

    #[test]
    fn the_portable_file_limit_is_never_lowered_or_raised_to_unlimited() {
        for (current, maximum, expected) in [
            (Some(256), None, Some(10_240)),
            (Some(256), Some(1 << 20), Some(10_240)),
            (Some(256), Some(512), Some(512)),
            (Some(50_000), None, Some(50_000)),
            (None, None, None),
        ] {
            assert_eq!(portable::open_files_max(Rlimit { current, maximum }), expected);
        }
    }
}
