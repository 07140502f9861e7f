//! What a node serves over HTTP: its health, its metrics, the console and the schema registry.
//!
//! Reading order: `router` (all routes), `listeners` (their limits and threads), then `health`,
//! `metrics`, `console` or `registry`.

mod console;
mod health;
mod listeners;
mod metrics;
mod passwords;
mod registry;
mod router;
mod unread;

pub use console::ConsoleOptions;
pub use health::{NodeHandles, Status};
pub use listeners::{HttpThread, serve_health};
pub use metrics::Measured;
pub use metrics::token::BearerToken;
