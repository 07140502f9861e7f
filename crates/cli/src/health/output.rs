//! Prints the results of `raftsman health` as text or JSON.

use raftsman_cli_support::failure::Failure;
use raftsman_client::{ClusterDescription, NodeDescription};
use raftsman_conditions::Finding;
use raftsman_health::Report;
use serde_json::{Value, json};

/// The check of one cluster.
pub(super) struct Checked {
    pub servers: String,
    pub is_well: bool,
    pub result: Result<(Report, ClusterDescription), Failure>,
}

impl Checked {
    pub fn lines(self) -> Result<Vec<String>, Failure> {
        let (report, cluster) = self.result?;
        // With `--server-only`, a check can pass despite findings.
        let remedies = if self.is_well { Vec::new() } else { report.remedies() };
        Ok([report.details(&cluster), remedies, vec![report.verdict().to_owned()]].concat())
    }

    pub fn to_json(&self) -> Value {
        let mut object = match &self.result {
            Ok((report, cluster)) => report_to_json(report, cluster),
            Err(failure) => json!({ "error": failure.to_string() }),
        };
        object["bootstrap_servers"] = self.servers.as_str().into();
        object["ok"] = self.is_well.into();
        object
    }
}

fn report_to_json(report: &Report, cluster: &ClusterDescription) -> Value {
    let mut brokers = Vec::from_iter(&cluster.brokers);
    brokers.sort_by_key(|broker| broker.node_id);
    let broker = |it: &NodeDescription| json!({ "id": it.node_id, "address": format!("{}:{}", it.host, it.port), "state": report.state(it) });
    let finding = |it: Finding| {
        json!({
            "condition": it.kind.name,
            "kind": it.kind.category(),
            "severity": it.kind.severity.name(),
            "title": it.title,
            "details": it.details(),
            "remedy": it.remedy().unwrap_or_default(),
            "caused_by": it.cause.map(|cause| cause.name),
            "age_seconds": it.age().map(|age| age.as_secs()),
        })
    };
    json!({
        "cluster_id": cluster.cluster_id,
        "controller": cluster.controller_id.filter(|_| !report.is_stale),
        "brokers": brokers.into_iter().map(broker).collect::<Value>(),
        "partition_count": report.partitions,
        "under_replicated": report.under_replicated,
        "offline": report.leaderless,
        "survivable_failures": report.spare_nodes(),
        "findings": report.findings().into_iter().map(finding).collect::<Value>(),
    })
}
