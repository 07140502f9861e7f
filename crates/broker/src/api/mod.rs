//! Serves Kafka's requests: one file per API, and one line for each in [`registry`].
//!
//! Handlers contain no business logic. Each checks the permissions that the registry has not checked, validates the
//! request, calls the responsible service and builds the response. Kafka error codes go into the response. A handler
//! returns `Err` only to close the connection.

mod admin;
mod advertised_hosts;
mod authorize;
mod blocked_offsets;
mod client_activity;
mod cluster;
mod cluster_view;
mod connection;
mod connection_state;
mod console_user;
mod context;
pub mod controllers;
mod data;
mod faults;
mod fetch_memory;
mod fetch_sessions;
mod group_handlers;
mod groups;
mod handler_response;
mod internal_topics;
mod links;
mod metadata_lag;
mod node;
mod produce_queue;
pub mod registry;
mod response_memory;
mod security;
mod share;
mod startup_gate;
mod steering;
#[cfg(test)]
pub(crate) mod tests;
mod transactions;

pub(crate) use admin::grown_topics::raise_min_isr_of_grown_topics;
pub(crate) use admin::late_brokers::replicate_to_late_brokers;
pub(crate) use admin::streams_topics::{creator as topic_creator, own_creator as own_topic_creator};
pub use authorize::{Operation, Resource};
pub use blocked_offsets::BlockedOffsets;
pub use connection::Registry;
pub use console_user::{console_client_id, proxy_client_id};
pub use context::{BrokerState, Context};
pub use fetch_sessions::FetchSessions;
pub use handler_response::HandlerResponse;
pub(crate) use links::link_service;
pub use node::Node;
pub use raftsman_net::CloseReason;
