use std::collections::BTreeMap;
use std::fmt::{Display, Write};
use std::time::Duration;

use raftsman_types::Histogram;

use super::table::{Kind, Metric};

/// Text in Prometheus' format 0.0.4.
///
/// `prometheus-client` writes only OpenMetrics, whose rules for names differ.
#[derive(Default)]
pub(super) struct Page {
    text: String,
    /// The name of the metric that was written last. All its samples have to follow each other.
    last: &'static str,
}

/// A label's value.
#[derive(Debug, Clone, Copy)]
pub(super) enum Label<'a> {
    Text(&'a str),
    Number(i32),
}

impl<'a> From<&'a str> for Label<'a> {
    fn from(text: &'a str) -> Label<'a> {
        Label::Text(text)
    }
}

impl From<i32> for Label<'_> {
    fn from(number: i32) -> Self {
        Label::Number(number)
    }
}

impl Page {
    /// Adds a metric without labels.
    pub fn value(&mut self, metric: &'static Metric, value: impl Display) {
        self.sample(metric, [], value);
    }

    /// Adds a sample. `labels` are in the order of the metric's.
    pub fn sample<const N: usize>(&mut self, metric: &'static Metric, labels: [Label<'_>; N], value: impl Display) {
        self.head(metric);
        self.line(metric, "", &labels, None, value);
    }

    /// Labels as they are in a sample. Metrics with the same labels share them, which saves most of
    /// the writing.
    pub fn labels<const N: usize>(metric: &'static Metric, labels: [Label<'_>; N]) -> String {
        let mut page = Page::default();
        page.labelled(metric, &labels, None);
        page.text
    }

    /// Adds a sample with labels from [`Page::labels`].
    pub fn sample_of(&mut self, metric: &'static Metric, labels: &str, value: impl Display) {
        self.head(metric);
        self.text += metric.name;
        self.text += labels;
        self.write(format_args!(" {value}\n"));
    }

    /// Like [`Page::sample_of`], with labels that end before the value of the last one.
    pub fn sample_of_partition(&mut self, metric: &'static Metric, labels: &str, partition: i32, value: impl Display) {
        self.head(metric);
        self.text += metric.name;
        self.text += labels;
        self.write(format_args!("{partition}\"}} {value}\n"));
    }

    /// Adds durations in milliseconds.
    pub fn histogram<const N: usize>(
        &mut self,
        metric: &'static Metric,
        labels: [Label<'_>; N],
        histogram: &Histogram,
    ) {
        self.head(metric);
        let mut below = 0;
        for (range, count) in histogram.counts().into_iter().enumerate() {
            below += count;
            let limit = Histogram::LIMITS.get(range).map_or(f64::INFINITY, |limit| millis(*limit));
            self.line(metric, "_bucket", &labels, Some(limit), below);
        }
        self.line(metric, "_sum", &labels, None, millis(histogram.total()));
        self.line(metric, "_count", &labels, None, below);
    }

    /// Adds a metric that is not in the table, with all its samples by their labels.
    pub fn foreign(&mut self, name: &str, is_counter: bool, samples: &BTreeMap<BTreeMap<String, String>, f64>) {
        let kind = if is_counter { Kind::Counter } else { Kind::Gauge };
        self.write(format_args!("# TYPE {name} {}\n", kind.name()));
        for (labels, value) in samples {
            self.text += name;
            let mut separator = '{';
            for (label, text) in labels {
                self.write(format_args!("{separator}{label}=\""));
                self.escaped(text);
                self.text.push('"');
                separator = ',';
            }
            self.write(format_args!("}} {value}\n"));
        }
    }

    pub fn bytes(&self) -> usize {
        self.text.len()
    }

    /// Returns the text since the previous call. The current metric can be continued.
    pub fn take_text(&mut self) -> String {
        std::mem::take(&mut self.text)
    }

    #[cfg(test)]
    pub fn finish(self) -> String {
        self.text
    }

    fn head(&mut self, metric: &'static Metric) {
        if self.last != metric.name {
            self.last = metric.name;
            let Metric { name, kind, help, .. } = metric;
            self.write(format_args!("# HELP {name} {help}\n# TYPE {name} {}\n", kind.name()));
        }
    }

    fn line(&mut self, metric: &Metric, suffix: &str, labels: &[Label<'_>], limit: Option<f64>, value: impl Display) {
        self.text += metric.name;
        self.text += suffix;
        self.labelled(metric, labels, limit);
        self.write(format_args!(" {value}\n"));
    }

    fn labelled(&mut self, metric: &Metric, labels: &[Label<'_>], limit: Option<f64>) {
        debug_assert_eq!(labels.len(), metric.labels.len(), "labels of {}", metric.name);
        let mut separator = '{';
        for (name, label) in metric.labels.iter().zip(labels) {
            self.text.push(separator);
            self.text += name;
            self.text += "=\"";
            match label {
                Label::Text(text) => self.escaped(text),
                Label::Number(number) => self.write(format_args!("{number}")),
            }
            self.text.push('"');
            separator = ',';
        }
        if let Some(limit) = limit {
            let limit = if limit.is_infinite() { "+Inf".to_owned() } else { limit.to_string() };
            self.write(format_args!("{separator}le=\"{limit}\""));
            separator = ',';
        }
        if separator == ',' {
            self.text.push('}');
        }
    }

    fn escaped(&mut self, text: &str) {
        if !text.contains(['\\', '"', '\n']) {
            self.text += text;
            return;
        }
        for character in text.chars() {
            match character {
                '\\' => self.text += "\\\\",
                '"' => self.text += "\\\"",
                '\n' => self.text += "\\n",
                other => self.text.push(other),
            }
        }
    }

    fn write(&mut self, text: std::fmt::Arguments<'_>) {
        // Writing to a string cannot fail.
        let _written = self.text.write_fmt(text);
    }
}

fn millis(duration: Duration) -> f64 {
    duration.as_micros() as f64 / 1_000.0
}
