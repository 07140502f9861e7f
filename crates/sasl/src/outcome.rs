use std::sync::Arc;

use raftsman_types::{UserGroups, WallTime};

use crate::credentials::StoredCredential;

/// Who has logged in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    pub name: Arc<str>,
    pub groups: UserGroups,
    /// Whether a delegation token was used. Then `name` is its owner.
    pub is_by_token: bool,
    /// When the delegation token or OAuth token ends.
    pub expires: Option<WallTime>,
    /// `None` if the credential is not in the metadata, as with PLAIN, OAuth and the node's own password.
    pub credential: Option<StoredCredential>,
}

impl Identity {
    pub fn user(name: &str) -> Identity {
        Identity { name: name.into(), groups: UserGroups::NONE, is_by_token: false, expires: None, credential: None }
    }
}

/// Why a login has failed. No field holds a secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rejection {
    /// For the client, which otherwise only learns that its credentials are invalid. It never says
    /// whether a user exists.
    pub message: Option<&'static str>,
    /// For the node's log.
    pub reason: String,
    /// The name that the client has claimed. It may be any text.
    pub name: Option<String>,
}

impl Rejection {
    pub(crate) const OTHER_AUTHORIZATION_ID: &str =
        "Authentication failed: Client requested an authorization id that is different from username";

    pub fn because(reason: impl Into<String>) -> Rejection {
        Rejection { message: None, reason: reason.into(), name: None }
    }

    /// A rejection whose reason the client may know.
    pub(crate) fn saying(message: &'static str) -> Rejection {
        Rejection { message: Some(message), ..Rejection::because(message) }
    }

    #[must_use]
    pub fn of(self, name: &str) -> Rejection {
        Rejection { name: Some(name.to_owned()), ..self }
    }
}
