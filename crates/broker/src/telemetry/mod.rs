//! Client telemetry (KIP-714). Tells each client which metrics to push, and keeps its latest values for `/metrics`.
//!
//! Reading order: [`clients`], [`otlp`].

mod clients;
mod otlp;

pub use clients::{ClientMetrics, MAX_REPORT_BYTES, ReportingClient, Reports, Subscription};
pub use otlp::Point;
