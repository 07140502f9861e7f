//! Asks brokers about their clients, a group's history, and a queue's running jobs (Raftsman extensions).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::task::JoinSet;
use raftsman_env::time::timeout;
use raftsman_protocol::messages::api_versions::ApiVersionsRequest;
use raftsman_protocol::messages::describe_caller::{DescribeCallerRequest, DescribeCallerResponse};
use raftsman_protocol::messages::describe_clients::{DescribeClientsRequest, DescribeClientsResponse};
use raftsman_protocol::messages::describe_group_history::DescribeGroupHistoryRequest;
use raftsman_protocol::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup, DescribeShareGroupOffsetsRequestTopic,
    HeldRecords,
};
use raftsman_protocol::readers::Readers;
use raftsman_protocol::{ApiKey, Str};
use raftsman_types::{ErrorCode, TopicPartition};

use super::cluster::API_VERSIONS_VERSION;
use super::{ByPartition, CoordinatorKey, at, by_topic};
use crate::any_group::Group;
use crate::applications::{ConnectedClients, GroupHistory};
use crate::connection::check;
use crate::{Client, ClientError, Connection};

/// A broker that hangs must not hide the clients of the others for long.
const BROKER_TIMEOUT: Duration = Duration::from_secs(3);

impl Client {
    /// The clients of all brokers. The result names the brokers that did not respond.
    ///
    /// # Errors
    /// No broker has described its clients. `UNSUPPORTED_VERSION` for Kafka and for releases before 0.6.0.
    pub async fn describe_clients(&self) -> Result<ConnectedClients, ClientError> {
        let mut asking = JoinSet::new();
        let mut clients = ConnectedClients::default();
        for broker in self.describe_cluster().await?.brokers {
            let (client, id) = (self.clone(), broker.node_id);
            if broker.is_fenced {
                clients.problems.push(format!("the clients of broker {id} are unknown, because it is down"));
                continue;
            }
            asking.spawn(async move { (id, client.clients_of(id, &DescribeClientsRequest::default()).await) });
        }
        let results = BTreeMap::from_iter(asking.join_all().await);
        if results.values().all(Result::is_err)
            && let Some(Err(error)) = results.values().next()
        {
            return Err(error.clone());
        }
        for (id, result) in results {
            match result {
                Ok(response) => clients.add(id, response),
                Err(error) => clients.problems.push(format!("the clients of broker {id} are unknown: {error}")),
            }
        }
        clients.hide_tools();
        Ok(clients)
    }

    /// The principal and the groups of this client.
    ///
    /// # Errors
    /// No broker responded. `UNSUPPORTED_VERSION` for Kafka and for releases before 0.6.0.
    pub async fn describe_caller(&self) -> Result<DescribeCallerResponse, ClientError> {
        let ask = async || {
            let connection = self.any_connection().await?;
            require_extension(&connection, ApiKey::DescribeCaller, "Showing the user's groups").await?;
            connection.request(&DescribeCallerRequest::default(), 0).await
        };
        self.retried("reading the user's groups", ask).await
    }

    /// How the members of those `groups` read that have never committed an offset.
    ///
    /// # Errors
    /// A broker has not described its clients.
    pub async fn describe_readers(&self, groups: &[Group]) -> Result<Readers, ClientError> {
        let members = groups.iter().filter(|group| group.has_never_committed()).flat_map(|it| &it.described.members);
        let client_ids = Vec::from_iter(members.map(|member| member.client_id.as_str()));
        let mut readers = Readers::default();
        if client_ids.is_empty() {
            return Ok(readers);
        }
        let (request, mut asking) = (Readers::request(client_ids), JoinSet::new());
        for broker in self.describe_cluster().await?.brokers.into_iter().filter(|broker| !broker.is_fenced) {
            let (client, request) = (self.clone(), request.clone());
            asking.spawn(async move { client.clients_of(broker.node_id, &request).await });
        }
        for response in asking.join_all().await {
            readers.add(response?);
        }
        Ok(readers)
    }

    async fn clients_of(
        &self,
        broker: i32,
        request: &DescribeClientsRequest,
    ) -> Result<DescribeClientsResponse, ClientError> {
        let asking = async {
            let connection = self.broker(broker).await?;
            require_extension(&connection, ApiKey::DescribeClients, "Listing clients").await?;
            connection.request(request, 0).await
        };
        let timed_out = |_| ClientError::TimedOut { ms: BROKER_TIMEOUT.as_millis(), what: "no response".to_owned() };
        let response = timeout(BROKER_TIMEOUT, asking).await.map_err(timed_out)??;
        check(response.error_code, None, || "listing clients needs Describe on the cluster".to_owned())?;
        Ok(response)
    }

    /// # Errors
    /// The coordinator rejected the request or did not respond. `UNSUPPORTED_VERSION` for Kafka and for releases before 0.6.0.
    pub async fn describe_group_history(&self, group_id: &str) -> Result<GroupHistory, ClientError> {
        let request = DescribeGroupHistoryRequest { group_id: Str::copy_from(group_id) };
        let ask = async || {
            let (coordinator, connection) = self.coordinator(CoordinatorKey::Group(group_id)).await?;
            require_extension(&connection, ApiKey::DescribeGroupHistory, "A group's history").await?;
            let response = connection.request(&request, 0).await?;
            check(response.error_code, None, || format!("the history of group {group_id}"))?;
            Ok(GroupHistory { coordinator, response })
        };
        self.retried("reading a group's history", ask).await
    }

    /// The first running and retrying records of a share group in each partition. `None` if the leader does not list them.
    pub async fn held_records(
        &self,
        group_id: &str,
        partitions: Vec<TopicPartition>,
    ) -> ByPartition<Option<Vec<HeldRecords>>> {
        let ask = async |connection: Arc<Connection>, partitions: Vec<TopicPartition>| {
            let topics = by_topic(&partitions).into_iter().map(|(topic, partitions)| {
                DescribeShareGroupOffsetsRequestTopic { topic_name: topic.clone().into(), partitions }
            });
            let group = DescribeShareGroupOffsetsRequestGroup {
                group_id: Str::copy_from(group_id),
                topics: Some(topics.collect()),
            };
            let request = DescribeShareGroupOffsetsRequest {
                groups: vec![group],
                only_waiting: true,
                includes_held: true,
                ..Default::default()
            };
            let mut results = BTreeMap::new();
            for group in connection.request(&request, 1).await?.groups {
                check(group.error_code, None, || format!("the jobs of {group_id}"))?;
                for topic in group.topics {
                    for found in topic.partitions {
                        let at = at(&topic.topic_name, found.partition_index);
                        let held = check(found.error_code, None, || format!("the jobs in {at}")).map(|()| found.held);
                        results.insert(at, held);
                    }
                }
            }
            Ok(results)
        };
        self.send_to_leaders(partitions, ask).await
    }
}

/// The check must precede the request, because a broker closes the connection on an unknown API.
pub(super) async fn require_extension(connection: &Connection, key: ApiKey, what: &str) -> Result<(), ClientError> {
    let request = ApiVersionsRequest { lists_extensions: true, ..raftsman_net::versions_request() };
    if connection.request(&request, API_VERSIONS_VERSION).await?.api_keys.iter().any(|api| api.api_key == key.code()) {
        return Ok(());
    }
    let message =
        format!("{what} is unsupported by {}: it needs a broker of Raftsman 0.6.0 or later", connection.address());
    Err(ClientError::Server { code: ErrorCode::UnsupportedVersion, message })
}
