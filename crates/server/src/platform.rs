//! The limits of the machine and the state of the allocator, which each operating system reports differently.

#[cfg(target_os = "linux")]
pub(crate) use linux::{max_open_files, memory_bytes, mounts};
#[cfg(not(target_os = "linux"))]
pub(crate) use portable::{max_open_files, memory_bytes, mounts};

#[cfg(target_os = "linux")]
mod linux {
    use std::path::Path;

    use rustix::process::Rlimit;

    /// The mounted file systems, in the format of `proc_pid_mountinfo(5)`.
    pub(crate) fn mounts() -> Option<String> {
        std::fs::read_to_string("/proc/self/mountinfo").ok()
    }

    /// The memory of the machine, or of the control group if that is less.
    pub(crate) fn memory_bytes() -> u64 {
        memory_in(&|path| std::fs::read_to_string(path).unwrap_or_default())
    }

    /// `read` returns a file's content, or an empty string if the file does not exist.
    pub(super) fn memory_in(read: &dyn Fn(&Path) -> String) -> u64 {
        let total = kib_of(&read("/proc/meminfo".as_ref()), "MemTotal:").map(|kib| kib.saturating_mul(1024));
        let (groups, mounts) = (read("/proc/self/cgroup".as_ref()), read("/proc/self/mountinfo".as_ref()));
        let limits = mounts.lines().filter_map(|mount| cgroup_limit(mount, &groups, read));
        limits.chain(total).min().unwrap_or(u64::MAX)
    }

    /// The lowest memory limit of the process's control group and its ancestors, if this line of
    /// `mountinfo` is a cgroup file system that has one.
    fn cgroup_limit(mount: &str, groups: &str, read: &dyn Fn(&Path) -> String) -> Option<u64> {
        let (place, file_system) = mount.split_once(" - ")?;
        let controller = match file_system.split(' ').collect::<Vec<_>>()[..] {
            ["cgroup2", ..] => "",
            ["cgroup", _, options] if options.split(',').any(|option| option == "memory") => "memory",
            _ => return None,
        };
        let group = groups.lines().find_map(|line| {
            let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
            controllers.split(',').any(|name| name == controller).then_some(Path::new(path))
        })?;
        let mut fields = place.split(' ').skip(3);
        let (root, mount_point) = (fields.next()?, Path::new(fields.next()?));
        // A container may see only its own group, at the mount point, but under the host's name.
        let group = group.strip_prefix(root).unwrap_or(Path::new(""));
        let limit_of = |directory: &Path| {
            let file = |name: &str| read(&mount_point.join(directory).join(name));
            let limits = match controller {
                // Above `memory.high`, the kernel throttles the process almost to a halt.
                "" => [file("memory.max"), file("memory.high")],
                // In cgroup v1, `hierarchical_memory_limit` includes ancestors that are not mounted.
                _ => {
                    let stat = file("memory.stat");
                    let inherited = stat.lines().find_map(|line| line.strip_prefix("hierarchical_memory_limit "));
                    [file("memory.limit_in_bytes"), inherited.unwrap_or_default().to_owned()]
                }
            };
            limits.iter().filter_map(|limit| limit.trim().parse::<u64>().ok()).min()
        };
        group.ancestors().filter_map(limit_of).min()
    }

    pub(super) fn kib_of(meminfo: &str, name: &str) -> Option<u64> {
        meminfo.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next()?.parse().ok())
    }

    /// The value to raise the soft limit of open files to. `None` means unlimited.
    pub(crate) fn max_open_files(limit: Rlimit) -> Option<u64> {
        limit.maximum
    }
}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub(crate) mod allocator {
    pub(crate) fn resident_heap_bytes() -> Option<usize> {
        let status = std::fs::read_to_string("/proc/self/status").ok()?;
        usize::try_from(super::linux::kib_of(&status, "RssAnon:")? * 1024).ok()
    }

    #[expect(unsafe_code, reason = "there is no safe binding of this call")]
    pub(crate) fn release_free_pages() {
        // SAFETY: the call takes no pointers, and locks each arena while it works on it.
        unsafe { libc::malloc_trim(0) };
    }

    /// Makes glibc return a large buffer to the kernel when the buffer is freed. By default, glibc raises its mmap and
    /// trim thresholds after freeing such a buffer, and then keeps up to 64 MiB at the end of each arena, which
    /// `malloc_trim` does not release.
    #[expect(unsafe_code, reason = "there is no safe binding of this call")]
    pub(crate) fn keep_no_large_buffers() {
        const LARGE_BYTES: libc::c_int = 2 << 20;
        for threshold in [libc::M_MMAP_THRESHOLD, libc::M_TRIM_THRESHOLD] {
            // SAFETY: the call takes no pointers. It fails only for a value above 32 MiB.
            unsafe { libc::mallopt(threshold, LARGE_BYTES) };
        }
    }
}

