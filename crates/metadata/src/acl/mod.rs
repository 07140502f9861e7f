//! The ACLs that the [`Authorizer`](crate::Authorizer) evaluates.
//!
//! Reading order: `permissions` (operations and resources), `entry` (one ACL), `set` (all ACLs of an image), `by_name`
//! (the index that `set` uses), `denial`, `effect`.

mod advice;
mod by_name;
mod denial;
mod effect;
mod entry;
mod filter;
mod permissions;
mod set;

pub use advice::grant_advice;
pub use denial::{Denial, DenialCause};
pub use entry::Acl;
pub(crate) use entry::WILDCARD;
pub use filter::AclFilter;
pub use permissions::{Operation, PatternType, Permission, Resource, ResourceType, Right};
pub use set::Acls;
pub(crate) use set::{AccessRequest, Verdict};
