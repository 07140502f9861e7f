//! The mechanisms of SASL, for both sides of a login. Shape B (stepped), pure.

mod credentials;

pub use credentials::{Credentials, TokenCredential};
