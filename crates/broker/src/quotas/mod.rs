//! Enforces client quotas on this broker. The arithmetic is in the crate `quota`.
//!
//! A connection looks up its quotas when the metadata or its caller changes
//! ([`ConnectionQuotas`]). Each request then charges them ([`CallerQuotas`]).

mod caller;
mod connection;
mod node;

pub use caller::CallerQuotas;
pub(crate) use connection::ConnectionQuotas;
pub use node::ClientQuotas;
