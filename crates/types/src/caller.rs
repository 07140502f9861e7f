use core::net::IpAddr;
use std::fmt;
use std::sync::Arc;

use crate::user_groups::UserGroups;

/// Whose permissions apply to a request.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Principal {
    /// One of our nodes that acts on its own behalf. It may do everything, so no login yields it.
    Node,
    /// A user, by its name without Kafka's prefix `User:`.
    User(Arc<str>),
}

impl Principal {
    /// The user of connections that do not authenticate.
    pub fn anonymous() -> Principal {
        Principal::User("ANONYMOUS".into())
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Principal::Node => f.write_str("Node"),
            Principal::User(name) => write!(f, "User:{name}"),
        }
    }
}

/// Who sends a request, in Kafka's protocol, gRPC or HTTP.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Caller {
    pub principal: Principal,
    pub groups: UserGroups,
    /// `None` if the request did not come from a connection.
    pub address: Option<IpAddr>,
    /// The name of the connection's listener.
    pub listener: Option<Arc<str>>,
    /// The client id of a Kafka request, unless it is empty. The client chooses it freely.
    pub client_id: Option<Arc<str>>,
    /// Whether the login used a delegation token. Such a caller may not manage tokens.
    pub is_by_token: bool,
}

impl Caller {
    /// A node that acts on its own behalf.
    pub const NODE: Caller = Caller::of(Principal::Node);

    /// A caller of which only the principal is known.
    pub const fn of(principal: Principal) -> Caller {
        Caller {
            principal,
            groups: UserGroups::NONE,
            address: None,
            listener: None,
            client_id: None,
            is_by_token: false,
        }
    }

    /// Whether the audit log records this caller's changes. Internal operations are not audited.
    pub fn is_audited(&self) -> bool {
        self.principal != Principal::Node
    }

    /// This caller for a request with that client id.
    pub fn with_client_id(&self, client_id: Option<&str>) -> Caller {
        Caller { client_id: client_id.filter(|id| !id.is_empty()).map(Arc::from), ..self.clone() }
    }

    /// The user's name, if this caller may manage delegation tokens: it has proved who it is, and
    /// not with a token.
    pub fn token_requester(&self) -> Option<&str> {
        match &self.principal {
            Principal::User(name) if !self.is_by_token && self.principal != Principal::anonymous() => Some(name),
            _ => None,
        }
    }

    /// The address as text, which is empty if there is none.
    pub fn host(&self) -> String {
        self.address.map(|address| address.to_string()).unwrap_or_default()
    }
}