/// Other allocators release free pages automatically.
#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
pub(crate) mod allocator {
    pub(crate) fn resident_heap_bytes() -> Option<usize> {
        None
    }

    pub(crate) fn release_free_pages() {}

    pub(crate) fn keep_no_large_buffers() {}
}

#[cfg(any(test, not(target_os = "linux")))]
mod portable {
    use rustix::process::Rlimit;
    use sysinfo::System;

    /// The hard limit on macOS is usually unlimited, but the kernel may not grant more than this.
    const MAX_MACOS_OPEN_FILES: u64 = 10_240;

    pub(crate) fn memory_bytes() -> u64 {
        let Ok(mut system) = System::new() else { return u64::MAX };
        system.refresh_memory();
        Some(system.total_memory()).filter(|bytes| *bytes > 0).unwrap_or(u64::MAX)
    }

    /// Mount points are not checked, because macOS mounts its disks without `/etc/fstab`.
    #[cfg(not(target_os = "linux"))]
    pub(crate) fn mounts() -> Option<String> {
        None
    }

    pub(crate) fn max_open_files(limit: Rlimit) -> Option<u64> {
        Some(limit.current?.max(limit.maximum.unwrap_or(MAX_MACOS_OPEN_FILES).min(MAX_MACOS_OPEN_FILES)))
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

    #[cfg(target_os = "linux")]
    #[test]
    fn the_lowest_limit_of_the_control_group_and_its_ancestors_applies() {
        let memory = |groups: &str, mounts: &str, files: &[(&str, &str)]| {
            let system = [
                ("/proc/meminfo", "MemTotal:  8 kB\n"),
                ("/proc/self/cgroup", groups),
                ("/proc/self/mountinfo", mounts),
            ];
            linux::memory_in(&|path| {
                let found = system.iter().chain(files).find(|(name, _)| std::path::Path::new(name) == path);
                found.map_or_else(String::new, |(_, content)| (*content).to_owned())
            })
        };
        let v2 = "30 23 0:26 / /cg rw shared:4 - cgroup2 cgroup2 rw,nsdelegate\n";
        let (service, own) = ("0::/system.slice/r.service\n", "/cg/system.slice/r.service/memory.max");
        assert_eq!(memory("0::/\n", v2, &[("/cg/memory.max", "500\n")]), 500);
        assert_eq!(memory(service, v2, &[(own, "max\n")]), 8192);
        assert_eq!(memory(service, v2, &[(own, "500\n")]), 500);
        assert_eq!(memory(service, v2, &[(own, "500\n"), ("/cg/system.slice/memory.max", "400\n")]), 400);
        assert_eq!(memory(service, v2, &[(own, "500\n"), ("/cg/system.slice/r.service/memory.high", "300\n")]), 300);

        let groups = "5:cpu,cpuacct:/other\n4:memory:/docker/a\n0::/\n";
        let v1 = |root: &str| format!("40 36 0:36 {root} /cg/memory rw - cgroup cgroup rw,memory\n{v2}");
        assert_eq!(memory(groups, &v1("/"), &[("/cg/memory/docker/a/memory.limit_in_bytes", "500\n")]), 500);
        assert_eq!(memory(groups, &v1("/"), &[("/cg/memory/other/memory.limit_in_bytes", "500\n")]), 8192);
        let own = ("/cg/memory/memory.limit_in_bytes", "500\n");
        assert_eq!(memory(groups, &v1("/docker/a"), &[own]), 500);
        let inherited = ("/cg/memory/memory.stat", "rss 1\nhierarchical_memory_limit 400\n");
        assert_eq!(memory(groups, &v1("/docker/a"), &[own, inherited]), 400);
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
            assert_eq!(portable::max_open_files(Rlimit { current, maximum }), expected);
        }
    }
}
