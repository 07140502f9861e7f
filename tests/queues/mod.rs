//! Retry backoff, delivery delays and order by key, with real processes and unmodified clients.

mod copies;
mod dead_letters;
mod delays;
mod failover;
mod operating;
mod redrive;
mod retention;
pub mod rig;
