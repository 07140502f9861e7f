use super::source::SourceFile;

/// Conditions on the system, and the calls and paths that macOS lacks. The list cannot be complete:
/// the long test `platforms::` finds other calls.
const LINUX_ONLY: &[&str] = &[
    "target_os",
    "target_vendor",
    "os::linux",
    "\"/proc/",
    "\"/proc\"",
    "\"/sys/",
    "/dev/shm",
    "preadv2",
    "pwritev2",
    "fallocate(",
    "fadvise",
    "sendfile",
    "syncfs(",
    "sync_file_range",
    "F_OFD_",
    "death_signal",
    "subreaper",
    "prctl",
    "pidfd",
    "memfd",
    "epoll",
    "eventfd",
    "inotify",
    "quickack",
    "tcp_user_timeout",
];

/// Finds Linux-only code that is shipped outside of a `platform` module.
pub fn check(files: &[SourceFile]) -> Vec<String> {
    let is_platform = |path: &str| path.ends_with("/platform.rs") || path.contains("/platform/");
    let mut findings = Vec::new();
    for file in files.iter().filter(|file| file.path.starts_with("crates/") && !is_platform(&file.path)) {
        for (number, line) in file.shipped_lines() {
            let code = line.split("//").next().unwrap_or_default();
            if let Some(name) = LINUX_ONLY.iter().find(|name| code.contains(**name)) {
                findings.push(format!(
                    "{}:{number}: {name} belongs in the crate's `platform` module, with a fallback for macOS",
                    file.path
                ));
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn linux_only_code_is_found_outside_of_platform_modules_and_tests() {
        let findings = |path: &str, text: &str| check(&[SourceFile::new(format!("crates/{path}.rs"), text)]).len();
        for text in ["read(\"/proc/meminfo\")", "#[cfg(target_os = \"linux\")]", "rustix::fs::syncfs(file)"] {
            assert_eq!(findings("log/src/a", text), 1, "{text}");
            assert_eq!(findings("log/src/a", &format!("// {text}")), 0, "{text}");
            for allowed in ["cli/src/platform", "log/src/fs/platform/linux", "testkit/src/a", "log/tests/a"] {
                assert_eq!(findings(allowed, text), 0, "{text} in {allowed}");
            }
        }
    }
}
