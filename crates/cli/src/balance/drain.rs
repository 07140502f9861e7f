//! What `--drain` does besides moving replicas.

use raftsman_balancer::Plan;
use raftsman_cli_support::departure::vote_warning;
use raftsman_cli_support::output::{complain, say};
use raftsman_client::{Client, ConfigChange, ConfigResource, ResourceKind};
use raftsman_settings::node;
use raftsman_types::BrokerId;

const CORDONED: &str = node::CORDONED_LOG_DIRS.name();

/// Warns of each broker that is also a voter of the metadata quorum.
pub async fn warn_of_votes(client: &Client, brokers: &[i32], servers: &str) {
    for id in brokers {
        if let Some(warning) = vote_warning(client, *id, servers).await {
            say!("\n{warning}");
        }
    }
}

/// Cordons all log directories of the brokers (KIP-1066), so that neither new topics nor a balancer fill them again. A
/// broker that cannot be emptied is still needed, so it is not cordoned.
pub async fn cordon(client: &Client, brokers: &[i32], planned: &Plan, servers: &str) {
    for id in brokers.iter().filter(|id| planned.stuck.iter().all(|stuck| stuck.broker != BrokerId(**id))) {
        let resource = ConfigResource { kind: ResourceKind::Broker, name: id.to_string() };
        match client.alter_configs(&resource, &[ConfigChange::Set(CORDONED.to_owned(), "*".to_owned())]).await {
            Ok(()) => say_cordoned(*id, servers),
            // The broker is down, or does not support KIP-1066. Its replicas can still be moved.
            Err(error) => {
                complain!("WARN broker {id} cannot be cordoned, so it gets replicas again if it runs: {error}")
            }
        }
    }
}

/// Prints which brokers are cordoned. Cancelling the moves does not uncordon them, because an operator may have
/// cordoned them for another reason.
pub async fn name_cordoned(client: &Client, servers: &str) {
    for id in client.metadata().brokers.keys() {
        // A broker that does not respond is skipped, because it could not be uncordoned now anyway.
        let disks = client.disks(*id).await.unwrap_or_default();
        if !disks.is_empty() && disks.iter().all(|disk| disk.is_cordoned) {
            say_cordoned(*id, servers);
        }
    }
}

fn say_cordoned(id: i32, servers: &str) {
    say!(
        "\nBroker {id} is cordoned: it gets no new replicas, also after a restart. To undo:\n  \
         raftsman kafka-configs --bootstrap-server {servers} --broker {id} --alter --delete-config {CORDONED}"
    );
}
