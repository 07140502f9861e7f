//! Evaluates queries of the Grafana dashboard with `promtool`.

use std::process::Command;

use raftsman_testkit::{Need, repository, require};
use serde_json::{Value, json};

use super::metrics::promtool;
use crate::compat::clients::succeed;

/// The values of `up` and of the node's own series, one for each minute.
type History = (&'static str, &'static str);
const RUNNING: History = ("1 1", "1 1");
const DOWN: History = ("1 0", "1 stale");
/// A deleted pod is no longer a target.
const GONE: History = ("1 stale", "1 stale");

fn series(name: &str, labels: &str, values: &str) -> Value {
    json!({ "series": format!("{name}{{job='kafka', {labels}}}"), "values": values })
}

fn node(instance: u8, cluster: &str, (up, own): History) -> Vec<Value> {
    let target = format!("instance='{instance}'");
    let info = series("raftsman_cluster_info", &format!("{target}, raftsman_cluster_id='{cluster}'"), own);
    vec![series("up", &target, up), series("raftsman_node_ready", &target, own), info]
}

fn case(query: &Value, input: &[Vec<Value>], labels: &str, value: f64) -> Value {
    let query = query.as_str().expect("a query").trim_start_matches("query_result").replace("$__range", "1h");
    let query =
        ["$job", "$cluster", "$namespace", "$raftsman_cluster"].iter().fold(query, |it, name| it.replace(name, ".*"));
    let check = json!({ "expr": query, "eval_time": "1m", "exp_samples": [{ "labels": labels, "value": value }] });
    json!({ "interval": "1m", "input_series": input.concat(), "promql_expr_test": [check] })
}

#[test]
#[ignore = "needs Prometheus"]
fn the_dashboard_notices_missing_nodes_and_names_only_several_clusters() {
    require(&[Need::Prometheus]);
    let text = std::fs::read_to_string(repository().join("deploy/metrics/dashboard.json")).unwrap();
    let dashboard: Value = serde_json::from_str(&text).unwrap();
    let find =
        |list: &Value, key: &str, name: &str| list.as_array().unwrap().iter().find(|it| it[key] == name).cloned();
    let panel = find(&dashboard["panels"], "title", "Ready nodes").unwrap();
    let variable = find(&dashboard["templating"]["list"], "name", "cluster_legend").unwrap();
    let (ready, legend) = (&panel["targets"][0]["expr"], &variable["query"]["query"]);
    let count = |state| series(&format!("kafka_controller_kafkacontroller_{state}brokercount"), "instance='1'", "1 1");
    let of_a = "{raftsman_cluster_id='a'}";
    let named = "{legend='{{cluster}} {{namespace}} {{raftsman_cluster}} {{raftsman_cluster_id}}'}";
    let cases = [
        case(ready, &[node(1, "a", RUNNING), node(2, "a", RUNNING)], of_a, 1.0),
        case(ready, &[node(1, "a", RUNNING), node(2, "a", DOWN)], of_a, 0.5),
        case(ready, &[node(1, "a", DOWN), node(2, "a", GONE)], of_a, 0.0),
        case(ready, &[node(1, "a", RUNNING), node(2, "a", GONE)], of_a, 1.0),
        case(ready, &[node(1, "a", RUNNING), node(2, "a", GONE), vec![count("active"), count("fenced")]], of_a, 0.5),
        case(legend, &[node(1, "a", RUNNING), node(2, "a", DOWN)], "{legend='{{none}}'}", 1.0),
        case(legend, &[node(1, "a", RUNNING), node(2, "b", DOWN)], named, 2.0),
    ];
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), json!({ "tests": cases }).to_string()).unwrap();
    let mut check = Command::new(promtool());
    check.args(["test", "rules"]).arg(file.path());
    succeed(check);
}
