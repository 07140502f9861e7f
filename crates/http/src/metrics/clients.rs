//! The metrics that clients have sent to this broker (KIP-714), under their own names.

use std::collections::BTreeMap;

use raftsman_broker::telemetry::{ClientMetrics, Point};

use super::page::Page;

/// The samples of one metric, by their labels.
type Samples = BTreeMap<BTreeMap<String, String>, f64>;

pub(super) fn write(page: &mut Page, clients: &ClientMetrics) {
    let mut metrics: BTreeMap<String, (bool, Samples)> = BTreeMap::new();
    for (instance, reports) in clients.reports() {
        for Point { name, labels, value, is_counter } in reports.points.iter() {
            let mut labels: BTreeMap<String, String> =
                labels.iter().map(|(label, value)| (word(label), value.clone())).collect();
            labels.insert("client_id".to_owned(), reports.client_id.to_string());
            labels.insert("client_instance_id".to_owned(), instance.to_string());
            let name = name.strip_prefix("org.apache.kafka.").unwrap_or(name);
            let metric = metrics.entry(format!("kafka_client_{}", word(name))).or_insert((*is_counter, Samples::new()));
            metric.1.insert(labels, *value);
        }
    }
    for (name, (is_counter, samples)) in metrics {
        page.foreign(&name, is_counter, &samples);
    }
}

/// The name with an underscore for each character that Prometheus does not allow.
fn word(name: &str) -> String {
    name.chars().map(|character| if character.is_ascii_alphanumeric() { character } else { '_' }).collect()
}
