//! Tools for tests and benchmarks of the whole system. Nothing here is part of the product.
//!
//! [`ProcessCluster`] is the one rig for clusters of real processes. Its nodes can be killed, and
//! their disks, networks and clocks made to fail; [`Tools`] administers it, and a [`Load`] checks
//! what clients saw. A [`Protection`] secures it, and clients then need an [`Access`].
//!
//! Tests wait for conditions with [`wait_until`], never for a fixed time, and [`require`] what they
//! need besides Rust.

mod access;
mod binary;
mod certificates;
pub mod counts;
mod cpu_starvation;
mod crash;
pub mod disk_faults;
#[cfg(target_os = "linux")]
mod hardening;
pub mod http;
mod java;
mod load;
mod log_reader;
mod memory_limit;
mod minio;
mod need;
mod node_clock;
mod node_network;
mod paths;
#[cfg(target_os = "linux")]
pub mod power;
mod process_cluster;
mod process_node;
mod protection;
mod released;
mod running_command;
mod temporary_cluster;
mod tools;
mod wait;

pub use access::{Access, Identity, Password};
pub use binary::{cargo, raftsman_binary};
pub use certificates::Certificates;
pub use cpu_starvation::CpuStarvation;
pub use crash::{crash_below, crash_in, report_crash};
pub use java::{
    ENDS_WITH_PARENT, NEWEST_KAFKA, apache_kafka, apache_kafka_release, execute, java, java_with_kafka_release,
};
pub use load::{Load, LoadOptions, LoadReport, key_of};
pub use log_reader::{read_committed_log, read_log};
pub use minio::Minio;
pub use need::{Need, installed_clients, python, require, skip};
pub use node_clock::NodeClock;
pub use node_network::NodeNetwork;
pub use paths::{repository, target};
pub use process_cluster::{ClusterOptions, ProcessCluster, free_ports};
pub use process_node::ProcessNode;
pub use protection::Protection;
pub use raftsman_client::{CommitFloor, Found, History, Indeterminate, Outcome, Reads, Verdict};
pub use released::{RELEASES, extract_release, released_binary};
pub use running_command::{RunningCommand, is_alive, signal_process};
pub use temporary_cluster::{TemporaryCluster, produce_consume_and_transact};
pub use tools::Tools;
pub use wait::{WAIT_TIMEOUT, timed_out, try_wait_until, try_wait_until_some, wait_until, wait_until_some};
