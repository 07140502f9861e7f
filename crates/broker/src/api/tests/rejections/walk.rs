//! Resends the requests of all `table!` tests as a caller without any permission, in every version that can encode
//! them. The broker's state must not change, and no response may reveal whether a topic, group or transactional id
//! exists.

use raftsman_env::time::Instant;
use raftsman_net::{Dispatcher, Peer};
use raftsman_protocol::{RequestHeader, encode_request};
use raftsman_types::{Caller, Principal, TopicIdPartition};
use tonic::codegen::{Service, http};
use tonic::{Code, Status};

use super::*;
use crate::api::controllers::{ControllerApis, ControllerNode};
use crate::api::tests::sole::batch;
use crate::coordinator::RequestContext;

/// Pairs of an existing resource name and a nonexistent name of the same length.
const NAMES: [(&str, &str); 3] = [(TOPIC, "ordeal"), (GROUP, "leaders"), (TRANSACTION, "pavement")];

/// The APIs that need no permission. Their requests name no resource.
const OPEN: &[ApiKey] = &[
    ApiKey::DescribeCaller,
    ApiKey::ApiVersions,
    ApiKey::SaslHandshake,
    ApiKey::SaslAuthenticate,
    ApiKey::GetTelemetrySubscriptions,
    ApiKey::PushTelemetry,
];

/// The APIs whose permissions only the active controller checks. The controller's tests cover them.
const FORWARDED: &[ApiKey] = &[
    ApiKey::AddRaftVoter,
    ApiKey::AlterClientQuotas,
    ApiKey::AlterConfigs,
    ApiKey::AlterMaintenance,
    ApiKey::AlterPartitionReassignments,
    ApiKey::AlterUserScramCredentials,
    ApiKey::CreateAcls,
    ApiKey::CreateDelegationToken,
    ApiKey::CreatePartitions,
    ApiKey::CreateTopics,
    ApiKey::DeleteAcls,
    ApiKey::DeleteTopics,
    ApiKey::ElectLeaders,
    ApiKey::ExpireDelegationToken,
    ApiKey::RemoveRaftVoter,
    ApiKey::RenewDelegationToken,
    ApiKey::UnregisterBroker,
    ApiKey::UnregisterController,
    ApiKey::UpdateFeatures,
];

/// An encoded request, including its header, that the test sends to the broker.
pub(super) struct Step {
    key: ApiKey,
    version: i16,
    frame: Vec<u8>,
}

pub(super) fn steps<R: Request>(request: &R) -> impl Iterator<Item = Step> {
    R::VERSIONS.filter_map(move |version| {
        let header = RequestHeader { api_key: R::KEY.code(), api_version: version, correlation_id: 1, client_id: None };
        let frame = encode_request(&header, request).ok()?.into_contiguous()[4..].to_vec();
        Some(Step { key: R::KEY, version, frame })
    })
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn walk(steps: &[Step]) {
    let sole = groups::with_offset().await;
    let broker = &sole.broker;
    transactions::begin(broker).await;
    assert_eq!(sole.produce(batch(raftsman_records::Compression::None, &["a"]), 9).await.error_code, 0);
    change_metadata(broker, |image| image.acls = Default::default());
    let before = state_of(broker).await;
    let mut failures = walk_listener(broker, registry::APIS, steps).await;
    failures.extend(walk_grpc(broker).await);
    let node = ControllerNode::new(
        (*broker.state.config).clone(),
        broker.state.services.clone(),
        broker.state.metadata.clone(),
    );
    let address = "127.0.0.1:5000".parse().unwrap();
    let peer = Peer::new("CONTROLLER".into(), address, address.ip(), Instant::now());
    *broker.client.lock() = ControllerApis::new(Arc::new(node)).connected(&Arc::new(peer));
    failures.extend(walk_listener(broker, controllers::APIS, steps).await);
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert_eq!(before, state_of(broker).await);
}

async fn walk_listener<S>(broker: &TestBroker, apis: &[registry::Api<S>], steps: &[Step]) -> Vec<String> {
    let mut failures = Vec::new();
    for api in apis.iter().filter(|api| !OPEN.contains(&api.key) && !FORWARDED.contains(&api.key)) {
        let mut frames = steps.iter().filter(|step| step.key == api.key && api.serves(step.version)).peekable();
        if frames.peek().is_none() {
            failures.push(format!("no table has a request for {}", api.key));
        }
        for Step { frame, version, .. } in frames {
            let existing = broker.send(frame.clone()).await;
            let missing = broker.send(with_missing_names(frame)).await;
            if !matches!((&existing, &missing), (Ok(existing), Ok(missing)) if with_missing_names(existing) == *missing)
            {
                failures.push(format!("{} version {version}: {existing:?}, {missing:?}", api.key));
            }
        }
    }
    failures
}

/// Calls the broker's gRPC services without permissions. The controller crate tests its own services.
async fn walk_grpc(broker: &TestBroker) -> Vec<String> {
    // The replication service checks ACLs in the replicas' copy of the metadata, so update that copy.
    broker.state.replicas.publish(&Default::default(), &broker.state.metadata.load());
    let replication = broker.state.replicas.service().server(broker.state.config.authorizer.clone());
    let mut service = tonic::service::Routes::new(replication)
        .add_service(broker.state.schemas.server())
        .add_service(broker.state.consoles.server(&broker.state.config.authorizer));
    let is_of_brokers =
        |path: &str| ["replica", "schemas", "console"].iter().any(|it| path.starts_with(&format!("/raftsman.{it}.")));
    let mut failures = Vec::new();
    for (path, _) in raftsman_rpc::METHODS.iter().filter(|(path, _)| is_of_brokers(path)) {
        let request = http::Request::post(*path).extension(Caller::of(Principal::anonymous()));
        let response = service.call(request.body(tonic::body::Body::empty()).unwrap()).await.unwrap();
        let code = Status::from_header_map(response.headers()).map(|status| status.code());
        failures.extend((code != Some(Code::PermissionDenied)).then(|| format!("{path}: {code:?}")));
    }
    failures
}

/// Replaces each name of an existing resource in a frame with its nonexistent counterpart from `NAMES`. `walk_listener`
/// sends each request with both kinds of names. The two responses must be equal once the names in the first are
/// replaced too. Otherwise they reveal whether a resource exists.
fn with_missing_names(bytes: &[u8]) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    for (existing, missing) in NAMES {
        while let Some(at) = bytes.windows(existing.len()).position(|window| window == existing.as_bytes()) {
            bytes[at..at + existing.len()].copy_from_slice(missing.as_bytes());
        }
    }
    bytes
}

/// Summarizes the broker's state, to detect changes. The log offsets also reveal changes in coordinators, which keep
/// all durable state in logs.
async fn state_of(broker: &TestBroker) -> String {
    let state = &broker.state;
    let log = |topic_id| {
        let log = state.replicas.partition_state(TopicIdPartition { topic_id, partition: 0 });
        log.map_or((0, 0), |log| (log.log_start_offset, log.log_end_offset))
    };
    let logs: Vec<_> = state.metadata.load().topics.keys().copied().map(log).collect();
    let groups = state.coordinator.list_groups(&RequestContext::this_broker()).await;
    format!("{logs:?} {groups:?} {:?} {:?}", state.services.loggers.levels(), state.fetch_sessions.size())
}
