//! SASL: authentication of connections.
//!
//! A listener with a [`SaslServer`] requires each connection to authenticate first, which is the
//! job of the [`Authenticator`]. The client's side is `dial::login`. The mechanism is PLAIN.

mod authenticator;
pub(crate) mod plain;

pub(crate) use authenticator::{Authenticator, Step};

use std::collections::BTreeMap;
use std::time::Duration;

/// The supported mechanism.
pub const PLAIN: &str = "PLAIN";

/// How clients of a listener authenticate.
#[derive(Clone, PartialEq, Eq)]
pub struct SaslServer {
    /// The password of each user.
    pub users: BTreeMap<String, String>,
    /// `sasl.server.max.receive.size`: the largest request of a client that is not authenticated
    /// yet.
    pub max_receive_bytes: usize,
    /// `connections.max.reauth.ms`: after this time a client has to authenticate again. `None`
    /// means never.
    pub session_lifetime: Option<Duration>,
    /// `connection.failed.authentication.delay.ms`: how long a refused connection stays open, to
    /// slow down guessing.
    pub failure_delay: Duration,
}

impl std::fmt::Debug for SaslServer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SaslServer").field("users", &self.users.keys()).finish_non_exhaustive()
    }
}
