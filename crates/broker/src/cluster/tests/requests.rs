use std::sync::Arc;
use std::time::Duration;

use raftsman_env::runtime::Handle;
use raftsman_rpc::controller::{ForwardReply, ForwardRequest};
use raftsman_types::{BrokerId, IncarnationId, ProducerId};
use tokio::net::{TcpListener, TcpStream};

use super::fake_controller::{FakeController, Script};
use crate::cluster::controller::{AttemptError, Controllers, Purpose};
use crate::cluster::{BrokerStatus, ControllerClient, ControllerError, ProducerIds};

const LONG: Duration = Duration::from_secs(20);

pub(super) fn client(endpoints: Vec<(String, u16)>) -> ControllerClient {
    let broker_status = BrokerStatus::new(BrokerId(1), IncarnationId::default(), None);
    ControllerClient::new(
        Handle::current(),
        Arc::new(broker_status),
        Default::default(),
        endpoints,
        raftsman_net::Security::Plaintext,
        Duration::from_secs(1),
    )
}

/// Forwards a request and returns the metadata version of the response.
async fn forward(client: &ControllerClient, timeout: Duration) -> Result<u64, ControllerError> {
    Ok(client.forward(ForwardRequest::default(), timeout).await?.version)
}

fn responding() -> Script {
    Script { forwarded: Some(ForwardReply { version: 9, ..Default::default() }), ..Script::default() }
}

#[tokio::test]
async fn the_hint_of_a_passive_controller_is_followed() {
    let active = FakeController::start(responding());
    let hint = Some(active.address.to_string());
    let passive = FakeController::start(Script { active: false, hint, ..Script::default() });
    let client = client(vec![passive.endpoint()]);
    for _ in 0..3 {
        assert_eq!(forward(&client, LONG).await, Ok(9));
    }
    assert_eq!(active.script(|script| script.forwards), 3);
}

#[tokio::test]
async fn the_search_goes_on_until_somebody_is_active() {
    let first = FakeController::start(Script { active: false, ..responding() });
    let second = FakeController::start(Script { active: false, ..responding() });
    // Each controller redirects to the other. The client must keep retrying, without spinning, until one becomes
    // active.
    first.script(|script| script.hint = Some(second.address.to_string()));
    second.script(|script| script.hint = Some(first.address.to_string()));
    let client = client(vec![first.endpoint(), second.endpoint()]);
    let waiting = raftsman_env::task::spawn(async move { forward(&client, LONG).await });
    raftsman_env::task::yield_now().await;
    second.script(|script| script.active = true);
    assert_eq!(waiting.await.unwrap(), Ok(9));
}

#[tokio::test]
async fn an_unsent_request_is_a_definite_failure() {
    let rejected = {
        let gone = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        (gone.ip().to_string(), gone.port())
    };
    for endpoints in [vec![], vec![rejected]] {
        let client = client(endpoints);
        let outcome = forward(&client, Duration::from_secs(1)).await;
        assert!(matches!(outcome, Err(ControllerError::Definite(_))), "{outcome:?}");
    }
    let passive = FakeController::start(Script { active: false, ..Script::default() });
    let outcome = forward(&client(vec![passive.endpoint()]), Duration::from_secs(1)).await;
    assert!(matches!(outcome, Err(ControllerError::Definite(_))), "{outcome:?}");
}

#[tokio::test]
async fn a_request_without_a_response_has_an_unknown_outcome_and_is_sent_once() {
    let silent = FakeController::start(Script::default());
    let client = client(vec![silent.endpoint()]);
    let outcome = forward(&client, Duration::from_secs(1)).await;
    assert!(matches!(outcome, Err(ControllerError::Unknown(_))), "{outcome:?}");
    assert_eq!(silent.script(|script| script.forwards), 1);
}

#[tokio::test]
async fn a_forwarded_request_waits_for_a_stalled_controller() {
    let controller = FakeController::start(responding());
    let client = client(vec![controller.endpoint()]);
    assert_eq!(forward(&client, LONG).await, Ok(9));
    controller.stall(Duration::from_secs(2)).await;
    assert_eq!(forward(&client, LONG).await, Ok(9));
}

#[tokio::test]
async fn a_forwarded_request_stops_waiting_when_another_controller_is_active() {
    let (silent, successor) = (FakeController::start(Script::default()), FakeController::start(responding()));
    let client = client(vec![silent.endpoint(), successor.endpoint()]);
    let (outcome, ()) = tokio::join!(forward(&client, LONG), async {
        silent.until(|script| script.forwards == 1).await;
        client.controllers().on_response(&successor.address.to_string());
    });
    assert!(matches!(&outcome, Err(ControllerError::Unknown(why)) if why.contains("become active")), "{outcome:?}");
    assert_eq!(successor.script(|script| script.forwards), 0);
}

#[tokio::test]
async fn a_rejection_of_the_request_itself_is_final() {
    use raftsman_replica_manager::{ControllerLink, IsrChangeFailure};
    let controller = FakeController::start(Script::default());
    let client = client(vec![controller.endpoint()]);
    let outcome = client.alter_partition(Vec::new()).await;
    assert!(matches!(outcome, Err(IsrChangeFailure::NotTaken(_))), "{outcome:?}");
}

#[tokio::test]
async fn producer_ids_come_in_blocks() {
    let controller = FakeController::start(Script::default());
    let ids = ProducerIds::new(client(vec![controller.endpoint()]), Default::default());
    for expected in [1000, 1001, 1002, 1000] {
        assert_eq!(ids.next().await, Ok(ProducerId(expected)), "a block of three, then the next");
    }
}

#[tokio::test]
async fn a_connection_that_reached_the_wrong_controller_is_replaced() {
    let wrong = FakeController::start(Script { active: false, ..Script::default() });
    let right = FakeController::start(Script::default());
    let address = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = client(vec![("127.0.0.1".into(), address.local_addr().unwrap().port())]);
    let targets = std::iter::once(wrong.address).chain(std::iter::repeat(right.address));
    raftsman_env::task::spawn(async move {
        for target in targets {
            let (mut near, _) = address.accept().await.unwrap();
            let mut far = TcpStream::connect(target).await.unwrap();
            raftsman_env::task::spawn(async move { tokio::io::copy_bidirectional(&mut near, &mut far).await });
        }
    });
    client.register(Default::default()).await.unwrap();
    assert_eq!(right.script(|script| script.registrations.len()), 1);
}

#[tokio::test]
async fn a_slow_connection_continues_without_blocking_the_search() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = silent.local_addr().unwrap().to_string();
    let security = raftsman_net::Security::SaslPlaintext(raftsman_net::SaslCredentials::plain("user", "secret"));
    let controllers = Controllers::new(Vec::new(), security, Duration::from_secs(1));
    let mut search = controllers.search();
    for _ in 0..3 {
        let error = controllers.connect(Purpose::Session, &address).await.unwrap_err();
        assert!(matches!(error, AttemptError::Connecting(_)), "{error:?}");
        controllers.on_failure(Purpose::Session, &address, &error, &mut search);
    }
    silent.accept().await.unwrap();
    assert!(silent.into_std().unwrap().accept().is_err(), "all attempts share one connection");
}
