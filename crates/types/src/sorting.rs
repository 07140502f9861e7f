//! Sorting with little machine code. The standard library compiles its sort again for each comparison closure, and for
//! each iterator that is collected into a `BTreeMap`. Each copy takes about 5 kB.

use std::cmp::Ordering;
use std::collections::BTreeMap;

/// Stable sorts that share one copy of the algorithm. They sort indexes through a function pointer, so the data path
/// should use `sort_unstable` where it can.
pub trait StableSort<T> {
    fn stable_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    fn stable_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.stable_sort_by(|a, b| key(a).cmp(&key(b)));
    }

    fn stable_sort(&mut self)
    where
        T: Ord,
    {
        self.stable_sort_by(T::cmp);
    }
}

impl<T> StableSort<T> for [T] {
    fn stable_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let order = sort_indexes(self.len(), &mut |a, b| compare(&self[a], &self[b]));
        permute(order, &mut |a, b| self.swap(a, b));
    }
}

fn sort_indexes(len: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut order = Vec::from_iter(0..len);
    order.sort_by(|a, b| compare(*a, *b)); // tidy: the one copy
    order
}

/// Moves the element at `order[i]` to index `i`, by following each cycle of the permutation.
fn permute(mut order: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..order.len() {
        let mut index = start;
        loop {
            let source = std::mem::replace(&mut order[index], index);
            if source == start {
                break;
            }
            swap(index, source);
            index = source;
        }
    }
}

/// Collects pairs into a `BTreeMap` by inserting them, which needs no sort. The last value of a duplicate key wins.
pub trait CollectMap<K: Ord, V>: Iterator<Item = (K, V)> + Sized {
    fn collect_map(self) -> BTreeMap<K, V> {
        let mut map = BTreeMap::new();
        for (key, value) in self {
            map.insert(key, value);
        }
        map
    }
}

impl<K: Ord, V, I: Iterator<Item = (K, V)>> CollectMap<K, V> for I {}

#[cfg(test)]
mod tests {
    use super::*;

    /// Tries every sequence of up to six keys with four values. The index shows whether equal keys keep their order.
    #[test]
    fn results_equal_those_of_the_standard_library() {
        for len in 0..=6 {
            for keys in 0..4_usize.pow(len) {
                let pairs = Vec::from_iter((0..len).map(|index| ((keys >> (2 * index)) & 3, index)));
                let mut expected = pairs.clone();
                expected.sort_by_key(|(key, _)| *key);
                let mut sorted = pairs.clone();
                sorted.stable_sort_by_key(|(key, _)| *key);
                assert_eq!(sorted, expected);
                assert_eq!(pairs.iter().copied().collect_map(), BTreeMap::from_iter(pairs));
            }
        }
    }
}
