//! The sources of the process's metrics on each operating system.

#[cfg(target_os = "linux")]
pub(crate) use linux::{DESCRIPTORS, resident_bytes};
#[cfg(not(target_os = "linux"))]
pub(crate) use portable::{DESCRIPTORS, resident_bytes};

#[cfg(target_os = "linux")]
mod linux {
    /// The directory that lists the open files of this process.
    pub(crate) const DESCRIPTORS: &str = "/proc/self/fd";

    pub(crate) fn resident_bytes() -> Option<u64> {
        let status = std::fs::read_to_string("/proc/self/status").ok()?;
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
        Some(line.trim().strip_suffix("kB")?.trim_end().parse::<u64>().ok()? * 1024)
    }
}

#[cfg(any(test, not(target_os = "linux")))]
mod portable {
    use sysinfo::{ProcessRefreshKind, ProcessesToUpdate, System};

    pub(crate) const DESCRIPTORS: &str = "/dev/fd";

    pub(crate) fn resident_bytes() -> Option<u64> {
        let (mut system, id) = (System::new().ok()?, sysinfo::get_current_pid().ok()?);
        let wanted = ProcessRefreshKind::nothing().with_memory();
        system.refresh_processes_specifics(ProcessesToUpdate::Some(&[id]), false, wanted);
        Some(system.process(id)?.memory())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_portable_fallbacks_describe_the_same_process() {
        let native = resident_bytes().unwrap();
        assert!((native / 4..native * 4).contains(&portable::resident_bytes().unwrap()));
        assert_eq!(std::fs::canonicalize(portable::DESCRIPTORS).unwrap(), std::fs::canonicalize(DESCRIPTORS).unwrap());
    }
}
