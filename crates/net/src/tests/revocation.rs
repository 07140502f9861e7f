//! Connections end when their credential is deleted.

use std::sync::Arc;
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::time::timeout;
use raftsman_sasl::{Credentials, TokenCredential, salt_password, scram_credential};
use raftsman_types::ScramMechanism::Sha512;
use raftsman_types::{ScramCredential, ScramMechanism};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tonic::service::Routes;

use super::{NetworkConfig, config, eventually, request, serve_as};
use crate::{GrpcService, Mechanism, SaslCredentials, SaslServer, SaslSettings, Security, Stream, connect};

const LIMIT: Duration = Duration::from_secs(60);
/// The HTTP/2 preface, and an empty SETTINGS frame.
const HTTP2_START: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

/// The names of users whose password is `pw`.
struct Users(Mutex<Vec<&'static str>>);

impl Credentials for Users {
    fn user(&self, mechanism: ScramMechanism, name: &str) -> Option<ScramCredential> {
        let exists = self.0.lock().contains(&name);
        exists.then(|| scram_credential(mechanism, &salt_password(mechanism, b"pw", b"s", 4096), b"s", 4096))
    }

    fn token(&self, _token_id: &str) -> Option<TokenCredential> {
        None
    }

    fn shared_secret(&self) -> Option<[u8; 16]> {
        None
    }
}

/// What the listener sends until it closes the connection.
async fn rest_of(stream: &mut Stream) -> Vec<u8> {
    let mut rest = Vec::new();
    if let Err(error) = timeout(LIMIT, stream.read_to_end(&mut rest)).await.expect("the connection is closed") {
        assert_eq!(error.kind(), std::io::ErrorKind::ConnectionReset);
    }
    rest
}

#[test]
fn deleting_a_user_closes_its_idle_waiting_and_grpc_connections_and_no_others() {
    let users = Arc::new(Users(Mutex::new(vec!["ann", "bob", "node"])));
    let (mechanisms, own) =
        (vec![(Mechanism::Scram(Sha512), None)], Some(SaslCredentials::scram(Sha512, "node", "pw")));
    let server = Arc::new(SaslServer::start(SaslSettings { mechanisms, own, ..SaslSettings::plain(&[]) }).unwrap());
    server.use_credentials(users.clone());
    let config = NetworkConfig { grpc_silence_limit: LIMIT * 2, ..config() };
    let net = serve_as(config, Some(GrpcService::new(Routes::default())), Some(server.clone()));
    raftsman_env::runtime::current_thread().build().unwrap().block_on(async {
        let authenticate = async |user| {
            let security = Security::SaslPlaintext(SaslCredentials::scram(Sha512, user, "pw"));
            connect("127.0.0.1", net.address.port(), &security).await.unwrap()
        };
        let mut idle = authenticate("ann").await;
        let mut waiting = authenticate("ann").await;
        waiting.write_all(&request(b'w', 1)).await.unwrap();
        eventually("the request to wait", || net.log.begun.lock().contains(&1));
        let mut grpc = authenticate("ann").await;
        grpc.write_all(HTTP2_START).await.unwrap();
        grpc.read_u8().await.unwrap();
        let others = [authenticate("bob").await, authenticate("node").await];

        *users.0.lock() = vec!["bob"];
        server.end_revoked_sessions();
        users.0.lock().push("ann");
        net.release();

        assert_eq!(rest_of(&mut idle).await, b"");
        assert_eq!(rest_of(&mut waiting).await, b"");
        rest_of(&mut grpc).await;
        for mut stream in others {
            stream.write_all(&request(b'e', 2)).await.unwrap();
            assert_eq!(stream.read_u32().await.unwrap(), 8);
        }
    });
}
