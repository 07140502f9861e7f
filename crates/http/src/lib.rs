//! What a node serves over HTTP: its health, its metrics and the console.
//!
//! Reading order: `router` (all routes), `listeners` (their limits and threads), then `health`,
//! `metrics` or `console`.

mod console;
mod health;
mod listeners;
mod metrics;
mod router;

pub use console::ConsoleOptions;
pub use health::{NodeHandles, Status};
pub use listeners::{Console, serve_health};
pub use metrics::Measured;
pub use metrics::token::BearerToken;
