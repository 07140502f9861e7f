//! Applications that run while a scenario injects faults, and check what they see.

mod changing_topic;
mod emulated;
mod group;
mod operator;
mod progress;
mod queue;
mod records;
mod remote_logs;
mod stored_log;
mod topic;
mod transactions;
mod writer;

use std::time::Duration;

use raftsman_client::{Client, ClientOptions};

pub use self::changing_topic::{ChangingTopic, TopicChange};
pub use self::emulated::{EmulatedClient, Library, LibraryConnection, Role};
pub use self::group::Group;
pub use self::operator::{Operation, Operator, PREFERRED_RACKS};
pub use self::progress::Progress;
pub use self::queue::Queue;
pub use self::records::Records;
pub use self::remote_logs::RemoteLogs;
pub use self::stored_log::StoredLog;
pub use self::topic::Topic;
pub use self::transactions::Transactions;
pub use self::writer::{Writer, read_keys};
use crate::cluster::Cluster;

/// A client that gives up on a connection after `request_timeout`. It connects from the process that first uses it.
pub fn client(cluster: &Cluster, client_id: &str, request_timeout: Duration) -> Client {
    let options = ClientOptions { client_id: client_id.to_owned(), request_timeout, ..ClientOptions::default() };
    Client::unconnected(&cluster.bootstrap(), options).unwrap()
}
