//! What TLS, ACLs and quotas cost, and what attackers can do to a node and its users. Each part
//! compares two states of one node.

mod acls;
mod floods;
mod memory;
mod quotas;
mod tls;

use std::path::PathBuf;

use raftsman_testkit::{ClusterOptions, ProcessCluster};

use crate::report::Result;

pub const PARTS: [&str; 5] = ["tls", "acls", "quotas", "floods", "memory"];
const TOPIC: &str = "orders";

pub fn run(parts: &[String]) -> Result {
    for (name, run) in PARTS.into_iter().zip([tls::run, acls::run, quotas::run, floods::run, memory::run]) {
        if parts.iter().any(|part| part == name) {
            println!("\n{name}");
            run()?;
        }
    }
    Ok(())
}

/// One node that is not started yet. Like Kafka it does not flush, so that the disk hides nothing.
fn prepare_node(program: Option<PathBuf>) -> ProcessCluster {
    let options = ClusterOptions::new(1, &[("log.durability", "written")]);
    ProcessCluster::prepare(&ClusterOptions { program, ends_with_thread: true, ..options })
}
