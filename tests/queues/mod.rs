//! Retry backoff, delivery delays and order by key, with real processes and unmodified clients.

mod copies;
mod delays;
mod failover;
mod rig;
