use std::borrow::Borrow;
use std::sync::Arc;

use imbl::OrdMap;

/// A multiset that counts how often each key occurs. Cloning it is cheap at any size.
#[derive(Debug, Clone, PartialEq)]
pub struct Tally<K: Ord + Clone>(OrdMap<K, usize>);

/// Whether a value is added to a total or removed from it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Delta {
    Add,
    Remove,
}

impl Delta {
    /// Adds `amount` to `total` or subtracts it. The arithmetic wraps, because some totals are sums of hashes.
    pub fn apply(self, total: &mut usize, amount: impl Into<usize>) {
        *total = match self {
            Delta::Add => total.wrapping_add(amount.into()),
            Delta::Remove => total.wrapping_sub(amount.into()),
        };
    }

    /// Returns the updates to the totals when a record is replaced: remove `before`, and add `after`. Returns no
    /// updates if both are the same `Arc`.
    pub fn between<'a, T>(
        before: Option<&'a Arc<T>>,
        after: Option<&'a Arc<T>>,
    ) -> impl Iterator<Item = (&'a T, Delta)> {
        let is_same = before.zip(after).is_some_and(|(before, after)| Arc::ptr_eq(before, after));
        let both = [(before, Delta::Remove), (after, Delta::Add)].into_iter().filter(move |_| !is_same);
        both.filter_map(|(value, delta)| Some((&**value?, delta)))
    }
}

impl<K: Ord + Clone> Default for Tally<K> {
    fn default() -> Tally<K> {
        Tally(OrdMap::new())
    }
}

impl<K: Ord + Clone> Tally<K> {
    pub fn change(&mut self, keys: impl IntoIterator<Item = K>, delta: Delta) {
        for key in keys {
            let mut count = self.count::<K>(&key);
            delta.apply(&mut count, 1_usize);
            if count == 0 {
                self.0.remove(&key);
            } else {
                self.0.insert(key, count);
            }
        }
    }

    pub fn count<Q: Ord + ?Sized>(&self, key: &Q) -> usize
    where
        K: Borrow<Q>,
    {
        self.0.get(key).copied().unwrap_or(0)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The distinct keys, in ascending order.
    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.0.keys()
    }

    /// The distinct keys that are greater than or equal to `first`, in ascending order.
    pub fn keys_from(&self, first: K) -> impl Iterator<Item = &K> {
        self.0.range::<_, K>(first..).map(|(key, _)| key)
    }
}
