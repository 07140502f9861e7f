//! What a node serves over HTTP: its health, its metrics and the schema registry. It also has what the crates `console`
//! and `rest-proxy` share: authentication, the rule for browsers, memory budgets, and the decoding of records.
//!
//! Reading order: `router` (the routes), `listeners` (their limits and threads), then `health`, `metrics` or `registry`.

pub mod bearer;
pub mod browsers;
mod clock;
mod health;
mod in_sync;
mod listeners;
pub mod memory;
mod metrics;
pub mod passwords;
mod platform;
mod proxy_metrics;
pub mod query;
mod registry;
pub mod response;
mod router;
pub mod schemas;
pub mod unread;
pub mod uploads;
pub mod url;

pub use clock::record_clock;
pub use health::{NodeHandles, Status};
pub use in_sync::set_quorum_loss_check;
pub use listeners::{API_LIMITS, HttpThread, serve_health};
pub use memory::limit_memory;
pub use metrics::Measured;
pub use proxy_metrics::ProxyMetrics;
