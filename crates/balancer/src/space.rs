use std::collections::BTreeSet;

/// More bytes than any replica or disk has. Larger figures are capped, so that no sum overflows,
/// whatever a broker reports.
pub const MAX_BYTES: u64 = 1 << 46;

/// How full the disks of a broker are together, in bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Space {
    pub used: u64,
    pub total: u64,
}

impl Space {
    /// From the total and usable bytes of the volume of each log directory. `None` if there is none.
    pub fn of(directories: impl IntoIterator<Item = (u64, u64)>) -> Option<Space> {
        // Directories on the same volume have the same figures.
        let volumes: BTreeSet<(u64, u64)> = directories.into_iter().collect();
        let cut = |(total, usable): &(u64, u64)| {
            let total = (*total).min(MAX_BYTES);
            Space { used: total.saturating_sub(*usable), total }
        };
        let sum = |one: Space, other: Space| Space { used: one.used + other.used, total: one.total + other.total };
        volumes.iter().map(cut).reduce(sum)
    }

    /// The most bytes of replicas that the disks may hold, if they hold `held` now and may be filled to
    /// `max_usage` percent.
    pub fn capacity(self, held: u64, max_usage: u64) -> u64 {
        (self.total.saturating_mul(max_usage) / 100).saturating_add(held).saturating_sub(self.used)
    }
}
