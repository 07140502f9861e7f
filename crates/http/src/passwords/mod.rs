//! Checks the names and passwords that are sent to an HTTP listener, against the users of the
//! broker's listeners.

mod attempts;
mod basic;

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use raftsman_broker::BrokerView;
use raftsman_env::sync::Mutex;
use raftsman_env::time::{Instant, timeout};
use raftsman_metadata::MetadataImage;
use raftsman_net::SaslServer;
use raftsman_types::{Caller, ScramCredential, ScramMechanism};

use self::attempts::Attempts;
pub use self::basic::{ApiAuthenticator, Authenticated};

/// How long a request to a starting node waits for the metadata that has the users.
const USERS_TIMEOUT: Duration = Duration::from_secs(10);

/// A user's SCRAM credentials. A login ends when they change. Passwords for PLAIN change only with
/// a restart.
pub type Credential = [Option<Arc<ScramCredential>>; 2];

pub fn credential_of(image: &MetadataImage, user: &str) -> Credential {
    ScramMechanism::ALL.map(|mechanism| image.scram_users.get(&(user.into(), mechanism)).cloned())
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rejection {
    Wrong,
    /// The password may be right, but the node does not know the SCRAM users yet.
    Starting,
    /// The address has sent too many wrong passwords, and has to wait.
    TooMany {
        seconds: u64,
    },
}

impl Rejection {
    pub fn message(self) -> String {
        match self {
            Rejection::Wrong => "invalid user name or password".to_owned(),
            Rejection::Starting => "the node is starting, and has not loaded its users yet: try again".to_owned(),
            Rejection::TooMany { seconds } => {
                format!("too many failed authentication attempts from this address: try again in {seconds} s")
            }
        }
    }
}

pub struct Passwords {
    /// The listeners whose users may log in.
    listeners: Vec<Arc<SaslServer>>,
    attempts: Mutex<Attempts>,
    /// Completes when the metadata is current. `None` if no listener takes its users from there.
    knows_users: Option<Shared<BoxFuture<'static, bool>>>,
}

impl Passwords {
    pub fn new(broker: &BrokerView) -> Passwords {
        let with_users = broker.config.listeners.iter().filter_map(|listener| listener.security.sasl.clone());
        let listeners: Vec<_> = with_users.filter(|it| it.takes_passwords()).collect();
        let mut images = broker.metadata.subscribe();
        let status = broker.status.clone();
        let is_current = async move { images.wait_for(|image| status.is_registered_in(image)).await.is_ok() };
        let knows_users = listeners.iter().any(|it| it.has_scram()).then(|| is_current.boxed().shared());
        Passwords { listeners, attempts: Mutex::default(), knows_users }
    }

    /// For tests.
    pub fn of(listener: SaslServer) -> Passwords {
        Passwords { listeners: vec![Arc::new(listener)], attempts: Mutex::default(), knows_users: None }
    }

    /// Whether no listener has users with passwords.
    pub fn is_empty(&self) -> bool {
        self.listeners.is_empty()
    }

    /// Call this before reading a [`Credential`].
    pub async fn wait_for_users(&self) {
        if let Some(knows_users) = self.knows_users.clone() {
            // `check` reports it if the users are still unknown.
            let _ = timeout(USERS_TIMEOUT, knows_users).await;
        }
    }

    pub async fn check(&self, caller: &Caller, name: &str, password: &str) -> Result<(), Rejection> {
        let address = caller.address;
        let attempt = self.attempts.lock().begin(address, Instant::now());
        let attempt = attempt.map_err(|wait| Rejection::TooMany { seconds: wait.as_secs() + 1 })?;
        let listener = caller.listener.as_deref().unwrap_or_default();
        let knows_users = self.knows_users.as_ref().is_none_or(|knows| knows.peek() == Some(&true));
        if !SaslServer::check_password(&self.listeners, name, password, listener, address).await {
            return Err(if knows_users { Rejection::Wrong } else { Rejection::Starting });
        }
        self.attempts.lock().forgive(&attempt);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_starting_node_waits_for_its_users_and_calls_no_password_wrong() {
        let (loaded, loading) = tokio::sync::oneshot::channel();
        let knows_users = loading.map(Result::unwrap).boxed().shared();
        let passwords = Passwords { knows_users: Some(knows_users), ..Passwords::of(SaslServer::plain(&[("a", "b")])) };
        assert_eq!(passwords.wait_for_users().now_or_never(), None);
        assert_eq!(passwords.check(&Caller::NODE, "a", "b").await, Ok(()));
        assert_eq!(passwords.check(&Caller::NODE, "c", "d").await, Err(Rejection::Starting));
        loaded.send(true).unwrap();
        assert_eq!(passwords.wait_for_users().now_or_never(), Some(()));
        assert_eq!(passwords.check(&Caller::NODE, "c", "d").await, Err(Rejection::Wrong));
    }
}
