//! What callers may do. Kafka's handlers, gRPC services and HTTP routes ask the same function,
//! [`Authorizer::is_authorized`], each with the metadata of its node.
//!
//! Reading order: `rights` (operations and resources), `entry` (one ACL), `set` (all ACLs of an
//! image, indexed by `by_name`), `authorizer` (a node's settings, and the decision), `refusal`.

mod authorizer;
mod by_name;
mod entry;
mod filter;
mod refusal;
mod rights;
mod set;

pub use authorizer::{Authorizer, AuthorizerSettings};
pub use entry::Acl;
pub use filter::AclFilter;
pub use refusal::{Refusal, RefusalCause};
pub use rights::{Operation, PatternType, Permission, Resource, ResourceType, Right};
pub use set::Acls;
