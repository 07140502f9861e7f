//! Secured clusters of real processes: TLS, authentication and ACLs.

mod closing;
mod comparison;
mod console;
mod deleted_users;
mod failover;
mod identity;
mod kafkas_files;
mod matrix;
pub mod secrets;
mod starting;
pub mod token_issuer;
