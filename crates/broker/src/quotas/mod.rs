//! Enforces client quotas on this broker. The arithmetic is in the crate `quota`.
//!
//! A connection looks up its quotas when the metadata or the caller's identity changes ([`ConnectionQuotas`]). Each
//! request is then charged to those quotas ([`CallerQuotas`]).

mod caller;
mod connection;
mod node;
mod throttling;

pub use caller::CallerQuotas;
pub(crate) use connection::ConnectionQuotas;
pub use node::ClientQuotas;
