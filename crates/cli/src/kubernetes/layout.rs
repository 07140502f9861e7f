//! The names and ports of the pods. The chart's Services have the same ports.

use clap::Args;

pub const CLIENTS_PORT: u16 = 9092;
pub const CONTROLLER_PORT: u16 = 9093;
pub const NODES_PORT: u16 = 9094;
pub const EXTERNAL_PORT: u16 = 9095;

#[derive(Debug, Args)]
pub struct Layout {
    /// The StatefulSet of the nodes.
    #[arg(long, value_name = "NAME")]
    pub stateful_set: String,
    /// Domain of the headless Service.
    #[arg(long)]
    pub domain: String,
    /// Number of pods, counted from index 0, that are also controllers.
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u16).range(1..))]
    pub controllers: u16,
}

impl Layout {
    pub fn index_of(&self, pod: &str) -> Option<u16> {
        pod.strip_prefix(&self.stateful_set)?.strip_prefix('-')?.parse().ok()
    }

    pub fn address(&self, index: u16, port: u16) -> String {
        format!("{}-{index}.{}:{port}", self.stateful_set, self.domain)
    }

    /// The pods that are never scaled away, as a value of `--bootstrap-server`.
    pub fn servers(&self, port: u16) -> String {
        (0..self.controllers).map(|index| self.address(index, port)).collect::<Vec<_>>().join(",")
    }

    pub fn voters(&self) -> String {
        let voter = |index| format!("{index}@{}", self.address(index, CONTROLLER_PORT));
        (0..self.controllers).map(voter).collect::<Vec<_>>().join(",")
    }
}
