//! Checks the names and passwords that are sent to an HTTP listener, against the users of the
//! broker's listeners.

mod attempts;
mod basic;

use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use raftsman_broker::api::BrokerState;
use raftsman_metadata::MetadataImage;
use raftsman_net::SaslServer;
use raftsman_types::{Caller, ScramCredential, ScramMechanism};

use self::attempts::Attempts;
pub(crate) use self::basic::BasicLogins;

/// A user's SCRAM credentials. A login ends when they change. Passwords for PLAIN change only with
/// a restart.
pub(crate) type Credential = [Option<Arc<ScramCredential>>; 2];

pub(crate) fn credential_of(image: &MetadataImage, user: &str) -> Credential {
    ScramMechanism::ALL.map(|mechanism| image.scram_users.get(&(user.into(), mechanism)).cloned())
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rejection {
    Wrong,
    /// The address has sent too many wrong passwords, and has to wait.
    TooMany {
        seconds: u64,
    },
}

impl Rejection {
    pub fn message(self) -> String {
        match self {
            Rejection::Wrong => "invalid user name or password".to_owned(),
            Rejection::TooMany { seconds } => {
                format!("too many failed authentication attempts from this address: try again in {seconds} s")
            }
        }
    }
}

pub(crate) struct Passwords {
    /// The listeners whose users may log in.
    listeners: Vec<Arc<SaslServer>>,
    attempts: Mutex<Attempts>,
}

impl Passwords {
    pub fn new(broker: &BrokerState) -> Passwords {
        let with_users = broker.config.listeners.iter().filter_map(|listener| listener.security.sasl.clone());
        Passwords { listeners: with_users.filter(|it| it.takes_passwords()).collect(), attempts: Mutex::default() }
    }

    #[cfg(test)]
    pub fn of(listener: SaslServer) -> Passwords {
        Passwords { listeners: vec![Arc::new(listener)], attempts: Mutex::default() }
    }

    /// Whether no listener has users with passwords.
    pub fn is_empty(&self) -> bool {
        self.listeners.is_empty()
    }

    pub async fn check(&self, caller: &Caller, name: &str, password: &str) -> Result<(), Rejection> {
        let address = caller.address;
        let attempt = self.attempts.lock().begin(address, Instant::now());
        let attempt = attempt.map_err(|wait| Rejection::TooMany { seconds: wait.as_secs() + 1 })?;
        let listener = caller.listener.as_deref().unwrap_or_default();
        if !SaslServer::check_password(&self.listeners, name, password, listener, address).await {
            return Err(Rejection::Wrong);
        }
        self.attempts.lock().forgive(&attempt);
        Ok(())
    }
}
