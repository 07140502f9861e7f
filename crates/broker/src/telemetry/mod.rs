//! Client telemetry (KIP-714): which metrics a client should send, and the last values that each
//! has sent, for `/metrics`.
//!
//! Reading order: [`clients`], [`otlp`].

mod clients;
mod otlp;

pub use clients::{ClientMetrics, MAX_REPORT_BYTES, ReportingClient, Reports, Subscription};
pub use otlp::Point;
