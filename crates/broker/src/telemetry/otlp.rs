//! The part of OpenTelemetry's metrics protocol that Kafka's clients use.

use std::collections::BTreeMap;

use bytes::Bytes;
use prost::Message;

#[derive(Clone, PartialEq, Message)]
struct MetricsData {
    #[prost(message, repeated, tag = "1")]
    resource_metrics: Vec<ResourceMetrics>,
}

#[derive(Clone, PartialEq, Message)]
struct ResourceMetrics {
    #[prost(message, optional, tag = "1")]
    resource: Option<Resource>,
    #[prost(message, repeated, tag = "2")]
    scope_metrics: Vec<ScopeMetrics>,
}

#[derive(Clone, PartialEq, Message)]
struct Resource {
    #[prost(message, repeated, tag = "1")]
    attributes: Vec<KeyValue>,
}

#[derive(Clone, PartialEq, Message)]
struct ScopeMetrics {
    #[prost(message, repeated, tag = "2")]
    metrics: Vec<Metric>,
}

#[derive(Clone, PartialEq, Message)]
struct Metric {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(message, optional, tag = "5")]
    gauge: Option<Numbers>,
    #[prost(message, optional, tag = "7")]
    sum: Option<Numbers>,
}

#[derive(Clone, PartialEq, Message)]
struct Numbers {
    #[prost(message, repeated, tag = "1")]
    data_points: Vec<NumberDataPoint>,
    /// Whether the metric never decreases. Applies only to sums.
    #[prost(bool, tag = "3")]
    is_monotonic: bool,
}

#[derive(Clone, PartialEq, Message)]
struct NumberDataPoint {
    #[prost(message, repeated, tag = "7")]
    attributes: Vec<KeyValue>,
    #[prost(double, optional, tag = "4")]
    as_double: Option<f64>,
    #[prost(sfixed64, optional, tag = "6")]
    as_int: Option<i64>,
}

#[derive(Clone, PartialEq, Message)]
struct KeyValue {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(message, optional, tag = "2")]
    value: Option<AnyValue>,
}

#[derive(Clone, PartialEq, Message)]
struct AnyValue {
    #[prost(string, optional, tag = "1")]
    text: Option<String>,
    #[prost(bool, optional, tag = "2")]
    flag: Option<bool>,
    #[prost(int64, optional, tag = "3")]
    number: Option<i64>,
}

/// A value that a client has measured.
#[derive(Debug, Clone, PartialEq)]
pub struct Point {
    /// The client's name for the metric, such as `org.apache.kafka.consumer.fetch.manager.records.lag`.
    pub name: String,
    pub labels: BTreeMap<String, String>,
    pub value: f64,
    /// Whether the value is a monotonic sum since the client started.
    pub is_counter: bool,
}

impl Point {
    /// Estimates the point's memory.
    pub(super) fn bytes(&self) -> usize {
        let labels: usize = self.labels.iter().map(|(key, value)| 96 + key.len() + value.len()).sum();
        512 + self.name.len() + labels
    }
}

/// The memory for the points of one report. Each point repeats the report's common labels.
const MAX_DECODED_BYTES: usize = 2 << 20;

/// Decodes at most `limit` data points from a client's report.
///
/// # Errors
/// The bytes are not valid OTLP metrics.
pub fn decode(report: Bytes, limit: usize) -> Result<Vec<Point>, prost::DecodeError> {
    let mut points = Vec::new();
    let mut bytes = 0;
    for resource in MetricsData::decode(report)?.resource_metrics {
        let common = labels(resource.resource.map(|resource| resource.attributes).unwrap_or_default());
        for metric in resource.scope_metrics.into_iter().flat_map(|scope| scope.metrics) {
            let numbers = metric.gauge.into_iter().chain(metric.sum);
            for (point, is_counter) in numbers.flat_map(|numbers| {
                let is_counter = numbers.is_monotonic;
                numbers.data_points.into_iter().map(move |point| (point, is_counter))
            }) {
                if points.len() == limit {
                    return Ok(points);
                }
                let Some(value) = point.as_double.or(point.as_int.map(|value| value as f64)) else { continue };
                let mut labels = labels(point.attributes);
                labels.extend(common.clone());
                let point = Point { name: metric.name.clone(), labels, value, is_counter };
                bytes += point.bytes();
                if bytes > MAX_DECODED_BYTES {
                    return Ok(points);
                }
                points.push(point);
            }
        }
    }
    Ok(points)
}

fn labels(attributes: Vec<KeyValue>) -> BTreeMap<String, String> {
    let text = |value: AnyValue| {
        let other = || value.number.map(|number| number.to_string()).or(value.flag.map(|flag| flag.to_string()));
        value.text.clone().or_else(other)
    };
    attributes.into_iter().filter_map(|attribute| Some((attribute.key, attribute.value.and_then(text)?))).collect()
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// A report with one gauge and one counter.
    pub(crate) fn report() -> Bytes {
        let attribute = |key: &str, value: &str| KeyValue {
            key: key.to_owned(),
            value: Some(AnyValue { text: Some(value.to_owned()), ..AnyValue::default() }),
        };
        let lag =
            NumberDataPoint { attributes: vec![attribute("topic", "orders")], as_double: Some(7.5), as_int: None };
        let sent = NumberDataPoint { as_int: Some(3), ..NumberDataPoint::default() };
        let metrics = vec![
            Metric {
                name: "org.apache.kafka.consumer.lag".to_owned(),
                gauge: Some(Numbers { data_points: vec![lag], is_monotonic: false }),
                sum: None,
            },
            Metric {
                name: "org.apache.kafka.producer.sent".to_owned(),
                gauge: None,
                sum: Some(Numbers { data_points: vec![sent], is_monotonic: true }),
            },
        ];
        let resource = Some(Resource { attributes: vec![attribute("group_id", "readers")] });
        let metrics = ResourceMetrics { resource, scope_metrics: vec![ScopeMetrics { metrics }] };
        MetricsData { resource_metrics: vec![metrics] }.encode_to_vec().into()
    }

    #[test]
    fn a_report_has_values_with_their_labels() {
        let points = decode(report(), 10).unwrap();
        let labels = |pairs: &[(&str, &str)]| pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let lag = Point {
            name: "org.apache.kafka.consumer.lag".to_owned(),
            labels: labels(&[("group_id", "readers"), ("topic", "orders")]),
            value: 7.5,
            is_counter: false,
        };
        let sent = Point {
            name: "org.apache.kafka.producer.sent".to_owned(),
            labels: labels(&[("group_id", "readers")]),
            value: 3.0,
            is_counter: true,
        };
        assert_eq!(points, [lag, sent]);
        assert_eq!(decode(report(), 1).unwrap().len(), 1);
        assert!(decode(Bytes::from_static(b"\xff\xff\xff"), 10).is_err());
    }
}
