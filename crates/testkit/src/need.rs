//! What a test needs besides Rust. Such a test has `#[ignore = "needs …"]`, which leaves it to
//! `cargo xtask test --rest`, and calls [`require`].

use std::process::Command;

use crate::{repository, target};

/// Set by `cargo xtask test` for tests without `#[ignore]`.
const ONLY_RUST: &str = "RAFTSMAN_TEST_NEEDS_ONLY_RUST";

/// A program or right that not every machine has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    /// Python with the pinned clients, for [`python`].
    Python,
    /// Kafka's own tools and broker.
    KafkaTools,
    /// A JDK and Maven.
    Jdk,
    Node,
    /// Node.js with the pinned KafkaJS.
    KafkaJs,
    Kcat,
    Jq,
    /// A Go toolchain.
    Go,
    Chromium,
    /// LibreOffice Calc.
    Spreadsheet,
    Faketime,
    /// A running daemon, docker-compose 1.29 and Compose 2.
    Docker,
    /// Root, with the tools for loop devices and network namespaces.
    Root,
    /// For `mkfs.xfs`.
    Xfs,
    /// For `mkfs.btrfs`.
    Btrfs,
    /// `unshare` may give a process its own network.
    Namespaces,
    /// The repository's history, from which released versions are built.
    History,
    Helm,
    /// The programs of `tests/kubernetes/cluster.sh`.
    Kubernetes,
    /// The control plane of the newest Kubernetes, which Go builds in several minutes.
    ControlPlane,
    /// An S3 server, for [`Minio`](crate::Minio).
    Minio,
    /// Microsoft's emulator of Azure Blob Storage.
    Azurite,
    /// An OpenID Connect provider for Node.js.
    OidcProvider,
    /// Keycloak's archive, and Java.
    Keycloak,
    /// For `promtool`.
    Prometheus,
    /// Rust for other targets, and a C compiler for macOS.
    CrossCompiler,
    /// An emulator and a C compiler for ARM64 Linux.
    Qemu,
}

impl Need {
    /// Installs it with `tests/compat/install.sh`, unless it is there.
    ///
    /// # Errors
    /// Says why this machine cannot have it.
    ///
    /// # Panics
    /// The test is not marked as one that needs more than Rust.
    pub fn provide(self) -> Result<(), String> {
        assert!(
            std::env::var_os(ONLY_RUST).is_none(),
            "this test needs {self:?}: mark it with #[ignore = \"needs …\"]"
        );
        let name = match self {
            Need::Python => "python",
            Need::KafkaTools => "java",
            Need::Jdk => "jdk",
            Need::Node => "node",
            Need::KafkaJs => "kafkajs",
            Need::Kcat => "kcat",
            Need::Jq => "jq",
            Need::Go => "go",
            Need::Chromium => "chromium",
            Need::Spreadsheet => "spreadsheet",
            Need::Faketime => "faketime",
            Need::Docker => "docker",
            Need::Root => "root",
            Need::Xfs => "xfs",
            Need::Btrfs => "btrfs",
            Need::Namespaces => "namespaces",
            Need::History => "history",
            Need::Helm => "helm",
            Need::Kubernetes => "kubernetes",
            Need::ControlPlane => "control-plane",
            Need::Minio => "minio",
            Need::Azurite => "azurite",
            Need::OidcProvider => "oidc-provider",
            Need::Keycloak => "keycloak",
            Need::Prometheus => "prometheus",
            Need::CrossCompiler => "cross",
            Need::Qemu => "qemu",
        };
        let output = Command::new("bash").arg(repository().join("tests/compat/install.sh")).arg(name).output();
        let output = output.map_err(|error| format!("bash cannot be started: {error}"))?;
        match output.status.success() {
            true => Ok(()),
            false => Err(format!("{name}: {}", String::from_utf8_lossy(&output.stderr).trim())),
        }
    }
}

/// Provides what a test needs, or [skips](skip) the test.
#[track_caller]
pub fn require(needs: &[Need]) {
    for need in needs {
        if let Err(why) = need.provide() {
            skip(&why);
        }
    }
}

/// Ends a test that this machine cannot run. `cargo xtask test` counts it as skipped, and as failed
/// in CI. It panics, so that no test runner counts it as passed.
#[track_caller]
pub fn skip(why: &str) -> ! {
    panic!("skipped: {why}")
}

/// The directory in which clients are installed.
pub fn installed_clients() -> std::path::PathBuf {
    target().join("compat")
}

/// A command that runs a script below `tests/` with the Python of [`Need::Python`].
pub fn python(script: &str) -> Command {
    let mut command = Command::new(installed_clients().join("venv/bin/python"));
    command.arg(repository().join("tests").join(script));
    command
}
