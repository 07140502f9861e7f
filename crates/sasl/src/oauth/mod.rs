//! OAUTHBEARER (RFC 7628), with JSON Web Tokens (RFC 7519) as tokens.
//!
//! A server checks a token by its [`TokenRules`] and the provider's [`KeySet`]. A client gets an
//! [`AccessToken`] with a [`TokenRequest`].

mod access_token;
mod jwt;
mod key_set;
mod message;
mod rules;

pub use access_token::{AccessToken, TokenRequest, UnsecuredClaims};
pub use key_set::KeySet;
pub use message::Extensions;
pub(crate) use message::{message, read_message};
pub use rules::{TokenRules, Trust};
