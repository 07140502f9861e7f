//! OAUTHBEARER (RFC 7628), with JSON Web Tokens (RFC 7519) as tokens.
//!
//! A server checks a token by its [`TokenRules`] and the provider's [`KeySet`]. A client gets an
//! [`AccessToken`] with a [`TokenRequest`]. For OpenID Connect, there are [`Discovery`] and [`IdTokenRules`].

mod access_token;
mod discovery;
mod error_response;
mod groups;
mod id_token;
mod jwt;
mod key_set;
mod message;
mod rules;
mod user_name;

pub use access_token::{AccessToken, TokenRequest, UnsecuredClaims, unverified_claims};
pub use discovery::Discovery;
pub use error_response::ErrorResponse;
pub use groups::GroupsClaim;
pub use id_token::{FlowSecret, IdToken, IdTokenRules, VerifiedIdToken};
pub use key_set::KeySet;
pub use message::Extensions;
pub(crate) use message::{message, read_message};
pub use rules::{BadToken, TokenRules, Trust};
pub use user_name::NodeNames;
