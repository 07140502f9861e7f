//! A radix tree that indexes the ACLs of one resource type by resource name. One lookup finds a
//! name's literal ACLs and those of all its prefixes, without allocating. A change copies only the
//! nodes on its path.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::mem::take;
use std::sync::Arc;

use raftsman_types::{UserGroups, Uuid};

use super::entry::{Acl, Hosts, USER, WILDCARD};
use super::permissions::{PatternType, Permission};

/// An ACL with its id and its parsed host.
#[derive(Debug)]
pub(super) struct Rule {
    pub id: Uuid,
    pub acl: Arc<Acl>,
    pub hosts: Hosts,
}

impl Rule {
    /// The user name in the ACL's principal. `None` for other principal types.
    fn user(&self) -> Option<&str> {
        self.acl.principal.strip_prefix(USER)
    }
}

/// The ACLs of one resource name and pattern type, sorted by [`key`] and then by id. The binary
/// search for a user compares the inline keys, which avoids three pointer dereferences per step.
#[derive(Debug, Clone, Default)]
pub(super) struct Rules(Vec<(u64, Arc<Rule>)>);

/// Hashes a user name. The wildcard `*` is mapped to 0 without hashing, because every authorization looks it up.
fn hash(user: Option<&str>) -> u64 {
    user.filter(|user| *user != WILDCARD)
        .map_or(0, |user| BuildHasherDefault::<DefaultHasher>::new().hash_one(user) >> 2)
}

/// The two highest bits of a key divide the rules into those of users, the DENYs of groups, and the ALLOWs of groups.
const GROUP_DENIES: u64 = 1 << 62;
const GROUP_ALLOWS: u64 = 2 << 62;

/// The rule's section, and the hash of its principal's name.
fn key(rule: &Rule) -> u64 {
    let Some(group) = rule.acl.user_group() else { return hash(rule.user()) };
    let section = if rule.acl.permission == Permission::Deny { GROUP_DENIES } else { GROUP_ALLOWS };
    section | (UserGroups::hash_name(group) % GROUP_DENIES)
}

impl Rules {
    /// Returns all rules, ordered by user and id.
    pub fn all(&self) -> Vec<&Rule> {
        let mut all: Vec<&Rule> = self.0.iter().map(|(_, rule)| &**rule).collect();
        all.sort_unstable_by_key(|&rule| (rule.user(), rule.id));
        all
    }

    /// Returns the rules for `user` and the rules for the wildcard user `*`.
    pub fn of<'a>(&'a self, user: &str) -> impl Iterator<Item = &'a Rule> {
        [user, WILDCARD].into_iter().flat_map(|user| {
            let wanted = hash(Some(user));
            let first = self.0.partition_point(|(hash, _)| *hash < wanted);
            let candidates = self.0[first..].iter().take_while(move |(hash, _)| *hash == wanted);
            candidates.map(|(_, rule)| &**rule).filter(move |rule| rule.user() == Some(user))
        })
    }

    /// Returns the rules with this permission that apply to a member of `groups`. The cost does not grow with the
    /// number of the member's groups.
    pub fn of_groups<'a>(&'a self, groups: &UserGroups, permission: Permission) -> impl Iterator<Item = &'a Rule> {
        let start = |section| self.0.partition_point(|(key, _)| *key < section);
        let section = match permission {
            _ if groups.is_none() => 0..0,
            Permission::Deny => start(GROUP_DENIES)..start(GROUP_ALLOWS),
            Permission::Allow => start(GROUP_ALLOWS)..self.0.len(),
        };
        let all_apply = groups.is_unknown() && permission == Permission::Deny;
        let applying = self.0[section].iter().filter(move |(key, rule)| {
            all_apply || (groups.may_contain(*key) && rule.acl.user_group().is_some_and(|name| groups.contains(name)))
        });
        applying.map(|(_, rule)| &**rule)
    }

    fn position(&self, rule: &Rule) -> Result<usize, usize> {
        self.0.binary_search_by_key(&(key(rule), rule.id), |(hash, other)| (*hash, other.id))
    }
}

#[derive(Debug, Clone, Default)]
pub(super) struct NameTree {
    /// The part of the resource name that this node appends to its parent's name.
    label: Vec<u8>,
    /// The child nodes, each with the first byte of its label, sorted by that byte.
    children: Vec<(u8, Arc<NameTree>)>,
    literal: Rules,
    prefixed: Rules,
}

impl NameTree {
    pub fn insert(&mut self, rule: &Arc<Rule>) {
        self.change(rule.acl.name.as_bytes(), rule.acl.pattern_type, |rules| {
            if let Err(at) = rules.position(rule) {
                rules.0.insert(at, (key(rule), rule.clone()));
            }
        });
    }

    pub fn remove(&mut self, rule: &Rule) {
        self.change(rule.acl.name.as_bytes(), rule.acl.pattern_type, |rules| {
            if let Ok(at) = rules.position(rule) {
                rules.0.remove(at);
            }
        });
    }

    /// Returns the non-empty rule lists that apply to a resource name: prefixed, literal and wildcard (`*`).
    pub fn covering<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a Rules> {
        let wildcard = self.path(WILDCARD).find(|(_, rest)| rest.is_empty() && name != WILDCARD);
        let on_path = self.path(name).flat_map(|(node, rest)| {
            [Some(&node.prefixed), rest.is_empty().then_some(&node.literal)].into_iter().flatten()
        });
        on_path.chain(wildcard.map(|(node, _)| &node.literal)).filter(|rules| !rules.0.is_empty())
    }

    /// Returns the nodes from the root towards `name`, each with the part of `name` that is not matched yet.
    fn path<'a, 'n>(&'a self, name: &'n str) -> impl Iterator<Item = (&'a NameTree, &'n [u8])> {
        std::iter::successors(Some((self, name.as_bytes())), |&(node, rest)| {
            let child = &*node.children[node.child(*rest.first()?).ok()?].1;
            Some((child, rest.strip_prefix(child.label.as_slice())?))
        })
    }

    fn child(&self, byte: u8) -> Result<usize, usize> {
        self.children.binary_search_by_key(&byte, |(first, _)| *first)
    }

    fn change(&mut self, name: &[u8], pattern_type: PatternType, edit: impl FnOnce(&mut Rules)) {
        let Some(&first) = name.first() else {
            return edit(if pattern_type == PatternType::Literal { &mut self.literal } else { &mut self.prefixed });
        };
        let at = self.child(first).unwrap_or_else(|at| {
            self.children.insert(at, (first, Arc::new(NameTree { label: name.to_vec(), ..NameTree::default() })));
            at
        });
        let child = Arc::make_mut(&mut self.children[at].1);
        let shared = child.label.iter().zip(name).take_while(|(ours, theirs)| ours == theirs).count();
        if shared < child.label.len() {
            let mut lower = take(child);
            child.label = lower.label.drain(..shared).collect();
            child.children.push((lower.label[0], Arc::new(lower)));
        }
        child.change(&name[shared..], pattern_type, edit);
        if child.children.is_empty() && child.literal.0.is_empty() && child.prefixed.0.is_empty() {
            self.children.remove(at);
        }
    }
}
