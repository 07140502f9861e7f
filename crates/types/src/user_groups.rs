//! The groups of a user, from an identity provider. They are unrelated to consumer groups.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

const FILTER_WORDS: usize = 128;
const MAX_SUMMARY_NAMES: usize = 20;

/// The groups whose `Group:` ACLs apply to a caller. Cloning and comparing clones take constant time.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UserGroups(Membership);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
enum Membership {
    #[default]
    None,
    Unknown,
    Unread,
    Listed(Arc<Listed>),
}

#[derive(Debug, PartialEq, Eq)]
struct Listed {
    /// Sorted, and without duplicates.
    names: Vec<String>,
    /// A Bloom filter, with which authorization skips the ACLs of other groups without reading their names.
    filter: [u64; FILTER_WORDS],
}

/// The word and the bit of a hash in the filter.
#[inline]
fn filter_position(hash: u64) -> (usize, u64) {
    ((hash / 64) as usize % FILTER_WORDS, 1 << (hash % 64))
}

impl UserGroups {
    pub const NONE: UserGroups = UserGroups(Membership::None);
    /// The caller may be in any group, so the DENY of every group applies, and the ALLOW of none.
    pub const UNKNOWN: UserGroups = UserGroups(Membership::Unknown);
    /// The caller's OAuth listener has no groups claim. Its groups are unknown while an ACL denies access to a group.
    /// Otherwise it has none, so that a cluster that does not use groups restricts nothing.
    pub const UNREAD: UserGroups = UserGroups(Membership::Unread);

    /// The names have no prefix `Group:`.
    pub fn new(mut names: Vec<String>) -> UserGroups {
        if names.is_empty() {
            return UserGroups::NONE;
        }
        names.sort_unstable();
        names.dedup();
        let mut filter = [0; FILTER_WORDS];
        for name in &names {
            let (word, bit) = filter_position(UserGroups::hash_name(name));
            filter[word] |= bit;
        }
        UserGroups(Membership::Listed(Arc::new(Listed { names, filter })))
    }

    pub fn hash_name(name: &str) -> u64 {
        BuildHasherDefault::<DefaultHasher>::new().hash_one(name)
    }

    /// Whether no `Group:` ACL can apply.
    #[inline]
    pub fn is_none(&self) -> bool {
        matches!(self.0, Membership::None)
    }

    #[inline]
    pub fn is_unknown(&self) -> bool {
        matches!(self.0, Membership::Unknown | Membership::Unread)
    }

    pub fn names(&self) -> &[String] {
        match &self.0 {
            Membership::Listed(listed) => &listed.names,
            Membership::None | Membership::Unknown | Membership::Unread => &[],
        }
    }

    /// False if none of the names has this [hash](UserGroups::hash_name).
    #[inline]
    pub fn may_contain(&self, hash: u64) -> bool {
        let (word, bit) = filter_position(hash);
        matches!(&self.0, Membership::Listed(listed) if listed.filter[word] & bit != 0)
    }

    pub fn contains(&self, name: &str) -> bool {
        self.names().binary_search_by(|own| own.as_str().cmp(name)).is_ok()
    }

    /// The first names and the number of the others, for a log line.
    pub fn summary(&self) -> Option<String> {
        match &self.0 {
            Membership::None | Membership::Unread => None,
            Membership::Unknown => Some("(unknown)".to_owned()),
            Membership::Listed(listed) => Some(crate::listed(&listed.names, MAX_SUMMARY_NAMES)),
        }
    }
}
