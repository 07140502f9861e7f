use std::cmp::Ordering;
use std::collections::BinaryHeap;

use super::time::SimTime;

/// Future events, ordered by time. Events of the same time keep the order in which they were added.
#[derive(Debug)]
pub(crate) struct Schedule<T> {
    heap: BinaryHeap<Scheduled<T>>,
    next: u64,
}

#[derive(Debug)]
struct Scheduled<T> {
    at: SimTime,
    number: u64,
    /// Boxed, so that the heap moves small entries.
    what: Box<T>,
}

impl<T> PartialEq for Scheduled<T> {
    fn eq(&self, other: &Scheduled<T>) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl<T> Eq for Scheduled<T> {}

impl<T> PartialOrd for Scheduled<T> {
    fn partial_cmp(&self, other: &Scheduled<T>) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<T> Ord for Scheduled<T> {
    /// Reversed, so that the max-heap yields the earliest entry.
    fn cmp(&self, other: &Scheduled<T>) -> Ordering {
        (other.at, other.number).cmp(&(self.at, self.number))
    }
}

impl<T> Default for Schedule<T> {
    fn default() -> Schedule<T> {
        Schedule { heap: BinaryHeap::new(), next: 0 }
    }
}

impl<T> Schedule<T> {
    pub fn at(&mut self, at: SimTime, what: T) {
        self.heap.push(Scheduled { at, number: self.next, what: Box::new(what) });
        self.next += 1;
    }

    pub fn pop(&mut self) -> Option<(SimTime, T)> {
        self.heap.pop().map(|entry| (entry.at, *entry.what))
    }
}
