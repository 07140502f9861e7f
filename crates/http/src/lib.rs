//! What a node serves over HTTP: its health, its metrics, the console, the schema registry and the
//! proxy for records.
//!
//! Reading order: `router` (all routes), `listeners` (their limits and threads), then `health`,
//! `metrics`, `console`, `registry` or `proxy`.

mod bearer;
mod console;
mod health;
mod in_sync;
mod listeners;
mod memory;
mod metrics;
mod passwords;
mod platform;
mod proxy;
mod registry;
mod router;
mod unread;
mod uploads;

pub use bearer::GroupDenials;
pub use console::ConsoleOptions;
pub use health::{NodeHandles, Status};
pub use in_sync::set_quorum_loss_check;
pub use listeners::{HttpThread, serve_health};
pub use memory::limit_memory;
pub use metrics::Measured;
pub use proxy::{ProxyMetrics, json as proxy_json};
pub use router::proxy::proxy_routes;
