//! Moves unused memory between the budgets that have their default size. The sum of their limits stays the same.

use raftsman_coordinator::runtime::Budget;

/// The index of the producers' budget, which follows those of the coordinators.
pub(super) const PRODUCERS: usize = Budget::ALL.len();

pub(super) type PerBudget<T> = [T; PRODUCERS + 1];

#[derive(Debug)]
pub(super) struct Pool {
    /// The sizes that an operator has set. Such a budget neither borrows nor lends.
    pub given: PerBudget<Option<usize>>,
    pub limits: PerBudget<usize>,
    default: usize,
}

/// The limit that leaves a budget room to grow, and keeps it below the threshold for warnings.
pub(super) fn with_headroom(used: usize) -> usize {
    used + used / 2
}

impl Pool {
    pub fn new(given: PerBudget<Option<usize>>, default: usize) -> Pool {
        Pool { given, limits: given.map(|bytes| bytes.unwrap_or(default)), default }
    }

    /// Raises the limit of `borrower` as far as it needs and the other budgets can spare.
    pub fn lend_to(&mut self, borrower: usize, used: PerBudget<usize>) {
        let wanted = with_headroom(used[borrower]);
        for (lender, used) in used.into_iter().enumerate() {
            if lender != borrower && self.given[lender].is_none() && self.given[borrower].is_none() {
                let floor = self.default / if lender == PRODUCERS { 2 } else { 4 };
                self.transfer(lender, with_headroom(used).max(floor), borrower, wanted);
                // Borrowed headroom goes back to a budget that needs its own default.
                self.transfer(lender, used.max(self.default), borrower, wanted.min(self.default));
            }
        }
    }

    fn transfer(&mut self, lender: usize, kept: usize, borrower: usize, wanted: usize) {
        let bytes = self.limits[lender].saturating_sub(kept).min(wanted.saturating_sub(self.limits[borrower]));
        self.limits[lender] -= bytes;
        self.limits[borrower] += bytes;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unused_memory_is_lent_down_to_a_floor_and_returned() {
        let mut pool = Pool::new([None; 4], 80);
        for (borrower, used, limits) in [
            (2, [0, 0, 50, 0], [80, 80, 80, 80]),
            (2, [0, 40, 220, 70], [20, 60, 160, 80]),
            (2, [0, 0, 220, 0], [20, 20, 240, 40]),
            (1, [0, 40, 220, 0], [20, 40, 220, 40]),
            (1, [0, 100, 0, 0], [20, 150, 110, 40]),
        ] {
            pool.lend_to(borrower, used);
            assert_eq!(pool.limits, limits);
        }
    }

    #[test]
    fn a_given_size_is_fixed_even_if_it_is_zero() {
        let mut pool = Pool::new([Some(0), Some(500), None, None], 80);
        (0..PRODUCERS).for_each(|borrower| pool.lend_to(borrower, [900, 0, 900, 0]));
        assert_eq!(pool.limits, [0, 500, 120, 40]);
    }
}
