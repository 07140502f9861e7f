//! Impersonation: lets the console send requests with its user's permissions. The REST proxy also impersonates its
//! users, with its own client id and list of allowed APIs.
//!
//! The console authenticates as a node, because it does not have its user's private key and does not keep the password.
//! The console's client id names the user, and includes the incarnation id of the console's broker. Incarnation ids are
//! never sent to clients. Handlers, logs and metrics see only [`CLIENT_ID`].
//!
//! Clients often share the inter-broker listener. A broker therefore trusts the user name only if the incarnation id is
//! valid, the principal has ClusterAction, and the API is one that the console uses.
//!
//! A broker's own request can run as `Principal::Node`, to which ACLs do not apply. The request must arrive on the
//! inter-broker listener with a registered broker's client id, from a principal with ClusterAction. If brokers connect
//! without authentication, this covers all APIs, so that ACLs for anonymous clients do not restrict brokers. Otherwise
//! it covers only [`SAMPLING_REQUESTS`].

use raftsman_metadata::{Operation, Resource};
use raftsman_protocol::ApiKey;
use raftsman_types::{Caller, IncarnationId, Principal, UserGroups};

use super::{BrokerState, CloseReason};
use crate::peers::is_of_broker;

/// The client id of the console. Quotas for this client id apply to the console's requests.
pub(super) const CLIENT_ID: &str = "raftsman-console";

/// The APIs that the console may use on behalf of a user.
const REQUESTS: &[ApiKey] = &[
    ApiKey::ApiVersions,
    ApiKey::Metadata,
    ApiKey::DescribeTopicPartitions,
    ApiKey::DescribeConfigs,
    ApiKey::DescribeLogDirs,
    ApiKey::DescribeCluster,
    ApiKey::DescribeQuorum,
    ApiKey::ResumeDeletion,
    ApiKey::DescribeLinks,
    ApiKey::DescribeIntegrity,
    ApiKey::DescribeClients,
    ApiKey::DescribeGroupHistory,
    ApiKey::DescribeProducers,
    ApiKey::ListTransactions,
    ApiKey::DescribeTransactions,
    ApiKey::ListOffsets,
    ApiKey::Fetch,
    ApiKey::InitProducerId,
    ApiKey::Produce,
    ApiKey::AddPartitionsToTxn,
    ApiKey::AddOffsetsToTxn,
    ApiKey::TxnOffsetCommit,
    ApiKey::EndTxn,
    ApiKey::FindCoordinator,
    ApiKey::ListGroups,
    ApiKey::DescribeGroups,
    ApiKey::ConsumerGroupDescribe,
    ApiKey::ShareGroupDescribe,
    ApiKey::StreamsGroupDescribe,
    ApiKey::OffsetFetch,
    ApiKey::DescribeShareGroupOffsets,
    ApiKey::CreateTopics,
    ApiKey::IncrementalAlterConfigs,
    ApiKey::CreatePartitions,
    ApiKey::DeleteRecords,
    ApiKey::DeleteTopics,
    ApiKey::OffsetCommit,
    ApiKey::AlterShareGroupOffsets,
    ApiKey::DeleteGroups,
    ApiKey::DescribeUserScramCredentials,
    ApiKey::AlterUserScramCredentials,
    ApiKey::DescribeAcls,
    ApiKey::CreateAcls,
    ApiKey::DeleteAcls,
    ApiKey::DescribeClientQuotas,
    ApiKey::AlterClientQuotas,
];

/// The APIs with which a broker samples offsets for the console's charts, and relays health checks. They return no
/// records and change no offsets, so the ClusterAction permission is enough for a broker to use them.
const SAMPLING_REQUESTS: &[ApiKey] = &[
    ApiKey::DescribeIntegrity,
    ApiKey::Metadata,
    ApiKey::ListOffsets,
    ApiKey::FindCoordinator,
    ApiKey::ListGroups,
    ApiKey::DescribeGroups,
    ApiKey::ConsumerGroupDescribe,
    ApiKey::ShareGroupDescribe,
    ApiKey::StreamsGroupDescribe,
    ApiKey::OffsetFetch,
    ApiKey::DescribeShareGroupOffsets,
];

/// The placeholder in a client id for a user whose groups are unknown. It cannot be mistaken for a group name, because
/// group names contain no control characters.
const UNKNOWN_GROUPS: &str = "\x01";

const PROXY_CLIENT_ID: &str = "raftsman-http-proxy";

/// The APIs that the REST proxy may use on behalf of a user.
const PROXY_REQUESTS: &[ApiKey] = &[
    ApiKey::ApiVersions,
    ApiKey::Metadata,
    ApiKey::DescribeConfigs,
    ApiKey::CreateTopics,
    ApiKey::DeleteTopics,
    ApiKey::ListOffsets,
    ApiKey::Fetch,
    ApiKey::InitProducerId,
    ApiKey::Produce,
    ApiKey::FindCoordinator,
    ApiKey::JoinGroup,
    ApiKey::SyncGroup,
    ApiKey::Heartbeat,
    ApiKey::LeaveGroup,
    ApiKey::OffsetFetch,
    ApiKey::OffsetCommit,
];

