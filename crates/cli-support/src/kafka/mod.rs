//! What Kafka's tools have in common. Reading order: [`ConnectionArguments`] (flags every tool has,
//! and how it runs), then [`Table`], [`TopicFilter`] and the files that tools take.

mod bootstrap;
mod client_options;
mod client_properties;
mod connection;
pub mod json_file;
mod key_value;
mod offsets;
mod partitions;
mod plan_file;
mod properties;
mod servers;
mod table;
mod topic_filter;
mod unreachable;
mod zookeeper;

pub use bootstrap::{connect, connect_within};
pub use client_properties::ClientProperties;
pub use connection::ConnectionArguments;
pub use key_value::{key_value, raw_key_value};
pub use offsets::{log_offsets, with_warnings};
pub use partitions::partitions_of;
pub use plan_file::read_plan;
pub use properties::{JAAS_CONFIG, Properties, class_name, jaas_config, read_values};
pub use raftsman_client::Offsets;
pub use raftsman_client::describe_unserved;
pub use servers::{SERVERS_VARIABLE, servers, servers_in, servers_or_variable};
pub use table::{Table, TableStyle};
pub use topic_filter::{TopicFilter, chosen};
pub use unreachable::{check_served, report_unreachable, report_unserved, unreachable};
pub use zookeeper::broker_for_zookeeper;

use std::future::Future;

use crate::failure::Failure;

/// Runs a tool on a runtime of one thread.
pub fn block_on<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let work = async {
        let result = work.await;
        crate::saved_credentials::finish_renewal().await;
        result
    };
    raftsman_env::runtime::run(work).map_err(Failure::system("cannot start a runtime"))?
}
