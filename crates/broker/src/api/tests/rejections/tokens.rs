//! Authorization tests for delegation tokens. They cannot use `table!`, because its client is anonymous and the token
//! APIs always reject anonymous clients.

use bytes::Bytes;
use raftsman_metadata::{Authorizer, AuthorizerSettings, DelegationToken, MetadataRecord};
use raftsman_net::{CloseReason, ConnectionDispatcher, Dispatched, ListenerSecurity, SecurityProtocol};
use raftsman_protocol::messages::describe_delegation_token::DescribeDelegationTokenRequest;
use raftsman_sasl::{Credentials, TokenKey, token_digest, token_password};
use raftsman_types::{Caller, DirectoryId, Principal, Uuid};

use super::*;
use crate::api::tests::client;
use crate::cluster::MetadataCredentials;
use crate::config::{BrokerConfig, ListenerConfig};

struct LoggedIn(Box<dyn ConnectionDispatcher>, Caller);

impl ConnectionDispatcher for LoggedIn {
    fn dispatch(&mut self, frame: Bytes, _: &Caller) -> Result<Dispatched, CloseReason> {
        self.0.dispatch(frame, &self.1)
    }
}

fn user(name: &str) -> Caller {
    Caller::of(Principal::User(name.into()))
}

fn authenticate(broker: &TestBroker, caller: Caller) {
    *broker.client.lock() = Box::new(LoggedIn(client(&broker.state, raftsman_env::time::Instant::now()), caller));
}

/// Creates a broker that has a token with the id `id` and the owner `ann`. The listener's default principal is `guest`.
fn with_token(key: Option<&str>) -> TestBroker {
    let token = DelegationToken {
        digest: token_digest(&TokenKey::new("key").hmac("id")),
        id: "id".into(),
        owner: "ann".into(),
        requester: "bob".into(),
        renewers: vec!["cy".into()],
        ..Default::default()
    };
    let mut image = crate::api::tests::cluster();
    image.replay_record(&MetadataRecord::SetDelegationToken(Arc::new(token)));
    let listener = ListenerConfig {
        name: "PLAINTEXT".into(),
        advertised_host: "host".into(),
        advertised_port: 1,
        security_protocol: SecurityProtocol::Plaintext,
        security: ListenerSecurity { principal: Some(user("guest").principal), ..Default::default() },
    };
    let config = BrokerConfig::new(Authorizer::standard(AuthorizerSettings::default()));
    TestBroker::new(image, BrokerConfig { listeners: vec![listener], token_key: key.map(TokenKey::new), ..config })
}

/// Sends DescribeDelegationToken as `caller`. Returns the error code and the number of tokens in the response.
async fn describe(broker: &TestBroker, caller: Caller, request: &DescribeDelegationTokenRequest) -> (i16, usize) {
    authenticate(broker, caller);
    let response = broker.ask(request, 3).await.unwrap();
    assert!(response.tokens.iter().all(|token| token.hmac == TokenKey::new("key").hmac("id")));
    (response.error_code, response.tokens.len())
}

fn all() -> DescribeDelegationTokenRequest {
    DescribeDelegationTokenRequest { owners: None }
}

#[tokio::test]
pub(super) async fn who_sees_a_token() {
    let broker = with_token(Some("key"));
    for (name, seen) in [("ann", 1), ("bob", 1), ("cy", 1), (OTHER_USER, 0)] {
        assert_eq!(describe(&broker, user(name), &all()).await, (0, seen), "{name}");
    }
    let permissions = [
        (Operation::Describe, Resource::DelegationToken("id")),
        (Operation::DescribeTokens, Resource::User("User:ann")),
    ];
    for (denied, seen) in [(&permissions[..], 0), (&permissions[..1], 1), (&permissions[1..], 1)] {
        deny(&broker, OTHER_USER, denied);
        assert_eq!(describe(&broker, user(OTHER_USER), &all()).await, (0, seen), "{denied:?}");
    }
    let checked = permissions
        .map(|(operation, resource)| (ApiKey::DescribeDelegationToken, (operation, resource.resource_type())));
    CHECKED.with_borrow_mut(|all| all.extend(checked));
    STEPS.with_borrow_mut(|steps| steps.extend(walk::steps(&all())));
    for (name, seen) in [("cy", 1), ("dan", 0)] {
        let request = message!(describe_delegation_token::DescribeDelegationTokenRequest {
            owners: [{ principal_type: "User", principal_name: name }]
        });
        assert_eq!(describe(&broker, user("ann"), &request).await, (0, seen), "{name}");
    }
}

#[tokio::test]
async fn tokens_are_for_callers_that_have_proved_who_they_are() {
    let broker = with_token(Some("key"));
    for caller in [user(CLIENT), user("guest"), Caller { is_by_token: true, ..user("ann") }] {
        assert_eq!(describe(&broker, caller, &all()).await, (64, 0));
        let create = message!(create_delegation_token::CreateDelegationTokenRequest {});
        assert_eq!(broker.ask(&create, 3).await.unwrap().error_code, 64);
        let renew = message!(renew_delegation_token::RenewDelegationTokenRequest {});
        assert_eq!(broker.ask(&renew, 2).await.unwrap().error_code, 64);
        let expire = message!(expire_delegation_token::ExpireDelegationTokenRequest {});
        assert_eq!(broker.ask(&expire, 2).await.unwrap().error_code, 64);
    }
}

#[tokio::test]
async fn a_token_counts_only_under_its_key() {
    let password = token_password(&TokenKey::new("key").hmac("id"));
    for (key, described) in [(Some("key"), (0, 1)), (Some("another"), (0, 0)), (None, (61, 0))] {
        let broker = with_token(key);
        assert_eq!(describe(&broker, user("ann"), &all()).await, described);
        let found = MetadataCredentials::new(broker.state.metadata.clone(), key.map(TokenKey::new)).token("id");
        let found = found.map(|token| (token.owner, token.password));
        assert_eq!(found, (key == Some("key")).then(|| ("ann".into(), password.clone())));
    }
}

#[tokio::test]
async fn made_up_salts_follow_from_a_directory_id_even_if_its_disk_fails() {
    let secret = |image| {
        let broker = TestBroker::new(image, BrokerConfig::default());
        MetadataCredentials::new(broker.state.metadata.clone(), None).shared_secret()
    };
    let mut image = crate::api::tests::cluster();
    let mut first = (**image.brokers.values().next().unwrap()).clone();
    let expected = Some(first.directories[0].0.0);
    assert_eq!(secret(image.clone()), expected);
    first.offline_directories = std::mem::replace(&mut first.directories, vec![DirectoryId(Uuid([99; 16]))]);
    image.brokers.insert(first.id, Arc::new(first));
    assert_eq!(secret(image), expected);
}
