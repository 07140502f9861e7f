//! Closed clusters of real processes: TLS, logins and ACLs, as clients and operators meet them.

mod closing;
mod console;
mod failover;
mod kafkas_files;
mod matrix;
mod secrets;
mod starting;
mod token_issuer;