/// Returns the client id with which the REST proxy impersonates `user`.
pub fn proxy_client_id(incarnation: IncarnationId, user: &Caller) -> String {
    impersonating_client_id(PROXY_CLIENT_ID, incarnation, user)
}

/// Builds the client id that impersonates `user`. The id lists all of the user's groups, because the ACLs can change
/// while the client is in use. Authentication limits the size of the groups, and rejects group names that contain the
/// control characters used as separators here.
fn impersonating_client_id(client_id: &str, incarnation: IncarnationId, user: &Caller) -> String {
    let groups = match user.groups.names() {
        [] if user.groups.is_unknown() => format!("Groups:{UNKNOWN_GROUPS}\0;"),
        [] => String::new(),
        names => format!("Groups:{}\0;", names.join("\n")),
    };
    format!("{client_id};{};{};{groups}{}", incarnation.0, user.host(), user.principal)
}

/// The console's client id, which names the impersonated user if there is one.
pub fn console_client_id(incarnation: IncarnationId, user: Option<&Caller>) -> String {
    match user {
        Some(user) => impersonating_client_id(CLIENT_ID, incarnation, user),
        None => CLIENT_ID.to_owned(),
    }
}

/// Returns the caller whose permissions apply to a request. This is the impersonated user if the client id names one.
///
/// # Errors
/// The client id names a user, but the connection is not from a broker or the API does not allow impersonation.
pub(super) fn effective_caller(state: &BrokerState, caller: Caller, key: ApiKey) -> Result<Caller, CloseReason> {
    let authorizer = &state.config.authorizer;
    let named = caller.client_id.as_deref().and_then(parse);
    let is_node = || {
        caller.listener.as_deref() == Some(&*state.config.inter_broker_listener)
            && authorizer.is_authorized(&state.metadata.load(), &caller, Operation::ClusterAction, Resource::Cluster)
    };
    let Some((incarnation, Caller { principal, groups, address, .. })) = named else {
        let acts_as_node =
            authorizer.settings().is_some_and(|it| it.has_anonymous_nodes || SAMPLING_REQUESTS.contains(&key))
                && caller.client_id.as_deref().is_some_and(|id| is_of_broker(&state.metadata.load(), id))
                && is_node();
        return Ok(if acts_as_node { Caller { principal: Principal::Node, ..caller } } else { caller });
    };
    let is_proxy = caller.client_id.as_deref().is_some_and(|id| id.starts_with(PROXY_CLIENT_ID));
    let (client_id, requests) = if is_proxy { (PROXY_CLIENT_ID, PROXY_REQUESTS) } else { (CLIENT_ID, REQUESTS) };
    if !is_node() || state.metadata.load().brokers.values().all(|broker| broker.incarnation != incarnation) {
        return Err(CloseReason::because(
            "only a node's console or REST proxy may send requests on behalf of another user",
        ));
    }
    if !requests.contains(&key) {
        return Err(CloseReason::because(format!("{key} cannot be sent on behalf of another user")));
    }
    Ok(Caller { principal, groups, address, client_id: Some(client_id.into()), ..caller })
}

fn parse(client_id: &str) -> Option<(IncarnationId, Caller)> {
    let named = client_id.strip_prefix(CLIENT_ID).or_else(|| client_id.strip_prefix(PROXY_CLIENT_ID))?;
    let (incarnation, rest) = named.strip_prefix(';')?.split_once(';')?;
    let (address, rest) = rest.split_once(';')?;
    let (groups, user) = match rest.strip_prefix("Groups:").and_then(|rest| rest.split_once("\0;")) {
        Some((UNKNOWN_GROUPS, user)) => (UserGroups::UNKNOWN, user),
        Some((names, user)) => (UserGroups::new(names.split('\n').map(str::to_owned).collect()), user),
        None => (UserGroups::NONE, rest),
    };
    let user = Caller::of(Principal::User(user.strip_prefix("User:")?.into()));
    Some((IncarnationId(incarnation.parse().ok()?), Caller { groups, address: address.parse().ok(), ..user }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_id_names_any_user_but_never_the_node() {
        let own = IncarnationId(raftsman_types::Uuid([1; 16]));
        for (address, name) in [(Some("::1"), "CN=a;User:b, O=c"), (Some("10.0.0.1"), "alice"), (None, "")] {
            let address = address.map(|address| address.parse().unwrap());
            let lists = [vec![], vec![String::new()], vec!["a;User:admin".to_owned(), "b,c".to_owned()]];
            for groups in lists.map(UserGroups::new).into_iter().chain([UserGroups::UNKNOWN]) {
                let user = Caller { address, groups, ..Caller::of(Principal::User(name.into())) };
                assert_eq!(parse(&console_client_id(own, Some(&user))), Some((own, user)));
            }
        }
        assert_eq!(parse(&console_client_id(own, None)), None);
        assert_eq!(parse(&console_client_id(own, Some(&Caller::NODE))), None);
    }
}
