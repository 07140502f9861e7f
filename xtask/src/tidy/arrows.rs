use std::path::Path;

/// The crates of ours that each crate may depend on (`ARCHITECTURE.md`, "The crates and their
/// arrows").
const ARROWS: &[(&str, &[&str])] = &[
    ("types", &[]),
    ("settings", &["types"]),
    ("records", &["types"]),
    ("protocol", &["types", "records"]),
    ("metadata", &["types", "settings"]),
    ("balancer", &["types"]),
    ("quota", &["types", "metadata"]),
    ("replication", &["types"]),
    ("coordinator", &["types", "settings", "records", "protocol", "metadata"]),
    ("takeover", &["types", "settings", "records", "protocol", "metadata", "sasl"]),
    ("schemas", &[]),
    ("tiering", &["types", "records", "metadata"]),
    ("bucket", &["settings", "tiering"]),
    ("log", &["types", "records"]),
    ("tls", &["types", "settings"]),
    ("sasl", &["types"]),
    ("net", &["types", "protocol", "tls", "sasl"]),
    ("rpc", &["types", "metadata"]),
    ("controller", &["types", "sasl", "settings", "protocol", "metadata", "quota", "balancer", "rpc", "net"]),
    ("replica", &["types", "settings", "records", "metadata", "replication", "tiering", "log", "rpc", "net"]),
    (
        "broker",
        &[
            "types",
            "sasl",
            "settings",
            "records",
            "protocol",
            "metadata",
            "quota",
            "coordinator",
            "tiering",
            "log",
            "replica",
            "schemas",
            "rpc",
            "net",
        ],
    ),
    ("client", &["types", "sasl", "records", "protocol", "net"]),
    (
        "http",
        &["types", "settings", "metadata", "net", "replica", "broker", "controller", "client", "schemas", "config"],
    ),
    (
        "server",
        &[
            "types",
            "settings",
            "records",
            "metadata",
            "log",
            "broker",
            "controller",
            "net",
            "http",
            "sasl",
            "rpc",
            "takeover",
            "tiering",
            "bucket",
            "config",
        ],
    ),
    ("config", &["types", "sasl", "net", "metadata", "settings"]),
    (
        "tools",
        &[
            "tiering", "types", "records", "protocol", "sasl", "net", "client", "config", "log", "metadata",
            "settings", "schemas",
        ],
    ),
    (
        "cli",
        &[
            "types", "records", "protocol", "tls", "sasl", "net", "client", "config", "tools", "metadata", "settings",
            "balancer", "schemas", "server", "bucket", "tiering",
        ],
    ),
];

/// External crates that pure crates must not depend on.
const IMPURE_CRATES: &[&str] = &["tokio", "tonic", "openraft", "sled", "rustix", "socket2", "hyper"];
const PURE_CRATES: &[&str] = &[
    "types",
    "settings",
    "records",
    "protocol",
    "metadata",
    "quota",
    "balancer",
    "replication",
    "coordinator",
    "sasl",
    "tiering",
    "takeover",
    "schemas",
];

/// Finds forbidden dependencies in the crates' manifests.
pub fn check(root: &Path) -> Vec<String> {
    let mut findings = Vec::new();
    for (name, allowed) in ARROWS {
        let path = root.join("crates").join(name).join("Cargo.toml");
        match std::fs::read_to_string(&path) {
            Ok(manifest) => findings.extend(check_manifest(name, allowed, &manifest)),
            Err(error) => findings.push(format!("crates/{name}/Cargo.toml: {error}")),
        }
    }
    findings
}

fn check_manifest(name: &str, allowed: &[&str], manifest: &str) -> Vec<String> {
    let mut findings = Vec::new();
    let mut section = "";
    for line in manifest.lines().map(str::trim) {
        if line.starts_with('[') {
            section = line;
        } else if section == "[dependencies]" {
            let dependency = line.split(['.', '=', ' ']).next().unwrap_or_default();
            if let Some(ours) = dependency.strip_prefix("raftsman-") {
                if !allowed.contains(&ours) {
                    findings.push(format!("crates/{name}/Cargo.toml: {name} must not depend on {ours}"));
                }
            } else if PURE_CRATES.contains(&name) && IMPURE_CRATES.contains(&dependency) {
                findings.push(format!("crates/{name}/Cargo.toml: {name} is pure and must not depend on {dependency}"));
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forbidden_and_impure_dependencies_are_found() {
        let manifest = "[dependencies]\nraftsman-broker.workspace = true\ntokio.workspace = true\n\n[dev-dependencies]\nraftsman-log = \"1\"\n";
        let findings = check_manifest("metadata", &["types"], manifest);
        assert_eq!(findings.len(), 2, "{findings:?}");
    }
}
