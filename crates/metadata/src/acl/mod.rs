//! The ACLs that the [`Authorizer`](crate::Authorizer) evaluates.
//!
//! Reading order: `rights` (operations and resources), `entry` (one ACL), `set` (all ACLs of an
//! image, indexed by `by_name`), `refusal`.

mod by_name;
mod entry;
mod filter;
mod refusal;
mod rights;
mod set;

pub use entry::Acl;
pub(crate) use entry::WILDCARD;
pub use filter::AclFilter;
pub use refusal::{Refusal, RefusalCause};
pub use rights::{Operation, PatternType, Permission, Resource, ResourceType, Right};
pub use set::Acls;
pub(crate) use set::{Asked, Verdict};
