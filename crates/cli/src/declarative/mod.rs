//! `raftsman apply` and `raftsman export`: topics, group settings, ACLs and quotas as a YAML file.
//!
//! Files become a `Spec` (`source`, `yaml`, `parse`), and a cluster becomes a `State` (`read`). `plan` compares the two
//! without I/O, and `execute` sends the changes. `render` is the inverse of `parse`.
//!
//! Reading order: `spec`, `state`, `plan`, `risk`, `lockout`, then [`apply`] and [`export`].

pub mod apply;
mod execute;
pub mod export;
mod filter;
mod identity;
mod lockout;
mod parse;
mod plan;
mod queues;
mod read;
mod render;
mod report;
mod risk;
mod source;
mod spec;
mod state;
#[cfg(test)]
mod tests;
mod yaml;

pub(crate) use execute::{creation as acl_creation, filter as acl_filter};
pub(crate) use identity::read_identity;
pub(crate) use lockout::locks_out;
pub(crate) use spec::{Subject, operation_name, resource_key};
