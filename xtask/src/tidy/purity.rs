use super::source::SourceFile;

/// Code whose behaviour must depend only on its input, so that the simulator can replay it from a
/// seed.
const PURE: &[&str] = &[
    "crates/types/",
    "crates/settings/",
    "crates/records/",
    "crates/protocol/",
    "crates/metadata/",
    "crates/balancer/",
    "crates/quota/",
    "crates/replication/",
    "crates/sasl/",
    "crates/takeover/",
    "crates/tiering/",
    "crates/schemas/src/",
    "crates/coordinator/",
    "crates/link/src/rules",
    "crates/controller/src/decide",
    "crates/controller/src/heartbeat",
    "crates/controller/src/actor",
];

/// Names that stand for time, randomness, threads and I/O.
const IMPURE: &[&str] = &[
    "raftsman_env::",
    "tokio::",
    "tonic::",
    "openraft::",
    "sled::",
    "std::fs",
    "std::net",
    "std::thread",
    "SystemTime::now",
    "Instant::now",
    "rand::rng(",
    "thread_rng",
];

/// Names that may occur only in one directory.
const ONLY_IN: &[(&str, &str)] =
    &[("openraft::", "crates/controller/src/raft"), ("sled::", "crates/controller/src/raft")];

/// Finds impure names in pure code, and names outside of the directory that they are limited to.
pub fn check(files: &[SourceFile]) -> Vec<String> {
    let mut findings = Vec::new();
    for file in files.iter().filter(|f| f.path.starts_with("crates/")) {
        let pure = PURE.iter().any(|directory| file.path.starts_with(directory));
        for (number, line) in file.shipped_lines() {
            let code = line.split("//").next().unwrap_or_default();
            if pure {
                for name in IMPURE.iter().filter(|name| code.contains(**name)) {
                    findings.push(format!(
                        "{}:{number}: {name} in pure code: pass time, randomness and I/O in from outside",
                        file.path
                    ));
                }
            }
            for (name, directory) in ONLY_IN {
                if code.contains(name) && !file.path.starts_with(directory) {
                    findings.push(format!("{}:{number}: {name} is allowed only in {directory}", file.path));
                }
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_in_a_pure_crate_is_found() {
        let text = "fn now() {\n    let t = std::time::Instant::now();\n}\n";
        assert_eq!(check(&[SourceFile::new("crates/replication/src/a.rs".into(), text)]).len(), 1);
        assert!(check(&[SourceFile::new("crates/broker/src/a.rs".into(), text)]).is_empty());
    }

    #[test]
    fn openraft_is_found_outside_of_its_directory() {
        let text = "use openraft::Raft;\n";
        assert_eq!(check(&[SourceFile::new("crates/controller/src/service/a.rs".into(), text)]).len(), 1);
        assert!(check(&[SourceFile::new("crates/controller/src/raft/a.rs".into(), text)]).is_empty());
    }
}
